package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"tandem/cluster"
)

// The leader rejects a whole batch for one undecodable command. The other commands of the batch must still be committed.
func TestUndecodableCommandFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		undecodable := errors.New("undecodable")
		l := emptyLab(t)
		defer l.close()
		for range 3 {
			l.add(3).cfg.Check = func(body []byte) error {
				if string(body) == "bad" {
					return undecodable
				}
				return nil
			}
		}
		for _, n := range l.nodes {
			l.start(n)
		}
		l.leader()
		const each = 300 // so many that the commands share batches
		for _, n := range l.nodes {
			wrong := make(chan error, each)
			for i := range each {
				body, want := fmt.Sprint(n.id, i), error(nil)
				if i%100 == 50 {
					body, want = "bad", undecodable
				}
				n.cluster().Submit(cluster.Command{Body: []byte(body)}, func(_ cluster.Result, err error) {
					if errors.Is(err, want) {
						wrong <- nil
					} else {
						wrong <- fmt.Errorf("command %q on %s: got %v, want %v", body, n.id, err, want)
					}
				})
			}
			for range each {
				if err := <-wrong; err != nil {
					t.Fatal(err)
				}
			}
		}
		l.equal(3 * (each - 3))
	})
}

func TestFollowersNeedNoResults(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader := l.leader()
		for _, n := range l.nodes {
			l.propose(n, n.id)
		}
		l.equal(3)
		for _, n := range l.nodes {
			n.m.mu.Lock()
			if got := n.m.answered; (got > 0) != (n == leader) {
				t.Errorf("%s has returned %d results, and %s leads", n.id, got, leader.id)
			}
			n.m.mu.Unlock()
		}
	})
}
