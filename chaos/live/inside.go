package live

import (
	"context"
	"maps"
	"slices"
	"time"

	"tandem/chaos"
)

// tellEvery is how often the nodes are sent their faults again.
const tellEvery = time.Second

// inside has the nodes apply a fault to themselves.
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

// publish returns when the nodes know what is in force.
func (d *Driver) publish() error {
	answer := make(chan error, 1)
	d.tell <- answer
	return <-answer
}

// keepTelling is the only one who talks to the nodes, so that the last word is the
// newest. It ends with ctx, when everything is healed.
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
			_ = d.cfg.Inside(all) // a node that is away now gets them in a second
		}
	}
}
