package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
)

// All timelines share the sealed segments of the history. A segment's name ends in its revision and hash, so a listing
// shows what is stored, and a node that is behind cannot overwrite a rewritten segment with erased data.
const (
	kindSegment = "history"
	// kindUnused is an empty object whose name says since when no catalogue lists a segment.
	kindUnused = "unused"
)

// rowsOf returns the part of a segment's name that all its revisions share. The booking time tells it from other rows
// that have the same sequence numbers in another timeline.
func (r Repository) rowsOf(g *history.Segment) string {
	return fmt.Sprintf("%s%s-%012d-%d-%d.", r.prefix(kindSegment), g.Stream, g.First, g.Last, int64(g.Booked))
}

func (r Repository) revisionOf(g *history.Segment, revision uint32) string {
	return fmt.Sprintf("%s%010d-", r.rowsOf(g), revision)
}

func (r Repository) segmentName(g *history.Segment) string {
	return fmt.Sprintf("%s%x", r.revisionOf(g, g.Revision), g.Sum[:8])
}

// revisions returns the names of a segment's revisions in a sorted listing.
func (r Repository) revisions(stored []string, g *history.Segment) []string {
	first, _ := slices.BinarySearch(stored, r.rowsOf(g))
	end, _ := slices.BinarySearch(stored, r.rowsOf(g)+"~")
	return stored[first:max(first, end)]
}

// copyOf returns the name of a segment in a sorted listing, or else the name of a later revision, or "".
func (r Repository) copyOf(stored []string, g *history.Segment) string {
	switch found := r.revisions(stored, g); {
	case slices.Contains(found, r.segmentName(g)):
		return r.segmentName(g)
	case len(found) > 0 && found[len(found)-1] > r.revisionOf(g, g.Revision+1):
		return found[len(found)-1]
	}
	return ""
}

// Open returns the file of a segment, or else its newest revision. It implements archive.Source.
func (r Repository) Open(ctx context.Context, g *history.Segment) (io.ReadCloser, error) {
	stored, err := listAll(ctx, r.Storage, r.rowsOf(g), "")
	if err != nil || len(stored) == 0 {
		return nil, fmt.Errorf("backup: %w", cmp.Or(storageError(err), fs.ErrNotExist))
	}
	name := cmp.Or(r.copyOf(stored, g), stored[len(stored)-1])
	content, err := r.get(ctx, name, r.HistoryKey)
	if errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: %w", err, cdr.ErrWrongHash)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

// Absent returns the segments of a catalogue that the repository cannot supply.
func (r Repository) Absent(ctx context.Context, c *history.Catalogue) ([]*history.Segment, error) {
	stored, err := listAll(ctx, r.Storage, r.prefix(kindSegment), "")
	return slices.DeleteFunc(c.All(), func(g *history.Segment) bool { return g.Lost || r.copyOf(stored, g) != "" }), storageError(err)
}

// shippedHistory is what [Shipper.ShipHistory] remembers between calls.
type shippedHistory struct {
	stored    []string           // the sorted names of the segments in the storage
	base      Object             // the newest base when they were listed
	swept     Object             // the newest base at the last sweep
	catalogue *history.Catalogue // the newest catalogue that is completely stored
}

// ShipHistory stores the segments that the storage lacks, and deletes their earlier revisions. After each base, it
// lists the storage again and deletes the segments that no restorable moment needs.
func (s *Shipper) ShipHistory(ctx context.Context) (err error) {
	p, h := s.current(), &s.history
	if !p.reachable || !p.anchored() {
		return nil
	}
	if h.base != p.base || p.badSegment != "" {
		if h.stored, err = listAll(ctx, s.Storage, s.prefix(kindSegment), ""); err != nil {
			return err
		}
		h.stored = slices.DeleteFunc(h.stored, func(name string) bool { return name == p.badSegment })
		h.base, h.catalogue = p.base, nil
	}
	at, c := s.Origin.LogTime(), s.Origin.Catalogue()
	if c != h.catalogue {
		for _, g := range slices.Backward(c.All()) {
			if failed := s.shipSegment(ctx, g); errors.Is(failed, cdr.ErrMissing) {
				err = failed // the other segments must not wait for this one
			} else if failed != nil {
				return fmt.Errorf("store %s: %w", g.Name(), failed)
			}
		}
	}
	if err == nil {
		h.catalogue = c
		s.update(func(now *position) {
			if now.badSegment == p.badSegment {
				now.history, now.catalogue, now.badSegment = at, c, ""
			}
		})
	}
	if h.swept != p.base {
		if err := s.sweep(ctx); err != nil {
			return fmt.Errorf("delete expired history: %w", err)
		}
		h.swept = p.base
	}
	return err
}

func (s *Shipper) shipSegment(ctx context.Context, g *history.Segment) error {
	if g = cmp.Or(s.Origin.Catalogue().Find(g.Stream, g.First), g); g.Lost { // it may have been rewritten meanwhile
		return nil
	}
	h, name := &s.history, s.segmentName(g)
	if i, found := slices.BinarySearch(h.stored, name); !found {
		content, err := s.Origin.ReadSegment(ctx, g)
		if errors.Is(err, cdr.ErrMissing) && s.copyOf(h.stored, g) != "" {
			return nil // a restored cluster is adopting the later revision
		}
		if err == nil {
			err = s.store(ctx, name, s.HistoryKey, content)
		}
		if err != nil {
			return err
		}
		h.stored = slices.Insert(h.stored, i, name)
	}
	for _, old := range slices.Clone(s.revisions(h.stored, g)) {
		if old < s.revisionOf(g, g.Revision) {
			if err := s.deleteSegment(ctx, old); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Shipper) deleteSegment(ctx context.Context, name string) error {
	err := s.Storage.Delete(ctx, name)
	if i, found := slices.BinarySearch(s.history.stored, name); found && err == nil {
		s.history.stored = slices.Delete(s.history.stored, i, i+1)
	}
	return err
}

// unused returns the stored segments that the catalogue does not need.
func (s *Shipper) unused() map[string]bool {
	unused, stored := map[string]bool{}, s.history.stored
	for _, name := range stored {
		unused[name] = true
	}
	for _, g := range s.Origin.Catalogue().All() {
		best := s.copyOf(stored, g)
		for _, name := range s.revisions(stored, g) {
			if !g.Lost && (name == best || best == "") { // an earlier revision may be the last copy of the rows
				delete(unused, name)
			}
		}
	}
	return unused
}

// sweep marks the unused segments, and deletes a segment once all bases are newer than its mark.
func (s *Shipper) sweep(ctx context.Context) error {
	unused, now := s.unused(), s.Origin.LogTime()
	bases, errBases := s.list(ctx, kindBase, Object{})
	marks, errMarks := listAll(ctx, s.Storage, s.prefix(kindUnused), "")
	if err := cmp.Or(errBases, errMarks); err != nil || len(bases) == 0 {
		return err
	}
	byTime := func(a, b Object) int { return cmp.Compare(a.At, b.At) }
	oldest := slices.MinFunc(bases, byTime).At
	if newest := slices.MaxFunc(bases, byTime).At; newest > now { // log time has been set back with the cluster
		now = newest.Add(BaseEvery)
	}
	for _, mark := range marks {
		text, name, _ := strings.Cut(strings.TrimPrefix(mark, s.prefix(kindUnused)), "-")
		since, _ := strconv.ParseInt(text, 10, 64)
		if unused[name] && core.Time(since) >= s.Timeline.Began { // a restore makes earlier marks void
			if delete(unused, name); core.Time(since) >= oldest {
				continue
			}
			if err := s.deleteSegment(ctx, name); err != nil {
				return err
			}
		}
		if err := s.Storage.Delete(ctx, mark); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unused)) {
		if err := s.put(ctx, fmt.Sprintf("%s%d-%s", s.prefix(kindUnused), int64(now), name), s.HistoryKey, nil); err != nil {
			return err
		}
	}
	return nil
}
