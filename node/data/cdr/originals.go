package cdr

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/history"
	"tandem/node/data/original"
)

// Originals returns the CDRs and transfers that are on the disk now, for a comparison with a replay of the log. Call it
// before the replay begins. Rows that cannot be read are left out, because other nodes repair them.
func (s *Store) Originals() []original.Part {
	parts := append(s.cdrs.tailParts(original.AppendCDR), s.transfers.tailParts(original.AppendTransfer)...)
	for _, g := range s.listed.All() {
		parts = append(parts, original.Part{Stream: g.Stream, First: g.First, Last: g.Last, Read: func() ([]original.Row, error) {
			f, err := os.Open(s.path(g.Stream.String(), idOf(g)))
			if err != nil {
				return nil, nil
			}
			defer f.Close()
			if _, err := checkHash(f, g.Sum, stamp{}); err != nil {
				return nil, nil
			}
			return original.ReadSegment(g, f, g.Bytes)
		}})
	}
	return parts
}

// ReadOriginals is like [Store.Originals] for the store in dir. It changes nothing there, so a node may be using the store.
func ReadOriginals(dir string) ([]original.Part, error) {
	s := &Store{dir: dir}
	s.addStreams()
	if err := s.index(func(string, error) {}); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return s.Originals(), nil
}

// SetAside removes the unsealed rows after the given ones, so that a replay can write other rows with their numbers. It
// first saves a copy of the unsealed rows among the salvaged files.
func (s *Store) SetAside(kept history.Positions) error {
	copied := filepath.Join(s.dir, dirSalvaged, fmt.Sprintf("%s-%d", dirTail, time.Now().UnixNano()))
	err := os.CopyFS(copied, os.DirFS(filepath.Join(s.dir, dirTail)))
	for stream, t := range s.tails {
		if last := t.rows().last(); err == nil && last > kept[stream] {
			err = t.trim(spans{{kept[stream] + 1, last}})
		}
	}
	return err
}

// tailParts divides the unsealed rows into parts that are read at once.
func (st *stream[T]) tailParts(add func([]original.Row, *T) []original.Row) (parts []original.Part) {
	t := st.store.tails[st.id]
	for _, held := range t.rows() {
		for first := held.First; first <= held.Last; first += tailReadRows {
			span := held.within(Span{first, first + tailReadRows - 1})
			parts = append(parts, original.Part{Stream: st.id, First: span.First, Last: span.Last, Read: func() (rows []original.Row, _ error) {
				for left := span; left.First <= left.Last; {
					part, encoded, err := t.read(left, false)
					if err != nil {
						return nil, err
					}
					for _, b := range encoded {
						var row T
						d := wire.Decoder(b)
						new(header).fields(d)
						if st.fields(&row, d); d.Finish() == nil {
							rows = add(rows, &row)
						}
					}
					left.First = part.Last + 1
				}
				return rows, nil
			}})
		}
	}
	return parts
}
