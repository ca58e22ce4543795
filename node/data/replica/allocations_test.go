//go:build !race

package replica_test

import (
	"runtime"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/node/data/replica"
	"tandem/node/data/replica/replicatest"
)

var customer = core.Addr{IP: [16]byte{10: 0xff, 11: 0xff, 12: 10, 15: 1}, Port: 5060}

// wholesale returns a replica with a customer and a carrier, and the index of its last entry.
func wholesale(t *testing.T) (*replica.Replica, uint64) {
	r, _ := replicatest.New(t, nil)
	replicatest.Apply(t, r, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	replicatest.Apply(t, r, 2,
		&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}},
		&rates.ImportRates{Table: "std", Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "44", Price: 10_000_000, First: 1, Next: 1}})},
		&rates.ActivateRates{Table: "std", Version: 1, Rows: 1},
		&fsm.Put{Record: &ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: "USD", RateTable: "std"}},
		&fsm.Put{Record: &directory.RoutingGateway{ID: "out", Account: "telco", Host: "h", Prefixes: []string{"44"}}},
		&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", RateTable: "std"}},
		&ledger.TopUp{Account: "acme", Amount: 1_000_000_000_000},
		&fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: "acme", Addrs: []core.Prefix{{IP: customer.IP, Bits: 128}}}},
	)
	return r, 2
}

// answeredCall returns the commands of a call, with dialogs of the usual size.
func answeredCall(n int) []core.Body {
	id, dialog, attempts := core.CallID{1, byte(n), byte(n >> 8)}, make([]byte, 600), []calls.Attempt{{Gateway: "out", Status: 200}}
	return []core.Body{
		&calls.StartCall{Call: id, Source: customer, SourceVia: "udp", Caller: "442079460001", Callee: "442079460002", SIPCallID: id.Subject().ID, Invite: dialog},
		&calls.Progress{Call: id, Epoch: 1, Status: 180, DialogA: dialog, DialogB: dialog},
		&calls.AnswerCall{Call: id, Epoch: 1, DialogA: dialog, DialogB: dialog, Codec: "PCMA", Attempts: attempts},
		&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndNormal, Attempts: attempts},
	}
}

// The race detector empties pools at random, so the counts are repeatable only without it.
func TestAllocationsOfAFollower(t *testing.T) {
	const warm, measured, together = 10, 10, 10
	r, index := wholesale(t)
	var entries []cluster.Entry
	seq := uint64(1000)
	for round := range warm + measured {
		for step := range 4 {
			index++
			e := cluster.Entry{Index: index, At: (time.Duration(index) * time.Second).Microseconds(), Unawaited: true}
			for n, low := 0, seq; n < together; n, seq = n+1, seq+1 {
				body, err := fsm.AppendBody(nil, "", answeredCall(round*together + n)[step])
				if err != nil {
					t.Fatal(err)
				}
				e.Commands = append(e.Commands, cluster.Envelope{Node: "n1", Incarnation: 1, Seq: seq, Low: low, Body: body})
			}
			entries = append(entries, e)
		}
	}
	var before, after runtime.MemStats
	for i, e := range entries {
		if i == 4*warm {
			runtime.ReadMemStats(&before)
		}
		if results, err := r.Apply(e); err != nil || results != nil {
			t.Fatalf("entry %d has %d results: %v", e.Index, len(results), err)
		}
	}
	runtime.ReadMemStats(&after)
	r.View(func(s *fsm.State) {
		if a := s.Ledger.FindAccount("acme"); a.CallsTotal != (warm+measured)*together || a.Live != 0 {
			t.Fatalf("%d calls have started, and %d are live", a.CallsTotal, a.Live)
		}
	})
	objects, bytes := (after.Mallocs-before.Mallocs)/(measured*together), (after.TotalAlloc-before.TotalAlloc)/(measured*together)
	const mostObjects, mostBytes = 27, 16_000
	if t.Logf("%d allocations, %d bytes", objects, bytes); objects > mostObjects || bytes > mostBytes {
		t.Errorf("a call costs %d allocations and %d bytes, want at most %d and %d", objects, bytes, mostObjects, mostBytes)
	}
}

func TestAllocationsOfTheCheck(t *testing.T) {
	r, _ := replicatest.New(t, nil)
	for i, most := range []float64{0, 0, 1, 1} { // for the list of attempts
		command := answeredCall(1)[i]
		body, err := fsm.AppendBody(nil, "", command)
		if n := testing.AllocsPerRun(100, func() { err = r.CheckBody(body) }); err != nil || n > most {
			t.Errorf("checking %s costs %v allocations, want at most %v (%v)", command.Kind(), n, most, err)
		}
	}
}
