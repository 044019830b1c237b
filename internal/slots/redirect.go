package slots

import (
	"strconv"
	"strings"
)

// ParseRedirect returns the endpoint in a MOVED or ASK reply of the server at the endpoint from.
func ParseRedirect(text, from string) (to string, ok bool) {
	fields := strings.Fields(text)
	if len(fields) != 3 {
		return "", false
	}

	colon := strings.LastIndexByte(fields[2], ':') // an IPv6 host has no brackets here
	port, err := strconv.ParseInt(fields[2][colon+1:], 10, 32)
	if err != nil {
		return "", false
	}
	return endpoint(fields[2][:max(colon, 0)], port, from)
}
