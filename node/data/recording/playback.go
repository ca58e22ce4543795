package recording

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media/record"
)

const (
	// MaxPlaying is the number of playbacks and live streams that one node serves at a time. Decoding takes CPU time
	// that calls need.
	MaxPlaying = 8
	// maxParts limits the files of one recording that are played, because each file needs a buffer.
	maxParts = 256
	// blockSize is the number of bytes of a recording file that one request fetches.
	blockSize = 512 << 10
	// findWait is the timeout for listing a call's recording files on one node or in one S3 sink. finishWait is how
	// long a node waits for the last audio of a call that has just ended.
	findWait, finishWait = 5 * time.Second, 2 * writeEvery
)

// Admit reserves one of the MaxPlaying slots for playing a recording or listening to a live call. It returns a function
// that frees the slot, or false if all slots are in use.
func (s *Store) Admit() (release func(), ok bool) {
	if s.playing.Add(1) > MaxPlaying {
		s.playing.Add(-1)
		s.rejected.Add(1)
		return nil, false
	}
	return func() { s.playing.Add(-1) }, true
}

// awaitEnd waits briefly until the last audio of the selected calls is written. They may have ended just now.
func (s *Store) awaitEnd(ctx context.Context, selects func(prefix string) bool) {
	s.mu.Lock()
	parts := slices.Collect(maps.Keys(s.writing))
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, finishWait)
	defer cancel()
	for _, p := range parts {
		if selects(p.prefix) {
			select {
			case <-p.done:
			case <-ctx.Done():
			}
		}
	}
}

// list returns the names of a call's parts and copies on this node's disk.
func (s *Store) list(ctx context.Context, prefix string) ([]string, error) {
	s.awaitEnd(ctx, func(other string) bool { return other == prefix })
	own, errOwn := s.own.List(ctx, prefix, "")
	copies, err := s.copies.List(ctx, prefix, "")
	return append(own, copies...), cmp.Or(errOwn, err)
}

// Found is the result of a search for a call's recording. It lists the files of the recording that are available now.
type Found struct {
	Length      time.Duration // the call's talk time
	Unreachable []string      // the nodes and sinks that could not be searched, such as "node n2"

	store *Store
	parts map[string][]place // where each part was seen
	err   error              // the first error in reading a part
}

// place is the disk of a node, or a sink that is reached through a node.
type place struct {
	node core.NodeID
	sink string
}

func (p place) String() string {
	if p.sink != "" {
		return "sink " + p.sink
	}
	return "node " + string(p.node)
}

func (s *Store) sinkPlaces() (places []place) {
	for _, a := range s.cfg.Archives() {
		places = append(places, place{cmp.Or(a.Node, s.cfg.Node), a.Sink})
	}
	return places
}

// Find locates the parts of a call's recording. It searches the nodes, the s3 sinks and the continuous backups.
func (s *Store) Find(ctx context.Context, r *calls.CDR) *Found {
	f := &Found{Length: r.Duration, store: s, parts: map[string][]place{}}
	var nodes []place
	all, copies := s.cfg.Members()
	for _, m := range all {
		owner := slices.ContainsFunc(r.Owners, func(o calls.Owner) bool { return o.Node == m.Node })
		switch p := (place{node: m.Node}); {
		case m.Witness || !owner && !copies:
		case !m.Up && copies && m.Node != s.cfg.Node:
			f.Unreachable = append(f.Unreachable, p.String())
		default:
			nodes = append(nodes, p)
		}
	}
	f.search(ctx, r, nodes) // a part moves from a node to a sink, so this order cannot miss it
	f.search(ctx, r, s.sinkPlaces())
	slices.Sort(f.Unreachable)
	return f
}

func (f *Found) search(ctx context.Context, r *calls.CDR, places []place) {
	ctx, cancel := context.WithTimeout(ctx, findWait)
	defer cancel()
	listed, errs := make([][]string, len(places)), make([]error, len(places))
	var searches contain.Group
	for i, p := range places {
		searches.Go(func() {
			listed[i], errs[i] = f.store.askNames(ctx, p.node, rpcParts, request{Call: r.Call, Answered: r.Answered, Sink: p.sink})
		})
	}
	searches.Wait()
	for i, p := range places {
		if errs[i] != nil {
			f.Unreachable = append(f.Unreachable, p.String())
		}
		for _, name := range listed[i] {
			if partName.MatchString(name) && strings.HasPrefix(name, prefixOf(r.Call, r.Answered)) && (len(f.parts) < maxParts || f.parts[name] != nil) {
				f.parts[name] = append(f.parts[name], p)
			}
		}
	}
}

// Parts returns the number of parts that were found.
func (f *Found) Parts() int { return len(f.parts) }

// FindGaps reads all files of the recording. It returns the periods in which nothing was recorded, and reports whether
// any audio is in a codec that we cannot decode. It fails if a file can no longer be fetched.
func (f *Found) FindGaps(ctx context.Context) (gaps []record.Gap, undecodable bool, err error) {
	gaps, undecodable = record.FindGaps(f.Length, f.chunks(ctx))
	return gaps, undecodable, f.err
}

// WriteWAV writes the recording as a stereo WAV file. If a part can no longer be fetched, the file is left incomplete.
func (f *Found) WriteWAV(ctx context.Context, w io.Writer) error {
	return record.WriteWAV(intact{w, f}, f.Length, f.chunks(ctx))
}

// intact wraps the writer that receives a recording's audio. It fails all writes as soon as one of the recording's
// files cannot be fetched. Otherwise the missing audio would be written as silence.
type intact struct {
	w     io.Writer
	found *Found
}

func (i intact) Write(b []byte) (int, error) {
	if i.found.err != nil {
		return 0, i.found.err
	}
	return i.w.Write(b)
}

func (f *Found) chunks(ctx context.Context) iter.Seq[record.Chunk] {
	var parts []iter.Seq[record.Chunk]
	for _, name := range slices.Sorted(maps.Keys(f.parts)) {
		parts = append(parts, f.read(ctx, name))
	}
	return record.Merge(parts...)
}

// read returns the audio of one part. If it ends before the call does, the copy may be damaged, so the other copies are
// searched for the rest.
func (f *Found) read(ctx context.Context, name string) iter.Seq[record.Chunk] {
	return func(yield func(record.Chunk) bool) {
		played, end := 0, time.Duration(0)
		for i := range f.parts[name] {
			// The part may have moved to a sink since it was listed.
			from, seen := &source{store: f.store, name: name, places: slices.Concat(f.parts[name][i:], f.store.sinkPlaces())}, 0
			fetch := func(offset int64) ([]byte, error) {
				b, err := from.fetch(ctx, offset)
				if i == 0 {
					f.err = cmp.Or(f.err, err)
				}
				return b, err
			}
			for c := range record.Read(&blocks{fetch: fetch}, f.store.cfg.Key, name) {
				if seen++; seen <= played {
					continue
				}
				if played, end = seen, c.To; !yield(c) {
					return
				}
			}
			if played > 0 && end+writeEvery >= f.Length {
				return
			}
		}
	}
}

// source is a part together with the places that may have it.
type source struct {
	store  *Store
	name   string
	places []place
}

// fetch returns one block of the part from the first place that supplies it. It skips failed places from then on.
func (s *source) fetch(ctx context.Context, offset int64) (_ []byte, err error) {
	for i, p := range s.places {
		b, failed := s.store.ask(ctx, p.node, rpcRead, request{Name: s.name, Offset: offset, Sink: p.sink})
		if failed == nil {
			s.places = s.places[i:]
			return b, nil
		}
		err = cmp.Or(err, failed)
	}
	return nil, fmt.Errorf("fetch %s: %w", s.name, err)
}

// blocks is an io.Reader that fetches a recording file one block at a time.
type blocks struct {
	fetch  func(offset int64) ([]byte, error)
	offset int64
	rest   []byte
	last   bool
}

func (r *blocks) Read(b []byte) (n int, err error) {
	if len(r.rest) == 0 && !r.last {
		r.rest, err = r.fetch(r.offset)
		r.offset, r.last = r.offset+blockSize, len(r.rest) < blockSize
	}
	if len(r.rest) == 0 {
		return 0, cmp.Or(err, io.EOF)
	}
	n = copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
