package api

import (
	"math/rand/v2"
	"testing"

	"tandem/fsm/core"
	"tandem/node/api/internal/callsearch"
)

func TestSortWindow(t *testing.T) {
	const size, window = 100, 7
	at := func(place int) callsearch.Match {
		return callsearch.Match{Started: core.Time(place / 3), ID: core.CallID{byte(place)}}
	}
	for from := range size {
		var matches []callsearch.Match
		for _, place := range rand.Perm(size) {
			matches = append(matches, at(place))
		}
		callsearch.SortWindow(matches, from, from+window)
		for place := from; place < min(from+window, size); place++ {
			if matches[place] != at(place) {
				t.Fatalf("window from %d: place %d has %v", from, place, matches[place])
			}
		}
	}
}
