package sim_test

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
)

// TestPhoneThatFallsSilent checks that a phone is reachable exactly until its registration expires, even if the leader
// changes meanwhile.
func TestPhoneThatFallsSilent(t *testing.T) {
	const length = time.Minute
	faults := schedule(t, `
		10s  kill leader for 5s
		30s  power all for 2s
		58s  kill leader for 5s
	`)
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.subscribe()
		d.limits.Refusals = []int{480}
		d.errands = []backgroundTask{func(ctx context.Context) {
			d.withPhone(ctx, func(phone *load.Carrier) {
				term := chaos.Term{BlockRequest: chaos.Registered, Number: phoneNumber}
				term.Asked, term.Set = d.register(phone, 0, length)
				term.Undo, term.Lifted = term.Asked+length, term.Set+length+time.Second
				d.recorder.Term(term)
				<-ctx.Done()
			})
		}}
		d.run(faults, load.CallersConfig{CPS: 2, Calls: 160, Talk: time.Second, Callee: func(int) string { return phoneNumber }})
		answered, refused := 0, 0
		for _, o := range d.outcomes {
			switch {
			case o.Answered():
				answered++
			case o.Status == 480:
				refused++
			}
		}
		if answered < 60 || refused < 20 {
			t.Errorf("%d calls were answered and %d refused, want some of both", answered, refused)
		}
	})
}

// TestEachMomentOfRegistration kills a phone's registrar at each step of a registration and of its removal. The phone
// only retransmits and answers challenges. It must get its 200, and a call through another node must then see the
// acknowledged state of the registration. With -v, the test prints the moments of the kills.
func TestEachMomentOfRegistration(t *testing.T) {
	const steps = 12 // more than the number of messages and commits
	synctest.Test(t, func(t *testing.T) {
		d := newDay(t, 1, wires[0].link)
		d.provision(100 * billing.Unit)
		d.subscribe()
		d.limits.Refusals = []int{480}
		d.withPhone(t.Context(), func(phone *load.Carrier) {
			time.Sleep(time.Second)
			d.register(phone, 0, time.Hour) // an unknown source has to ask twice, which would distort the timing
			asked, acked := d.register(phone, 0, 0)
			for step := range steps + 1 {
				after := (acked - asked) * time.Duration(step) / steps
				for _, length := range []time.Duration{time.Hour, 0} {
					lost := d.registerThroughKill(phone, length, after)
					if t.Logf("%3d  %-45s lost: %s", step, fmt.Sprintf("%v after REGISTER for %v", after, length), lost); lost != "nothing" {
						t.Fail()
					}
				}
			}
		})
		d.settle()
		d.finish()
	})
}

// registerThroughKill kills n1 shortly after the phone has begun to register there, and reports what was lost.
func (d *day) registerThroughKill(phone *load.Carrier, length, after time.Duration) (lost string) {
	registered := make(chan error, 1)
	go func() {
		registered <- phone.Register(d.t.Context(), load.Registration{Registrar: at(services[0], 5060), Number: phoneNumber, Password: phonePassword, For: length})
	}()
	time.Sleep(after)
	d.nodes[0].Kill()
	defer time.Sleep(10 * time.Second) // wait for the address to return to its home node
	defer d.nodes[0].Start()
	if err := <-registered; err != nil {
		return err.Error()
	}
	d.call(load.CallersConfig{
		Listen: d.Net.Host("customer", customer).Start().ListenPacket, Addr: at(customer, 5060), Targets: []netip.AddrPort{at(services[1], 5060)},
		CPS: 1, Calls: 1, Talk: time.Second, Callee: func(int) string { return phoneNumber },
	})
	if got := d.outcomes[len(d.outcomes)-1].Status; length > 0 && got != 200 || length == 0 && got != 480 {
		return fmt.Sprint("a call got ", got)
	}
	return "nothing"
}
