package main

import (
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/settings"
)

// durationFlag is like [cli.DurationFlag], but also accepts days and surrounding white space.
type durationFlag = cli.FlagBase[time.Duration, durationConfig, durationValue]

type durationConfig struct {
	bareSeconds bool // a number without a unit means seconds, as in flock(1)
}

type durationValue struct {
	target *time.Duration
	config durationConfig
}

func (durationValue) Create(d time.Duration, target *time.Duration, config durationConfig) cli.Value {
	*target = d
	return durationValue{target, config}
}

func (durationValue) ToString(d time.Duration) string { return d.String() }
func (v durationValue) String() string                { return v.target.String() }
func (v durationValue) Get() any                      { return *v.target }

func (v durationValue) Set(text string) (err error) {
	text = strings.TrimSpace(text)
	if v.config.bareSeconds && settings.IsBareNumber(text) {
		text += "s"
	}
	*v.target, err = settings.ParseDuration(text)
	return err
}
