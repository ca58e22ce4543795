package sim_test

import (
	"context"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
)

// TestPhoneThatFallsSilent: a phone is reached until its registration expires, and
// not a second longer, whoever led when it began and when it ends.
func TestPhoneThatFallsSilent(t *testing.T) {
	const length = time.Minute
	faults := schedule(t, `
		10s  kill leader for 5s
		30s  power all for 2s
		58s  kill leader for 5s
	`)
	swarm(t, 1, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.subscribe()
		d.limits.Refusals = []int{480}
		d.errands = []errand{func(ctx context.Context) {
			d.withPhone(ctx, func(phone *load.Carrier) {
				term := chaos.Term{Wish: chaos.Registered, Number: phoneNumber}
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
