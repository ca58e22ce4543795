package cdr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tandem/chaos/plant"
	"tandem/fsm/history"
)

// inventory compares one catalogue with the files on the disk. It is immutable.
type inventory struct {
	catalogue *history.Catalogue
	version   uint64                 // of the files
	readable  [history.Streams]spans // sealed rows that are on this node or in the bucket
	settled   [history.Streams]spans // the same, and the rows that are expired or abandoned
	abandoned []*history.Segment
	bytes     int64
}

func (s *Store) inventory() *inventory {
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	c := s.Catalogue()
	if v := s.counted; v != nil && v.catalogue == c && v.version == s.files.version {
		return v
	}
	v := &inventory{catalogue: c, version: s.files.version}
	for stream, list := range c.Segments {
		if c.Expired[stream] > 0 {
			v.settled[stream].add(Span{1, c.Expired[stream]})
		}
		for _, g := range list {
			readable := !g.Lost && (g.InBucket() || s.files.all[idOf(g)].usable())
			if readable {
				v.readable[stream].add(SpanOf(g))
			}
			if g.Lost {
				v.abandoned = append(v.abandoned, g)
			}
			if readable || g.Lost {
				v.settled[stream].add(SpanOf(g))
			}
		}
	}
	for _, f := range s.files.all {
		if v.bytes += f.indexBytes; f.dir != "" {
			v.bytes += f.bytes
		}
	}
	s.counted = v
	return v
}

// Follow gives the store the catalogue of the replicated state, and the newest rows that the state has written. It
// does no I/O, so Apply can call it.
func (s *Store) Follow(c *history.Catalogue, newest history.Positions) {
	s.catalogue.Store(c)
	for stream, seq := range newest {
		s.newest[stream].Store(seq)
	}
}

// Replaying reports whether the catalogue is older than the segments that were on the disk at the start. That is the
// case until the node has replayed its log, and some rows cannot be read meanwhile.
func (s *Store) Replaying() bool {
	return s.Catalogue().Sealed(history.CDRs) < s.listed.Sealed(history.CDRs) ||
		s.Catalogue().Sealed(history.Transfers) < s.listed.Sealed(history.Transfers)
}

// Catalogue returns the catalogue that the store follows.
func (s *Store) Catalogue() *history.Catalogue { return s.catalogue.Load() }

// Newest returns the sequence number of the newest row of a stream that is known to exist.
func (s *Store) Newest(stream history.Stream) uint64 {
	return max(s.newest[stream].Load(), s.tails[stream].rows().last(), s.Catalogue().Sealed(stream))
}

// Horizon holds the sequence numbers of the oldest retained CDR and transfer. Older rows do not count as missing.
type Horizon struct{ CDR, Transfer uint64 }

// Horizon returns where the rows begin that have not expired.
func (s *Store) Horizon() Horizon {
	expired := s.Catalogue().Expired
	return Horizon{expired[history.CDRs] + 1, expired[history.Transfers] + 1}
}

// Readable returns the rows of a stream that are on this node's disk or in the history bucket, in order.
func (s *Store) Readable(stream history.Stream) []Span {
	return s.tails[stream].rows().union(s.inventory().readable[stream])
}

// Settled is like [Store.Readable], but includes the rows that have expired or were abandoned.
func (s *Store) Settled(stream history.Stream) []Span {
	return s.tails[stream].rows().union(s.inventory().settled[stream])
}

// Gaps returns the rows of a stream up to last that this node has to fetch. Rows that wait to be written are no gap.
func (s *Store) Gaps(stream history.Stream, last uint64) []Span {
	s.mu.Lock()
	writing, pending := s.writing.held(stream), s.pending.held(stream)
	s.mu.Unlock()
	held := spans(s.Settled(stream))
	return held.union(writing).union(pending).gaps(1, last)
}

// Missing returns the [Store.Gaps] in the CDRs and in the transfers.
func (s *Store) Missing(lastCDR, lastTransfer uint64) (cdrs, transfers []Span) {
	return s.Gaps(history.CDRs, lastCDR), s.Gaps(history.Transfers, lastTransfer)
}

// MissingRows returns the number of rows in the gaps of all streams.
func (s *Store) MissingRows() (rows uint64) {
	for stream := range history.Streams {
		for _, span := range s.Gaps(stream, s.newest[stream].Load()) {
			rows += span.Len()
		}
	}
	return rows
}

// Size returns the bytes on this node's disk: of the unsealed rows, and of the segments with their indexes.
func (s *Store) Size() (unsealed, sealed int64) {
	for _, t := range s.tails {
		unsealed += t.size()
	}
	return unsealed, s.inventory().bytes
}

// Tidy makes the disk match the catalogue. It publishes and indexes the drafts that were committed, deletes expired and
// replaced files, and removes sealed rows from the tail. It leaves files that are newer than the catalogue, so it is
// safe on a node that is behind. It must not be called concurrently.
func (s *Store) Tidy(ctx context.Context) (err error) {
	v := s.inventory()
	if v != s.tidied {
		for _, id := range s.files.sorted() { // an old revision is deleted before the next one is published
			if ctx.Err() != nil {
				return ctx.Err()
			}
			err = cmp.Or(s.tidyFile(v.catalogue, id), err)
		}
		if err == nil {
			s.tidied = v
		}
	}
	v = s.inventory()
	redundant := v.settled
	for _, g := range v.abandoned {
		if failed := s.sealers[g.Stream].salvage(ctx, g); failed != nil { // trimming the rest may free the space for it
			redundant[g.Stream], err = v.readable[g.Stream], failed
		}
	}
	for stream, sealed := range redundant {
		if plant.On(plant.EagerTrim) && len(sealed) > 0 {
			sealed = spans{{1, sealed.last() + 1}}
		}
		err = cmp.Or(s.tails[stream].trim(sealed), err)
	}
	return err
}

// salvage saves the rows of an abandoned segment that are still in the tail, because they may be the last copies.
func (st *stream[T]) salvage(ctx context.Context, g *history.Segment) error {
	s, id := st.store, idOf(g)
	if slices.Equal(s.tails[st.id].rows().gaps(g.First, g.Last), []Span{id.rows}) {
		return nil
	}
	if _, err := os.Stat(s.path(dirSalvaged, id)); err == nil { // the tail may have been trimmed in part since
		return nil
	}
	return s.withPartial(func(f *os.File) error {
		w, err := st.format(s.Catalogue().Serials).NewWriter(f, int(g.Rows()))
		if err != nil {
			return err
		}
		if err := cmp.Or(ignoreGaps(st.read(ctx, g, origin{tail: true}, w.Write)), w.Close(nil), f.Sync()); err != nil {
			return err
		}
		s.reportDamage(g.Name(), fmt.Errorf("its remaining rows are saved in %s", s.path(dirSalvaged, id)))
		return s.rename(f.Name(), dirSalvaged, id)
	})
}

// HasSalvaged reports whether the store has set files aside that the operator has not deleted yet.
func (s *Store) HasSalvaged() bool {
	files, err := os.ReadDir(filepath.Join(s.dir, dirSalvaged))
	return len(files) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

func (s *Store) tidyFile(c *history.Catalogue, id fileID) error {
	local, g := s.files.get(id), c.Find(id.stream, id.rows.First)
	switch {
	case g != nil && !g.Lost && idOf(g) == id:
		var err error
		if local.usable() && local.indexBytes == 0 {
			err = s.buildIndex(g)
		}
		if local.dir == dirDrafts {
			err = cmp.Or(s.relocate(id, id.stream.String()), err)
		}
		return err
	case g != nil && g.Lost && local.dir == dirDamaged: // most of its rows may still be readable
		to := s.path(dirSalvaged, id) + ".damaged"
		err := cmp.Or(os.MkdirAll(filepath.Dir(to), 0o750), os.Rename(s.path(dirDamaged, id), to))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		fallthrough
	case id.rows.Last <= c.Expired[id.stream],
		g != nil && id.revision <= g.Revision && (g.Lost || g.InBucket() || s.Has(g)):
		s.files.update(id, func(f *localFile) { f.indexBytes = 0 })
		return errors.Join(s.relocate(id, ""), os.RemoveAll(s.path(dirIndex, id)))
	}
	return nil
}

func (s *Store) buildIndex(g *history.Segment) error {
	in, err := s.OpenLocal(g)
	if err != nil {
		return err
	}
	defer in.Close()
	index, err := s.sealers[g.Stream].index(g, in)
	if err != nil {
		return err
	}
	return s.withPartial(func(out *os.File) error {
		if _, err := out.Write(index); err != nil {
			return err
		}
		if err := s.rename(out.Name(), dirIndex, idOf(g)); err != nil {
			return err
		}
		s.files.update(idOf(g), func(f *localFile) { f.indexBytes = int64(len(index)) })
		return nil
	})
}

// Damage describes the damaged files that the store has found since it was opened.
type Damage struct {
	Count uint64
	Last  string // the name of the most recent file
}

// Damage returns what the store has found so far.
func (s *Store) Damage() Damage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.damage
}

func (s *Store) reportDamage(name string, err error) {
	s.log.Warn("a history file is damaged", "file", name, "err", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.damage = Damage{s.damage.Count + 1, name}
}

// Discard turns unsealed rows that have failed a verification into a gap, so that they are fetched again.
func (s *Store) Discard(stream history.Stream, span Span, why error) {
	t := s.tails[stream]
	t.writing.Lock()
	defer t.writing.Unlock()
	t.current++ // at the next start, the copies in the newer file win
	t.discarded.Store(max(t.discarded.Load(), min(span.Last, t.rows().last())))
	if t.forget(spans{span}, anyFile) {
		s.reportDamage(t.prefix+"*"+tailSuffix, why)
	}
}
