package archive

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/data/cdr"
	"tandem/node/data/replica/replicatest"
)

// lagging returns a node that has the whole log but only some CDRs, as after installing a snapshot. It also returns the
// CDRs that the node's peers have.
func lagging(t *testing.T, has ...uint64) (*Maintainer, []calls.CDR) {
	t.Helper()
	full, all := replicatest.New(t, nil)
	replicatest.Apply(t, full, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	for i := range uint64(8) { // each rejected call from an unknown source creates a CDR
		replicatest.Apply(t, full, 2+i, &calls.Refused{Reason: core.EndUnknownSource, Count: 1, Status: 403, Callee: "86138"})
	}
	page, err := all.Search(t.Context(), cdr.Query{})
	if err != nil || len(page.CDRs) != 8 {
		t.Fatalf("%d rows, %v", len(page.CDRs), err)
	}
	rows := page.CDRs
	slices.Reverse(rows)
	state, mine := replicatest.New(t, nil)
	full.View(func(s *fsm.State) { state.Update(func(own *fsm.State) { *own = *s }) })
	for _, seq := range has {
		if err := mine.Fill(rows[seq-1:seq], nil); err != nil {
			t.Fatal(err)
		}
	}
	return &Maintainer{Config: Config{State: state, CDRs: mine, Logger: slog.New(slog.DiscardHandler)}}, rows
}

// CDRs from a peer are stored only if the hash chain is intact from the CDR before the gap to the CDR after the gap.
func TestRowsOfPeersAreVerified(t *testing.T) {
	k, rows := lagging(t, 1, 2, 6, 7, 8)
	w, missing := k.gap()
	if want := (cdr.Span{First: 3, Last: 5}); !missing || w.cdrs != want {
		t.Fatalf("missing %v, want %v", w.cdrs, want)
	}
	before, err := k.linkBefore(t.Context(), w.cdrs)
	if err != nil {
		t.Fatal(err)
	}
	altered := func(change func(*calls.CDR)) []calls.CDR {
		out := slices.Clone(rows[2:5])
		change(&out[1])
		return out
	}
	for name, bad := range map[string][]calls.CDR{
		"another callee": altered(func(r *calls.CDR) { r.Callee = "1" }),
		"another link":   altered(func(r *calls.CDR) { r.Link[0]++ }),
	} {
		if got, err := k.verified(t.Context(), before, w.cdrs, bad); !errors.Is(err, core.ErrChain) {
			t.Errorf("%s: %d rows, %v, want ErrChain", name, len(got), err)
		}
	}
	// This CDR has a valid hash, but the CDR that we have after it does not link to it.
	forked := slices.Clone(rows[2:5])
	forked[2].Detail = "forked"
	k.State.View(func(s *fsm.State) { forked[2].Link = s.Calls.Chain().Link(forked[1].Link, forked[2]) })
	if _, err := k.verified(t.Context(), before, w.cdrs, forked); !errors.Is(err, core.ErrChain) {
		t.Errorf("a forked history: %v, want ErrChain", err)
	}
	for name, c := range map[string]struct {
		rows []calls.CDR
		want int
	}{
		"all":           {rows[2:5], 3},
		"unsorted":      {[]calls.CDR{rows[4], rows[2], rows[3]}, 3},
		"the beginning": {rows[2:4], 2},
		"with a hole":   {[]calls.CDR{rows[2], rows[4]}, 1},
		"the end":       {rows[3:5], 0},
	} {
		if got, err := k.verified(t.Context(), before, w.cdrs, slices.Clone(c.rows)); err != nil || len(got) != c.want {
			t.Errorf("%s: %d rows, %v, want %d", name, len(got), err, c.want)
		}
	}
}

// Expired CDRs do not count as missing, are not needed to verify the hash chain, and are not requested by a node that
// has just started.
func TestHorizon(t *testing.T) {
	k, _ := lagging(t, 6, 7, 8)
	var h cdr.Horizon
	k.State.View(func(s *fsm.State) { h = Horizon(s) })
	if h != (cdr.Horizon{}) {
		t.Fatalf("horizon %+v before anything was forgotten", h)
	}
	if w, _ := k.gap(); w.cdrs.First != 1 {
		t.Fatalf("missing %v, want it from 1", w.cdrs)
	}
	replicatest.ApplyAt(t, k.State, 11, 24*time.Hour, &calls.Refused{Reason: core.EndUnknownSource, Count: 1, Status: 403})
	replicatest.ApplyAt(t, k.State, 12, 24*time.Hour, &ledger.ForgetDays{Before: 1})
	k.Fill(t.Context())
	if w, missing := k.gap(); missing {
		t.Errorf("missing %v although it is expired", w.cdrs)
	}
}
