package live

import (
	"context"
	"maps"
	"slices"
	"time"

	"tandem/chaos"
)

// tellEvery is how often the list of active faults is sent to the nodes again, to keep the faults in effect.
const tellEvery = time.Second

// inside injects a fault by asking the nodes to simulate it in their own processes. It returns a function that ends the
// fault.
func (d *Driver) inside(f chaos.Fault) (undo func() error, err error) {
	d.mu.Lock()
	d.next++
	id := d.next
	d.within[id] = f
	d.mu.Unlock()
	undo = func() error {
		d.mu.Lock()
		delete(d.within, id)
		d.mu.Unlock()
		return d.publish()
	}
	return undo, d.publish()
}

// publish sends the current faults to the nodes and waits for the result.
func (d *Driver) publish() error {
	answer := make(chan error, 1)
	d.tell <- answer
	return <-answer
}

// keepTelling sends the current faults to the nodes, at each change and every tellEvery, until ctx ends. It is the only
// goroutine that does so, so an older list never overwrites a newer list.
func (d *Driver) keepTelling(ctx context.Context) {
	t := time.NewTicker(tellEvery)
	defer t.Stop()
	for {
		var answer chan error
		select {
		case <-ctx.Done():
			return
		case answer = <-d.tell:
		case <-t.C:
		}
		d.mu.Lock()
		var all []chaos.Fault
		for _, id := range slices.Sorted(maps.Keys(d.within)) {
			all = append(all, d.within[id])
		}
		d.mu.Unlock()
		if answer != nil {
			answer <- d.cfg.Inside(all)
		} else if len(all) > 0 {
			_ = d.cfg.Inside(all) // an unreachable node gets the faults at the next tick
		}
	}
}
