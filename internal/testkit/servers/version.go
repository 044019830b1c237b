package servers

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"sync"
)

// version is what redis-server says of itself.
var version = sync.OnceValues(func() (string, error) {
	path, err := Binary()
	if err != nil {
		return "", err
	}
	text, err := exec.Command(path, "--version").Output()
	return string(text), err
})

var beforeRedis62 = regexp.MustCompile(` v=([1-5]|6\.0)\.`)

// recentBinary returns an error unless there is a redis-server that can start every kind of setup.
func recentBinary() error {
	text, err := version()
	if beforeRedis62.MatchString(text) {
		return errors.New("these tests need redis-server 6.2 or later")
	}
	return err
}

// Redis6 reports whether the servers lack what came with Redis 7.
func Redis6() bool {
	text, _ := version() // Starting a server reports this error.
	return strings.Contains(text, " v=6.")
}

// settingsOfRedis7 matches lines with which Redis 6 would not start. It always allows what the first
// two enable.
var settingsOfRedis7 = regexp.MustCompile(`(?m)^(enable-debug-command|enable-protected-configs|loading-process-events-interval-bytes) .*$`)

// withoutUnknownSettings adapts the text of a redis.conf to the server's version.
func withoutUnknownSettings(configuration string) string {
	if Redis6() {
		return settingsOfRedis7.ReplaceAllString(configuration, "")
	}
	return configuration
}
