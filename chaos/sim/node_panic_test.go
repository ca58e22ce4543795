package sim_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/chaos/workload"
	"tandem/cluster"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/certificates"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/history"
	"tandem/fsm/ivr"
	"tandem/fsm/members"
	"tandem/fsm/voicemail"
	"tandem/node"
	"tandem/node/open"
)

// withBug gives the state machine of every node a bug; see [fsm.Features].
func withBug(bug func(index uint64, step core.Step, cmd *core.Command)) func(*open.Options) {
	return func(o *open.Options) { o.ContainPanics, o.Features.Bug = true, bug }
}

// traps makes each kind of command and each scheduled job panic once, before a random change of a record. The point is
// the same on all nodes.
type traps struct {
	mu        sync.Mutex // guards the fields below
	rng       *rand.Rand // nil until the cluster is set up
	points    map[trapKey]int
	tries     map[string]int
	triggered map[string]bool
}

type trapKey struct {
	index uint64
	step  string
}

func (tr *traps) install(o *open.Options) {
	var current trapKey
	var writes int
	withBug(func(index uint64, step core.Step, cmd *core.Command) {
		kind := step.Job
		if cmd != nil {
			kind = cmd.Body.Kind().String()
		}
		if kind == "" {
			return
		}
		tr.mu.Lock()
		defer tr.mu.Unlock()
		if key := (trapKey{index, step.String()}); key != current {
			current, writes = key, 0
		}
		if _, chosen := tr.points[current]; !chosen {
			if tr.points[current] = 0; tr.rng != nil && !tr.triggered[kind] {
				tr.points[current] = 1 + tr.rng.IntN(max(1, 8>>tr.tries[kind])) // a short command ends before a late point
				tr.tries[kind]++
			}
		}
		if writes++; writes == tr.points[current] {
			tr.triggered[kind] = true
			panic("planted")
		}
	})(o)
}

// missing returns the kinds of commands that have not panicked yet.
func (tr *traps) missing() (kinds []core.Kind) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for k := core.Kind(1); k <= core.LastKind; k++ {
		if !tr.triggered[k.String()] {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// TestPanicInEachKindOfCommand checks that the cluster continues, that the replicas stay equal and that the ledger stays
// balanced.
func TestPanicInEachKindOfCommand(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		time.Sleep(time.Until(workload.Start()))
		tr := &traps{points: map[trapKey]int{}, tries: map[string]int{}, triggered: map[string]bool{}}
		d, g := newDay(t, seed, wires[0].link, tr.install), workload.New(seed)
		defer d.evenOut()
		d.setUp(g)
		tr.mu.Lock()
		tr.rng = rand.New(rand.NewPCG(seed, 0))
		tr.mu.Unlock()
		for i := 0; len(tr.missing()) > 0; i++ {
			if i == 2000 {
				t.Fatal("no panic in", tr.missing())
			}
			n := d.nodes[i%len(d.nodes)].running()
			var bodies []core.Body
			if g.NoWorker = true; i%16 == 0 { // the nodes' worker is slower than this loop
				g.CDRs = storedCDRs(t.Context(), n)
			}
			n.View(func(s *fsm.State) { bodies = g.Next(s) })
			if i%16 == 0 {
				bodies = append(bodies, nodeCommands(i)...)
			}
			for _, body := range bodies {
				if inner, _, _ := fsm.Asked(&core.Command{Body: body}); slices.Contains(tr.missing(), inner.Kind()) {
					body = inner // inside a Change, it would not count as its own kind
				}
				if _, err := n.Propose(t.Context(), cluster.PriorityExtend, "", body); err != nil {
					t.Fatalf("the cluster has stopped: %v", err)
				}
			}
		}
	})
}

// nodeCommands returns the commands of a call, and the other commands that the workload leaves to the nodes.
func nodeCommands(n int) []core.Body {
	id := core.CallID{1, byte(n), byte(n >> 8)}
	return []core.Body{
		&calls.StartCall{Call: id, Source: workload.Source(0), SourceVia: "udp", Caller: workload.Caller(n), Callee: workload.Callee(0, 0)},
		&calls.AbandonRoute{Call: id, Epoch: 1},
		&calls.SeizeGateway{Call: id, Epoch: 1}, &calls.DivertCall{Call: id, Epoch: 1}, &calls.Progress{Call: id, Epoch: 1, Status: 180},
		&calls.AnswerCall{Call: id, Epoch: 1}, &calls.ExtendCall{Call: id, Epoch: 1, QuotaSeq: 2}, &calls.UpdateLegs{Call: id, Epoch: 1},
		&calls.ReferCall{Call: id, Epoch: 1, By: calls.LegA}, &ivr.Continue{Call: id, Epoch: 1}, &voicemail.Record{Call: id}, &voicemail.Mail{Call: id},
		&calls.Play{Call: id}, &calls.TransferCall{Call: id, To: calls.Dial{Callee: workload.Callee(0, 1)}},
		&calls.AcknowledgeAnswer{Call: id, Epoch: 1},
		&calls.Report{Call: id, Epoch: 1, Seen: []calls.Observation{{Sign: talk.SawProof}}},
		&calls.Beat{}, &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact}, &directory.BindGateway{}, &directory.Registered{}, &certificates.Ordered{},
		&members.NodeUp{}, &members.NodeDown{}, &members.HandOver{}, &members.ChangeVoters{}, &members.RemoveMember{}, &members.AdmitMember{},
		&fsm.Tick{}, &fraud.ClearIncidents{Account: "acme"}, &history.AbandonSegment{},
	}
}

// evenOut waits until all nodes have the same valid state, and stops them.
func (d *day) evenOut() {
	defer func() {
		for _, err := range d.Close() {
			d.t.Errorf("a node crashed: %v", err)
		}
		time.Sleep(3 * time.Minute) // Raft's timers cannot be stopped
		d.Net.Close()
	}()
	d.eventually("all nodes have the same state", func(n *node.Node) (same bool) {
		var first core.Hash
		d.nodes[0].running().View(func(s *fsm.State) { first = s.Hash() })
		n.View(func(s *fsm.State) {
			if same = s.Hash() == first; same && s.Check() != nil {
				d.t.Error(s.Check())
			}
		})
		return same && n.Serving() && n.Cluster().Counters().LeaseLost == 0
	})
}

// TestCallsThatCannotBeSettled lets the settlement of calls panic until an upgrade. The calls must end on time, and must
// be charged exactly afterwards.
func TestCallsThatCannotBeSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		d := newDay(t, 1, wires[0].link, settlementBug(&repaired))
		d.provision(100 * billing.Unit)
		d.evening = func() {
			if got := d.unsettledCalls(); len(got) != 2 {
				t.Errorf("%d calls are unsettled", len(got))
			}
			repaired.Store(true)
		}
		d.run(nil, load.CallersConfig{CPS: 0.2, Calls: 2, Talk: 3 * time.Second})
	})
}

func TestOperatorWritesOffAnUnsettledCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDay(t, 1, wires[0].link, settlementBug(new(atomic.Bool)))
		defer d.evenOut()
		d.provision(billing.Unit)
		id := core.CallID{1}
		d.do(&calls.StartCall{Call: id, Source: core.Addr{IP: customer.As16(), Port: 5060}, SourceVia: "udp", Caller: "4420", Callee: "8610"})
		d.do(&calls.AnswerCall{Call: id, Epoch: 1})
		d.do(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact})
		if time.Sleep(time.Minute); len(d.unsettledCalls()) != 1 {
			t.Error("the call was not kept")
		}
		hangUp, _ := fsm.AppendBody(nil, "", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndDecision, Reason: core.EndOperator})
		d.do(&fsm.Change{By: access.Author{Name: "ann"}, Do: hangUp})
		d.nodes[0].running().View(func(s *fsm.State) {
			if a := s.Ledger.FindAccount("acme"); a.Live != 0 || a.Balance.Reserved != 0 || a.Balance.Funds != billing.Unit {
				t.Errorf("%d calls, balance %+v", a.Live, a.Balance)
			}
		})
	})
}

func settlementBug(repaired *atomic.Bool) func(*open.Options) {
	return withBug(func(_ uint64, step core.Step, cmd *core.Command) {
		ends := step.Job == "settlement"
		if cmd != nil {
			body, _, _ := fsm.Asked(cmd)
			ends = body.Kind() == core.KindEndCall
		}
		if ends && !repaired.Load() {
			panic("planted")
		}
	})
}

func (d *day) unsettledCalls() (ids []core.CallID) {
	d.nodes[0].running().View(func(s *fsm.State) { ids = s.Calls.UnsettledCalls() })
	return ids
}
