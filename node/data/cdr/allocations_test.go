//go:build !race

package cdr_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
)

// Decoding a row or copying a text allocates, so the allocations show how many rows a search has touched.
func TestSearchesSkipRowsWithoutDecoding(t *testing.T) {
	const n = 4000
	s, _ := open(t, t.TempDir())
	traffic := cdrtest.NewTraffic(newYear, time.Second)
	traffic.Spread(100_000, 10_000)
	trail := make([]access.Audited, n)
	for i := range trail {
		trail[i] = access.Audited{Seq: uint64(i + 1), At: newYear, About: core.Subject{Kind: core.SubjectAccount, ID: fmt.Sprint("customer", i)}}
	}
	must(t, errors.Join(s.Fill(traffic.Next(n)), s.FillChanges(trail), cdrtest.Seal(t.Context(), s)))
	searchCDRs := func(q cdr.Query) func() (int, error) {
		return func() (int, error) {
			page, err := s.Search(t.Context(), q)
			return len(page.CDRs) + 1, err
		}
	}
	for name, search := range map[string]func() (foundOne int, _ error){
		"the changes of an object": func() (int, error) {
			page, _, err := s.SearchChanges(t.Context(), cdr.ChangeQuery{Kind: "account", ID: "customer7"}, 0, 0, func(*access.Audited) bool { return true })
			return len(page), err
		},
		"a maximum duration": searchCDRs(cdr.Query{Answered: true, MaxDuration: time.Second / 2}),
		"two names":          searchCDRs(cdr.Query{Account: "customer0", Gateway: "trunk1"}),
	} {
		allocations := testing.AllocsPerRun(3, func() {
			if found, err := search(); found != 1 || err != nil {
				t.Errorf("%s: %d, %v", name, found, err)
			}
		})
		if t.Log(name, allocations); allocations > n/2 {
			t.Errorf("%s: %v allocations for %d rows", name, allocations, n)
		}
	}
}
