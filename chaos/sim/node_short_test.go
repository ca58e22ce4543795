package sim_test

import (
	"testing"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
)

// TestShortSwarm runs a cluster for half a minute with overlapping faults. That is enough to find most bugs, and is
// cheap enough to run hundreds of seeds. During the calls, prices change, payments arrive, a caller is blocked and
// unblocked, and a phone registers and unregisters. In one seed out of four, the customer has hardly any money.
func TestShortSwarm(t *testing.T) {
	swarm(t, 2, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[seed%uint64(len(wires))].link)
		d.limits.Refusals = []int{403, 480}
		funds := 100 * billing.Unit
		if seed/4%4 == 3 {
			funds = 60_000 // 0.001 a second
			d.limits.Refusals, d.limits.Cuts = append(d.limits.Refusals, 402), true
		}
		d.provision(funds)
		d.subscribe()
		d.errands = []backgroundTask{d.makePayments(0), d.changeRates, d.toggleBlacklist, d.owner}
		d.runRandom(randomFaults(25*time.Second),
			load.CallersConfig{CPS: 1.5, Calls: 35, Talk: 2 * time.Second},
			load.CallersConfig{CPS: 0.5, Calls: 8, Talk: 12 * time.Second},
			load.CallersConfig{CPS: 1.5, Calls: 35, Talk: 500 * time.Millisecond, Caller: func(int) string { return toggledCaller }},
			load.CallersConfig{CPS: 1, Calls: 24, Talk: time.Second, Callee: func(int) string { return phoneNumber }})
	})
}
