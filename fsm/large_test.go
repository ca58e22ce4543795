package fsm_test

import (
	"fmt"
	"runtime"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
)

// The tests in this file limit the work of commands that must stay cheap in a large state. "make large" measures their
// times.

// busy returns a state with the given number of unanswered calls of node n1, each from another caller, and a function
// that applies a command and expects the given result.
func busy(t *testing.T, callCount int) (*fsm.State, func(core.Code, core.Body)) {
	s, e := large(t, 1, 1, 1)
	apply := applier(s, e)
	do := func(want core.Code, b core.Body) {
		t.Helper()
		if r := apply(b); r.Code != want {
			t.Fatalf("%s: %s %s, want %s", b.Kind(), r.Code, r.Detail, want)
		}
	}
	do(core.OK, &ledger.TopUp{Account: "a0", Amount: 1_000_000 * billing.Unit})
	for i := range callCount {
		do(core.OK, &calls.StartCall{
			Call: callID(i), Source: core.Addr{IP: ip(0)}, Caller: fmt.Sprint(442079400000 + i), Callee: fmt.Sprint("4000000", i),
		})
	}
	return s, do
}

// allocated returns the number of objects and bytes that run allocates.
func allocated(run func()) (objects, bytes uint64) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs, after.TotalAlloc - before.TotalAlloc
}

// A failover allocates one object for each call, its new history of owners, and does not rebuild other indexes.
func TestFailoverWorkPerCall(t *testing.T) {
	const callCount = 2000
	s, _ := busy(t, callCount)
	s.Apply(s.Index()+1, fsm.Entry{At: s.At(), Commands: []core.Command{{Body: &members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level}}}})
	down := fsm.Entry{At: s.At(), Commands: []core.Command{{Body: &members.NodeDown{Node: "n1", Incarnation: 2, Exited: true}}}}
	objects, _ := allocated(func() { s.Apply(s.Index()+1, down) })
	if moved := len(s.Calls.OwnedCalls("n2", 1)); moved != callCount || objects > callCount*3/2 {
		t.Errorf("%d of %d calls moved, with %d allocations", moved, callCount, objects)
	}
	if err := s.Check(); err != nil {
		t.Error(err)
	}
}

// The live calls are counted again only for a parameter that changes how the dynamic blacklist counts them.
func TestParameterChangeKeepsCounters(t *testing.T) {
	const callCount, keySize = 4000, 56
	_, do := busy(t, callCount)
	for _, c := range []struct {
		name, value string
		recounts    bool
	}{
		{"SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT", "5", true},
		{"SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT", "6", false},
		{"CALL_MAX_DURATION", "7200", false},
		{"CENTRAL_CROSS_ACCOUNT", "1", true},
	} {
		_, bytes := allocated(func() { do(core.OK, &core.SetParameter{Name: c.name, Value: c.value}) })
		if (bytes > callCount*keySize) != c.recounts {
			t.Errorf("setting %s to %s allocated %d bytes; want a recount: %t", c.name, c.value, bytes, c.recounts)
		}
	}
}

// Deleting a customer does not search the calls' routes, so a carrier that is on a route must not become a customer.
// A gateway that is created again gets the calls of its predecessor.
func TestCallsOutliveTheirGateway(t *testing.T) {
	s, do := busy(t, 2)
	gateway, _ := s.Directory.RoutingGateway("out0")
	do(core.OK, &fsm.Delete{Entity: core.SubjectRouting, ID: "out0"})
	do(core.Conflict, &fsm.Delete{Entity: core.SubjectAccount, ID: "carrier"})
	do(core.Conflict, &fsm.Put{Record: &ledger.Account{ID: "carrier", Type: ledger.Customer, Currency: "USD"}})
	do(core.OK, &calls.EndCall{Call: callID(0), Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndCanceled})
	do(core.OK, &fsm.Put{Record: &directory.RoutingGateway{ID: "out0", Account: "carrier", Host: gateway.Host, Prefixes: gateway.Prefixes}})
	if g, _ := s.Directory.RoutingGateway("out0"); g.Live != 1 {
		t.Errorf("the new gateway has %d live calls, want 1", g.Live)
	}
}

// The operator's totals are kept up to date, so they must recover from an overflow.
func TestOperatorSumsAfterOverflow(t *testing.T) {
	s, do := busy(t, 1)
	const huge = billing.MaxAmount / 4 * 3
	for _, id := range []string{"rich", "poor", "richer"} {
		do(core.OK, &fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", AllowDebt: true}})
	}
	do(core.OK, &ledger.TopUp{Account: "rich", Amount: huge})
	do(core.OK, &ledger.TopUp{Account: "poor", Amount: -huge})
	do(core.OK, &ledger.TopUp{Account: "richer", Amount: huge})
	if sums, err := s.Ledger.OperatorSums(); err == nil {
		t.Errorf("balances that overflow add up to %+v", sums)
	}
	do(core.OK, &ledger.TopUp{Account: "richer", Amount: -huge})
	if sums, err := s.Ledger.OperatorSums(); err != nil || sums[0] != s.Ledger.Sums()[0] || sums[0].Reserved == 0 {
		t.Errorf("the operator's sums are %+v, want %+v: %v", sums, s.Ledger.Sums(), err)
	}
}
