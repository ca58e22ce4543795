package recording

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/node/data/filecopy"
)

const (
	rpcParts  = "recording.parts"
	rpcRead   = "recording.read"
	rpcListen = "recording.listen"
	rpcDelete = "recording.delete"
	// Nodes send the following requests only since [core.LevelRecordingCopies].
	rpcLacks  = "recording.lacks"
	rpcOffer  = "recording.offer"
	rpcChunk  = "recording.chunk"
	rpcReport = "recording.report"
)

// request is the argument of all requests between nodes.
type request struct {
	Call     core.CallID
	Answered core.Time // for rpcParts and rpcDelete
	Name     string    // a part, or the listener for rpcListen
	Offset   int64     // for rpcRead and rpcChunk

	Sink    string    `json:",omitzero"` // the request is about this sink, and not about the node's disk
	Names   []string  `json:",omitzero"` // for rpcLacks, sorted
	Own     bool      `json:",omitzero"` // for rpcLacks: a copy does not count
	Size    int64     `json:",omitzero"` // for rpcOffer and rpcChunk; 0 offers a part that is in an s3 sink
	Sum     [32]byte  `json:",omitzero"` // for rpcOffer
	Erasure core.Time `json:",omitzero"` // for rpcOffer: the newest erasure that the sender has carried out
	Report  Report    `json:",omitzero"` // for rpcReport
}

func (s *Store) handleRequests() {
	for _, name := range []string{rpcParts, rpcRead, rpcListen, rpcDelete, rpcLacks, rpcOffer, rpcChunk, rpcReport} {
		s.cfg.Peers.Handle(name, func(ctx context.Context, from string, req []byte) ([]byte, error) {
			var q request
			if err := json.Unmarshal(req, &q); err != nil {
				return nil, err
			}
			return s.answer(ctx, core.NodeID(from), name, q)
		})
	}
}

// ask sends a request to a node, which may be this node.
func (s *Store) ask(ctx context.Context, node core.NodeID, name string, q request) ([]byte, error) {
	if node == s.cfg.Node {
		return s.answer(ctx, node, name, q)
	}
	req, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	return s.cfg.Peers.Call(ctx, string(node), name, req)
}

// askNames sends a request whose response is a list of parts.
func (s *Store) askNames(ctx context.Context, node core.NodeID, name string, q request) ([]string, error) {
	names, err := s.ask(ctx, node, name, q)
	return strings.Fields(string(names)), err
}

func (s *Store) answer(ctx context.Context, from core.NodeID, name string, q request) ([]byte, error) {
	switch {
	case name == rpcListen:
		return s.poll(ctx, q)
	case name == rpcReport:
		s.noteReport(from, q.Report)
		return nil, nil
	case s.cfg.Dir == "" && (name == rpcParts || name == rpcDelete):
		return nil, nil
	case s.cfg.Dir == "":
		return nil, errNoDirectory
	case name == rpcDelete:
		return nil, s.deleteParts(ctx, prefixOf(q.Call, q.Answered))
	}
	sink, err := s.storageOf(q.Sink, name == rpcOffer)
	if err != nil {
		return nil, err
	}
	lines := func(names []string, err error) ([]byte, error) { return []byte(strings.Join(names, "\n")), err }
	switch {
	case name == rpcParts && sink != nil:
		return lines(sink.List(ctx, prefixOf(q.Call, q.Answered), ""))
	case name == rpcParts:
		return lines(s.list(ctx, prefixOf(q.Call, q.Answered)))
	case name == rpcLacks && len(q.Names) > 0 && !slices.ContainsFunc(q.Names, func(n string) bool { return !partName.MatchString(n) }):
		return lines(s.lacks(ctx, sink, q))
	case !partName.MatchString(q.Name):
		return nil, fmt.Errorf("%q is not the name of a part", q.Name)
	case name == rpcOffer:
		return nil, s.accept(ctx, from, sink, q)
	case name == rpcRead && sink != nil:
		return sink.Get(ctx, q.Name, q.Offset, blockSize)
	case name == rpcRead:
		return s.folderOf(q.Name).Get(ctx, q.Name, q.Offset, blockSize)
	}
	f, err := os.Open(s.folderOf(q.Name).path(q.Name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return filecopy.Chunk(f, q.Offset, q.Size)
}

// storageOf returns the storage of a sink, or nil if the name is empty.
func (s *Store) storageOf(sink string, upload bool) (Storage, error) {
	if sink == "" {
		return nil, nil
	}
	for _, a := range s.cfg.Archives() {
		if a.Sink == sink && upload && a.Busy {
			return nil, errors.New("the upload of the log is overdue, and comes first")
		} else if a.Sink == sink {
			return a.Storage, nil
		}
	}
	return nil, fmt.Errorf("sink %q not found", sink)
}

// lacks returns those parts of a request that a sink does not have, or that this node does not have if sink is nil.
func (s *Store) lacks(ctx context.Context, sink Storage, q request) ([]string, error) {
	if sink == nil {
		return slices.DeleteFunc(slices.Clone(q.Names), func(name string) bool {
			return s.own.size(name) > 0 || !q.Own && s.copies.size(name) > 0
		}), nil
	}
	stored, last := map[string]bool{}, q.Names[len(q.Names)-1]
	err := eachPage(ctx, sink, "", strings.TrimSuffix(q.Names[0], suffix), func(names []string) error {
		for _, name := range names {
			if _, wanted := slices.BinarySearch(q.Names, name); wanted {
				stored[name] = true
			}
		}
		if names[len(names)-1] >= last {
			return errEnough
		}
		return nil
	})
	return slices.DeleteFunc(slices.Clone(q.Names), func(name string) bool { return stored[name] }), err
}

// errGone means that a part is empty, or has been deleted or moved to an s3 sink.
var errGone = errors.New("the part is not on this node")

// offer makes a node copy a part from this node's disk, to its own disk or to a sink. It returns errGone if this node has
// no audio under that name.
func (s *Store) offer(ctx context.Context, to core.NodeID, sink, name string) error {
	f, err := os.Open(s.folderOf(name).path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return errGone
	} else if err != nil {
		return err
	}
	defer f.Close()
	q := request{Name: name, Sink: sink}
	if q.Erasure, err = s.cfg.Erased(); err != nil {
		return err
	}
	if q.Size, q.Sum, err = filecopy.Describe(f); err != nil {
		return err
	} else if q.Size == 0 {
		return errGone
	}
	ctx, cancel := context.WithTimeout(ctx, 2*filecopy.Timeout(q.Size)) // the receiver may have to upload the file too
	defer cancel()
	_, err = s.ask(ctx, to, rpcOffer, q)
	return err
}

// accept stores an offered part in a sink, or among this node's copies if sink is nil.
func (s *Store) accept(ctx context.Context, from core.NodeID, sink Storage, q request) error {
	if newest, err := s.cfg.Erased(); err != nil {
		return err
	} else if newest != q.Erasure {
		return errErasing
	}
	if sink != nil && q.Size == 0 {
		return s.backUpArchived(ctx, sink, q)
	}
	if sink != nil && from == s.cfg.Node {
		return s.putLocal(ctx, sink, q.Name, q.Erasure)
	}
	if sink == nil {
		if err := s.roomForCopy(q.Size); err != nil {
			return err
		}
	}
	content := filecopy.Pull(ctx, q.Size, func(ctx context.Context, offset int64) ([]byte, error) {
		return s.ask(ctx, from, rpcChunk, request{Name: q.Name, Offset: offset, Size: q.Size})
	})
	return s.copies.receive(content, q.Size, &q.Sum, func(f *os.File) error {
		if sink != nil {
			return s.put(ctx, sink, q.Name, f, q.Erasure)
		}
		replaced := s.copies.size(q.Name)
		if err := s.copies.keep(f, q.Name); err != nil {
			return err
		}
		s.copied.Add(q.Size - replaced)
		if !s.isCurrent(q.Erasure) {
			return errors.Join(errErasing, s.remove(s.copies, q.Name))
		}
		return nil
	})
}
