package probe

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock/admin/internal/survey"
)

var (
	errHangsUp = errors.New("the server hangs up when asked about itself, as some proxies do")
	errNoTime  = errors.New("malformed reply")
)

// helloChannel is the channel to which a Sentinel subscribes on each server that it watches.
// A count of its subscribers misses the Sentinels that are not connected at that moment.
const helloChannel = "__sentinel__:hello"

// A question is a command, and what to note of its reply.
type question struct {
	command string
	note    func(pool.Reply)
}

// questions returns what a server is asked after its time. SUBSCRIBE must stay the last, because the
// connection then refuses most commands.
func (s subject) questions(channel string) []question {
	noteInfo := func(r pool.Reply) {
		var text string
		text, s.Failed.Info = redis.String(r.Value, r.Err)
		s.Info = info.Parse(text)
	}

	// Old servers take one setting at a time, and a pattern could return passwords.
	setting := func(name string, value *string) question {
		return question{"CONFIG GET " + name, func(r pool.Reply) {
			shown, _ := redis.StringMap(r.Value, r.Err) // It is empty if this user may not read it.
			*value = cmp.Or(shown[name], s.Info[name])
		}}
	}

	noteChannels := func(r pool.Reply) { s.Failed.Channels = cmp.Or(s.Failed.Channels, r.Err) }
	noteWatchers := func(r pool.Reply) {
		var subscribers map[string]int64
		subscribers, s.Failed.Watchers = redis.Int64Map(r.Value, r.Err)
		s.Watchers = subscribers[helloChannel]
	}

	return []question{
		{"INFO", noteInfo},
		setting("appendfsync", &s.Settings.AppendFsync),
		setting("no-appendfsync-on-rewrite", &s.Settings.NoAppendFsyncOnRewrite),
		{"PUBLISH " + channel + " check", noteChannels},
		{"PUBSUB NUMSUB " + channel, noteChannels},
		{"PUBSUB NUMSUB " + helloChannel, noteWatchers},
		{"SUBSCRIBE " + channel, noteChannels},
	}
}

// examine reads what the server says of itself.
func (s subject) examine(ctx context.Context, channel string, timeout time.Duration) {
	var toTime pool.Reply
	questions := slices.Insert(s.questions(channel), 0, question{"TIME", func(r pool.Reply) { toTime = r }})
	commands := make([]string, len(questions))
	for i, q := range questions {
		commands[i] = q.command
	}

	replies, err := s.pool.Ask(ctx, commands...)
	if err == nil && refusal.Of(replies[0].Err) == refusal.LoggedOut {
		err = replies[0].Err
	}
	if err != nil {
		s.noteSilence(ctx, err)
		return
	}

	s.RoundTrip = timeout
	for i, r := range replies {
		s.RoundTrip = min(s.RoundTrip, r.Received-r.Sent)
		questions[i].note(r)
	}

	s.Clock = survey.ReadClock(toTime)
	s.Failed.Clock = s.compareRate(ctx, toTime)
	if s.IsSentinel() {
		s.Watches = s.soleMasterName(ctx)
	}
}

// noteSilence tells a server that is out of reach from a proxy that hangs up at a command that it does not know.
func (s subject) noteSilence(ctx context.Context, err error) {
	if errors.Is(err, io.EOF) {
		if pong, failed := s.pool.Ask(ctx, "PING"); failed == nil && pong[0].Err == nil {
			s.RoundTrip = pong[0].Received - pong[0].Sent
			s.Failed.Info = errHangsUp
			s.Failed.Channels = errHangsUp
			return
		}
	}
	s.Failed.Reach = node.Explain(s.node, err)
}

// soleMasterName returns "" unless a Sentinel shows exactly one master.
func (s subject) soleMasterName(ctx context.Context) string {
	replies, err := s.pool.Ask(ctx, "SENTINEL MASTERS")
	if err != nil {
		return ""
	}
	watched, _ := redis.Values(replies[0].Value, replies[0].Err)
	if len(watched) != 1 {
		return ""
	}
	fields, _ := redis.StringMap(watched[0], nil)
	return fields["name"]
}

// compareRate reads the server's clock once more, half a second after the first time. It returns why
// the rate is unknown.
func (s subject) compareRate(ctx context.Context, first pool.Reply) error {
	select {
	case <-time.After(500 * time.Millisecond):
	case <-ctx.Done():
		return ctx.Err()
	}

	again, err := s.pool.Ask(ctx, "TIME")
	if err != nil {
		return err
	}
	second := survey.ReadClock(again[0])
	if s.Clock.Offset == 0 || second.Offset == 0 {
		return cmp.Or(first.Err, again[0].Err, errNoTime)
	}

	// Each uncertainty counts in the clock's favour, so slow replies can hide a difference but never cause one.
	gained := second.Offset - s.Clock.Offset
	certain := max(0, gained.Abs()-s.Clock.Margin-second.Margin)
	s.RateOff = math.Copysign(float64(certain), float64(gained)) / float64(again[0].Received-first.Sent)
	return nil
}
