package address

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file reads the parameters that go-redis accepts in a URL, so that a program's REDIS_URL works as it is.

// tunesGoRedis reports whether a parameter only tunes the pool, the timeouts, the retries, the protocol or the reads of that
// client. A Locker has its own rules for those, and sends all commands to masters.
func tunesGoRedis(name string) bool {
	switch name {
	case "protocol", "client_name", "identity_suffix", "disable_identity",
		"dial_timeout", "read_timeout", "write_timeout", "context_timeout_enabled", "failing_timeout_seconds",
		"max_retries", "min_retry_backoff", "max_retry_backoff", "dialer_retries", "max_redirects",
		"pool_fifo", "pool_size", "pool_timeout", "min_idle_conns", "max_idle_conns", "max_active_conns", "max_concurrent_dials",
		"conn_max_idle_time", "idle_timeout", "conn_max_lifetime_jitter", "conn_max_lifetime_reap_interval",
		"read_buffer_size", "write_buffer_size",
		"pipeline_pool_size", "pipeline_min_idle_conns", "pipeline_read_buffer_size", "pipeline_write_buffer_size",
		"read_only", "route_by_latency", "route_by_latency_tolerance", "route_randomly", "use_disconnected_replicas",
		"tls_verify_node_host": // Each server's certificate is verified for its own host anyway.
		return true
	}
	return false
}

// objectionTo returns why a parameter that would change the server or the security is refused, or nil.
func objectionTo(name string) error {
	switch name {
	case "skip_verify":
		return errVerification
	case "master_name":
		return errSentinelForm
	case "replica_only":
		return errors.New("remove replica_only, because only a master grants locks")
	case "username", "password":
		return errors.New("a login is no parameter: write redis://user:password@host; Sentinels have sentinel_username and sentinel_password")
	case "auth_empty_password", "sentinel_auth_empty_password":
		return errors.New("a login needs a password that is not empty")
	}
	return nil
}

func isOfGoRedis(name string) bool {
	return tunesGoRedis(name) || objectionTo(name) != nil || name == "conn_max_lifetime" || name == "max_conn_age"
}

// takeParameters removes those of go-redis from a query, and obeys the one that has a meaning here.
func (a *Address) takeParameters(query url.Values, rawQuery string) error {
	// [Split] first tries a whole list as one address. Its other nodes must not vanish in a value that is ignored.
	for parameter := range strings.SplitSeq(rawQuery, "&") {
		escaped, value, _ := strings.Cut(parameter, "=")
		name, _ := url.QueryUnescape(escaped) // The query has been parsed.
		if isOfGoRedis(name) && (strings.ContainsFunc(value, isSeparator) || slices.ContainsFunc(query[name], endsAHost)) {
			return errors.New("a parameter seems to include further addresses; give each address by itself")
		}
	}

	lifetime := cmp.Or(query.Get("conn_max_lifetime"), query.Get("max_conn_age"), "0")
	if _, err := strconv.Atoi(lifetime); err == nil {
		lifetime += "s"
	}
	d, err := time.ParseDuration(lifetime)
	if err != nil {
		return errors.New("conn_max_lifetime is neither a duration nor a number of seconds")
	}
	a.lifetime = max(d, 0)

	for name, values := range query {
		objection := objectionTo(name)
		if objection != nil && (len(values) > 1 || !isOff(name, values[0])) {
			return objection
		}
		if isOfGoRedis(name) {
			query.Del(name)
		}
	}
	return nil
}

// endsAHost reports whether a value has the colon of a scheme or a port, whatever separates it from the rest.
func endsAHost(value string) bool {
	return slices.ContainsFunc(strings.Split(value, ":")[1:], func(rest string) bool { return strings.IndexAny(rest, "/0123456789") == 0 })
}

// isOff reports whether a value leaves a refused parameter without effect.
func isOff(name, value string) bool {
	isText := name == "master_name" || name == "username" || name == "password"
	return value == "" || (!isText && (value == "false" || value == "0"))
}
