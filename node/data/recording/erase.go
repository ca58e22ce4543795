package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// errErasing rejects a copy that could bring an erased recording back.
var errErasing = errors.New("an erasure is in progress")

// Calls is a set of calls whose recordings are erased. The zero value is not usable.
type Calls map[string]bool

// Add adds a call that was answered at the given time.
func (c Calls) Add(id core.CallID, answered core.Time) { c[prefixOf(id, answered)] = true }

// EraseHere deletes this node's parts and copies of some calls.
func (s *Store) EraseHere(ctx context.Context, calls Calls) (err error) {
	if s.cfg.Dir == "" {
		return nil
	}
	s.awaitEnd(ctx, func(prefix string) bool { return calls[prefix] })
	for _, d := range s.folders() {
		err = cmp.Or(err, calls.erase(ctx, d, func(name string) error { return s.remove(d, name) }))
	}
	return err
}

// Erase deletes the parts of some calls from an archive.
func (a Archive) Erase(ctx context.Context, calls Calls) error {
	return calls.erase(ctx, a.Storage, func(name string) error { return a.Storage.Delete(ctx, name) })
}

func (c Calls) has(part string) bool { return c[part[:strings.LastIndexByte(part, '-')+1]] }

// erase removes the parts of the calls. It lists whole days, because most calls may not have been recorded.
func (c Calls) erase(ctx context.Context, in Storage, remove func(name string) error) error {
	days := map[string]bool{}
	for prefix := range c {
		day, _, _ := strings.Cut(prefix, "/")
		days[day+"/"] = true
	}
	for _, day := range slices.Sorted(maps.Keys(days)) {
		err := eachPage(ctx, in, day, "", func(names []string) error {
			_, err := forEach(slices.DeleteFunc(names, func(name string) bool { return !c.has(name) }), remove)
			return err
		})
		if err := cmp.Or(err, prune(ctx, in, day, "", c.has)); err != nil {
			return err
		}
	}
	return nil
}

// isCurrent reports whether no erasure has been ordered after the given one.
func (s *Store) isCurrent(erasure core.Time) bool {
	newest, err := s.cfg.Erased()
	return err == nil && newest == erasure
}

// put uploads a part that has survived the given erasure. If another erasure is ordered meanwhile, it deletes the part
// again, because that erasure may already have searched the sink.
func (s *Store) put(ctx context.Context, sink Storage, name string, f *os.File, erasure core.Time) error {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if err = sink.Put(ctx, name, f, size); !s.isCurrent(erasure) {
		return errors.Join(errErasing, sink.Delete(ctx, name))
	}
	return err
}

func (s *Store) putLocal(ctx context.Context, sink Storage, name string, erasure core.Time) error {
	f, err := os.Open(s.folderOf(name).path(name))
	if err != nil {
		return err
	}
	defer f.Close()
	return s.put(ctx, sink, name, f, erasure)
}

// Delete removes a call's recording from the given nodes and from all s3 sinks. It fails if any of them cannot be
// reached, and can be repeated. It serves the erasures from before [core.LevelRecordingCopies].
func (s *Store) Delete(ctx context.Context, call core.CallID, answered core.Time, nodes []core.NodeID) error {
	for _, node := range nodes { // first, because files move from the nodes to the sinks
		if _, err := s.ask(ctx, node, rpcDelete, request{Call: call, Answered: answered}); err != nil {
			return fmt.Errorf("node %s: %w", node, err)
		}
	}
	for _, a := range slices.DeleteFunc(s.s3Sinks(), func(a Archive) bool { return a.Frozen }) {
		prefix := prefixOf(call, answered)
		names, err := a.Storage.List(ctx, prefix, "")
		if err == nil {
			_, err = forEach(names, func(name string) error { return a.Storage.Delete(ctx, name) })
		}
		if err := cmp.Or(err, prune(ctx, a.Storage, prefix, "", partName.MatchString)); err != nil {
			return fmt.Errorf("sink %s: %w", a.Sink, err)
		}
	}
	return nil
}

func (s *Store) deleteParts(ctx context.Context, prefix string) error {
	names, err := s.list(ctx, prefix)
	for _, name := range names {
		err = cmp.Or(err, s.remove(s.own, name))
	}
	return err
}
