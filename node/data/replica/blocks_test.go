package replica_test

import (
	"net/netip"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/node/data/replica/replicatest"
)

func blocking(source string, lifetime time.Duration) *fraud.PutBlacklistEntry {
	return &fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{List: fraud.Addresses, Number: source}, For: lifetime, Forever: lifetime == 0}
}

func TestSourceBlockAgreesWithTheState(t *testing.T) {
	r, _ := replicatest.New(t, nil)
	friend, _ := core.ParsePrefix("192.0.2.2/32")
	automatic, ofUser := blocking("198.51.100.1", 0), blocking("198.51.100.1", 0)
	automatic.BlacklistEntry.Node, ofUser.BlacklistEntry.Scope = "n1", "1001"
	for i, change := range []core.Body{
		&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
		blocking("192.0.2.1", 2*time.Second),
		blocking("192.0.2.0/24", 0),
		automatic, // the first block expires here
		ofUser,
		blocking("2001:db8::1", 0),
		&fsm.Put{Record: &lists.NetworkList{ID: lists.Whitelist, Networks: []core.Prefix{friend}}},
		&fraud.DeleteBlacklistEntry{List: fraud.Addresses, Number: "2001:db8::"},
	} {
		replicatest.Apply(t, r, uint64(i+1), change)
		for _, when := range []string{"before", "after"} {
			for _, source := range []string{"192.0.2.1", "::ffff:192.0.2.1", "192.0.2.2", "198.51.100.1", "2001:db8::2"} {
				from := netip.MustParseAddr(source)
				got, blocked := r.SourceBlock(from)
				r.View(func(s *fsm.State) {
					if want, ok := s.Fraud.SourceBlock(core.Addr{IP: from.As16()}); got != want || blocked != ok {
						t.Errorf("change %d, %s indexing: %s is blocked by %v, want %v", i, when, source, got, want)
					}
				})
			}
			r.IndexBlocks(t.Context())
		}
	}
}

// The test deadlocks if SourceBlock locks the state.
func TestSourceBlockTakesNoLock(t *testing.T) {
	r, _ := replicatest.New(t, nil)
	replicatest.Apply(t, r, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level}, blocking("192.0.2.0/24", time.Hour))
	r.IndexBlocks(t.Context())
	replicatest.Apply(t, r, 2, &fsm.Put{Record: &lists.NumberList{Name: "unrelated"}})
	r.Update(func(*fsm.State) {
		for source, want := range map[string]bool{"192.0.2.1": true, "198.51.100.1": false} {
			if _, blocked := r.SourceBlock(netip.MustParseAddr(source)); blocked != want {
				t.Errorf("%s: blocked is %t", source, blocked)
			}
		}
	})
}
