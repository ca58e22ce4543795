package cluster

import (
	"context"
	"slices"
	"sync"

	"tandem/cluster/wire"
)

// FencingVote says that an incarnation of a member will never again answer the pings of
// another incarnation. It is worth nothing once the giver has begun a new incarnation.
type FencingVote struct {
	Node        string
	Incarnation uint64
}

// gather asks all others whether they hear the silent member, and only if enough
// do not, for their fencing votes. A fencing vote cannot be taken back, and the member would
// have to begin a new incarnation for one that was given in vain.
func (fd *detector) gather(ctx context.Context, who incarnationID, m membership) ([]FencingVote, bool) {
	need := m.votesNeeded()
	if len(fd.askAll(ctx, who, m, false)) < need {
		return nil, false
	}
	votes := fd.askAll(ctx, who, m, true)
	return votes, len(votes) >= need
}

// askAll asks every other member, and this node itself, for a fencing vote, or whether
// it would give one.
func (fd *detector) askAll(ctx context.Context, who incarnationID, m membership, bind bool) []FencingVote {
	ctx, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	ask := voteRequest{Node: who.node, Incarnation: who.incarnation, Bind: bind}
	answers := make([]FencingVote, len(m.set))
	var all sync.WaitGroup
	for i, p := range m.set {
		addr, known := fd.c.addrOf(p.ID)
		switch {
		case p.ID == who.node || !p.Up:
		case p.ID == fd.c.cfg.ID:
			all.Go(func() { answers[i] = fd.castVote(ask) })
		case known:
			all.Go(func() {
				var a voted
				b, err := fd.lease.rpc.call(ctx, addr, voteName, encoded(ask.code))
				if err == nil && decoded(b, a.code) == nil && a.Given {
					answers[i] = FencingVote{Node: p.ID, Incarnation: a.Incarnation}
				}
			})
		}
	}
	all.Wait()
	return slices.DeleteFunc(answers, func(p FencingVote) bool { return p.Node == "" })
}

// castVote is this node's own answer to a request; the zero value is no.
func (fd *detector) castVote(p voteRequest) FencingVote {
	who := incarnationID{p.Node, p.Incarnation}
	now := fd.c.cfg.Boot()
	fd.lease.mu.Lock()
	known := fd.lease.pingLog.gone[who]
	yes := fd.lease.pingLog.mayVote(now, who)
	if p.Bind {
		yes = fd.lease.pingLog.vote(now, who)
	}
	own := FencingVote{Node: fd.lease.pingLog.self.node, Incarnation: fd.lease.pingLog.self.incarnation}
	fd.lease.mu.Unlock()
	if !yes {
		fd.ungiven.Add(1)
		return FencingVote{}
	}
	if p.Bind && !known {
		fd.given.Add(1)
	}
	return own
}

// serveVote answers another member's request.
func (fd *detector) serveVote(_ context.Context, _ string, b []byte) ([]byte, error) {
	var p voteRequest
	if err := decoded(b, p.code); err != nil {
		return nil, err
	}
	own := fd.castVote(p)
	a := voted{Given: own.Node != "", Incarnation: own.Incarnation}
	return encoded(a.code), nil
}

// voteRequest asks for a fencing vote against an incarnation, or whether one would be given.
type voteRequest struct {
	Node        string
	Incarnation uint64
	Bind        bool
}

func (p *voteRequest) code(c *wire.Codec) {
	c.String(&p.Node, maxName)
	c.Uint(&p.Incarnation)
	c.Bool(&p.Bind)
}

// voted is the answer, and in which incarnation it is given.
type voted struct {
	Given       bool
	Incarnation uint64
}

func (p *voted) code(c *wire.Codec) {
	c.Bool(&p.Given)
	c.Uint(&p.Incarnation)
}
