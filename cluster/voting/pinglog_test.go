package voting

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// This file simulates a model of the lease protocol. Each member has its own clock and its own delayed view of the
// state. The model includes arbitrary message delays, pauses, restarts, new members, changes of the voters, and a
// state machine that counts fencing votes as package fsm does. The real PingLog must never give an incarnation a lease
// after it was declared dead.

// modelNode is a member of the model.
type modelNode struct {
	name     string
	rate     float64
	pingLog  *PingLog
	applied  int           // number of log entries that the node has applied
	stuck    time.Duration // the node applies no entries until this time
	asleep   time.Duration // the process is paused until this time
	off      time.Duration // the process is down until this time
	reported bool          // the node's NodeUp is in the log
}

// modelMessage is a message in transit.
type modelMessage struct {
	due      time.Duration
	ping     bool
	from, to int
	who      Process // the sender of the ping
	version  uint64
	sent     time.Duration // on the clock of the ping's sender
}

// modelProposal is a NodeDown command that has not been committed yet.
type modelProposal struct {
	due   time.Duration
	who   Process
	votes []Process
}

type model struct {
	t         *testing.T
	rng       *rand.Rand
	now       time.Duration // true time
	nodes     []*modelNode
	log       []Roster      // the state after each entry
	spread    time.Duration // when a majority was found to know the newest voters; 0 if not yet
	mail      []modelMessage
	proposals []modelProposal
	cut       map[[2]int]bool
	history   []string

	leases, deaths, changes int
}

const modelStep = 10 * time.Millisecond

func (m *model) say(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf("%v ", m.now)+fmt.Sprintf(format, args...))
}

// clock returns the reading of a node's own clock.
func (m *model) clock(n *modelNode) time.Duration {
	return time.Hour + time.Duration(float64(m.now)*n.rate)
}

// view returns the membership as a node knows it.
func (m *model) view(n *modelNode) Roster {
	if n.applied == 0 {
		return Roster{}
	}
	return m.log[n.applied-1]
}

// state returns a copy of the newest committed state.
func (m *model) state() Roster {
	r := m.log[len(m.log)-1]
	r.Members, r.Voters = slices.Clone(r.Members), slices.Clone(r.Voters)
	return r
}

func (m *model) commit(r Roster, note string) {
	m.say("%s", note)
	m.log = append(m.log, r)
}

// changeVoters acts like a leader that promotes and demotes random nodes as fast as the rules allow.
func (m *model) changeVoters() {
	r := m.log[len(m.log)-1]
	know := 0
	for _, n := range m.nodes {
		if r.Votes(n.name) && n.pingLog.Version() >= r.Version {
			know++
		}
	}
	switch name := m.nodes[m.rng.IntN(len(m.nodes))].name; {
	case !r.Changing && m.chance(0.02) && !slices.Equal(r.Voters, []string{name}):
		r = m.state()
		if i := slices.Index(r.Voters, name); i >= 0 {
			r.Voters = slices.Delete(r.Voters, i, i+1)
		} else {
			r.Voters = append(r.Voters, name)
		}
		r.Version, r.Changing, m.spread = r.Version+1, true, 0
		m.changes++
		m.commit(r, fmt.Sprint("the voters are ", r.Voters))
	case r.Changing && m.spread == 0 && know >= r.Majority():
		m.spread = m.now
	case r.Changing && m.spread > 0 && m.now-m.spread >= VoteAfter:
		r.Changing = false
		m.commit(r, "the change is complete")
	}
}

// awake reports whether a node's process is currently running and not paused.
func (m *model) awake(n *modelNode) bool { return m.now >= n.asleep && m.now >= n.off }

// start begins a node's next incarnation.
func (m *model) start(n *modelNode) {
	incarnation := uint64(1)
	if n.pingLog != nil {
		incarnation = n.pingLog.self.Incarnation + 1
	}
	n.pingLog = NewPingLog(Process{n.name, incarnation}, m.clock(n))
	n.reported = false
	m.say("%s begins incarnation %d", n.name, incarnation)
}

func (m *model) between(low, high time.Duration) time.Duration {
	return low + time.Duration(m.rng.Int64N(int64(high-low)))
}

func (m *model) chance(p float64) bool { return m.rng.Float64() < p }

// injectFault injects a random fault.
func (m *model) injectFault() {
	i, j := m.rng.IntN(len(m.nodes)), m.rng.IntN(len(m.nodes))
	n := m.nodes[i]
	switch m.rng.IntN(7) {
	case 0, 1: // isolate one node, or a group of nodes
		for a := range m.nodes {
			for b := range m.nodes {
				side := func(x int) bool { return x == i || x == j }
				m.cut[[2]int{a, b}] = side(a) != side(b)
			}
		}
	case 2:
		clear(m.cut)
	case 3:
		m.cut[[2]int{i, j}] = true
	case 4:
		n.asleep = m.now + m.between(0, 3*time.Second)
	case 5:
		n.off = m.now + m.between(0, 2*time.Second)
		m.start(n)
	case 6:
		n.stuck = m.now + m.between(0, 4*time.Second)
	}
}

// act performs one node's actions that are due.
func (m *model) act(i int) {
	n := m.nodes[i]
	if !m.awake(n) {
		return
	}
	if m.now >= n.stuck && n.applied < len(m.log) {
		n.applied = len(m.log)
	}
	now, view := m.clock(n), m.view(n)
	n.pingLog.Tick(now, view)
	if view.Up(n.pingLog.self) {
		n.pingLog.Announce(now)
	} else if l, known := view.Find(n.name); n.reported && known && !l.Up && l.Incarnation == n.pingLog.self.Incarnation {
		m.start(n) // a new incarnation in the same process
	}
	if !n.reported && m.chance(0.2) {
		n.reported = true
		m.announce(n)
	}
	for k := range m.nodes {
		if k != i && view.Votes(m.nodes[k].name) && m.chance(0.1) {
			m.mail = append(m.mail, modelMessage{due: m.now + m.delay(), ping: true, from: i, to: k,
				who: n.pingLog.self, version: view.Version, sent: now})
		}
	}
	if m.chance(0.1) {
		m.judge(n, now, view)
	}
}

func (m *model) delay() time.Duration {
	if m.chance(0.05) {
		return m.between(0, 2*time.Second)
	}
	return m.between(0, 20*time.Millisecond)
}

// announce commits a NodeUp.
func (m *model) announce(n *modelNode) {
	r := m.state()
	own := Member{ID: n.name, Incarnation: n.pingLog.self.Incarnation, Up: true}
	r.Members = append(slices.DeleteFunc(r.Members, func(l Member) bool { return l.ID == n.name }), own)
	slices.SortFunc(r.Members, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	m.commit(r, fmt.Sprintf("%s is up in incarnation %d", n.name, own.Incarnation))
}

// judge makes a node gather fencing votes against silent members and declare them dead.
func (m *model) judge(n *modelNode, now time.Duration, view Roster) {
	for _, l := range view.Members {
		who := Process{l.ID, l.Incarnation}
		if !l.Up || !n.pingLog.MayVote(now, who) {
			continue
		}
		var votes []Process
		for _, o := range m.nodes {
			if m.awake(o) && o.pingLog.Vote(m.clock(o), who) {
				votes = append(votes, Process{o.name, o.pingLog.self.Incarnation})
			}
		}
		late := time.Duration(0)
		if m.chance(0.3) { // delayed by an election or by the lack of a majority
			late = m.between(0, 5*time.Second)
		}
		m.proposals = append(m.proposals, modelProposal{m.now + late, who, votes})
	}
}

// propose models the command NodeDown.
func (m *model) propose(who Process, votes []Process) {
	r := m.state()
	got := 0
	for _, v := range votes {
		if v.Node != who.Node && r.Up(v) && r.Votes(v.Node) {
			got++
		}
	}
	if !r.Up(who) || got < r.VotesNeeded() {
		return
	}
	r.Members[slices.IndexFunc(r.Members, func(l Member) bool { return l.ID == who.Node })].Up = false
	m.deaths++
	m.commit(r, fmt.Sprintf("%s is dead in incarnation %d by %v", who.Node, who.Incarnation, votes))
}

// deliver delivers the messages that are due.
func (m *model) deliver() {
	m.proposals = slices.DeleteFunc(m.proposals, func(p modelProposal) bool {
		if p.due <= m.now {
			m.propose(p.who, p.votes)
		}
		return p.due <= m.now
	})
	var later []modelMessage
	for _, msg := range m.mail {
		to := m.nodes[msg.to]
		switch {
		case msg.due > m.now:
			later = append(later, msg)
			continue
		case m.cut[[2]int{msg.from, msg.to}] && m.now-msg.due < 3*time.Second, m.now < to.asleep:
			later = append(later, msg) // TCP retransmits the message
			continue
		case m.now < to.off:
			continue
		}
		if !msg.ping {
			if to.pingLog.self == msg.who {
				to.pingLog.Confirm(m.nodes[msg.from].name, msg.sent)
			}
			continue
		}
		if to.pingLog.Answer(m.clock(to), msg.who, msg.version, m.view(to)) == Yes {
			later = append(later, modelMessage{due: m.now + m.delay(), from: msg.to, to: msg.from, who: msg.who, sent: msg.sent})
		}
	}
	m.mail = later
}

// check verifies that no incarnation holds a lease after it was declared dead.
func (m *model) check() bool {
	newest := m.log[len(m.log)-1].Members
	for _, n := range m.nodes {
		now := m.clock(n)
		if m.now < n.off || n.pingLog.Until(now, m.view(n)) <= now {
			continue
		}
		m.leases++
		for _, l := range newest {
			if l.ID == n.name && (l.Incarnation > n.pingLog.self.Incarnation || l.Incarnation == n.pingLog.self.Incarnation && !l.Up) {
				m.t.Errorf("%v: %s has a lease for incarnation %d, the state has %+v", m.now, n.name, n.pingLog.self.Incarnation, l)
				return false
			}
		}
	}
	return true
}

// TestNoLeaseAfterDeath runs the model through random schedules.
func TestNoLeaseAfterDeath(t *testing.T) {
	runs := 40
	if testing.Short() {
		runs = 15
	}
	leases, deaths, changes := 0, 0, 0
	for seed := range runs {
		m := &model{t: t, rng: rand.New(rand.NewPCG(uint64(seed), 7)), cut: map[[2]int]bool{}}
		size := 2 + m.rng.IntN(4)
		most := size + m.rng.IntN(4)
		m.log = []Roster{{Version: 1, Voters: []string{"n1", "n2", "n3", "n4", "n5"}[:1+m.rng.IntN(size)]}}
		calm, grow := 5*time.Second, 0.001
		if seed%2 == 1 { // the members join while faults are injected
			size, calm, grow = 1, 0, 0.004
		}
		for m.now < 40*time.Second {
			if len(m.nodes) < size || len(m.nodes) < most && m.chance(grow) {
				n := &modelNode{name: fmt.Sprintf("n%d", len(m.nodes)+1), rate: 1 + (m.rng.Float64()-0.5)*0.0004}
				m.nodes = append(m.nodes, n)
				m.start(n)
			}
			if m.now > calm && m.chance(0.02) {
				m.injectFault()
			}
			for i := range m.nodes {
				m.act(i)
			}
			m.changeVoters()
			m.deliver()
			if !m.check() {
				for _, line := range m.history[max(0, len(m.history)-15):] {
					t.Log(line)
				}
				t.Fatalf("seed %d, %d members", seed, len(m.nodes))
			}
			m.now += modelStep
		}
		leases += m.leases
		deaths += m.deaths
		changes += m.changes
	}
	t.Logf("%d deaths, %d changes of the voters, %d moments with a lease", deaths, changes, leases)
	if deaths < runs || changes < runs || leases < 1000*runs {
		t.Error("too little happened")
	}
}

// TestMajoritiesMeet checks, for every number of voters, that the voters that grant a lease and the voters that cast
// fencing votes overlap, and that fewer votes would not guarantee that. During a change, the votes must also overlap
// with a majority of a list that has one voter more or less.
func TestMajoritiesMeet(t *testing.T) {
	of := func(n int) Roster { return Roster{Voters: make([]string, n)} }
	for n := 1; n <= 20; n++ {
		r := of(n)
		if a, p := r.Majority(), r.VotesNeeded(); a+p != n+1 || 2*a <= n {
			t.Errorf("of %d voters %d answers and %d fencing votes", n, a, p)
		}
		r.Changing = true
		if p := r.VotesNeeded(); p+of(n-1).Majority() <= n || p+of(n+1).Majority() <= n+1 {
			t.Errorf("%d fencing votes after a change to %d voters", p, n)
		}
	}
}

// TestWhoGrantsALease checks that only the answers of voters count, and that only a voter counts itself.
func TestWhoGrantsALease(t *testing.T) {
	for _, c := range []struct {
		self, answers string
		leased        bool
	}{{"a", "b", true}, {"a", "xy", false}, {"x", "a", false}, {"x", "ay", false}, {"x", "ac", true}} {
		r := Roster{Members: []Member{{ID: c.self, Incarnation: 1, Up: true}}, Voters: []string{"a", "b", "c"}}
		log := NewPingLog(Process{c.self, 1}, time.Hour)
		for _, from := range c.answers {
			log.Confirm(string(from), time.Hour)
		}
		if got := log.Until(time.Hour, r) > 0; got != c.leased {
			t.Errorf("%s with answers from %s: lease %v", c.self, c.answers, got)
		}
	}
}

// TestWhoIsAnswered covers each reason for refusing a ping or a fencing vote.
func TestWhoIsAnswered(t *testing.T) {
	x := Process{"x", 7}
	m := Roster{Version: 5, Voters: []string{"y"}, Members: []Member{{ID: "x", Incarnation: 7, Up: true}, {ID: "y", Incarnation: 1, Up: true}}}
	now := time.Hour
	y := NewPingLog(Process{"y", 1}, now)
	step := func(what string, got, want any) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	pass := func(d time.Duration) { // advances time, one tick at a time
		for end := now + d; now < end; {
			now = min(now+100*time.Millisecond, end)
			y.Tick(now, m)
		}
	}
	pass(2 * VoteAfter)
	step("before the announcement", y.Answer(now, x, 5, m), Mute)
	step("fencing vote before the announcement", y.MayVote(now, x), false)
	y.Announce(now)
	pass(VoteAfter - time.Millisecond)
	step("fencing vote too soon after the announcement", y.MayVote(now, x), false)
	step("an older list of voters", y.Answer(now, x, 4, m), Older)
	step("a former incarnation", y.Answer(now, Process{"x", 6}, 5, m), Unknown)
	step("an incarnation to come", y.Answer(now, Process{"x", 8}, 5, m), Unknown)
	step("a newer list of voters", y.Answer(now, x, 6, m), Yes)
	step("the same list of voters", y.Answer(now, x, 5, m), Yes)
	pass(VoteAfter - time.Millisecond)
	step("fencing vote too soon after an answer", y.MayVote(now, x), false)
	now += 2 * time.Second // a pause of the process
	step("fencing vote on waking", y.MayVote(now, x), false)
	pass(VoteAfter - time.Millisecond)
	step("fencing vote too soon after a nap", y.MayVote(now, x), false)
	m.Voters = nil
	pass(2 * VoteAfter)
	step("fencing vote of a non-voter", y.MayVote(now, x), false)
	m.Voters = []string{"y"}
	pass(VoteAfter - time.Millisecond)
	step("fencing vote too soon after a promotion", y.MayVote(now, x), false)
	pass(200 * time.Millisecond)
	step("fencing vote", y.Vote(now, x), true)
	step("an answer after it", y.Answer(now, x, 5, m), Fenced)
	m.Members[0].Incarnation = 8
	pass(100 * time.Millisecond)
	step("the next incarnation", y.Answer(now, Process{"x", 8}, 5, m), Yes)
	step("the former one", y.Answer(now, x, 5, m), Unknown)
	m.Members[0].Up = false
	step("who is down", y.Answer(now, Process{"x", 8}, 5, m), Unknown)
}
