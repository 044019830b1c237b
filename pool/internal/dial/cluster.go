package pool

// membership is what the latest connection has shown of the server's cluster.
type membership struct {
	slots *slots.Map // nil: the server belongs to no cluster
}

// readSlotMap reads the slot map on a new link, if its server may belong to a cluster, and then
// lets the guide accept or reject the server.
func (d *dialer) readSlotMap(ctx context.Context, l *link) (err error) {
	last := d.membership.Load()
	wasClustered := last != nil && last.slots != nil
	var s topology.Server
	if l.cluster || wasClustered || d.member || refusal.Of(l.identity.Err) == refusal.Forbidden || d.address.ClusterOnly() {
		l.wire.admitSlotMaps(true)
		if s, err = guide.AskCluster(l.do, d.address.Endpoint); err != nil {
			return err
		}
	}
	l.cluster = l.cluster || s.Clustered
	s.Clustered, l.nodeID = l.cluster, s.NodeID
	l.wire.admitSlotMaps(l.cluster)
	if err := l.admit(ctx, s); err != nil {
		return err
	}
	var now membership
	if l.cluster {
		now.slots = &s.Map
	} else if d.address.ClusterOnly() && s.HidesMap && l.identity.Err != nil {
		return fmt.Errorf("%w, as far as it shows without INFO and CLUSTER SLOTS: %w", errNoCluster, l.identity.Err)
	} else if d.address.ClusterOnly() {
		return errNoCluster // independent servers that stood in for each other would each grant the lock
	}
	d.membership.Store(&now)
	return nil
}

var errOtherMember = errors.New("the address leads to another member of the cluster")

// expectNode cuts a new link unless it leads to the member with the id, as far as the server tells.
func (l *link) expectNode(ctx context.Context, id string) error {
	defer context.AfterFunc(ctx, l.cut)()
	shown, err := guide.AskNodeID(func(command string, args ...any) (any, error) { return l.conn.DoWithTimeout(0, command, args...) })
	if err == nil && shown != "" && shown != id {
		err = errOtherMember
	}
	if err != nil {
		l.cut()
	}
	return err
}

// admit lets the guide reject the server of a new link. The error is transient, as the address may
// lead to the right server next time.
func (l *link) admit(ctx context.Context, s topology.Server) error {
	if l.destination.Admit == nil {
		return nil
	}
	if err := l.destination.Admit(ctx, l.shown(s, 0)); err != nil {
		return refusal.Transient(err)
	}
	return nil
}
