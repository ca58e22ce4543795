package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
)

// TestKillInEachState kills the owner of a call with SIGKILL in each state that a call can be in. The call must be
// answered, continue, and be possible to hang up. The checkers also require one CDR with the right charge, no orphan
// leg, and no second callee.
func TestKillInEachState(t *testing.T) {
	for _, tc := range []struct {
		state  string
		kill   time.Duration // time after the INVITE was sent; the call rings from 0.5 s to 1.5 s
		cue    string        // the owner dies right after it sends this message
		last   string        // the last messages that the owner has sent before it dies
		early  bool
		change time.Duration // time from the answer to the re-INVITE
		talk   time.Duration
	}{
		{state: "before 100", kill: 300 * time.Microsecond, last: ""},
		{state: "after 100", kill: 200 * time.Millisecond, last: "100 INVITE"},
		{state: "ringing", kill: time.Second, last: "180"},
		{state: "early media", kill: time.Second, last: "183", early: true},
		// the owner has sent its ACK, but not received the caller's
		{state: "between 200 and ACK", kill: time.Second, cue: "ACK", last: "200 ACK"},
		{state: "talking", kill: 5 * time.Second, last: "200 ACK"},
		{state: "hold", kill: 5 * time.Second, last: "200 ACK", change: 3 * time.Second},
		{state: "re-INVITE pending", kill: 4 * time.Second, cue: "INVITE", last: "INVITE", change: 3 * time.Second},
		{state: "BYE pending", kill: 6 * time.Second, cue: "BYE", last: "BYE", talk: 5 * time.Second},
	} {
		t.Run(tc.state, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDay(t, 1, wires[0].link)
				d.provision(100 * billing.Unit)
				if tc.cue != "" {
					d.cue.Store(&cue{host: "n1", after: time.Now().Add(tc.kill), line: tc.cue, given: make(chan struct{})})
				}
				d.carrier = load.CarrierConfig{Think: 500 * time.Millisecond, Early: tc.early}
				talk := 20 * time.Second
				if tc.talk > 0 {
					talk = tc.talk
				}
				d.run(chaos.Schedule{{At: tc.kill, Kind: chaos.Kill, Groups: [][]string{{"n1"}}, For: 10 * time.Second}}, load.CallersConfig{
					Targets: []netip.AddrPort{at(services[0], 5060)}, CPS: 1, Calls: 1, Talk: talk, Change: tc.change,
				})
				if len(d.Struck(d.start)) != 1 || d.Struck(d.start)[0].To-d.Struck(d.start)[0].From < 10*time.Second {
					t.Errorf("n1 was not killed: %+v", d.Struck(d.start))
				}
				if got := d.lastWords("n1", d.Struck(d.start)[0].From); got != tc.last {
					t.Errorf("when it was killed n1 had just said %q, want %q", got, tc.last)
				}
				for _, o := range d.outcomes {
					if got := fmt.Sprint(o.Status, o.Cut, o.ByeLost); got != "200 false false" {
						t.Errorf("status, cut and lost BYE: %s", got)
					}
				}
			})
		})
	}
}

// cue is a SIP message that triggers a fault, for faults that need exact timing.
type cue struct {
	host, line string
	after      time.Time
	given      chan struct{}
	once       sync.Once
}

// hear triggers the fault when the awaited message leaves the node.
func (c *cue) hear(host, line string) {
	if c != nil && host == c.host && strings.HasPrefix(line, c.line) && time.Now().After(c.after) {
		c.once.Do(func() { close(c.given) })
	}
}

// lastWords returns the methods and statuses of the last SIP messages that a node sent in a call before the given time.
func (x *exchange) lastWords(name string, before time.Duration) string {
	var at time.Duration
	var words []string
	for _, s := range x.recorder.History().Speeches {
		word, _, _ := strings.Cut(strings.TrimPrefix(s.What, "SIP/2.0 "), " ")
		if s.Node != name || s.At > before || word == "OPTIONS" {
			continue
		}
		if s.At != at {
			at, words = s.At, nil
		}
		words = append(words, word)
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// TestRingingStories kills the owner of many calls while all of them ring. Another node continues the transactions of
// both legs, and at least 95 of 100 calls are answered. No call may hang, keep ringing, or ring a second time.
func TestRingingStories(t *testing.T) {
	for _, role := range []string{chaos.Leader, chaos.Follower} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDay(t, 1, wires[0].link)
				d.provision(100 * billing.Unit)
				named, err := d.Resolve(chaos.Fault{Groups: [][]string{{role}}})
				if err != nil {
					t.Fatal(err)
				}
				victim := named.Groups[0][0]
				d.carrier = load.CarrierConfig{Ring: 6 * time.Second}
				const calls = 100
				d.run(chaos.Schedule{{At: 4 * time.Second, Kind: chaos.Kill, Groups: [][]string{{victim}}, For: 10 * time.Second}}, load.CallersConfig{
					Targets: []netip.AddrPort{at(d.home(victim), 5060)}, CPS: 40, Calls: calls, Talk: 5 * time.Second,
				})
				if answered := d.reports[0].Answered; answered < calls*95/100 {
					t.Errorf("of %d calls that rang %d were answered: %+v", calls, answered, d.reports[0])
				}
			})
		})
	}
}
