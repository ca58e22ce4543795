package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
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

// Shipper writes one timeline of a continuous backup. It learns from the storage where to continue. Call ShipLog,
// ShipHistory and Maintain from one goroutine each, so that a large upload does not delay the log.
type Shipper struct {
	Repository
	Timeline Timeline
	Origin   Origin
	Keep     time.Duration // how far back a restore must be able to go
	Spool    string        // the directory in which a base waits for its upload

	pruned  Object // the base after which Maintain has last pruned
	history shippedHistory
	listed  time.Time // when ShipLog last listed the storage

	mu       sync.Mutex // guards position
	position position
}

// position is what a shipper knows about its timeline.
type position struct {
	base      Object    // the newest base
	log       Object    // the newest part of the log that has no gap
	history   core.Time // the segments of this moment are stored
	reachable bool      // the last piece of the log was stored
}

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

// Restorable returns the newest restorable moment, or 0 while the log is waiting for a base or its segments.
func (s *Shipper) Restorable() core.Time {
	if p := s.current(); p.anchored() && p.history >= p.base.At {
		return min(max(p.base.At, p.log.At), p.history)
	}
	return 0
}

// ShipLog stores the next piece of the log, and reports whether another piece is waiting. If the node has already
// discarded the next entries, ShipLog continues after a gap, and Maintain writes a new base.
func (s *Shipper) ShipLog(ctx context.Context) (more bool, err error) {
	defer s.update(func(p *position) { p.reachable = err == nil })
	if p := s.current(); !p.reachable || p.anchored() && time.Since(s.listed) >= listEvery { // the storage may have lost objects
		s.listed = time.Now()
		if err := s.resume(ctx); err != nil {
			return false, err
		}
	}
	piece := Object{kind: kindLog, Timeline: s.Timeline, After: s.current().log.Last, At: s.Origin.LogTime()}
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
	packed, err := packPiece(frames, new(s.Origin.Digest(piece.After, piece.Last)))
	if err != nil {
		return false, err
	}
	key := s.Keys()[0]
	piece.key = nameOf(key)
	if err := s.put(ctx, s.name(piece), key, packed); err != nil {
		return false, err
	}
	s.update(func(p *position) { p.log.Last, p.log.At = piece.Last, piece.At })
	return more, nil
}

// resume finds the newest base in the storage, and the end of the log that continues it. Without a base, the log
// starts at the node's newest entry.
func (s *Shipper) resume(ctx context.Context) error {
	bases, err := s.list(ctx, kindBase, Object{Timeline: s.Timeline})
	if err != nil {
		return err
	}
	if len(bases) == 0 {
		const future = 1 << 62
		last, err := s.Origin.Committed(ctx, future, nil)
		s.update(func(p *position) { p.base, p.log = Object{}, Object{After: last, Last: last} })
		return err
	}
	base := bases[len(bases)-1]
	log, err := s.list(ctx, kindLog, base)
	stored := periods([]Object{base}, log)[0]
	s.update(func(p *position) { p.base, p.log = base, Object{After: base.Last, Last: stored.last, At: stored.To} })
	return err
}

// Maintain writes a base if one is due, and then deletes what has expired. A base is also due after a gap in the log,
// after an incomplete base, and after a key rotation, so that the newest moment needs only the newest key. A rise of the
// feature level needs a base too, so that the next release can restore the newest moment.
func (s *Shipper) Maintain(ctx context.Context) error {
	p := s.current()
	if !p.reachable {
		return nil // a snapshot is expensive, and ShipLog reports the failure
	}
	outdated := p.base.key != nameOf(s.Keys()[0]) || p.base.Last < s.Origin.RaisedAt()
	if !p.anchored() || p.base.missing > 0 || outdated || s.Origin.LogTime().Sub(p.base.At) >= BaseEvery {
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
	if m.Missing > 0 && s.current().anchored() {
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
	s.update(func(p *position) { p.base = base })
	return nil
}
