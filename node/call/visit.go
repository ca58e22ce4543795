package call

import (
	"context"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
)

// visit is an event for a shard: look at every call.
type visit struct {
	only core.CallID // unless it is zero: at this one alone
	each func(*Call)
	done chan<- int // hears how many calls have left whose relay goes on
}

func (s *shard) visit(v visit) {
	if v.only == (core.CallID{}) {
		for _, e := range s.calls {
			v.each(e.call)
		}
	} else if e, ok := s.calls[v.only]; ok {
		v.each(e.call)
	}
	v.done <- len(s.retired)
}

// gather lets every shard look at its calls, one shard after the other, so that
// each needs no lock. It returns how many calls have left whose relay goes on, and
// early when ctx ends.
func (c *Control) gather(ctx context.Context, each func(*Call)) (relayed int, err error) {
	for _, s := range c.shards {
		done := make(chan int, 1)
		s.post(item{ev: visit{each: each, done: done}, sure: true})
		select {
		case n := <-done:
			relayed += n
		case <-ctx.Done():
			return relayed, ctx.Err()
		}
	}
	return relayed, nil
}

// Needed returns how many calls would hear nothing for a while if this process ended
// now: those that it serves, and those that have a new owner to whom their packets do
// not go yet.
func (c *Control) Needed(ctx context.Context) (int, error) {
	served := 0
	relayed, err := c.gather(ctx, func(call *Call) {
		if call.phase < ending {
			served++
		}
	})
	return served + relayed, err
}

// Served returns the calls that this node serves and that have not ended, for the
// comparison with those that the state says are its own (RULES.md, rule 6).
func (c *Control) Served(ctx context.Context) ([]core.CallID, error) {
	var ids []core.CallID
	_, err := c.gather(ctx, func(call *Call) {
		if call.phase < ending {
			ids = append(ids, call.id)
		}
	})
	if err != nil {
		return nil, err
	}
	return ids, nil
}

// Silent returns the answered calls in which nobody has been heard for as long as quiet,
// although both sides should be, for the node's Beat (RULES.md, rule 12): on hold nothing
// is to come, and media that goes past us is not known. An adopted call is among them
// until something of it has been heard.
func (c *Control) Silent(ctx context.Context, quiet time.Duration) ([]core.CallID, error) {
	since := time.Now().Add(-quiet)
	var ids []core.CallID
	_, err := c.gather(ctx, func(call *Call) {
		stopped := call.media.session != nil && call.media.relayed && call.media.session.Silence() >= quiet &&
			call.legs[0].seen.Before(since) && call.legs[1].seen.Before(since) // an answer is proof of life as well
		if call.phase == talking && (stopped || call.liveness.unproven()) {
			ids = append(ids, call.id)
		}
	})
	if err != nil {
		return nil, err
	}
	return ids, nil
}

// MediaStats returns what the relay has counted so far of the caller's and the callee's
// RTP: nothing for a call that is not relayed here.
func (c *Control) MediaStats(ctx context.Context, id core.CallID) ([2]calls.MediaStats, error) {
	var stats media.Stats
	done := make(chan int, 1)
	c.shard(id).post(item{ev: visit{only: id, done: done, each: func(call *Call) {
		if call.media.session != nil {
			stats = call.media.session.Stats()
		}
	}}}) // a full mailbox has better things to do, and ctx ends
	select {
	case <-done:
		return [2]calls.MediaStats{flow(stats.From[media.A]), flow(stats.From[media.B])}, nil
	case <-ctx.Done():
		return [2]calls.MediaStats{}, ctx.Err()
	}
}

// Settled says that no call on a listener is in the middle of something that a new
// owner could not see: set-up before the callee rings, an answer or an offer under
// way. A call that is over is none of these.
func (c *Control) Settled(ctx context.Context, l *Listener) (bool, error) {
	settled := true
	_, err := c.gather(ctx, func(call *Call) {
		if call.listener == l {
			settled = settled && call.movable()
		}
	})
	return settled, err
}

// Flush commits what has changed in the calls on a listener since their last commit.
func (c *Control) Flush(l *Listener) {
	for _, s := range c.shards {
		s.post(item{ev: flush{listener: l}, sure: true})
	}
}

// Flushed says that no call on a listener waits for a commit.
func (c *Control) Flushed(ctx context.Context, l *Listener) (bool, error) {
	flushed := true
	_, err := c.gather(ctx, func(call *Call) {
		if call.listener == l && call.phase < over {
			flushed = flushed && call.journal.drained()
		}
	})
	return flushed, err
}
