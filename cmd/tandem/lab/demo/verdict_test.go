package demo

import (
	"strings"
	"testing"

	"tandem/chaos"
)

// Only a call that the killed node was setting up may fail or wait long.
func TestExposed(t *testing.T) {
	got := exposed([]chaos.Call{
		{Node: "dead", Began: 1, Answered: 2, Heard: 5},
		{Node: "dead", Began: 7, Answered: 9, Heard: 12},
		{Node: "dead", Began: 9, Answered: 14, Heard: 15},
		{Node: "dead", Began: 9, Heard: 15, Status: 408},
		{Node: "dead", Began: 11, Heard: 15, Status: 503},
		{Node: "alive", Began: 9, Heard: 12, Status: 504},
	}, "dead", 10)
	if want := (exposure{established: 1, lostInSetup: 1, slowest: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// All numbers that are called have a rate, and both carriers get their share.
func TestBusiness(t *testing.T) {
	const rows = 2000
	cfg := Config{Rates: rows}
	cfg.complete()
	doc := business(cfg)
	priced := map[string]bool{}
	for line := range strings.SplitSeq(string(doc.Objects[0].Rates), "\n") {
		prefix, _, _ := strings.Cut(line, ",")
		priced[prefix] = true
	}
	served := map[string]int{}
	for n := range rows {
		number := callee(n, rows)
		if !priced[number[:3]] && !priced[number[:4]] {
			t.Fatalf("%s has no rate", number)
		}
		for _, g := range doc.Objects {
			prefixes, _ := g.Settings["prefixes"].([]any)
			for _, p := range prefixes {
				if strings.HasPrefix(number, p.(string)) {
					served[g.ID]++
				}
			}
		}
	}
	if served["carrier-1"]+served["carrier-2"] != rows || served["carrier-1"] == 0 || served["carrier-2"] == 0 {
		t.Errorf("carriers get %v of %d", served, rows)
	}
}
