package main

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/urfave/cli/v3"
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
	if v.config.bareSeconds && bareNumber.MatchString(text) {
		text += "s"
	}
	*v.target, err = parseDuration(text)
	return err
}

var (
	bareNumber  = regexp.MustCompile(`^\d*\.?\d+$`)
	leadingDays = regexp.MustCompile(`^(\d*\.?\d+)d(\d.*)?$`)
	errDuration = errors.New("want a duration such as 30s or 1h30m; the units are ms, s, m, h and d")
)

// parseDuration extends [time.ParseDuration] by a leading number of days, of 24 hours each.
func parseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if bareNumber.MatchString(text) {
		return 0, fmt.Errorf("missing unit: write %ss for seconds", text)
	}
	parts := leadingDays.FindStringSubmatch(text)
	if parts == nil {
		return 0, errDuration
	}
	asHours, errDays := time.ParseDuration(parts[1] + "h")
	remainder, err := time.ParseDuration("0s" + parts[2])
	if errDays != nil || err != nil || asHours > (math.MaxInt64-remainder)/24 {
		return 0, errDuration
	}
	return 24*asHours + remainder, nil
}
