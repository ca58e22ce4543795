package cdr

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/access"
	"tandem/fsm/core"
)

func TestSlowSearchReturnsShortPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := start(t, t.TempDir())
		var trail []access.Audited
		for seq := range uint64(6 * tailReadRows) {
			trail = append(trail, access.Audited{Seq: seq + 1, At: midnight, About: core.Subject{Kind: core.SubjectAccount, ID: "acme"}})
		}
		if err := s.FillChanges(trail); err != nil {
			t.Fatal(err)
		}
		var found, cursors []uint64
		for before := uint64(0); ; {
			page, next, err := s.SearchChanges(t.Context(), ChangeQuery{ID: "acme"}, before, 0, func(a *access.Audited) bool {
				if a.Seq%tailReadRows == 0 {
					time.Sleep(300 * time.Millisecond)
				}
				return a.Seq%1500 == 0
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, a := range page {
				found = append(found, a.Seq)
			}
			if before, cursors = next, append(cursors, next); next == 0 {
				break
			}
		}
		if !slices.Equal(found, []uint64{6000, 4500, 3000, 1500}) || !slices.Equal(cursors, []uint64{3*tailReadRows + 1, 0}) {
			t.Errorf("found %v with the cursors %v", found, cursors)
		}
	})
}
