// Package keyscan has the plain commands with which admin finds the locks among a server's keys.
package keyscan

import (
	"errors"
	"strconv"
	"strings"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// FirstPage is the cursor of the first page.
const FirstPage = "0"

// Page reads one page of the keys that match a glob pattern. The node examines about count keys.
func Page(cursor, pattern string, count int) *scripts.Call {
	return scripts.Command("SCAN", cursor, "MATCH", pattern, "COUNT", strconv.Itoa(count))
}

var errScan = errors.New("unexpected reply to SCAN")

// ParsePage reads the reply to [Page]. The cursor is that of the next page, or empty if there is none.
// Keys that cannot be a lock's are left out.
func ParsePage(reply any) (cursor string, keys []string, err error) {
	elements, _ := reply.([]any)
	if len(elements) != 2 {
		return "", nil, errScan
	}
	next, _ := elements[0].([]byte)
	page, isPage := elements[1].([]any)
	if _, err := strconv.ParseUint(string(next), 10, 64); err != nil || !isPage {
		return "", nil, errScan
	}

	for _, element := range page {
		key, ok := element.([]byte)
		if !ok {
			return "", nil, errScan
		}
		if len(key) <= scripts.MaxKey && !strings.HasPrefix(string(key), scripts.Reserved) {
			keys = append(keys, string(key))
		}
	}

	if string(next) == FirstPage {
		return "", keys, nil
	}
	return string(next), keys, nil
}

// Glance reads as much of a key's value as can be a token, and one byte more. It is no script, so
// that it costs a server little to answer it for all its keys.
func Glance(key string) *scripts.Call { return scripts.Command("GETRANGE", key, "0", "256") }
