package call

import (
	"context"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// visit is an event that makes a shard run a function on its calls.
type visit struct {
	only core.CallID // if not zero, visit only this call
	each func(*Call)
	done chan<- int // receives the number of moved calls whose RTP is still relayed here
}

func (s *shard) visit(v visit) {
	if v.only == (core.CallID{}) {
		for id, e := range s.calls {
			s.contained(id, func() { v.each(e.call) })
		}
	} else if e, ok := s.calls[v.only]; ok {
		s.contained(v.only, func() { v.each(e.call) })
	}
	v.done <- len(s.retired)
}

// gather runs the given function on every call, one shard at a time, so the function needs no lock. It stops early if
// ctx is done. It also counts the calls that another node has taken over but that this node still relays, and returns
// that count.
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

// Needed returns how many calls would lose audio for a while if this process stopped now. It counts the calls that this
// node serves, and calls that have moved to another node but whose RTP still passes through this one.
func (c *Control) Needed(ctx context.Context) (int, error) {
	served := 0
	relayed, err := c.gather(ctx, func(call *Call) {
		if call.phase < ending {
			served++
		}
	})
	return served + relayed, err
}

// Served returns the live calls that this node serves, for comparison with the calls that the replicated state assigns
// to it (RULES.md, rule 6).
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

// Heartbeat returns the lists of calls for the node's next Beat command (RULES.md, rule 12).
//
// An answered call is silent if it has had no RTP or SIP from either side for the duration quiet. Calls on hold or with
// direct media are not silent, because no RTP is expected. A call taken over from another node is silent until we have
// heard from both parties. A call in the set wasSilent is revived if this node serves it and it is no longer silent.
//
// A call that this node may reject without a commit is silent too, so that a new owner neither dials it nor charges
// for it (rule 4).
//
// A call in the set unacknowledged is listed as acknowledged once its caller has received the 200.
func (c *Control) Heartbeat(ctx context.Context, quiet time.Duration, wasSilent, unacknowledged map[core.CallID]struct{}) (*calls.Beat, error) {
	now := time.Now()
	since := now.Add(-quiet)
	var beat calls.Beat
	_, err := c.gather(ctx, func(call *Call) {
		stopped := call.media.Session() != nil && call.media.relayed && call.media.Session().Silence() >= quiet &&
			call.legs[0].lastHeard().Before(since) && call.legs[1].lastHeard().Before(since) // SIP and video are proof of life too
		if call.reports > 0 && len(beat.Interrupted) < maxInterrupted {
			call.reports--
			beat.Interrupted = append(beat.Interrupted, call.interruption)
		}
		if _, waits := unacknowledged[call.id]; waits && call.phase == talking && !call.setup.proofTime(now).IsZero() {
			beat.Acknowledged = append(beat.Acknowledged, call.id)
		}
		found := call.findings(now)
		if call.setup.mayReject() || call.phase == talking && (stopped || found.LacksParty) {
			beat.Silent = append(beat.Silent, call.id)
		} else if _, was := wasSilent[call.id]; was && call.phase >= starting && call.phase < ending {
			if !found.MayHaveEnded {
				beat.Revived = append(beat.Revived, call.id)
			}
			if after := call.resumedAfter(&found); after > 0 {
				beat.Resumed = append(beat.Resumed, calls.Resumption{Call: call.id, After: after})
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for id := range c.rejections.Range {
		beat.Silent = append(beat.Silent, id.(core.CallID))
	}
	return &beat, nil
}

// MediaStats returns the relay's current counters for the caller's and the callee's RTP. They are zero for a call that
// is not relayed here.
func (c *Control) MediaStats(ctx context.Context, id core.CallID) ([2]calls.MediaStats, error) {
	var sides [2]calls.MediaStats
	done := make(chan int, 1)
	c.shard(id).post(item{ev: visit{only: id, done: done, each: func(call *Call) {
		if call.media.Session() != nil {
			sides = call.media.recorded(new(call.media.Session().Stats()))
		}
	}}}) // if the mailbox is full, the visit is dropped and we wait until ctx is done
	select {
	case <-done:
		return sides, nil
	case <-ctx.Done():
		return [2]calls.MediaStats{}, ctx.Err()
	}
}

// Settled reports whether all calls on a listener can move to another node without loss. A call cannot move before it
// rings, or while an answer or an offer is in progress. Ended calls are ignored.
func (c *Control) Settled(ctx context.Context, l *Listener) (bool, error) {
	settled := true
	_, err := c.gather(ctx, func(call *Call) {
		if call.listener == l {
			settled = settled && call.movable()
		}
	})
	return settled, err
}

// Flush starts to commit the pending state changes of all calls on listener l.
func (c *Control) Flush(l *Listener) {
	for _, s := range c.shards {
		s.post(item{ev: flush{listener: l}, sure: true})
	}
}

// Flushed reports whether all calls on the given SIP listener have committed their pending commands to the Raft log.
func (c *Control) Flushed(ctx context.Context, l *Listener) (bool, error) {
	flushed := true
	_, err := c.gather(ctx, func(call *Call) {
		if call.listener == l && call.phase < over {
			flushed = flushed && call.journal.drained()
		}
	})
	return flushed, err
}
