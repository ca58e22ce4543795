package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/fraud"
)

// TestPowerCuts cuts the power of all nodes at a random moment, while calls end, payments arrive and numbers are
// blocked. The disks are slow, so the cut often falls between a write and its acknowledgement. Every acknowledged
// change must exist on every node afterwards. The acceptance test uses -seeds 200.
func TestPowerCuts(t *testing.T) {
	swarm(t, 3, func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 11))
		moment := 3*time.Second + time.Duration(random.Int64N(int64(5*time.Second)))
		everybody := [][]string{{chaos.All}}
		cut := chaos.Schedule{
			{Kind: chaos.SlowDisk, Groups: everybody, Size: time.Duration(1+random.IntN(30)) * time.Millisecond, For: 10 * time.Second},
			{At: moment, Kind: chaos.Power, Groups: everybody, For: time.Duration(1+random.IntN(2000)) * time.Millisecond},
		}
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		var list blocklist
		d.errands = []backgroundTask{d.makePayments(0), d.makePayments(1), d.makePayments(2), list.write(d, 0), list.write(d, 1), list.write(d, 2)}
		d.evening = func() { list.check(d) }
		d.run(cut,
			load.CallersConfig{CPS: 8, Calls: 80, Talk: 500 * time.Millisecond},
			load.CallersConfig{CPS: 1, Calls: 8, Talk: 12 * time.Second})
	})
}

// blocklist holds the numbers whose blocking was acknowledged.
type blocklist struct {
	mu    sync.Mutex // guards told
	acked []string
}

// write blocks one number after another, trying its own node first.
func (b *blocklist) write(d *day, toggleBlacklist int) backgroundTask {
	return func(ctx context.Context) {
		for i := 0; ctx.Err() == nil; i++ {
			number := fmt.Sprintf("99%d%06d", toggleBlacklist, i)
			_, acked := d.commit(toggleBlacklist, "block-"+number, &fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: number, List: fraud.Malicious}, Forever: true}, 1)
			if acked != 0 {
				b.mu.Lock()
				b.acked = append(b.acked, number)
				b.mu.Unlock()
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
}

// check verifies that every node has all the acknowledged blocks.
func (b *blocklist) check(d *day) {
	d.settle()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.acked) < 50 {
		d.t.Errorf("only %d numbers were blocked", len(b.acked))
	}
	for _, s := range d.nodes {
		n := s.running()
		if n == nil {
			continue // settle has already reported this node
		}
		n.View(func(state *fsm.State) {
			for _, number := range b.acked {
				if len(state.Fraud.BlacklistEntriesOf(number)) == 0 {
					d.t.Errorf("%s: the block of %s was acknowledged and is lost", s.Host.Name(), number)
				}
			}
		})
	}
}
