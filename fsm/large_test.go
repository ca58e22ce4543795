package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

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

// Commands that change all calls allocate nothing for a single call, and do not copy the calls during a snapshot.
func TestWorkPerCall(t *testing.T) {
	const callCount, bytesPerCall = 2000, 400
	for _, snapshot := range []bool{false, true} {
		s, _ := busy(t, callCount)
		apply := func(b core.Body) { s.Apply(s.Index()+1, fsm.Entry{At: s.At(), Commands: []core.Command{{Body: b}}}) }
		apply(&members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level})
		for s.Index()%1024 != 0 { // reach the next checkpoint, so that no call is left to be hashed
			apply(&fsm.Tick{})
		}
		if snapshot {
			t.Cleanup(s.Snapshot().Release)
		}
		for range 4 {
			apply(&fsm.Tick{})
		}
		later := s.At().Add(time.Minute)
		for _, b := range []core.Body{&members.NodeDown{Node: "n1", Incarnation: 2, Exited: true}, &fsm.AdvanceTime{To: later}} {
			if objects, bytes := allocated(func() { apply(b) }); objects > callCount/4 || bytes > callCount*bytesPerCall {
				t.Errorf("%s allocated %d objects and %d bytes; snapshot: %t", b.Kind(), objects, bytes, snapshot)
			}
		}
		if moved, err := len(s.Calls.OwnedCalls("n2", 1)), s.Check(); moved != callCount || s.At() != later || err != nil {
			t.Errorf("%d of %d calls moved, and the time is %v, want %v; check: %v", moved, callCount, s.At(), later, err)
		}
	}
}

// If all calls change at a checkpoint, the following entries hash them. The result is still the hash at the checkpoint.
func TestCheckpointAfterManyChanges(t *testing.T) {
	s, do := busy(t, 3000)
	for s.Index()%1024 != 1023 {
		do(core.OK, &fsm.Tick{})
	}
	do(core.OK, &fsm.AdvanceTime{To: s.At().Add(time.Second)})
	want := fsm.Checkpoint{Index: s.Index(), Hash: s.Hash()}
	for i := range 3 {
		if slices.Contains(s.Checkpoints(), want) {
			t.Fatalf("all calls were hashed within %d entries", i)
		}
		do(core.OK, &calls.EndCall{Call: callID(i), Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndCanceled})
	}
	if got := s.Checkpoints(); got[len(got)-1] != want {
		t.Errorf("the checkpoints are %x, want %x at the end", got, want)
	}
}

// A state that is restored beside a view shares only the records that are equal, and never changes them.
func TestRestoreBeside(t *testing.T) {
	s, do := busy(t, 1)
	for s.Index()%1024 != 0 { // only hashed records are shared
		do(core.OK, &fsm.Tick{})
	}
	s.Ledger.FindAccount("carrier").Email = []string{} // the encoding does not tell this from nil
	view := s.Snapshot()
	defer view.Release()
	var file bytes.Buffer
	if _, err := view.WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	twin, err := fsm.Features{}.RestoreBeside(view, &file)
	if err != nil || twin.Hash() != s.Hash() {
		t.Fatalf("the snapshot does not restore to the same hash: %v", err)
	}
	for id, want := range map[string]bool{"a0": true, "carrier": false} {
		if shared := twin.Ledger.FindAccount(id) == s.Ledger.FindAccount(id); shared != want {
			t.Errorf("account %s is shared: %t, want %t", id, shared, want)
		}
	}
	twin.Apply(s.Index()+1, fsm.Entry{At: s.At(), Commands: []core.Command{{Body: &ledger.TopUp{Account: "a0", Amount: 1}}}})
	if twin.Ledger.FindAccount("a0").Balance == s.Ledger.FindAccount("a0").Balance {
		t.Error("a payment in the restored state has changed the original state")
	}
}

// No parameter makes the dynamic blacklist count the live calls again, yet a new limit covers the calls that are live.
func TestParameterChangeKeepsCounters(t *testing.T) {
	const callCount, keySize = 4000, 56
	_, do := busy(t, callCount)
	for i, b := range []*core.SetParameter{
		{Name: "SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT", Value: "2"},
		{Name: "CENTRAL_CROSS_ACCOUNT", Value: "1"},
	} {
		if _, bytes := allocated(func() { do(core.OK, b) }); bytes > callCount*keySize {
			t.Errorf("setting %s to %s allocated %d bytes", b.Name, b.Value, bytes)
		}
		do(core.CallerLimit, &calls.StartCall{
			Call: callID(callCount + i), Source: core.Addr{IP: ip(0)}, Caller: fmt.Sprint(442079400000 + i), Callee: "400000099999",
		})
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
