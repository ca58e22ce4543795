package node_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
)

// TestBatches sends batches to a real cluster. Their changes share log entries, but take effect in order and only up to the
// first rejection.
func TestBatches(t *testing.T) {
	l := newLab(t)
	l.eventually("the nodes serve at the newest level", func() (ready bool) {
		l.nodes[1].View(func(s *fsm.State) { ready = s.Since(core.LevelBatches) })
		return ready && l.nodes[0].Serving() && l.nodes[1].Serving() && l.nodes[2].Serving()
	})
	api, err := client.New(client.Config{Addrs: []string{l.files[1].HTTP.Listen}, Token: l.token})
	if err != nil {
		t.Fatal(err)
	}
	series := func(method string, n int, settings func(i int) string) (all []client.ObjectRequest) {
		for i := range n {
			all = append(all, client.ObjectRequest{Method: method, ID: fmt.Sprint(44200000 + i), Settings: json.RawMessage(settings(i))})
		}
		return all
	}
	audited := func() (n uint64) {
		l.nodes[1].View(func(s *fsm.State) { n = s.Counts().Changes })
		return n
	}
	l.do(1, &fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
	accounts := series(http.MethodPut, 150, func(int) string { return `{"type": "customer", "currency": "USD", "rate_table": "std"}` })
	before := audited()
	made, _, err := api.EachObject(t.Context(), "/accounts", accounts)
	if err != nil || audited()-before != 150 {
		t.Fatalf("%d audit entries for 150 accounts: %v", audited()-before, err)
	}
	if entries := made[149].Index - made[0].Index; entries >= 149 {
		t.Errorf("150 changes took %d log entries", entries)
	}

	phones := series(http.MethodPut, 20, func(i int) string { // only Apply knows that two phones have the same alias
		return fmt.Sprintf(`{"account": "44200000", "password": "correct-horse-7", "aliases": ["%d"]}`, 44300000+i%12)
	})
	made, failed, err := api.EachObject(t.Context(), "/phones", phones)
	if p, _ := errors.AsType[*client.Problem](err); p == nil || failed != 12 || made[11].Index == 0 || made[13].Index != 0 {
		t.Fatalf("phone %d has failed: %v", failed, err)
	}
	read, _, err := api.EachObject(t.Context(), "/phones", series(http.MethodGet, 20, func(int) string { return "" }))
	for i, o := range read {
		if err != nil || o.JSON != nil != (i < 12) || o.ETag != made[i].ETag {
			t.Fatalf("phone %d is %s with the ETag %s: %v", i, o.JSON, o.ETag, err)
		}
	}

	before = audited()
	again, _, err := api.EachObject(t.Context(), "/phones", series(http.MethodPatch, 12, func(i int) string {
		return fmt.Sprintf(`{"password": "correct-horse-%d"}`, 7+i/11)
	}))
	if err != nil || audited()-before != 1 || again[0].ETag != made[0].ETag || again[11].ETag == made[11].ETag {
		t.Errorf("one new password among 12 gives %d audit entries: %v", audited()-before, err)
	}

	before = audited()
	_, _, err = api.EachObject(t.Context(), "/accounts", series(http.MethodPatch, 9, func(i int) string { return fmt.Sprintf(`{"max_calls": %d}`, i%2) }))
	if err != nil || audited()-before != 4 {
		t.Errorf("4 changes between patches that change nothing give %d audit entries: %v", audited()-before, err)
	}
}
