package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/original"
)

const (
	// ShipEvery is the pause between two pieces of the log.
	ShipEvery = 5 * time.Second
	// BaseEvery is the interval between two bases. It limits how much of the log a restore must replay.
	BaseEvery = time.Hour
	// listEvery is how often the shipper checks that the newest base and its log still exist.
	listEvery = time.Minute
	// maxWritten limits the pieces that a shipper remembers as its own. It needs those since the last listing.
	maxWritten = 128
	// maxPiece is the size in bytes, before compression, at which a piece of the log ends.
	maxPiece = 8 << 20
)

// Origin is the node whose data a [Shipper] copies.
type Origin interface {
	// Committed reads the log; see [cluster.Cluster.Committed].
	Committed(ctx context.Context, after uint64, visit func(cluster.Entry) bool) (uint64, error)
	// Digest returns the results of the applied entries after one index, up to last.
	Digest(after, last uint64) original.Digest
	// RaisedAt returns the index of the entry that has activated the feature level, or 0.
	RaisedAt() uint64
	// WriteBase writes and verifies a base.
	WriteBase(ctx context.Context, w io.Writer) (Manifest, error)
	LogTime() core.Time
	Catalogue() *history.Catalogue
	// ReadSegment returns the verified file of a segment. The error wraps cdr.ErrMissing if no copy is available.
	ReadSegment(context.Context, *history.Segment) ([]byte, error)
}

// Shipper writes one timeline of a continuous backup, and reads back whatever it stores. It learns from the storage where to
// continue. Call ShipLog, ShipHistory, Maintain and Verify from one goroutine each, so that a large upload does not delay
// the log.
type Shipper struct {
	Repository
	Timeline Timeline
	Origin   Origin
	Keep     time.Duration // how far back a restore must be able to go
	Spool    string        // the directory in which a base waits for its upload
	Place    func() Place  // may be nil at feature level 1

	pruned       Object // the base after which Maintain has last pruned
	history      shippedHistory
	verification verification

	// These fields belong to ShipLog.
	listed   time.Time // when the storage was last listed
	compared uint64    // the pieces up to this index were in the node's log at that time
	written  []Object  // the pieces that have been stored since
	others   map[Timeline]otherTimeline

	mu       sync.Mutex // guards position
	position position
}

// position is what a shipper knows about its timeline.
type position struct {
	base      Object    // the newest base
	log       Object    // the newest part of the log that has no gap
	history   core.Time // the segments of this moment are stored
	reachable bool      // the last piece of the log was stored
	rival     bool      // see [Shipper.HasRival]

	pieces     []Object           // the log after the base, as it was last listed
	catalogue  *history.Catalogue // whose segments are stored
	defect     defect
	badSegment string // the name of a segment that must be stored again
}

// sound reports whether the base is past every known defect.
func (p position) sound() bool { return p.base.Last >= p.defect.repair }

// anchored reports whether the log continues the base.
func (p position) anchored() bool { return p.base.Last > 0 && p.base.Last >= p.log.After }

func (s *Shipper) update(change func(*position)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.position)
}

func (s *Shipper) current() (now position) {
	s.update(func(p *position) { now = *p })
	return now
}

func (s *Shipper) place() Place {
	if s.Place == nil {
		return Place{}
	}
	return s.Place()
}

// Restorable returns the newest moment whose objects have all been read back, and have not been found missing or damaged
// since. It returns 0 while the log is waiting for a base or its segments.
func (s *Shipper) Restorable() core.Time {
	switch p := s.current(); {
	case !p.sound():
		return min(p.defect.reached, p.history)
	case p.anchored() && p.history >= p.base.At:
		return min(max(p.base.At, p.log.At), p.history)
	}
	return 0
}

// ShipLog stores the next piece of the log, and reports whether another piece is waiting. If the node has already
// discarded the next entries, ShipLog continues after a gap, and Maintain writes a new base. The error is an [*Ahead]
// if the cluster has been rolled back.
func (s *Shipper) ShipLog(ctx context.Context) (more bool, err error) {
	defer s.update(func(p *position) { p.reachable = err == nil })
	if p := s.current(); !p.reachable || p.anchored() && time.Since(s.listed) >= listEvery { // the storage may have lost objects
		s.listed = time.Now()
		if err := s.resume(ctx); err != nil {
			return false, err
		}
	}
	previous := s.current().log
	piece := Object{kind: kindLog, Timeline: s.Timeline, After: previous.Last, At: s.Origin.LogTime()}
	var frames, entry []byte
	piece.Last, err = s.Origin.Committed(ctx, piece.After, func(e cluster.Entry) bool {
		entry = core.Encode(entry[:0], &e)
		if frames = wire.AppendFrame(frames, version, frameEntry, entry); len(frames) >= maxPiece {
			piece.At, more = core.Time(e.At), true
		}
		return !more
	})
	if errors.Is(err, cluster.ErrCompacted) {
		s.update(func(p *position) { p.log = Object{After: piece.Last, Last: piece.Last} })
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if place := s.place(); len(place.Branches) > 0 {
		frames = wire.AppendFrame(frames, version, frameLabel, core.Encode(nil, &label{place, core.Time(time.Now().UnixMicro())}))
		piece.Branch, piece.prev, piece.sum = place.Branches.Current().ID, previous.sum, chainSum(previous.sum, frames)
		if piece.Last == piece.After {
			piece.At = max(piece.At, previous.At+1) // only the time orders empty pieces
		}
	}
	packed, err := packPiece(frames, new(s.Origin.Digest(piece.After, piece.Last)))
	if err != nil {
		return false, err
	}
	key := s.Keys()[0]
	piece.key = nameOf(key)
	if err := s.store(ctx, s.name(piece), key, packed); err != nil {
		return false, err
	}
	s.written = append(s.written[max(len(s.written)-maxWritten, 0):], piece)
	s.update(func(p *position) { p.log.Last, p.log.At, p.log.sum = piece.Last, piece.At, piece.sum })
	return more, nil
}

// resume compares the storage with the node's log, and with what the shipper has stored. It then finds the newest base, and
// the end of the log that continues it.
func (s *Shipper) resume(ctx context.Context) error {
	before := s.current()
	all, err := s.list(ctx, kindBase, Object{})
	if err != nil {
		return err
	}
	bases := slices.DeleteFunc(slices.Clone(all), func(o Object) bool { return o.Timeline != s.Timeline })
	from := Object{Timeline: s.Timeline}
	if n := len(bases); n > 1 { // the newest base can be ahead of the log
		from, bases = bases[n-2], bases[n-1:]
	}
	log, err := s.list(ctx, kindLog, from)
	if err != nil {
		return err
	}
	stored := newTrack(s.Timeline, bases, log)
	if err := s.checkAhead(ctx, all, bases, stored); err != nil {
		return err
	}
	now, err := s.positionIn(ctx, stored)
	if err != nil {
		return err
	}
	s.compared, s.written = now.log.Last, nil
	s.checkComplete(before, now, stored)
	s.update(func(p *position) {
		if p.log, p.pieces = now.log, now.pieces; p.base == before.base { // otherwise Maintain has just stored a newer base
			p.base = now.base
		}
	})
	return nil
}

// positionIn returns where the backup continues. Without a base, the log starts at the node's newest entry. If the log has a
// gap, it continues before the gap, so that the missing entries are stored again while the node still has them.
func (s *Shipper) positionIn(ctx context.Context, stored Track) (position, error) {
	if len(stored.Periods) == 0 {
		last, err := s.Origin.Committed(ctx, future, nil)
		return position{log: Object{After: last, Last: last}}, err
	}
	period := stored.Periods[0]
	p := position{base: period.Bases[0], pieces: period.Log}
	end := p.base
	if n := len(period.Log); n > 0 {
		end = period.Log[n-1]
	} else if n := len(stored.pieces); n > 0 && !stored.Gap {
		end = stored.pieces[n-1]
	}
	p.log = Object{After: p.base.Last, Last: end.Last, At: end.At, sum: end.sum}
	return p, nil
}

// Maintain writes a base if one is due, and then deletes what has expired. A base is also due after a gap in the log,
// a defect or an incomplete base, and after a key rotation, so that the newest moment needs only the newest key. A rise of the
// feature level needs a base too, so that the next release can restore the newest moment.
func (s *Shipper) Maintain(ctx context.Context) error {
	p := s.current()
	if !p.reachable {
		return nil // a snapshot is expensive, and ShipLog reports the failure
	}
	outdated := p.base.key != nameOf(s.Keys()[0]) || p.base.Last < s.Origin.RaisedAt()
	if !p.anchored() || !p.sound() || p.base.missing > 0 || outdated || s.Origin.LogTime().Sub(p.base.At) >= BaseEvery {
		if err := s.shipBase(ctx); err != nil {
			return fmt.Errorf("store a snapshot: %w", err)
		}
	}
	if base := s.current().base; base != s.pruned {
		if err := s.prune(ctx, base.At.Add(-s.Keep-BaseEvery)); err != nil {
			return fmt.Errorf("delete expired backups: %w", err)
		}
		s.pruned = base
	}
	return nil
}

func (s *Shipper) shipBase(ctx context.Context) error {
	f, err := os.CreateTemp(s.Spool, unfinished)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil { // a crash must not leave the file behind
		return err
	}
	m, err := s.Origin.WriteBase(ctx, f)
	if err != nil {
		return err
	}
	if p := s.current(); m.Missing > 0 && p.anchored() && p.sound() {
		return fmt.Errorf("this node lacks %d recent rows, so the backup continues from its previous snapshot", m.Missing)
	}
	size, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	base := Object{kind: kindBase, Timeline: s.Timeline, Last: m.Index, At: core.Time(m.At.UnixMicro()), key: m.Key, missing: m.Missing}
	if err := s.Storage.Put(ctx, s.name(base), f, size); err != nil {
		return err
	}
	if err := s.verifyBase(ctx, s.Repository, base); err != nil {
		return fmt.Errorf("read it back: %w", err)
	}
	s.update(func(p *position) { p.base = base })
	return nil
}
