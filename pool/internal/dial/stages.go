package pool

// A stage is a part of connecting that an error names if it is slow.
type stage uint8

const (
	lookingUp stage = iota
	awaitingCredentials
	shakingHands // in TLS
	dialling
	stages
)

// stageTimeouts has the form of [ErrTimeout] for each stage.
var stageTimeouts = [stages]error{
	lookingUp:           fmt.Errorf("connecting: looking up the host name: %w", ErrTimeout),
	awaitingCredentials: fmt.Errorf("connecting: asking for credentials: %w", ErrTimeout),
	// A server without TLS may never answer.
	shakingHands: fmt.Errorf("connecting: TLS handshake: %w (check whether the port uses TLS)", ErrTimeout),
	dialling:     fmt.Errorf("connecting: dialling: %w", ErrTimeout),
}

// attempts describes the attempts to connect that are running.
type attempts struct {
	running  atomic.Int32
	inStage  [stages]atomic.Int32
	endpoint atomic.Pointer[string] // that the newest is trying; nil while it locates the server
}

// enter notes that an attempt is in a stage until it calls leave.
func (a *attempts) enter(s stage) (leave func()) {
	a.inStage[s].Add(1)
	return func() { a.inStage[s].Add(-1) }
}

// connectTimeout returns the error for calls that time out while the pool connects.
func (d *dialer) connectTimeout() error {
	endpoint := d.attempts.endpoint.Load()
	switch {
	case endpoint == nil && d.address.MasterName != "":
		return errLocateTimeout
	case endpoint == nil:
		return errConnectTimeout
	}
	for s := range stages {
		if d.attempts.inStage[s].Load() > 0 {
			return d.withEndpoint(*endpoint, stageTimeouts[s])
		}
	}
	return d.withEndpoint(*endpoint, errConnectTimeout)
}

// dialTraced dials, and tells a slow lookup from a slow dial if the dialer passes its context to package net.
func (d *dialer) dialTraced(ctx context.Context, dial DialFunc, endpoint string) (net.Conn, error) {
	var now atomic.Uint32 // the stage; the hooks may run after the dial was abandoned
	move := func(from, to stage) {
		if now.CompareAndSwap(uint32(from), uint32(to)) {
			d.attempts.inStage[from].Add(-1)
			d.attempts.inStage[to].Add(1)
		}
	}
	now.Store(uint32(dialling))
	d.attempts.inStage[dialling].Add(1)
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSStart: func(httptrace.DNSStartInfo) { move(dialling, lookingUp) },
		DNSDone: func(done httptrace.DNSDoneInfo) {
			if ctx.Err() == nil && done.Err == nil { // Beside a lookup that has failed, another may still run.
				move(lookingUp, dialling)
			}
		},
	})
	conn, err := callForeign(ctx, &d.abandoned, foreignDial,
		func() (net.Conn, error) { return dial(traced, d.address.Network, endpoint) },
		func(late net.Conn) { _ = late.Close() })
	last := stage(now.Swap(uint32(stages)))
	d.attempts.inStage[last].Add(-1)
	switch {
	case err == nil && conn == nil:
		return nil, errNoConnection
	case err != nil && !refusal.IsTransient(err) && (ctx.Err() != nil || errors.Is(normalise(err), ErrTimeout)):
		return nil, stageTimeouts[last]
	}
	return conn, err
}
