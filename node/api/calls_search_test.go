package api

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"tandem/fsm/core"
	"tandem/node/api/internal/callsearch"
)

func TestSearchWindow(t *testing.T) {
	const size = 100
	var sorted []callsearch.Match
	for place := range size {
		sorted = append(sorted, callsearch.Match{Started: core.Time(place / 3), ID: core.CallID{byte(place)}})
	}
	for _, limit := range []int{1, 7, size, size + 1} {
		for _, from := range append(rand.Perm(size), math.MaxInt) {
			w := callsearch.Window{Offset: from, Limit: limit}
			for _, place := range rand.Perm(size) {
				w.Add(sorted[place])
			}
			want := sorted[max(min(from, size-limit), 0):]
			rows, offset := w.Rows()
			if w.Total != size || offset != size-len(want) || !slices.Equal(rows, want[:min(limit, size)]) {
				t.Fatalf("%d rows from %d: got %v at %d of %d", limit, from, rows, offset, w.Total)
			}
		}
	}
}
