package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestErrorsNameFlagsInPlaceOfOptions(t *testing.T) {
	c := redlocktest.Start(t, 2)
	move := " --previous-nodes " + c.Node(1).Addr() + " --previous-key-prefix= --previous-restart-guard 10s"
	for line, want := range map[string]string{
		"run --ttl 1ms":                   "--ttl 1ms: not between",
		"run --min-hold -1s":              "--min-hold -1s: not between",
		"run --min-hold 1us":              "--min-hold 1µs: less than",
		"run --max-hold 1ms":              "--max-hold 1ms: neither",
		"run --min-hold 2s --max-hold 1s": "--min-hold 2s: longer than --max-hold 1s",
		"run --outage-tolerance -1s":      "--outage-tolerance -1s: negative",
		"run --owner (\x01)":              `--owner "(\x01)": `,
		"run --once 400d":                 "--once 9600h0m0s: with the wait",
		"run --once 1m --wait 400d":       "--wait 9600h0m0s: a job",
		"run --min-hold 1m" + move:        "--previous-restart-guard 10s: shorter than the lock's --min-hold 1m0s",
		"run --node-timeout 0":            "--node-timeout 0s: not between",
		"run --failover-guard 1us":        "--failover-guard 1µs: less than",
		"run --failover-delay 1s":         "--failover-delay 1s: not between",
		"run --key-prefix redlock:":       `--key-prefix ("redlock:"): keys`,
		"watch --every 0":                 "--every 0s: not positive",
		"watch --stuck -1s":               "--stuck -1s: negative",
	} {
		args := append(strings.Fields(line), "job")
		if args[0] == "run" {
			args = append(args, "--", os.Args[0])
		}
		_, _, errs := program(t.Context(), []string{"REDLOCK_NODES=" + c.Node(0).Addr()}, args...)
		assert.Contains(t, errs, want)
		assert.NotRegexp(t, `With[A-Z]`, errs)
	}
}

func TestAnErrorRepeatsANameAsItIs(t *testing.T) {
	env := []string{"REDLOCK_NODES=" + redlocktest.Start(t, 1).Node(0).Addr(), "REDLOCK_TTL=5s"}
	for _, name := range []string{"redlock:WithTTL(5s)", "redlock:WithOwner", "redlock: window 1", "redlock: for flag -ab"} {
		_, _, errs := program(t.Context(), env, "inspect", name)
		assert.Contains(t, errs, `name "`+name+`": keys that begin`)
	}
}
