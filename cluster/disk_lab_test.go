package cluster_test

import (
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
)

// TestTwoHangingDisks checks that a node whose disk hangs forwards its commands to the current leader. It must not use
// an earlier leader whose disk also hangs and that does not know that it was replaced.
func TestTwoHangingDisks(t *testing.T) {
	bubble(t, 5, func(t *testing.T, l *lab) {
		lead := func(n *labNode) {
			t.Helper()
			if old := l.leader(); old != n {
				if err := old.c.TransferTo(n.id); err != nil {
					t.Fatal(err)
				}
			}
			if got := l.leader(); got != n {
				t.Fatalf("%s leads, not %s", got.id, n.id)
			}
		}
		stuck, old := l.nodes[2], l.nodes[4]
		lead(l.nodes[1])
		stuck.hang(true)
		l.propose(l.nodes[1], "for its disk")
		lead(old)
		old.hang(true)
		old.c.Submit(cluster.Command{Body: []byte("stuck")}, func(cluster.Result, error) {})
		time.Sleep(5 * time.Second)
		for _, n := range []*labNode{l.nodes[1], l.nodes[3]} { // the old leader would not even report that it leads
			if n.c.Leads() {
				if err := n.c.TransferTo(l.nodes[0].id); err != nil {
					t.Fatal(err)
				}
			}
		}
		time.Sleep(time.Second)
		if !l.nodes[0].c.Leads() {
			t.Fatal("the first one does not lead")
		}
		stuck.c.Submit(cluster.Command{Body: []byte("passed on")}, func(cluster.Result, error) {})
		time.Sleep(time.Second)
		if left := stuck.c.Unanswered(); left != 0 {
			t.Errorf("%d commands have not been committed", left)
		}
		stuck.hang(false)
		old.hang(false)
		l.settle()
	})
}

// TestDeafLeader hangs the disk of a leader that also has a broken link, so that it cannot transfer the leadership. The
// node must still find the new leader and raise the disk alarm.
func TestDeafLeader(t *testing.T) {
	leases(t, 5, func(t *testing.T, l *leaseLab) {
		old, other := l.leader(), l.follower()
		l.net.EditLink(old.host, other.host, func(k *sim.Link) { k.Cut = true })
		l.net.EditLink(other.host, old.host, func(k *sim.Link) { k.Cut = true })
		time.Sleep(700 * time.Millisecond)
		old.hang(true)
		old.c.Submit(cluster.Command{Body: []byte("stuck")}, func(cluster.Result, error) {})
		time.Sleep(8 * time.Second)
		if old.happened(cluster.EventDisk) != 1 || !old.c.OthersStore() || old.c.Unanswered() != 0 {
			t.Errorf("%d alarms of the disk, the others can do without: %v, %d commands are not committed",
				old.happened(cluster.EventDisk), old.c.OthersStore(), old.c.Unanswered())
		}
		old.hang(false)
		l.net.Heal()
		time.Sleep(3 * time.Second)
	})
}
