package cluster_test

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/cluster/voting"
)

// notice is a test command that changes a member's status. Its encoding starts with the prefix "member:".
type notice struct {
	Up     *voting.Member       `json:",omitempty"`
	Voters []string             `json:",omitempty"` // the first voters, sent with Up
	Drain  *voting.Member       `json:",omitempty"`
	Change *cluster.VoterChange `json:",omitempty"`
	Down   *cluster.Death       `json:",omitempty"`
}

const mark = "member:"

// roster is the member list that the test state machine builds from notices. It is a small model of package fsm.
type roster struct{ voting.Roster }

// apply executes a notice and reports whether it declared a member dead.
func (r *roster) apply(body []byte) (dead *cluster.Death) {
	text, ok := bytes.CutPrefix(body, []byte(mark))
	var n notice
	if !ok || json.Unmarshal(text, &n) != nil {
		return nil
	}
	switch {
	case n.Drain != nil:
		r.put(*n.Drain)
	case n.Up != nil:
		if old, _ := r.Find(n.Up.ID); old.Incarnation < n.Up.Incarnation {
			r.put(*n.Up)
		}
		if len(r.Voters) == 0 {
			r.Voters, r.Version = n.Voters, 1
		}
	case n.Down != nil && r.Up(voting.Process{Node: n.Down.Node, Incarnation: n.Down.Incarnation}) && r.enough(n.Down):
		r.put(voting.Member{ID: n.Down.Node, Incarnation: n.Down.Incarnation})
		return n.Down
	case n.Change == nil || n.Change.Version != r.Version:
	case n.Change.Node == "":
		r.Changing = false
	case !r.Changing:
		r.Voters = slices.DeleteFunc(slices.Clone(r.Voters), func(id string) bool { return id == n.Change.Node })
		if n.Change.Vote {
			r.Voters = append(r.Voters, n.Change.Node)
		}
		r.Version, r.Changing = r.Version+1, true
	}
	return nil
}

// put adds or replaces a member, without changing the list that earlier callers of peers have.
func (r *roster) put(m voting.Member) {
	r.Members = append(slices.DeleteFunc(slices.Clone(r.Members), func(old voting.Member) bool { return old.ID == m.ID }), m)
	slices.SortFunc(r.Members, func(a, b voting.Member) int { return strings.Compare(a.ID, b.ID) })
}

// enough counts the fencing votes of the voters that are up.
func (r *roster) enough(d *cluster.Death) bool {
	got := 0
	for _, v := range d.FencingVotes {
		if v.Node != d.Node && r.Votes(v.Node) && r.Up(voting.Process(v)) {
			got++
		}
	}
	return d.Exited || got >= r.VotesNeeded()
}

func (l *ledger) peers() voting.Roster {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.roster.Roster
	r.LostAfter = lostAfter
	return r
}

// lostAfter is how long a voter of a test cluster may be unhealthy before it loses its vote.
const lostAfter = 30 * time.Second

// incarnationState reports whether an incarnation has been announced, and whether it is still up.
func (l *ledger) incarnationState(id string, incarnation uint64) (announced, up bool) {
	m, _ := l.peers().Find(id)
	return m.Incarnation == incarnation, m.Incarnation == incarnation && m.Up
}

// leaseLab is a test cluster whose nodes announce themselves, declare each other dead and rejoin.
type leaseLab struct {
	*lab
	stop   chan struct{}
	others sync.WaitGroup
	mu     sync.Mutex // guards the fields below
	found  []death
}

// death records when an incarnation was declared dead.
type death struct {
	cluster.Death
	at time.Time
}

// leases runs a scenario over a cluster with leases.
func leases(t *testing.T, size int, script func(*testing.T, *leaseLab)) {
	t.Helper()
	leasesWith(t, size, func(*cluster.Config) {}, script)
}

// leasesWith is like leases, but first modifies the configuration of the first node.
func leasesWith(t *testing.T, size int, edit func(*cluster.Config), script func(*testing.T, *leaseLab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &leaseLab{lab: emptyLab(t), stop: make(chan struct{})}
		defer l.close()
		defer l.others.Wait()
		defer close(l.stop)
		for range size {
			l.join(size)
		}
		edit(&l.nodes[0].cfg)
		for _, n := range l.nodes {
			l.begin(n)
		}
		l.await("every node has its lease", 30*time.Second, func() bool { return l.holders() == size })
		l.propose(l.nodes[0], "first")
		time.Sleep(11 * time.Second) // wait until all nodes count as stable
		script(t, l)
	})
}

// join prepares a node.
func (l *leaseLab) join(expect int) *labNode {
	n := l.add(expect)
	n.lease = l
	return n
}

// begin starts a node and keeps its incarnation announced.
func (l *leaseLab) begin(n *labNode) {
	l.start(n)
	c, m, incarnationID := n.c, n.m, n.incarnationID
	l.others.Go(func() {
		known := uint64(0)
		for n.cluster() == c {
			select {
			case <-l.stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			if incarnationID.SinceBoot() > n.host.SinceBoot() {
				continue // the process is frozen
			}
			k := c.Incarnation()
			switch announced, up := m.incarnationState(n.id, k); {
			case up:
				if known != k {
					known = k
					c.Announced()
				}
			case announced, n.fenced(): // declared dead, possibly before it has applied its own announcement
				if _, err := c.Renew(); err != nil {
					l.t.Error(err)
				}
			default:
				if voters := c.Voters(); len(voters) > 0 {
					l.tell(c, notice{Voters: voters, Up: &voting.Member{ID: n.id, Incarnation: k, Up: true, Witness: n.cfg.Witness}})
				}
			}
		}
	})
}

// tell proposes a notice and ignores any failure.
func (l *leaseLab) tell(c *cluster.Cluster, n notice) {
	b, err := json.Marshal(n)
	if err != nil {
		l.t.Error(err)
	}
	_, _ = c.Propose(context.Background(), cluster.Command{Priority: cluster.PriorityUrgent, Body: append([]byte(mark), b...)})
}

// died is called by the first replica that applies a death. From then on, the dead incarnation must not hold a lease.
func (l *leaseLab) died(d *cluster.Death) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, old := range l.found {
		if old.Node == d.Node && old.Incarnation == d.Incarnation {
			return
		}
	}
	l.found = append(l.found, death{*d, time.Now()})
	for _, n := range l.nodes {
		if c := n.cluster(); n.id == d.Node && c != nil && c.Incarnation() == d.Incarnation && c.Lease() {
			l.t.Errorf("%s was declared dead and has its lease for another %v", n.id, c.LeaseLeft())
		}
	}
}

// deathOf returns when the newest incarnation of a node was declared dead.
func (l *leaseLab) deathOf(n *labNode) (d death, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.found {
		if f.Node == n.id {
			d, ok = f, true
		}
	}
	return d, ok
}

// dead waits until a node's incarnation is declared dead and returns how long that took.
func (l *leaseLab) dead(n *labNode, since time.Time) time.Duration {
	l.t.Helper()
	l.await(n.id+" is declared dead", 20*time.Second, func() bool {
		d, ok := l.deathOf(n)
		return ok && !d.at.Before(since)
	})
	d, _ := l.deathOf(n)
	return d.at.Sub(since)
}

// deaths returns the number of declared deaths.
func (l *leaseLab) deaths() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.found)
}

// holders counts the nodes that hold a lease.
func (l *leaseLab) holders() int {
	n := 0
	for _, x := range l.nodes {
		if c := x.cluster(); c != nil && c.Lease() {
			n++
		}
	}
	return n
}

func (l *leaseLab) await(what string, most time.Duration, is func() bool) {
	l.t.Helper()
	for range int(most / (5 * time.Millisecond)) {
		if is() {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	for _, n := range l.live() {
		members := n.m.peers()
		l.t.Logf("%s: incarnation %d, lease %t, members %v, %+v", n.id, n.c.Incarnation(), n.c.Lease(), members, n.c.Status())
	}
	l.t.Fatalf("after %v it is not so that %s", most, what)
}

// exit kills a node, and reports the exit to all reachable nodes as the node's watchdog would.
func (l *leaseLab) exit(n *labNode) {
	incarnation := n.c.Incarnation()
	l.kill(n)
	p := n.host.Start()
	h := cluster.NewExitNotifier(cluster.ExitNotifierConfig{ID: n.id, ClusterID: "test", Generation: 1, Network: network(p)})
	var peers []string
	for _, o := range l.nodes {
		if o != n {
			peers = append(peers, o.cfg.Advertise)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = h.Exited(ctx, incarnation, peers)
	h.Close()
	p.Kill()
}

// leader and follower return a node with that role in a cluster with leases.
func (l *leaseLab) pick(leads bool) *labNode {
	if leads {
		return l.leader()
	}
	return l.follower()
}

func named(leads bool) string {
	if leads {
		return "leader"
	}
	return "follower"
}

// both runs a scenario against the leader and against a follower.
func both(t *testing.T, script func(t *testing.T, l *leaseLab, victim *labNode, led bool)) {
	for _, led := range []bool{true, false} {
		t.Run(named(led), func(t *testing.T) {
			leases(t, 3, func(t *testing.T, l *leaseLab) { script(t, l, l.pick(led), led) })
		})
	}
}
