//go:build e2e

package e2e_test

import (
	"testing"
	"time"
)

// Twenty calls per second go through all nodes of a cluster. Every call must succeed and have one CDR with one charge
// and one cost, and all nodes must have the same CDRs and ledger.
func TestCalls(t *testing.T) {
	l := newLab(t, "1000", "")
	carrier := l.mainCarrier("carrier")
	seconds := length(10, 60)
	var customers []*sipp
	for prefix, w := range map[string]struct {
		cps  int // 20 in all
		talk time.Duration
	}{"49": {7, 870 * time.Millisecond}, "44": {7, 2070 * time.Millisecond}, "1": {6, 3270 * time.Millisecond}} {
		customers = append(customers, l.customers(traffic{
			prefix: prefix, caller: "442079460000", cps: w.cps, calls: seconds * w.cps, talk: w.talk,
		})...)
	}
	phones := l.finish(customers, time.Duration(seconds+20)*time.Second)
	for _, c := range customers {
		if code := c.wait(time.Second); code != 0 {
			t.Errorf("%s ends with %d: %s", c.name, code, tail(c.errs))
		}
	}
	if want := 20 * seconds; len(phones) != want {
		t.Errorf("sipp made %d calls of %d", len(phones), want)
	}
	b := l.settled(10 * time.Second)
	carrier.stop()
	if got, want := len(b.cdrs), len(phones); got != want {
		t.Errorf("%d CDRs of %d calls", got, want)
	}
	for id, p := range phones {
		l.recorded(b, p)
		if p.done < 0 {
			t.Errorf("call %s: %+v", id, *p)
		}
	}
	l.balanced(b)
	l.sameHashes()
	t.Logf("%d calls, set up in %v at most", len(phones), slowest(phones))
}

// recorded checks that a call that the customer ended has one CDR, whose duration matches the customer's talk time.
func (l *lab) recorded(b *books, p *phone) {
	l.t.Helper()
	cdrs := b.byCall[p.id]
	if len(cdrs) != 1 {
		l.t.Errorf("call %s has %d CDRs: %+v", p.id, len(cdrs), *p)
		return
	}
	c := &cdrs[0]
	if p.answer < 0 || p.bye < 0 {
		return
	}
	// The answer counts from the carrier's 200. The caller receives its 200 only after the commit.
	talked := time.Duration(p.bye-p.answer) * time.Millisecond
	if off := c.Duration.Duration() - talked; c.Answered.IsZero() || off < -slack || off > slack {
		l.t.Errorf("CDR %d says %v, the customer talked %v: %+v", c.Seq, c.Duration, talked, *c)
	}
}

// slack is the allowed difference between the times measured at the two ends of a call. SIPp reads its clock only once
// per loop iteration, so its times are late on a busy machine.
const slack = 1500 * time.Millisecond

// slowest is the longest set-up of the calls that were answered.
func slowest(phones map[string]*phone) time.Duration {
	var most time.Duration
	for _, p := range phones {
		if p.answer >= 0 {
			most = max(most, p.setUp())
		}
	}
	return most
}
