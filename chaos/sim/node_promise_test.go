package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm/core"
	"tandem/node/open"
)

// TestBlacklistOutlivesItsLeader checks that every node rejects a caller that has made too many attempts, whatever
// happens to the leader that counted them. The block lasts exactly until it expires.
func TestBlacklistOutlivesItsLeader(t *testing.T) {
	const limit, expire = 10, 60 * time.Second
	faults := schedule(t, `
		10s  kill leader for 5s
		22s  power all for 3s
		40s  partition leader|n1,n2,n3 for 6s
	`)
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		for name, value := range map[string]string{
			"SS_BLACK_LIST_CALLER_MALICIOUS_CALL_LIMIT":          fmt.Sprint(limit),
			"SS_BLACK_LIST_CALLER_MALICIOUS_CALL_CHECK_INTERVAL": "60",
			"SS_BLACK_LIST_CALLER_MALICIOUS_CALL_EXPIRE":         fmt.Sprint(expire.Seconds()),
		} {
			d.do(&core.SetParameter{Name: name, Value: value})
		}
		d.limits.Refusals = []int{403}
		d.run(faults, load.CallersConfig{
			CPS: 4, Calls: 360, Talk: 100 * time.Millisecond, Caller: func(int) string { return "442079460000" },
		})
		d.blockedFor(limit, expire)
	})
}

// blockedFor checks the responses to a caller that is blocked after limit calls. The block must last for expire,
// counted from the first rejection.
func (d *day) blockedFor(limit int, expire time.Duration) {
	d.t.Helper()
	slices.SortFunc(d.outcomes, func(a, b verdict) int { return a.Start.Compare(b.Start) })
	before, after, blocked := 0, 0, time.Duration(0)
	for _, o := range d.outcomes {
		at := d.began(o)
		switch {
		case o.Status == 403 && blocked == 0:
			blocked = at
		case o.Answered() && blocked == 0:
			before++
		case o.Answered() && at < blocked+expire-time.Second:
			d.t.Errorf("blocked at %v and answered at %v", blocked, at)
		case o.Answered() && after == 0:
			after++
			if late := at - blocked - expire; late > 2*time.Second {
				d.t.Errorf("blocked at %v and not answered until %v", blocked, at)
			}
		}
	}
	if before != limit-1 || after == 0 {
		d.t.Errorf("%d calls were answered before the block, want %d; afterwards one was: %v", before, limit-1, after > 0)
	}
}

// TestMoneyRunsOutInAnElection kills nodes while an account runs out of money. The balance must never be negative, and
// each call must be charged for its talk time. The remaining balance must be less than one billing increment for each
// call that was live at the time.
func TestMoneyRunsOutInAnElection(t *testing.T) {
	faults := schedule(t, `
		6s   kill leader for 5s
		15s  kill leader for 5s
		25s  power all for 2s
	`)
	const funds = billing.Amount(240_000) // 0.001 a second
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(funds)
		d.limits = chaos.Limits{Refusals: []int{402}, Cuts: true}
		d.run(faults, load.CallersConfig{CPS: 2, Calls: 80, Drain: 5 * time.Minute})
		var left billing.Amount
		h := d.recorder.History()
		for _, a := range h.Finals[0].Accounts {
			if a.Name == "customer:acme" {
				left = a.Balance.Funds
			}
		}
		if most := billing.Amount(1000 * len(h.Calls)); left < 0 || left > most {
			t.Errorf("%v of %v are left, want at most %v", left, funds, most)
		}
	})
}

// TestTopUpsThroughElections kills nodes during payments. An acknowledged payment must be booked exactly once, and a
// payment with an unknown outcome at most once.
func TestTopUpsThroughElections(t *testing.T) {
	faults := schedule(t, `
		5s   kill leader for 3s
		15s  partition leader|n1,n2,n3 for 5s
		30s  power all for 2s
	`)
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.errands = []backgroundTask{d.makePayments(0), d.makePayments(1), d.makePayments(2)}
		d.run(faults, usual(40*time.Second)...)
	})
}

// TestNodesRejoinBySnapshot checks nodes that were down for longer than the log reaches back. They must reach the same
// state and get all CDRs, even after a power cut of all nodes.
func TestNodesRejoinBySnapshot(t *testing.T) {
	faults := schedule(t, `
		10s   kill n3 for 70s
		90s   kill leader for 60s
		160s  power all for 2s
	`)
	often := func(o *open.Options) { o.Cluster.Timing.SnapshotEntries, o.Cluster.Timing.TrailingLogs = 200, 50 }
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link, often)
		d.provision(100 * billing.Unit)
		d.evening = func() {
			for _, s := range d.nodes {
				if n := s.running(); n == nil || n.Cluster().Status().Snapshot == 0 {
					t.Errorf("%s has no snapshot", s.Host.Name())
				}
			}
		}
		d.run(faults, usual(170*time.Second)...)
	})
}

// TestVoice checks that the death of another node does not affect a call's audio, and that the audio resumes in time if
// the call's own node dies. No watchdog reports the deaths here, so the survivors need 950 ms for their fencing votes.
// They elect a new leader meanwhile.
func TestVoice(t *testing.T) {
	for who, gap := range map[string]time.Duration{
		chaos.Follower: 1200 * time.Millisecond,
		chaos.Leader:   2500 * time.Millisecond,
	} {
		t.Run(who, func(t *testing.T) {
			faults := schedule(t, "6s kill "+who+" for 2s")
			oneSeed(t, func(t *testing.T, seed uint64) {
				d := newDay(t, seed, wires[0].link)
				d.provision(100 * billing.Unit)
				d.limits.Gap = gap
				d.run(faults, load.CallersConfig{CPS: 2, Calls: 24, Talk: 20 * time.Second, RTP: true})
			})
		})
	}
}
