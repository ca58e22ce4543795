package cluster

import (
	"context"
	"slices"
	"sync"

	"tandem/cluster/voting"
	"tandem/cluster/wire"
)

// FencingVote is a vote to declare an unresponsive node dead. The voter promises never again to answer pings from that
// node's current run (incarnation). The fields identify the voter. The vote becomes void when the voter itself begins a
// new incarnation.
type FencingVote struct {
	Node        string
	Incarnation uint64
}

// gather collects fencing votes, which declare an unresponsive member dead. It first polls the voters without
// committing them, and requests real votes only if enough voters agree. A real vote cannot be withdrawn, and even one
// forces the suspected member to rejoin the cluster as a new incarnation.
func (fd *detector) gather(ctx context.Context, who voting.Process, m voting.Roster) ([]FencingVote, bool) {
	need := m.VotesNeeded()
	if len(fd.askAll(ctx, who, m, false)) < need {
		return nil, false
	}
	votes := fd.askAll(ctx, who, m, true)
	return votes, len(votes) >= need
}

// askAll asks all voters that are up, including this node, for a fencing vote against the given incarnation. If bind
// is false, it only asks whether they would vote.
func (fd *detector) askAll(ctx context.Context, who voting.Process, m voting.Roster, bind bool) []FencingVote {
	ctx, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	ask := voteRequest{Node: who.Node, Incarnation: who.Incarnation, Bind: bind}
	answers := make([]FencingVote, len(m.Members))
	var all sync.WaitGroup
	for i, p := range m.Members {
		addr, known := fd.c.addrOf(p.ID)
		switch {
		case p.ID == who.Node || !p.Up || !m.Votes(p.ID):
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

// castVote returns this node's answer to a vote request. The zero value means no.
func (fd *detector) castVote(p voteRequest) FencingVote {
	who := voting.Process{Node: p.Node, Incarnation: p.Incarnation}
	now := fd.c.cfg.Boot()
	fd.lease.mu.Lock()
	known := fd.lease.pingLog.Gone(who)
	yes := fd.lease.pingLog.MayVote(now, who)
	if p.Bind {
		yes = fd.lease.pingLog.Vote(now, who)
	}
	own := FencingVote{Node: fd.lease.pingLog.Self().Node, Incarnation: fd.lease.pingLog.Self().Incarnation}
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

// serveVote handles another member's request for a fencing vote.
func (fd *detector) serveVote(_ context.Context, _ string, b []byte) ([]byte, error) {
	var p voteRequest
	if err := decoded(b, p.code); err != nil {
		return nil, err
	}
	own := fd.castVote(p)
	a := voted{Given: own.Node != "", Incarnation: own.Incarnation}
	return encoded(a.code), nil
}

// voteRequest asks a member to vote that one incarnation of a node is dead (a fencing vote). If Bind is false, the
// member only says how it would vote.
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

// voted is the response to a voteRequest. Incarnation is the voter's own incarnation.
type voted struct {
	Given       bool
	Incarnation uint64
}

func (p *voted) code(c *wire.Codec) {
	c.Bool(&p.Given)
	c.Uint(&p.Incarnation)
}
