package info

import "github.com/gomodule/redigo/redis"

// SaysMiniredis reports whether a reply to HELLO 2 is that of miniredis.
func SaysMiniredis(reply any, err error) bool {
	fields, _ := redis.Values(reply, err)
	first, _ := redis.StringMap(fields[:min(2, len(fields))], nil)
	return first["server"] == "miniredis"
}
