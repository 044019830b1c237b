package refusal

import (
	"errors"
	"io"
	"net"
	"os"
	"regexp"
	"strings"

	"github.com/gomodule/redigo/redis"
)

// meanings put the replies that people meet most often into their words.
var meanings = map[Kind]string{
	LoggedOut:   "wrong or missing password",
	Forbidden:   "the ACL forbids it",
	ReadOnly:    "the server is a replica",
	MasterDown:  "the server is a replica",
	Busy:        "the server is busy",
	Unwritable:  "the server refuses writes",
	WrongType:   "the name is in use for other data",
	ClusterDown: "the cluster is down",
}

// scriptPosition matches the position in a script, which is of no use to the library's users.
var scriptPosition = regexp.MustCompile(scriptSuffix)

// Plain returns the text of a node's error, so that it begins with the cause. It leaves out the
// address of the node, which the caller adds, but no other address.
func Plain(err error, node string) string {
	text := scriptPosition.ReplaceAllString(strings.TrimPrefix(err.Error(), node+": "), "")

	var reply redis.Error
	var network *net.OpError
	switch kind := Of(err); {
	case errors.As(err, &reply):
		// Any other text before the reply explains it already.
		bare := strings.HasPrefix(err.Error(), string(reply))
		if meaning := meanings[kind]; !strings.Contains(text, meaning) && (bare || kind == LoggedOut) {
			return meaning + ": " + text
		}
	case errors.As(err, &network) && network.Err != nil && network.Op != "remote error":
		before, after, found := strings.Cut(text, network.Error())
		if !found {
			break
		}

		cause := network.Err.Error()
		if call, ok := errors.AsType[*os.SyscallError](network.Err); ok {
			cause = call.Err.Error()
		}
		if network.Addr != nil && !strings.Contains(node+" "+before, network.Addr.String()) {
			cause += " at " + network.Addr.String()
		}
		return before + cause + after
	case errors.Is(err, io.EOF):
		return strings.Replace(text, io.EOF.Error(), "the server closed the connection", 1)
	}
	return strings.Replace(text, "TLS: tls: ", "TLS: ", 1)
}
