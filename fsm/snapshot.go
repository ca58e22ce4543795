package fsm

import (
	"errors"
	"fmt"
	"io"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// View is an immutable view of the state at one log index. It may be read concurrently with Apply. The caller must call
// [View.Release] when done.
type View struct {
	index  uint64
	head   core.Header
	tables *table.View
}

// Snapshot returns a view of the state. It takes microseconds, regardless of the size of the state. Until the view is
// released, records that Apply changes are stored twice.
func (s *State) Snapshot() *View {
	return &View{index: s.env.Index, head: s.env.Head, tables: s.env.Tables.Freeze()}
}

// Index returns the index of the last log entry included in the view.
func (v *View) Index() uint64 { return v.index }

// At returns the log time of the view.
func (v *View) At() core.Time { return v.head.At }

// Release releases the view, which must not be read afterwards. It may be called from any goroutine and more than once.
func (v *View) Release() { v.tables.Release() }

// WriteTo writes the view as a sequence of checksummed frames: the header, the records of each table in key order, and
// an end marker. Equal states produce identical bytes. It implements [io.WriterTo].
func (v *View) WriteTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	frames := wire.NewWriter(counted)
	c := wire.Encoder(nil)
	c.Uint(&v.index)
	head := v.head
	head.Fields(c)
	if err := frames.WriteFrame(table.FrameVersion, uint8(core.RecordHeader), c.Buffer()); err != nil {
		return counted.n, fmt.Errorf("write snapshot: %w", err)
	}
	if err := v.tables.Write(frames); err != nil {
		return counted.n, fmt.Errorf("write snapshot: %w", err)
	}
	err := frames.WriteFrame(table.FrameVersion, uint8(core.RecordEnd), nil)
	if err == nil {
		err = frames.Flush()
	}
	if err != nil {
		return counted.n, fmt.Errorf("write snapshot: %w", err)
	}
	return counted.n, nil
}

type countingWriter struct {
	w io.Writer
	n int64
}

// Write implements [io.Writer].
func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}

// Restore reads a snapshot and returns a state that behaves exactly like the state that wrote it. The error wraps
// [table.ErrSnapshot] if the snapshot is incomplete.
func Restore(r io.Reader) (*State, error) { return Features{}.Restore(r) }

// Restore is like the function [Restore], for a program with these features. A snapshot of a higher feature level
// is rejected with an error that wraps [table.ErrSnapshot].
func (f Features) Restore(r io.Reader) (*State, error) {
	s := blank(Config{Features: f})
	frames := wire.NewReader(r, table.FrameVersion)
	if err := s.restoreHeader(frames); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	for {
		f, err := frames.Next()
		if errors.Is(err, io.EOF) {
			err = table.ErrSnapshot
		}
		if err != nil {
			return nil, fmt.Errorf("restore: %w", err)
		}
		if f.Kind == uint8(core.RecordEnd) {
			break
		}
		if err := s.env.Tables.Load(table.Kind(f.Kind), f.Payload); err != nil {
			return nil, fmt.Errorf("restore: record of kind %d: %w", f.Kind, err)
		}
	}
	if _, err := frames.Next(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("restore: bytes behind the end: %w", table.ErrSnapshot)
	}
	if err := s.verify(); err != nil {
		return nil, fmt.Errorf("restore: %w: %w", err, table.ErrSnapshot)
	}
	s.reindex()
	s.env.Tables.Rehash(&s.env.Hasher, 1)
	if plant.On(plant.TwiceCDR) && s.env.Head.CDRs > 0 {
		s.env.Head.CDRs--
	}
	return s, nil
}

// restoreHeader reads the first frame. It rejects a snapshot with a higher feature level, because this binary would
// apply the subsequent log entries incorrectly (RULES.md, rule 10).
func (s *State) restoreHeader(frames *wire.Reader) error {
	f, err := frames.Next()
	if err != nil {
		return errors.Join(table.ErrSnapshot, err)
	}
	if f.Kind != uint8(core.RecordHeader) {
		return fmt.Errorf("kind %d comes first: %w", f.Kind, table.ErrSnapshot)
	}
	c := wire.Decoder(f.Payload)
	c.Uint(&s.env.Index)
	s.env.Head.Fields(c)
	if err := c.Finish(); err != nil {
		return err
	}
	if s.env.Head.Level > s.supported {
		return fmt.Errorf("feature level %d, this program knows %d: %w", s.env.Head.Level, s.supported, table.ErrSnapshot)
	}
	s.env.Hasher = table.NewHasher(s.env.Head.HashKey)
	s.env.Now = s.env.Head.At
	return nil
}

// BeginGeneration records that all later CDRs and transfers belong to a new generation of the cluster. It must be
// called between two entries, with exclusive access, before the state becomes the start of a new log. It does nothing
// if that generation has already begun, and returns [core.ErrGenerations] if there have been too many.
func (s *State) BeginGeneration(number uint32) error { return s.env.Head.BeginGeneration(number) }

// Serials returns the converter between the sequence numbers and the serial numbers of this state's CDRs and transfers.
func (s *State) Serials() core.Serials { return s.env.Head.Serials() }
