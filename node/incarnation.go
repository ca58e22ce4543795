package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm"
)

const (
	// announceRetry is the pause between attempts to announce the node while the
	// cluster has no leader.
	announceRetry = 500 * time.Millisecond
	// announceWait bounds one attempt.
	announceWait = 5 * time.Second
)

// live announces the node and keeps it announced: an incarnation that was declared dead,
// while the process was stopped or cut off, ends with all that it served, and the
// next one begins (RULES.md, rule 14). So does one whose disk hangs.
func (n *Node) live(ctx context.Context) error {
	n.clearAddresses(ctx)
	for {
		err := n.announce(ctx)
		if err == nil {
			err = n.lived(ctx)
		}
		switch {
		case errors.Is(err, errOver):
			n.incarnation.Store(0)
			n.log.Error("alarm", "kind", "fenced", "text", "this node was declared dead while it was alive: it begins anew")
			n.counters.fenced.Add(1)
			err = n.rest(ctx)
		case errors.Is(err, errDisk):
			err = n.stepAside(ctx)
		}
		if err != nil {
			return nil // the node is stopping
		}
		incarnation, err := n.cluster.Renew()
		if err != nil {
			return err
		}
		n.log.Info("new incarnation", "incarnation", incarnation)
	}
}

// clearAddresses removes from this host what an earlier process left behind.
func (n *Node) clearAddresses(ctx context.Context) {
	for _, a := range n.opts.Addresses {
		m, err := n.movers(a.Move)
		if err == nil {
			err = m.Remove(ctx, a.IP)
		}
		if err != nil {
			n.log.Warn("service address of an earlier process not removed", "ip", a.IP, "err", err)
		}
	}
}

// errOver says that an incarnation was declared dead before it had heard that it was
// announced: its process was held up for too long.
var errOver = errors.New("this incarnation is over")

// announce commits the node's own NodeUp: until it is applied here, the node
// serves nothing, since older entries may say anything about it (RULES.md,
// rule 6). It returns errOver, or an error of ctx when that has ended.
func (n *Node) announce(ctx context.Context) error {
	up := &fsm.NodeUp{
		Node: n.id, Incarnation: n.cluster.Incarnation(), Level: fsm.Level,
		Version: n.opts.Version, Witness: n.opts.Witness,
	}
	for _, a := range n.opts.Addresses {
		up.Addresses = append(up.Addresses, fsm.ServiceAddress{IP: a.IP.String(), Public: cmp.Or(a.Name, textOf(a.Public)), Move: a.Move})
	}
	for {
		index, err := n.announceOnce(ctx, up)
		if err == nil {
			n.incarnation.Store(up.Incarnation)
			n.cluster.Announced()
			n.log.Info("announced", "incarnation", up.Incarnation, "index", index)
			n.replica.changes.lost()
			n.firstToken(ctx)
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		n.log.Warn("not announced yet", "err", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(announceRetry):
		}
		if errors.Is(err, errOver) {
			return err
		}
	}
}

// announceOnce commits a NodeUp and waits until everything before a moment behind
// it is applied. What the node has missed comes first: from its NodeUp on the others
// expect it to answer (RULES.md, rule 17).
func (n *Node) announceOnce(ctx context.Context, up *fsm.NodeUp) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, announceWait)
	defer cancel()
	if _, err := n.cluster.ReadIndex(ctx); err != nil {
		return 0, err
	}
	r, err := n.proposer.commit(ctx, cluster.PriorityUrgent, "", up)
	switch {
	case err != nil:
		return 0, err
	case r.Code == fsm.StaleCommand:
		return 0, fmt.Errorf("%w: %s", errOver, r.Detail)
	case r.Code != fsm.OK:
		return 0, errors.New(r.Code.String() + ": " + r.Detail)
	}
	_, err = n.cluster.ReadIndex(ctx)
	return r.Index, err
}

// textOf is an address as the state has it; an absent one is empty.
func textOf(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

// lived returns when the present incarnation is over: errOver, errDisk, or ctx's error.
func (n *Node) lived(ctx context.Context) error {
	look := time.NewTicker(diskPoll)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-n.fenced:
			return errOver
		case <-look.C:
			if n.isStuck(ctx) {
				return errDisk
			}
		}
	}
}

// fence ends the present incarnation, from any goroutine.
func (n *Node) fence() {
	select {
	case n.fenced <- struct{}{}:
	default:
	}
}

// rest has the reconciliation leave everything, and waits for that.
func (n *Node) rest(ctx context.Context) error {
	left := make(chan struct{})
	select {
	case n.resting <- left:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-left:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// announced says that the state knows of the node's present incarnation.
func (n *Node) announced() bool {
	incarnation := n.incarnation.Load()
	return incarnation != 0 && incarnation == n.cluster.Incarnation()
}

// announcedPoll is how often a command looks whether the node is announced.
const announcedPoll = 20 * time.Millisecond

// awaitAnnounced returns when the node is announced. It waits no longer than a command does for
// a leader: a node whose disk hangs may have no incarnation for hours.
func (n *Node) awaitAnnounced(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.DefaultCommitWait)
	defer cancel()
	for !n.announced() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errStarting, cluster.ErrUnsent)
		case <-time.After(announcedPoll):
		}
	}
	return nil
}

// leased says that the node may speak to the outside.
func (n *Node) leased() bool { return n.cluster.Lease() }

// Serving says whether the node takes new calls and speaks for those that it has:
// the state knows its present incarnation, and it holds its lease.
func (n *Node) Serving() bool { return n.announced() && n.leased() }

// checkIncarnation begins a new incarnation if the state says that the present one has ended.
func (n *Node) checkIncarnation() {
	if !n.announced() {
		return
	}
	var dead bool
	n.replica.View(func(s *fsm.State) {
		m, ok := s.Member(n.id)
		dead = ok && (!m.Up || m.Incarnation != n.cluster.Incarnation())
	})
	if dead {
		n.fence()
	}
}

// firstToken puts the administrator's token into a state that has none, and the newest
// feature level in force there.
func (n *Node) firstToken(ctx context.Context) {
	if n.opts.FirstToken.ID == "" || n.opts.Witness {
		return
	}
	var tokens []fsm.Token
	n.replica.View(func(s *fsm.State) { tokens = s.Tokens("", 1) })
	if len(tokens) > 0 {
		return
	}
	// A new cluster has nothing that an older program would have to read.
	r, err := n.proposer.Propose(ctx, cluster.PriorityStart, "", &fsm.RaiseFeatureLevel{Level: fsm.Level})
	if err != nil || r.Code != fsm.OK {
		n.log.Warn("feature level not raised", "code", r.Code, "detail", r.Detail, "err", err)
	}
	r, err = n.proposer.Propose(ctx, cluster.PriorityStart, "bootstrap/"+n.opts.FirstToken.ID, &fsm.Put{Record: &n.opts.FirstToken})
	if err != nil || r.Code != fsm.OK {
		n.log.Warn("first token not stored", "code", r.Code, "detail", r.Detail, "err", err)
	}
}
