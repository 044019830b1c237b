package config_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/pool"
)

// A source says who may set a field of a pool's configuration.
type source struct {
	given  bool // the caller, for one node
	list   bool // an option of the node's list, which may be the previous one
	locker bool // an option of the Locker, for both lists
	guard  bool // a node that is in both lists gets the larger value
}

var (
	ofNode   = source{given: true}
	ofEither = source{given: true, list: true}
	ofList   = source{list: true}
	ofGuard  = source{list: true, guard: true}
	ofLocker = source{locker: true}
)

// sources classifies the fields of pool.Config.
var sources = map[string]source{
	"Address": ofNode, "Redigo": ofNode,
	"Dial": ofEither, "TLS": ofEither, "Credentials": ofEither, "NextCredentials": ofEither, "Moved": ofEither, "MaxLifetime": ofEither,
	"RestartGuard": ofGuard, "FailoverGuard": ofGuard, "FailoverDelay": ofGuard, "KeyPrefix": ofList,
	"Timeout": ofLocker, "Clock": ofLocker, "AcceptEviction": {list: true, locker: true},
	"Logger": ofList, "Monitor": ofList, // A Locker then puts its own in their place.
}

// with returns a configuration in which only one field is set.
func with(field reflect.StructField) (n pool.Config) {
	v := reflect.ValueOf(&n).Elem().FieldByIndex(field.Index)
	switch v.Kind() {
	case reflect.String:
		v.SetString("set")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		v.Set(reflect.New(field.Type.Elem()))
	case reflect.Func:
		v.Set(reflect.MakeFunc(field.Type, func([]reflect.Value) []reflect.Value { return nil }))
	case reflect.Interface:
		v.Set(reflect.ValueOf(clock.System()))
	default:
		v.SetInt(1)
	}
	return n
}

func TestEveryFieldOfAPoolHasASource(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[pool.Config]()) {
		if field.Name == "Hooks" { // No program sets them.
			continue
		}
		want, classified := sources[field.Name]
		require.True(t, classified, "say in sources who may set pool.Config.%s, and make PoolConfig agree", field.Name)
		has := func(n pool.Config) bool { return !reflect.ValueOf(n).FieldByIndex(field.Index).IsZero() }
		set, plain := with(field), new(config.Locker)
		options := &config.Locker{Node: set, KeyPrefix: set.KeyPrefix, Clock: set.Clock}
		var shared pool.Config
		config.RaiseGuards(&shared, set)
		assert.Equal(t, want, source{
			given:  has(plain.PoolConfig(set, plain)),
			list:   has(plain.PoolConfig(pool.Config{}, options)),
			locker: has(options.PoolConfig(pool.Config{}, plain)),
			guard:  has(shared),
		}, field.Name)
	}
}

func TestSentinelsGetEveryFieldButThoseOfTheMaster(t *testing.T) {
	ofMaster := []string{
		"Redigo", "Credentials", "NextCredentials", "Moved", "MaxLifetime", "RestartGuard", "FailoverGuard", "FailoverDelay", "AcceptEviction",
		"KeyPrefix", "Monitor",
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[pool.Config]()) {
		if field.Name == "Hooks" { // No program sets them.
			continue
		}
		group := with(field)
		group.Address = "rediss+sentinel://a/name"
		_, _, sentinels := group.SplitSentinels()
		got := len(sentinels) > 0 && !reflect.ValueOf(sentinels[0]).FieldByIndex(field.Index).IsZero()
		assert.Equal(t, !slices.Contains(ofMaster, field.Name), got, "copy pool.Config.%s in SplitSentinels, or list it in ofMaster", field.Name)
	}
}
