package secret_test

import (
	"errors"
	"fmt"
	"net/url"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/base/secret"
)

func TestATextIsRevealedOnRequestOnly(t *testing.T) {
	t.Parallel()
	s := secret.New("sesame")
	assert.Equal(t, "sesame", s.Reveal())
	assert.Empty(t, secret.Text(nil).Reveal())
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
		for _, value := range []any{s, &s, struct{ hidden secret.Text }{s}, struct{ Shown secret.Text }{s}} {
			assert.NotContains(t, fmt.Sprintf(verb, value), "sesame")
			assert.NotContains(t, fmt.Sprintf(verb, value), "736573616d65")
		}
	}
}

func TestAnErrorRepeatsNoArguments(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]string{
		"ERR unknown command 'AUTH', with args beginning with: 'sesame' ":      "ERR unknown command 'AUTH'", // Redis 7
		"ERR unknown command `AUTH`, with args beginning with: `sesame`, ":     "ERR unknown command `AUTH`", // Redis 5
		"ERR unknown command 'AUTH'":                                           "ERR unknown command 'AUTH'", // Redis 4
		"ERR unknown command AUTH sesame":                                      "ERR unknown command AUTH",
		"NOPERM User bob has no permissions to run the 'evalsha' command":      "NOPERM User bob has no permissions to run the 'evalsha' command",
		"ERR wrong number of arguments for 'auth' command":                     "ERR wrong number of arguments for 'auth' command",
		"READONLY You can't write against a read only replica.":                "READONLY You can't write against a read only replica.",
		"ERR unknown subcommand 'LOAD'. Try SCRIPT HELP.":                      "ERR unknown subcommand 'LOAD'. Try SCRIPT HELP.",
		"WRONGPASS invalid username-password pair or user is disabled.":        "WRONGPASS invalid username-password pair or user is disabled.",
		"ERR unknown command ":                                                 "ERR unknown command ",
		"ERR unknown command 'EVALSHA', with args beginning with: '%s' '%d' '": "ERR unknown command 'EVALSHA'",
	} {
		for _, err := range []error{redis.Error(answer), fmt.Errorf("dial: %w", redis.Error(answer))} {
			cleaned := secret.Cleaned(err)
			require.ErrorContains(t, cleaned, want)
			assert.NotContains(t, cleaned.Error(), "sesame")
			assert.NotContains(t, cleaned.Error(), "args")
			var still redis.Error
			require.ErrorAs(t, cleaned, &still)
		}
	}
	goRedis := errors.New("ERR unknown command 'EVALSHA', with args beginning with: 'sesame'") // has a type of its own
	require.EqualError(t, secret.Cleaned(goRedis), "ERR unknown command 'EVALSHA'")
	require.NoError(t, secret.Cleaned(nil))
}

func TestAnErrorRepeatsNoURL(t *testing.T) {
	t.Parallel()
	for _, wrong := range []string{"redis://:sesame@host:x", "redis:sesame@host:6379"} {
		_, err := redis.DialURL(wrong)
		require.ErrorContains(t, err, "sesame")
		assert.NotContains(t, secret.Cleaned(fmt.Errorf("dial: %w", err)).Error(), "sesame")
	}
	other := errors.New("other")
	assert.Equal(t, other, secret.Cleaned(other))
}

func TestOnlyASecondAssignmentIsHidden(t *testing.T) {
	for value, shown := range map[string]string{
		"lock:":                           "lock:",
		"ENV=prod,TEAM=a:":                "ENV=prod,TEAM=a:",
		"lock:;AUTH=sesame":               "lock:;AUTH=…",
		"env=prod: PW=a b=c":              "env=prod: PW=…",
		"lock:\tPW = sesame":              "lock:\tPW =…",
		"lock:;DB_PASSWORD=sesame":        "lock:;DB_PASSWORD=…",
		"lock:REDLOCK_NODES=redis://:a@h": "lock:REDLOCK_NODES=…",
	} {
		assert.Equal(t, shown, secret.WithoutAssignment(value))
	}
}

func TestAPasswordIsToldFromAnOrdinaryName(t *testing.T) {
	for _, text := range []string{
		"redis://:sesame@host", "REDISS://sesame@host", "redis://:ses/ame@host", "redis+sentinel://a/m?sentinel_password=sesame",
		"unix://:sesame@/tmp/redis.sock", "--url=postgres://ann:sesame@db/shop", "ann:sesame@tcp(db:3306)/shop",
		"--password=sesame", "host=db password=sesame", "Server=db;Pwd=sesame", "lock: REDLOCK_PASSWORD=sesame", "PGPASSWORD=sesame",
		"app:DB_PASS=sesame", "MYSQL_PWD=sesame", ":sesame@host:6379", "default:sesame@host:6379",
	} {
		assert.True(t, secret.HasPassword(text), text)
	}
	for _, text := range []string{
		"", "redis://host:6379/0", "https://host:8443/@ann", "https://host/a?to=ann@host&at=1:2", "ssh://git@host:22/repo",
		"user:ann@example.com:42", "unix:///run/user@1/redis.sock", "password-reset:42", "reset_password=42", "password=", "app=a,env=b:",
		"REDLOCK_PASSWORD_FILE=/run/secret", "BYPASS=1", "docker://alpine:3.20@sha256:abc", "default:ann@example.com",
		"redis://cache:6379/0/user:ann@example.com", "build pwd=/srv/app",
	} {
		assert.False(t, secret.HasPassword(text), text)
	}
}

func FuzzHasPassword(f *testing.F) {
	f.Add("lock:", "ann", "ses/ame")
	f.Fuzz(func(t *testing.T, before, user, password string) {
		u := url.URL{Scheme: "postgres", User: url.UserPassword(user, password+"x"), Host: "db"}
		assert.True(t, secret.HasPassword(before+u.String()))
	})
}
