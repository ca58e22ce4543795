package fsm

import (
	"errors"
	"fmt"
	"io"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/internal/upgrade"
	"tandem/fsm/invoices"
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

// Viewed reports whether a view was open during the last Apply, or has been taken since.
func (s *State) Viewed() bool { return s.env.Tables.Viewed() }

// Index returns the index of the last log entry included in the view.
func (v *View) Index() uint64 { return v.index }

// At returns the log time of the view.
func (v *View) At() core.Time { return v.head.At }

// Hash returns the hash that [State.Hash] would have returned when the view was taken.
func (v *View) Hash() core.Hash {
	h := table.NewHasher(v.head.HashKey)
	return hashHeader(&h, v.head).Add(v.tables.Sum(&h)).Hash()
}

// Release releases the view, which must not be read afterwards. It may be called from any goroutine and more than once.
func (v *View) Release() { v.tables.Release() }

// Saved describes a snapshot that [View.Save] has written. Its two hashes differ if a record was modified without
// updating its hash, or if a bit flipped in memory.
type Saved struct {
	Bytes int64
	Full  core.Hash // the hash of the state, computed from the written records
	Kept  core.Hash // the hash of the state, computed from the record hashes that Apply has stored
}

// Save writes the view as a sequence of checksummed frames: the header, the records of each table in key order, and
// an end marker. Equal states produce identical bytes. After an error, only the result's Bytes is set.
func (v *View) Save(w io.Writer) (Saved, error) {
	counted := &countingWriter{w: w}
	h := table.NewHasher(v.head.HashKey)
	full, kept, err := v.writeFrames(wire.NewWriter(counted), &h)
	if err != nil {
		return Saved{Bytes: counted.n}, fmt.Errorf("write snapshot: %w", err)
	}
	head := hashHeader(&h, v.head)
	return Saved{Bytes: counted.n, Full: head.Add(full).Hash(), Kept: head.Add(kept).Hash()}, nil
}

// WriteTo is like [View.Save], but returns only the size. It implements [io.WriterTo].
func (v *View) WriteTo(w io.Writer) (int64, error) {
	saved, err := v.Save(w)
	return saved.Bytes, err
}

func (v *View) writeFrames(frames *wire.Writer, h *table.Hasher) (full, kept table.Sum128, err error) {
	c := wire.ClippingEncoder(nil)
	c.Uint(&v.index)
	head := v.head
	head.Fields(c)
	if err := frames.WriteFrame(table.FrameVersion, uint8(core.RecordHeader), c.Buffer()); err != nil {
		return full, kept, err
	}
	if full, kept, err = v.tables.Write(frames, h); err != nil {
		return full, kept, err
	}
	if err := frames.WriteFrame(table.FrameVersion, uint8(core.RecordEnd), nil); err != nil {
		return full, kept, err
	}
	return full, kept, frames.Flush()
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

// Layouts describes the records that follow the header in a snapshot, in the order of their frames.
func Layouts() []table.Layout { return blank(Config{}).env.Tables.Layouts() }

// Restore reads a snapshot and returns a state that behaves exactly like the state that wrote it. The error wraps
// [table.ErrSnapshot] if the snapshot is incomplete.
func Restore(r io.Reader) (*State, error) { return Features{}.Restore(r) }

// Restore reads a snapshot and returns its state. It accepts only the features in f, so it can behave like an older
// version of Tandem. If the snapshot needs a higher feature level, the error wraps [table.ErrSnapshot].
func (f Features) Restore(r io.Reader) (*State, error) { return f.restore(r, nil) }

// RestoreBeside is like [Features.Restore], but saves memory while a snapshot of the view v is verified. Each decoded record
// that equals the view's record in every field is replaced by that record. The state must not be used after v is released.
func (f Features) RestoreBeside(v *View, r io.Reader) (*State, error) { return f.restore(r, v.tables) }

func (f Features) restore(r io.Reader, twin *table.View) (*State, error) {
	s := blank(Config{Features: f})
	frames := wire.NewReader(r, table.FrameVersion)
	if err := s.restoreHeader(frames); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	if err := s.restoreRecords(frames, append(upgrade.Converters(), f.Converters...), twin); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	if _, err := frames.Next(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("restore: unexpected data after the end of the snapshot: %w", table.ErrSnapshot)
	}
	if twin != nil {
		s.env.Tables.Freeze() // never released, so that no change can reach a shared record
	}
	if err := s.verify(); err != nil {
		return nil, fmt.Errorf("restore: %w: %w", err, table.ErrSnapshot)
	}
	s.reindex()
	if plant.On(plant.TwiceCDR) && s.env.Head.CDRs > 0 {
		s.env.Head.CDRs--
	}
	return s, nil
}

// restoreRecords reads the records up to the end marker. It adds the records of retired kinds last, because their keys
// may lie between the keys of the table that they move to.
func (s *State) restoreRecords(frames *wire.Reader, converters []upgrade.Converter, twin *table.View) error {
	var converted []upgrade.Record
	records := wire.SharingDecoder()
	for {
		f, err := frames.Next()
		if errors.Is(err, io.EOF) {
			err = table.ErrSnapshot
		}
		if err != nil {
			return err
		}
		if f.Kind == uint8(core.RecordEnd) {
			break
		}
		r, err := upgrade.Convert(converters, upgrade.Record{Kind: table.Kind(f.Kind), Data: f.Payload})
		if r.Kind != table.Kind(f.Kind) {
			converted = append(converted, r)
		} else if err == nil {
			records.Reset(r.Data)
			err = s.env.Tables.Load(r.Kind, records, &s.env.Hasher, twin)
		}
		if err != nil {
			return fmt.Errorf("record of kind %d: %w", f.Kind, err)
		}
	}
	for _, r := range converted {
		if err := s.env.Tables.Insert(r.Kind, wire.Decoder(r.Data)); err != nil {
			return fmt.Errorf("converted record of kind %d: %w", r.Kind, err)
		}
	}
	return nil
}

// restoreHeader reads the first frame. It rejects a snapshot with a higher feature level, because this binary would
// apply the subsequent log entries incorrectly (RULES.md, rule 10).
func (s *State) restoreHeader(frames *wire.Reader) error {
	f, err := frames.Next()
	if err != nil {
		return errors.Join(table.ErrSnapshot, err)
	}
	if f.Kind != uint8(core.RecordHeader) {
		return fmt.Errorf("the snapshot starts with a record of kind %d instead of its header: %w", f.Kind, table.ErrSnapshot)
	}
	c := wire.Decoder(f.Payload)
	c.Uint(&s.env.Index)
	s.env.Head.Fields(c)
	if err := c.Finish(); err != nil {
		return err
	}
	if s.env.Head.Level > s.supported {
		return fmt.Errorf("feature level %d is newer than level %d, which this version supports: %w", s.env.Head.Level, s.supported, table.ErrSnapshot)
	}
	s.env.Hasher = table.NewHasher(s.env.Head.HashKey)
	s.env.Now = s.env.Head.At
	return nil
}

// BeginGeneration starts a new generation, which is the period between two restores of the cluster from a backup. All
// later CDRs and ledger transfers belong to the new generation. It does nothing if that generation has already begun,
// and returns [core.ErrGenerations] if there have been too many generations.
//
// It needs exclusive access to the state. Call it while no log entry is being applied, and before the restored cluster
// starts its new Raft log.
func (s *State) BeginGeneration(number uint32) error { return s.env.Head.BeginGeneration(number) }

// CarryInvoice stores an open invoice of another billing system; see [invoices.State.Carry]. It needs exclusive access
// to the state, before the cluster starts its log.
func (s *State) CarryInvoice(d *invoices.Document) core.Outcome { return s.Invoices.Carry(s.tx, d) }

// Serials returns the converter from the internal sequence numbers of CDRs and transfers to the serial numbers that
// external systems see.
func (s *State) Serials() core.Serials { return s.env.Head.Serials() }
