package goredis

import "reflect"

// This file reaches the options that go-redis has added since the oldest version that go.mod allows.

// newerOption returns a field of the struct that options points to, or the zero value if this
// version of go-redis lacks the field.
func newerOption[T any](options any, name string) (value T) {
	if field := reflect.ValueOf(options).Elem().FieldByName(name); field.IsValid() {
		value, _ = reflect.TypeAssert[T](field)
	}
	return value
}

// setNewerOption sets a field of the struct that options points to, if this version of go-redis
// has the field.
func setNewerOption(options any, name string, value bool) {
	if field := reflect.ValueOf(options).Elem().FieldByName(name); field.Kind() == reflect.Bool {
		field.SetBool(value)
	}
}

// authEmptyPassword is the option that makes a user without a password log in. It came with v9.24.
const authEmptyPassword = "AuthEmptyPassword"
