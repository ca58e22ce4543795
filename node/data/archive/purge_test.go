package archive

import (
	"context"
	"testing"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
	"tandem/node/data/replica/replicatest"
)

// A node that was down during a purge erases the CDRs once it has fetched them, and does so only once.
func TestPurgeWaitsForMissingCDRs(t *testing.T) {
	k, rows := lagging(t, 1, 2, 6, 7, 8)
	recounts := 0
	k.Recount = func(context.Context, core.Time) error { recounts++; return nil }
	replicatest.Apply(t, k.State, 10, &calls.PurgeCDRs{From: 1, To: rows[7].Ended + 1})
	k.Purge(t.Context())
	if err := k.CDRs.Fill(rows[2:5], nil); err != nil {
		t.Fatal(err)
	}
	k.Purge(t.Context())
	k.Purge(t.Context())
	page, err := k.CDRs.Search(t.Context(), cdr.Query{})
	if _, missing := k.gap(); err != nil || len(page.CDRs) != 0 || missing || recounts != 1 {
		t.Errorf("%d CDRs are left, missing %v, %d recounts, error %v", len(page.CDRs), missing, recounts, err)
	}
}
