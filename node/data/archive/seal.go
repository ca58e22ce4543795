package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/data/filecopy"
)

const (
	rpcCheck = "history.check"
	// A peer may take the time to copy a draft, plus the time to read it at slowestCheck rows per second. Reading is slow
	// on a busy node, because it yields to calls.
	slowestCheck = 1000
)

// sealing is the state of the job that seals rows.
type sealing struct {
	drafts   [history.Streams]*history.Segment // written but not committed; kept for the next attempt
	gapSince [history.Streams]time.Time
}

// seal writes and commits the segments that are due.
func (k *Maintainer) seal(ctx context.Context) error {
	var err error
	for stream := range history.Streams {
		for more := true; more; {
			var failed error
			more, failed = k.sealNext(ctx, stream)
			err = cmp.Or(err, failed)
		}
	}
	return err
}

func (k *Maintainer) sealNext(ctx context.Context, stream history.Stream) (sealed bool, _ error) {
	g := k.sealing.drafts[stream]
	if g == nil || g.First != k.CDRs.Catalogue().Sealed(stream)+1 || !k.CDRs.Has(g) {
		last, err := k.due(ctx, stream)
		if last == 0 {
			return false, err
		}
		if g, err = k.CDRs.Draft(ctx, stream, last); err != nil {
			return false, err
		}
		k.sealing.drafts[stream] = g
	}
	err := k.publish(ctx, &check{Segment: *g, Compare: true}, [32]byte{})
	if errors.Is(err, errOutvoted) {
		k.CDRs.Discard(stream, cdr.SpanOf(g), err)
		err = errors.Join(err, k.CDRs.Evict(g))
	}
	return err == nil && k.CDRs.Catalogue().Sealed(stream) >= g.Last, err
}

// due returns the last row of the segment to seal now, or 0. A segment is due when it is full, when its day is over,
// when an order needs it, and when it ends at a gap that no node can fill.
func (k *Maintainer) due(ctx context.Context, stream history.Stream) (last uint64, _ error) {
	first := k.CDRs.Catalogue().Sealed(stream) + 1
	if last = min(k.CDRs.Newest(stream), first+k.SegmentRows-1); last < first {
		return 0, nil
	}
	if gaps := k.tailGaps(stream); len(gaps) > 0 && gaps[0].First <= last {
		since := &k.sealing.gapSince[stream]
		if *since = cmp.Or(*since, time.Now()); gaps[0].First > first && time.Since(*since) > alarmGrace/2 {
			return gaps[0].First - 1, nil
		}
		return 0, fmt.Errorf("no node has supplied rows %d to %d of table %s", gaps[0].First, gaps[0].Last, stream)
	}
	k.sealing.gapSince[stream] = time.Time{}
	if orders := k.orders(); last-first+1 == k.SegmentRows || len(orders) > 0 && orders[len(orders)-1].Last[stream] >= first {
		return last, nil
	}
	booked, err := k.CDRs.Booked(ctx, stream, first)
	if err != nil || core.DayOf(booked) >= core.DayOf(k.Now()) {
		return 0, err
	}
	return last, nil
}

// check asks a node to copy a draft from the sender and to verify it.
type check struct {
	Segment history.Segment
	Compare bool // the draft must have the node's own rows, after the edit
	Edit    history.Edit
}

// Fields implements [core.Encodable].
func (r *check) Fields(c *wire.Codec) {
	r.Segment.Fields(c)
	c.Bool(&r.Compare)
	r.Edit.Fields(c)
}

// errOutvoted means that this node's own rows are wrong.
var errOutvoted = errors.New("two other nodes have different rows")

// publish commits a draft once a second node has verified and stored it. Every new file enters the catalogue here.
func (k *Maintainer) publish(ctx context.Context, draft *check, replaces [32]byte) error {
	if err := k.secondCopy(ctx, draft); err != nil {
		return fmt.Errorf("%s: %w", draft.Segment.Name(), err)
	}
	return k.commit(ctx, &history.PutSegment{Segment: draft.Segment, Replaces: replaces})
}

func (k *Maintainer) secondCopy(ctx context.Context, draft *check) error {
	var members int
	if k.State.View(func(s *fsm.State) { members = s.Members.Count() }); members <= 1 {
		return k.CDRs.CheckDraft(ctx, &draft.Segment, nil)
	}
	failed, different := errors.New("no other node is up to store a copy"), 0
	g := &draft.Segment
	timeout := filecopy.Timeout(g.Bytes) + time.Duration((g.Last-g.First)/slowestCheck)*time.Second
	for _, peer := range k.peers() {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		objection, err := k.Cluster.Call(ctx, peer, rpcCheck, core.Encode(nil, draft))
		if cancel(); err == nil && len(objection) == 0 {
			return nil
		}
		if failed = fmt.Errorf("node %s: %w", peer, cmp.Or(err, cdr.ErrDifferent)); err == nil {
			different++
		}
	}
	if different >= 2 {
		return errOutvoted
	}
	return failed
}

// serveCheck answers a [check]. The response is empty unless this node has different rows.
func (k *Maintainer) serveCheck(ctx context.Context, from string, req []byte) ([]byte, error) {
	var draft check
	if err := core.Decode(req, &draft); err != nil {
		return nil, err
	}
	g, edit := &draft.Segment, &draft.Edit
	var mayWrite bool
	k.State.View(func(s *fsm.State) {
		m := s.Members.FindMember(core.NodeID(from))
		mayWrite = m != nil && !m.Witness
	})
	if !mayWrite || g.First == 0 || g.First > g.Last {
		return nil, fmt.Errorf("node %s may not write this segment", from)
	}
	if !k.CDRs.Has(g) {
		if err := k.copyFrom(ctx, peer{k.Cluster, from}, g); err != nil {
			return nil, err
		}
	}
	if !draft.Compare {
		edit = nil
	}
	err := k.CDRs.CheckDraft(ctx, g, edit)
	if errors.Is(err, cdr.ErrDifferent) {
		return []byte(err.Error()), nil
	}
	return nil, err
}
