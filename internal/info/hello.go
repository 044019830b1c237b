package info

// SaysMiniredis reports whether a reply to HELLO 2, as redigo returns it, is that of miniredis.
func SaysMiniredis(reply any, err error) bool {
	fields, _ := reply.([]any)
	if err != nil || len(fields) < 2 {
		return false
	}

	name, _ := fields[0].([]byte)
	value, _ := fields[1].([]byte)
	return string(name) == "server" && string(value) == "miniredis"
}
