package trace

import (
	"bytes"
	"os"
	"testing"
	"time"

	"tandem/fsm/cdrs"
)

func TestEraseKeepsOtherCalls(t *testing.T) {
	withCalls(t, time.Minute, func(t *testing.T, s *Store) {
		for n := 6; n < 9; n++ { // these calls share a block
			recordNow(s, answeredCall(n)...)
		}
		s.Save(roomy)
		recordNow(s, answeredCall(9)...) // only in memory
		var erased Calls
		for _, n := range []int{0, 3, 7, 9} {
			erased.Add(cdrs.CallKey([]byte(queryOf(n).CallIDs[0])), queryOf(n).Prefix)
		}
		before, _ := os.ReadFile(s.current.path + blocksSuffix)
		for range 2 {
			if err := s.Erase(t.Context(), &erased); err != nil {
				t.Fatal(err)
			}
		}
		s.Save(roomy)
		wantOnDisk(t, s, "124568")
		for _, q := range []Query{queryOf(0), queryOf(3), queryOf(7), queryOf(9), {CallIDs: []string{""}}} {
			if found := find(t, s, q); len(found) > 0 {
				t.Errorf("%d messages of %v are left", len(found), q)
			}
		}
		if after, _ := os.ReadFile(s.current.path + blocksSuffix); len(after) != len(before) || bytes.Contains(after, before[100:132]) {
			t.Errorf("the first block has not been overwritten, or the size has changed from %d to %d", len(before), len(after))
		}
		recordNow(s, answeredCall(9)...)
		s.Save(roomy)
		wantOnDisk(t, s, "1245689")
	})
}
