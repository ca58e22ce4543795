package sim_test

import (
	"net/netip"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm/calls"
	"tandem/sip"
)

// TestNoMajority switches two of three hosts off for a minute. The surviving node must keep relaying the audio of its
// calls, pass on their BYEs and reject new calls. The other calls must not be charged for the time in which they had no
// audio.
func TestNoMajority(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.run(schedule(t, "5s power n2 for 60s\n5s power n3 for 60s"),
			load.CallersConfig{CPS: 1, Calls: 3, Talk: 15 * time.Second, RTP: true},
			load.CallersConfig{CPS: 1, Calls: 3, Talk: 40 * time.Second, RTP: true},
			load.CallersConfig{CPS: 1, Calls: 3, Talk: 75 * time.Second, RTP: true},
			load.CallersConfig{CPS: 0.1, Calls: 2, Talk: time.Second, Targets: []netip.AddrPort{at(d.home("n1"), 5060)}})
		h := d.recorder.History()
		last, legEnded := map[string]calls.CDR{}, map[string]time.Duration{}
		for _, r := range h.Finals[0].CDRs {
			last[r.SIPCallIDA] = r
		}
		for _, l := range h.Legs {
			legEnded[l.Callee] = l.Ended
		}
		for _, o := range d.outcomes {
			r, survived := last[o.CallID], o.Target.Addr() == d.home("n1")
			answered := d.began(o) + o.Setup
			voice, most := o.Talk, time.Second
			if outage := d.Struck(d.start)[0]; !survived {
				if !o.ByeLost && answered+o.Talk < outage.To {
					most += sip.DefaultT2 // the test caller sends voice until its BYE is retransmitted and answered
				}
				voice -= max(min(answered+o.Talk, outage.To)-outage.From, 0)
			}
			switch {
			case !o.Answered():
				if o.Status != 503 || o.Finished.Sub(o.Start) > time.Second {
					t.Errorf("a new call without a majority: %+v", o.Outcome)
				}
			case survived && (o.Gap() > 100*time.Millisecond || o.ByeLost || legEnded[o.Callee] > answered+o.Talk+time.Second):
				t.Errorf("a call of the survivor, whose callee was released at %v: %+v", legEnded[o.Callee], o.Outcome)
			case r.Charged() > voice+most || r.Charged() < voice-time.Second-recovery*time.Duration(len(r.Outages)):
				t.Errorf("call %s at %s had %v of voice in %v, and is charged %v of %v", o.CallID, o.Target, voice, o.Talk, r.Charged(), r.Duration)
			}
		}
	})
}

// TestMinorityCannotOverdraw isolates one node after the other from the rest of the cluster while the customer's money
// runs out. The isolated node still reaches the callers. The final checks find any overdraft, any call with two CDRs,
// and any message other than a hang-up from a node that has lost the call.
func TestMinorityCannotOverdraw(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[seed%3].link)
		d.provision(billing.Unit / 2) // 500 s of talk
		d.limits = chaos.Limits{Refusals: []int{402}, Cuts: true}
		d.run(schedule(t, "4s partition n1|n2,n3 for 8s\n16s partition n1|n2|n3 for 25s"),
			load.CallersConfig{CPS: 4, Calls: 60, Talk: 3 * time.Second},
			load.CallersConfig{CPS: 2, Calls: 30, Talk: 20 * time.Second})
	})
}
