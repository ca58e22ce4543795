package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/core"
)

// Ahead is the error of a [Shipper] that has found changes in the storage that its cluster lacks. The shipper has written
// nothing, and the backup must continue in a new timeline.
type Ahead struct {
	Until      core.Time // the newest moment of those changes
	Rival      bool      // the changes stem from another cluster, which has been writing and has stopped
	Generation uint32    // the highest generation in the storage
}

// Error implements error.
func (a *Ahead) Error() string {
	return fmt.Sprintf("the backup holds changes up to %s that this cluster lacks", formatTime(a.Until))
}

// future is an index that no log reaches.
const future = 1 << 62

// checkAhead returns an [*Ahead] if the storage holds changes that the cluster lacks. The arguments are the bases of all
// timelines, and the newest base and the track of the shipper's timeline.
func (s *Shipper) checkAhead(ctx context.Context, all, own []Object, stored Track) error {
	ahead := &Ahead{Until: stored.Newest, Generation: s.Timeline.Generation}
	for _, base := range all {
		ahead.Generation = max(ahead.Generation, base.Generation)
	}
	differs, err := s.differs(ctx, own, stored.pieces)
	if err == nil && !differs {
		ahead.Until, err = s.watchOthers(ctx, all)
		ahead.Rival = s.HasRival()
	}
	if err != nil || ahead.Until == 0 {
		return err
	}
	return ahead
}

// differs reports whether the objects of the shipper's timeline hold a position that is not in the node's log. They must
// have been listed before the call, because another node may still be adding pieces of the same log.
func (s *Shipper) differs(ctx context.Context, bases, pieces []Object) (bool, error) {
	last, err := s.Origin.Committed(ctx, future, nil)
	if err != nil || slices.ContainsFunc(slices.Concat(bases, pieces), func(o Object) bool { return o.Last > last }) {
		return err == nil, err
	}
	tried := 0
	for i, o := range slices.Backward(pieces) {
		if o.Last <= s.compared || tried == maxTried {
			break
		}
		if o.Last <= o.After || slices.Contains(s.written, o) {
			continue
		}
		p, err := s.readPiece(ctx, o)
		switch {
		case errors.Is(err, ErrForeign): // its key has been retired, or belongs to a rotation that is lost
			continue
		case Defective(err):
			s.damaged(o, pieces[:i])
		case err != nil:
			return false, err
		case len(p.entries) > 0:
			return s.lacks(ctx, p)
		}
		tried++
	}
	return false, nil
}

// lacks reports whether the node's log lacks the last entry of a piece. Logs that have parted never have an equal entry again.
func (s *Shipper) lacks(ctx context.Context, p piece) (bool, error) {
	theirs := p.entries[len(p.entries)-1]
	var ours cluster.Entry
	_, err := s.Origin.Committed(ctx, theirs.Index-1, func(e cluster.Entry) bool {
		ours = e
		return false
	})
	if errors.Is(err, cluster.ErrCompacted) {
		// A piece names a cursor that its cluster had committed, and this cluster has not moved the cursor since it
		// last compared its log with the storage.
		return p.Cursor > s.place().Cursor, nil
	}
	ours.Skip, theirs.Skip = nil, nil // the cluster can decide on those later
	return err == nil && !bytes.Equal(core.Encode(nil, &ours), core.Encode(nil, &theirs)), err
}

// silentFor is how long another cluster must have written nothing before it counts as gone.
const silentFor = 2 * time.Minute

// otherTimeline is the end of another timeline, whose CDR numbers this cluster may be using again.
type otherTimeline struct {
	end   Object
	since time.Time // when that end was first seen
	grown bool
}

// watchOthers looks at the timelines of other branches whose generation is not below the shipper's. It returns the newest
// moment of one that has ended, or 0. While such a timeline grows, its cluster is alive, and may be a declared successor.
func (s *Shipper) watchOthers(ctx context.Context, bases []Object) (until core.Time, _ error) {
	ours, seen, rival := s.place().Branches, map[Timeline]otherTimeline{}, false
	for i, base := range bases {
		if len(ours) == 0 || base.Timeline == s.Timeline || base.Generation < s.Timeline.Generation || i+1 < len(bases) && bases[i+1].Timeline == base.Timeline {
			continue
		}
		log, err := s.list(ctx, kindLog, base)
		if err != nil {
			return 0, err
		}
		if len(log) == 0 {
			continue
		}
		end := log[len(log)-1]
		if ours.Has(end.Branch) || end.Branch == 0 && end.Generation == s.Timeline.Generation {
			continue
		}
		theirs, err := s.firstLabel(ctx, slices.Backward(log))
		if err != nil {
			return 0, err
		}
		if relation := ours.Relation(theirs.Branches); relation == core.Copy || relation == core.Predecessor {
			continue
		}
		other, known := s.others[base.Timeline]
		if other.end != end {
			other = otherTimeline{end: end, since: time.Now(), grown: known}
		}
		if seen[base.Timeline], rival = other, rival || other.grown; time.Since(other.since) >= silentFor {
			until = max(until, end.At)
		}
	}
	s.others = seen
	s.update(func(p *position) { p.rival = rival })
	return until, nil
}

// HasRival reports whether another cluster with the same identity is writing to the storage.
func (s *Shipper) HasRival() bool { return s.current().rival }
