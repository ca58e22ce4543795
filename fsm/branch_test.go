package fsm_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

func branchCommand(_ *story, w words) core.Body {
	b := ancestry(w.at(1) + ":" + w.at(2))[0]
	begin := &fsm.BeginBranch{ID: b.ID, Cause: b.Cause, Parent: core.BranchID(w.number("parent", 0))}
	for _, n := range w.many("awaited") {
		begin.Awaited = append(begin.Awaited, core.NodeID(n))
	}
	return begin
}

func standDownCommand(_ *story, w words) core.Body {
	return &fsm.StandDown{Successor: ancestry(w.at(1))[0].ID}
}

func resumeCommand(_ *story, w words) core.Body {
	return &fsm.ResumeDuties{Duties: cmp.Or(core.DutyNamed(w.at(1)), core.AllDuties), Successor: core.BranchID(w.number("successor", 0))}
}

func showStanding(p *story, _ words) string {
	return fmt.Sprintf("branch=%d off=%v awaited=%v\n", p.state.Branches().Current().ID, p.state.Standing().Off.Names(), p.state.Members.Awaited())
}

// The log gets its identity with the entry that raises the level. Two clusters that rise at different times differ.
func TestFirstBranch(t *testing.T) {
	first := func(wait string) core.Ancestry {
		p := storyAt(t, 1)
		if p.must(wait); len(p.state.Branches()) != 0 {
			t.Fatal("level 1 has a branch")
		}
		p.apply(core.Command{Body: &fsm.RaiseFeatureLevel{Level: 2}})
		p.apply(core.Command{Body: &fsm.RaiseFeatureLevel{Level: 2}})
		return copyOf(t, p.state).Branches()
	}
	a, b := first("+1s"), first("+1.000001s")
	if len(a) != 1 || a[0].ID == 0 || a[0].ID == b[0].ID || a[0].ID != first("+1s")[0].ID {
		t.Errorf("the first branches are %+v and %+v", a, b)
	}
}

// ancestry parses branches such as "1 2:restore 3:restore>2". The number after > is a branch that is replaced.
func ancestry(text string) (a core.Ancestry) {
	for field := range strings.FieldsSeq(text) {
		b := core.Branch{ID: core.BranchID(field[0] - '0'), Index: uint64(field[0])}
		name, replaced, _ := strings.Cut(strings.TrimPrefix(field[1:], ":"), ">")
		for name != "" && b.Cause.String() != name {
			b.Cause++
		}
		if replaced != "" {
			b.Replaces = []core.BranchID{core.BranchID(replaced[0] - '0')}
		}
		a = append(a, b)
	}
	return a
}

func TestRelationsOfBranches(t *testing.T) {
	opposite := map[core.Relation]core.Relation{core.Successor: core.Predecessor, core.Copy: core.Copy, core.Rival: core.Rival}
	for _, c := range []struct {
		own, other string
		want       core.Relation
		fork       core.BranchID
	}{
		{"1", "1 2:recovery", core.Successor, 2},
		{"1", "1 2:restore 3:rollback 4:restore", core.Successor, 2},
		{"1", "1 2:rollback 3:restore", core.Successor, 2},
		{"1", "1 2:copy", core.Copy, 2},
		{"1", "1 2:copy 3:restore", core.Copy, 2},
		{"1 2:restore", "1 3:copy", core.Copy, 2},
		{"1 2:copy", "1 2:copy 3:restore", core.Successor, 3},
		{"1 2:restore", "1 3:restore", core.Rival, 2},
		{"1 2:restore", "1 3:restore>2", core.Successor, 2},
		{"1 2:restore 4:rollback", "1 3:restore>2", core.Successor, 2},
		{"1 2:restore 4:recovery", "1 3:restore>2", core.Rival, 2},
		{"1 2:restore>3", "1 3:restore>2", core.Rival, 2},
		{"1 2:rollback", "1 3:restore", core.Successor, 2},
		{"1 2:rollback", "1 3:rollback", core.Rival, 2},
		{"1", "2", core.Rival, 0},
		{"1", "2 3:restore>1", core.Successor, 0},
		{"", "2 3:restore", core.Rival, 0},
		{"", "2 3:copy", core.Copy, 0},
		{"", "", core.Rival, 0},
	} {
		own, other := ancestry(c.own), ancestry(c.other)
		fork, _ := own.Fork(other)
		back, _ := other.Fork(own)
		if own.Relation(other) != c.want || other.Relation(own) != opposite[c.want] || fork.ID != c.fork || back.ID != c.fork {
			t.Errorf("%q sees a %s in %q, which sees a %s; they fork at %s or %s", c.own, own.Relation(other), c.other, other.Relation(own), fork.ID, back.ID)
		}
	}
}

// A cluster that has stood down rejects a new call on every path, unless it is an emergency call.
func TestStandDownOnEveryPath(t *testing.T) {
	for _, path := range callPaths() {
		t.Run(path.name, func(t *testing.T) {
			x := newCell(t, &path, "plain", directory.LookupAnswer{})
			x.order("ok", &fsm.StandDown{Successor: 7})
			resumed := x.restored(t)
			live := x.state.Counts().Calls
			if x.place(); (x.state.Counts().Calls > live) != (path.kinds&calls.KindEmergency != 0) {
				t.Errorf("the call got %q", x.result)
			}
			resumed.order("conflict", &fsm.ResumeDuties{Duties: core.AllDuties})
			resumed.order("ok", &fsm.ResumeDuties{Duties: core.AllDuties, Successor: 7})
			resumed.order("ok", &fsm.StandDown{Successor: 7})
			if len(resumed.place()) == 0 && path.kinds != calls.KindExternal || !resumed.state.Performs(core.AllDuties) {
				t.Errorf("after the undo, the call got %q", resumed.result)
			}
		})
	}
}

// booksOf returns the money of the accounts that a call concerns, less their arrears.
func booksOf(x *cell, r *calls.CDR) map[string]billing.Amount {
	books := map[string]billing.Amount{r.Account: 0, r.Carrier: 0}
	for _, h := range r.Resellers {
		books[h.Account] = 0
	}
	for id := range books {
		if a := x.state.Ledger.FindAccount(id); a != nil {
			books[id] = a.Balance.Funds - a.Arrears
		}
	}
	return books
}

// endAll ends all live calls, and returns the latest CDR of each answered call.
func endAll(x *cell, how calls.EndKind, reason core.EndReason) map[core.CallID]*calls.CDR {
	for _, c := range x.state.Calls.List(calls.CallFilter{}, core.CallID{}, 10) {
		x.send(&calls.EndCall{Call: c.ID, Epoch: c.Epoch, How: how, Reason: reason, By: core.ByCallee})
	}
	latest := map[core.CallID]*calls.CDR{}
	for _, r := range x.cdrs {
		if r.Answered != 0 {
			latest[r.Call] = &r
		}
	}
	return latest
}

// After it has adopted a call, a successor has the balances of the branch that carried the call. It does not matter
// whether the call began before the branch, whether packages paid for it, or how often it is adopted.
func TestAdoptCallOnEveryPath(t *testing.T) {
	for _, path := range callPaths() {
		if !path.kinds.Applies(calls.RulePrice) || path.kinds == calls.KindExternal {
			continue
		}
		for _, variant := range []string{"new", "live", "new with a package", "live with a package", "new and spent", "live and spent"} {
			t.Run(path.name+"/"+variant, func(t *testing.T) {
				old := newCell(t, &path, "plain", directory.LookupAnswer{})
				if strings.HasSuffix(variant, "package") {
					old.do("package p time=15s\nbuy {payer} p")
				}
				successor := old.restored(t)
				old.cdrs = slices.Clip(old.cdrs)
				id := old.place()[0].ID
				old.order("ok", &calls.AnswerCall{Call: id, Epoch: 1})
				if old.must("+10s"); strings.HasPrefix(variant, "live") {
					successor = old.restored(t)
					old.cdrs = slices.Clip(old.cdrs)
				}
				old.must("+10s")
				successor.now, successor.unchecked = old.now, false
				successor.send(&fsm.Tick{}) // starts a callback that was due
				ours := endAll(successor, calls.EndDecision, core.EndRestored)
				theirs := endAll(old, calls.EndFact, core.EndNormal)
				want := booksOf(old, theirs[id])
				if free := successor.state.Ledger.FindAccount(old.payer).Balance.Available(); strings.HasSuffix(variant, "spent") {
					successor.must(fmt.Sprint("topup ", old.payer, " ", -free))
					want[old.payer] -= free
				}
				for i := range 2 {
					written := successor.state.Counts().CDRs
					for _, id := range slices.SortedFunc(maps.Keys(theirs), core.CallID.Compare) {
						successor.order("ok", &calls.AdoptCall{Theirs: *theirs[id], Ours: ours[id]})
					}
					if got := booksOf(successor, theirs[id]); !maps.Equal(got, want) || (successor.state.Counts().CDRs == written) != (i == 1) {
						t.Fatalf("adoption %d gives %v, want %v", i+1, got, want)
					}
					successor = successor.restored(t)
				}
			})
		}
	}
}
