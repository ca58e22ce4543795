package phones

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
)

// TestProbe checks that a responding phone keeps its contact and is probed often enough to keep a NAT mapping open. A
// silent phone becomes unreachable long before its registration expires. A phone whose connection has closed becomes
// unreachable immediately.
func TestProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, state: fsm.New(fsm.Config{}), at: core.Time(1_700_000_000_000_000)}
		w.apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "203.0.113.20"}}})
		w.apply(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}})
		var mu sync.Mutex
		asked, answers := map[string]int{}, map[string]int{"1001": 200, "1002": 408, "1003": 503}
		s, err := New(Config{
			Node: "n1", Incarnation: func() uint64 { return 1 }, Directory: w, Proposer: w,
			Probe: func(to directory.Binding, done func(int)) {
				mu.Lock()
				defer mu.Unlock()
				asked[to.Number]++
				go done(answers[to.Number])
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, number := range []string{"1001", "1002", "1003"} {
			w.apply(&fsm.Put{Record: &directory.Phone{Number: number, Account: "acme"}})
			r := w.apply(&directory.PutBinding{
				Number: number, CallID: "a", CSeq: 1, Contacts: []directory.Contact{{URI: "sip:" + number + "@192.168.1.7:5060", For: time.Hour}},
				Flow: directory.Flow{ServiceAddr: "203.0.113.20", Via: "udp", Peer: core.AddrFrom4([4]byte{198, 51, 100, 7}, 33000)},
			})
			if r.Code != core.OK {
				t.Fatalf("%+v", r)
			}
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		s.FollowAll()
		time.Sleep(5 * time.Minute)
		bound := func(number string) (n int) {
			w.View(func(st *fsm.State) { n = len(st.Directory.Bindings(number)) })
			return n
		}
		if bound("1001") != 1 || bound("1002") != 0 || bound("1003") != 0 {
			t.Errorf("contacts left: %d, %d, %d", bound("1001"), bound("1002"), bound("1003"))
		}
		s.Follow("1002") // as the node does when it is notified of the change
		s.Follow("1003")
		mu.Lock()
		if asked["1001"] < 11 || asked["1001"] > 13 { // each 25 s
			t.Errorf("1001 was asked %d times in 5 minutes", asked["1001"])
		}
		before := asked["1002"]
		mu.Unlock()
		time.Sleep(5 * time.Minute)
		mu.Lock()
		if asked["1002"] != before {
			t.Error("a contact that is gone is asked")
		}
		mu.Unlock()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
