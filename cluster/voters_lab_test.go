package cluster_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
)

// split returns the voters and the non-voters among the running nodes, with the leader as the first voter.
func (l *leaseLab) split() (voters, others []*labNode) {
	lead := l.leader()
	voters = []*labNode{lead}
	for _, n := range l.live() {
		if !slices.Contains(lead.c.Voters(), n.id) {
			others = append(others, n)
		} else if n != lead {
			voters = append(voters, n)
		}
	}
	return voters, others
}

// cutOff separates some nodes from all other nodes.
func (l *leaseLab) cutOff(side ...*labNode) {
	var in, out []*sim.Host
	for _, n := range l.nodes {
		if slices.Contains(side, n) {
			in = append(in, n.host)
		} else {
			out = append(out, n.host)
		}
	}
	l.net.Partition(in, out)
}

// TestNonVotersAreNoMajority cuts off the leader with one more voter and three non-voters. These are five of eight
// nodes, but they must not read, commit or keep a lease, and the three other voters must replace them.
func TestNonVotersAreNoMajority(t *testing.T) {
	leases(t, 8, func(t *testing.T, l *leaseLab) {
		voters, others := l.split()
		if len(voters) != 5 {
			t.Fatalf("%d voters", len(voters))
		}
		if p := others[0].c.Status().Peers; !slices.ContainsFunc(p, func(p cluster.Peer) bool { return p.ID == others[1].id && p.Unwatched }) {
			t.Errorf("a non-voter watches another non-voter: %+v", p)
		}
		side := append(others, voters[:2]...)
		start := time.Now()
		l.cutOff(side...)
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond) // the leader has not stepped down yet
		defer cancel()
		if index, err := voters[0].c.ReadIndex(ctx); err == nil {
			t.Errorf("the leader of a minority confirmed index %d", index)
		}
		for _, n := range side {
			l.dead(n, start) // died checks that the lease has ended
		}
		if l.holders() != 3 || l.deaths() != 5 {
			t.Errorf("%d leases and %d deaths", l.holders(), l.deaths())
		}
		l.net.Heal()
		l.await("all have leases again", 20*time.Second, func() bool { return l.holders() == 8 })
		if _, err := others[0].c.ReadIndex(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// TestLostVoterIsReplaced kills two voters and later two more. The cluster survives only if non-voters have taken the
// first two votes in between. No surviving node may lose its lease.
func TestLostVoterIsReplaced(t *testing.T) {
	leases(t, 7, func(t *testing.T, l *leaseLab) {
		voters, others := l.split()
		before := voters[0].c.Voters()
		l.kill(voters[3])
		l.kill(voters[4])
		time.Sleep(lostAfter - time.Second)
		if got := voters[0].c.Voters(); !slices.Equal(got, before) {
			t.Errorf("the voters changed too early, from %v to %v", before, got)
		}
		l.await("the lost voters are replaced", 20*time.Second, func() bool {
			r := others[0].m.peers()
			return !r.Changing && len(r.Voters) == 5 && r.Votes(others[0].id) && r.Votes(others[1].id)
		})
		start := time.Now()
		l.kill(voters[0])
		l.kill(voters[1])
		l.dead(voters[0], start)
		l.dead(voters[1], start)
		for _, n := range l.live() {
			if lost := n.c.Counters().LeaseLost; lost > 0 || !n.c.Lease() {
				t.Errorf("%s lost its lease %d times", n.id, lost)
			}
		}
		l.begin(voters[4]) // its own log still says that it votes
		l.await("the former voter has a lease", 10*time.Second, func() bool { return voters[4].c.Lease() })
		if slices.Contains(voters[4].c.Voters(), voters[4].id) {
			t.Error("the former voter has kept its vote")
		}
	})
}
