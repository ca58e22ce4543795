package recording

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media/record"
)

const (
	rpcParts  = "recording.parts"
	rpcRead   = "recording.read"
	rpcListen = "recording.listen"
	rpcDelete = "recording.delete"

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

// request is the argument of all requests between nodes.
type request struct {
	Call     core.CallID
	Answered core.Time // for rpcParts and rpcDelete
	Name     string    // the part for rpcRead, or the listener for rpcListen
	Offset   int64     // for rpcRead
}

// ask sends a request to a node, which may be this node.
func (s *Store) ask(ctx context.Context, node core.NodeID, name string, q request) ([]byte, error) {
	req, err := json.Marshal(q)
	switch {
	case err != nil:
		return nil, err
	case node == s.cfg.Node:
		return s.answer(ctx, name, req)
	}
	return s.cfg.Peers.Call(ctx, string(node), name, req)
}

func (s *Store) answer(ctx context.Context, name string, req []byte) ([]byte, error) {
	var q request
	switch err := json.Unmarshal(req, &q); {
	case err != nil:
		return nil, err
	case name == rpcListen:
		return s.poll(ctx, q)
	case s.cfg.Dir == "":
		return nil, nil
	case name == rpcParts:
		return s.list(ctx, prefixOf(q.Call, q.Answered))
	case name == rpcDelete:
		return nil, s.deleteParts(ctx, prefixOf(q.Call, q.Answered))
	case !partName.MatchString(q.Name):
		return nil, fmt.Errorf("%q is not the name of a part", q.Name)
	}
	f, err := os.Open(s.path(q.Name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, q.Offset, blockSize))
}

// list returns the names of a call's recording files on this node's disk, one on each line.
func (s *Store) list(ctx context.Context, prefix string) (names []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, finishWait)
	defer cancel()
	s.mu.Lock()
	parts := slices.Collect(maps.Keys(s.writing))
	s.mu.Unlock()
	for _, p := range parts {
		if p.prefix == prefix {
			select {
			case <-p.done:
			case <-ctx.Done():
			}
		}
	}
	dir, start := path.Split(prefix)
	entries, err := os.ReadDir(s.path(dir))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), start) {
			names = fmt.Appendln(names, dir+e.Name())
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return names, err
}

// Found is the result of a search for a call's recording. It lists the files of the recording that are available now.
type Found struct {
	Length      time.Duration // the call's talk time
	Unreachable []string      // the nodes and sinks that could not be searched, such as "node n2"

	store    *Store
	archives []Archive
	parts    map[string]core.NodeID // where each part was seen; empty for S3 storage
	err      error                  // the first error in reading a part
}

// Find locates the parts of a call's recording. It searches the S3 archives and every node that has handled the call.
func (s *Store) Find(ctx context.Context, r *calls.CDR) *Found {
	f := &Found{Length: r.Duration, store: s, archives: s.cfg.Archives(), parts: map[string]core.NodeID{}}
	prefix := prefixOf(r.Call, r.Answered)
	var mu sync.Mutex // guards f
	var searches contain.Group
	search := func(place string, node core.NodeID, list func(context.Context) ([]string, error)) {
		ctx, cancel := context.WithTimeout(ctx, findWait)
		defer cancel()
		names, err := list(ctx)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			f.Unreachable = append(f.Unreachable, place)
		}
		for _, name := range names {
			if partName.MatchString(name) && strings.HasPrefix(name, prefix) && len(f.parts) < maxParts {
				f.parts[name] = cmp.Or(f.parts[name], node)
			}
		}
	}
	owners := map[core.NodeID]bool{}
	for _, o := range r.Owners {
		owners[o.Node] = true
	}
	for node := range owners {
		searches.Go(func() {
			search("node "+string(node), node, func(ctx context.Context) ([]string, error) {
				names, err := s.ask(ctx, node, rpcParts, request{Call: r.Call, Answered: r.Answered})
				return strings.Fields(string(names)), err
			})
		})
	}
	searches.Wait() // a part moves from a node to the storage, so this order cannot miss it
	for _, a := range f.archives {
		searches.Go(func() {
			search("sink "+a.Sink, "", func(ctx context.Context) ([]string, error) { return a.Bucket.List(ctx, prefix, "") })
		})
	}
	searches.Wait()
	slices.Sort(f.Unreachable)
	return f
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
		fetch := func(offset int64) ([]byte, error) { return f.fetch(ctx, name, offset) }
		parts = append(parts, record.Read(&blocks{fetch: fetch}, f.store.cfg.Key, name))
	}
	return record.Merge(parts...)
}

// fetch returns one block of a recording file. If the node that had the file fails to supply it, fetch tries the S3
// sinks, because the file may have been uploaded in the meantime.
func (f *Found) fetch(ctx context.Context, name string, offset int64) (b []byte, err error) {
	if node := f.parts[name]; node != "" {
		if b, err = f.store.ask(ctx, node, rpcRead, request{Name: name, Offset: offset}); err == nil {
			return b, nil
		}
	}
	for _, a := range f.archives {
		b, failed := a.Bucket.Get(ctx, name, offset, blockSize)
		if failed == nil {
			return b, nil
		}
		err = cmp.Or(err, failed)
	}
	f.err = cmp.Or(f.err, fmt.Errorf("fetch %s: %w", name, err))
	return nil, err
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
