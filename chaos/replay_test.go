package chaos_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
)

// ledger is a log of payments, with the state machine's results.
func paymentLog(t *testing.T) (entries map[uint64]fsm.Entry, replies []chaos.Answer) {
	t.Helper()
	state, entries := fsm.New(fsm.Config{}), map[uint64]fsm.Entry{}
	add := func(index uint64, body core.Body) {
		entries[index] = fsm.Entry{At: core.Time(index), Commands: []core.Command{{
			Origin: core.Origin{Node: "n1", Incarnation: 1, Seq: index, Low: 1}, Deadline: 1 << 40, Body: body,
		}}}
		at := time.Duration(index) * time.Second
		r := state.Apply(index, entries[index]).Results[0]
		if r.Code != core.OK {
			t.Fatalf("%T: %v %s", body, r.Code, r.Detail)
		}
		replies = append(replies, chaos.Answer{Began: at, Ended: at + time.Millisecond, Node: "n1", Result: r})
	}
	add(1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	add(2, &fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}})
	for i := uint64(3); i < 40; i++ {
		add(i, &ledger.TopUp{Account: "acme", Amount: billing.Unit, Memo: "cash"})
	}
	return entries, replies
}

// TestReplay checks that a replay accepts a log that matches the clients' results, and reports any mismatch.
func TestReplay(t *testing.T) {
	for _, tc := range []struct {
		name  string
		plant func(entries map[uint64]fsm.Entry, replies []chaos.Answer)
		want  string // empty: no violation
	}{
		{"all well", func(map[uint64]fsm.Entry, []chaos.Answer) {}, ""},
		{"another amount", func(_ map[uint64]fsm.Entry, replies []chaos.Answer) { replies[9].Result.Detail = "paid" }, "index 10: n1 told a client"},
		{"another place", func(_ map[uint64]fsm.Entry, replies []chaos.Answer) { replies[9].Result.Index++ }, "index 11: n1 told a client"},
		{"lost", func(entries map[uint64]fsm.Entry, _ []chaos.Answer) {
			entries[10] = fsm.Entry{At: 10}
		}, "index 10: n1 told a client"},
		{"back in time", func(_ map[uint64]fsm.Entry, replies []chaos.Answer) {
			replies[9].Began, replies[9].Ended = 100*time.Second, 101*time.Second
		}, "asked at 1m40s of n1 and done at index 10, although index 39 had been answered"},
		{"a repetition", func(_ map[uint64]fsm.Entry, replies []chaos.Answer) {
			replies[9].Began, replies[9].Ended, replies[9].Again = 100*time.Second, 101*time.Second, true
		}, ""},
		{"unreadable", func(entries map[uint64]fsm.Entry, _ []chaos.Answer) { delete(entries, 20) }, "index 20: gone"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			entries, replies := paymentLog(t)
			tc.plant(entries, replies)
			found := chaos.Replay(&chaos.Twin{State: fsm.New(fsm.Config{})}, func(index uint64) (fsm.Entry, bool, error) {
				e, ok := entries[index]
				if !ok {
					return e, false, errors.New("gone")
				}
				return e, true, nil
			}, 39, replies)
			switch {
			case tc.want == "" && found != nil:
				t.Errorf("found %v", found)
			case tc.want != "" && (len(found) == 0 || !strings.Contains(found[0].Text, tc.want)):
				t.Errorf("want %q, found %v", tc.want, found)
			}
		})
	}
}
