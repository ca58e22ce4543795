package replica_test

import (
	"fmt"
	"testing"

	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/table"
	"tandem/node/data/replica"
)

// countingViewer counts how often a reader blocks Apply.
type countingViewer struct {
	state *fsm.State
	views int
}

func (v *countingViewer) View(f func(*fsm.State)) {
	v.views++
	f(v.state)
}

// A reader of all accounts or calls lets Apply run after each page.
func TestReadersBlockForOnePage(t *testing.T) {
	const size, callCount = workload.Large(1), table.MaxPage + 1
	s := fsm.New(fsm.Config{})
	apply := func(bodies ...core.Body) {
		for _, b := range bodies {
			command := core.Command{Origin: core.Origin{Node: "n1", Incarnation: 1}, Body: b}
			if r := s.Apply(s.Index()+1, fsm.Entry{At: 1_800_000_000_000_000, Commands: []core.Command{command}}).Results[0]; r.Code != core.OK {
				t.Fatalf("%s: %s %s", b.Kind(), r.Code, r.Detail)
			}
		}
	}
	apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	size.Build(apply)
	for i := range callCount {
		apply(&calls.StartCall{Call: core.CallID{byte(i), byte(i >> 8)}, Source: size.Source(i), Callee: fmt.Sprintf("%s%04d", size.Prefix(0), i)})
	}

	v, seen := &countingViewer{state: s}, map[core.CallID]bool{}
	replica.EachCall(v, func(batch []*calls.Call) {
		for _, c := range batch {
			seen[c.ID] = true
		}
	})
	if len(seen) != callCount || v.views != 3 {
		t.Errorf("read %d of %d calls in %d views, want a view for the IDs and two for the records", len(seen), callCount, v.views)
	}

	v.views = 0
	page := func(s *fsm.State, after string, limit int) []ledger.Account { return s.Ledger.Accounts(after, limit) }
	if all := replica.Pages(v, page, func(a ledger.Account) string { return a.ID }); len(all) != s.Counts().Accounts || v.views != 2 {
		t.Errorf("read %d of %d accounts in %d views, want 2 views", len(all), s.Counts().Accounts, v.views)
	}
}
