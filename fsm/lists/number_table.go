package lists

import (
	"bytes"
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/numtable"
	"tandem/fsm/schema"
)

// NumberTable is a large set of numbers, each with an optional value. It can hold ported numbers with their routing
// numbers, the members of a large group, or number translations. [ImportNumbers] loads its rows, and [ActivateNumbers]
// makes them available to calls.
type NumberTable struct {
	ID   string
	Note string

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Active   NumberVersion
	Previous NumberVersion // kept for rollback
	Staged   NumberVersion // import that is in progress or was interrupted
}

// NumberVersion describes one import of a number table. The zero value means no version.
type NumberVersion struct {
	Version uint64
	At      core.Time // when its import began
	numtable.Summary
}

// Limits on number tables. The byte limit covers all versions of all tables.
const (
	maxNumberTables = 10_000
	maxNumberBytes  = 1 << 30
)

// NumberTableRef is the type of a setting that names a number table.
var NumberTableRef = schema.Ref("number table")

// NumberTableEntity describes the number table as an entity.
var NumberTableEntity = core.Entity{
	Kind: core.SubjectNumberTable, Path: "/number-tables", Key: "id",
	Help: "A number table holds up to millions of numbers from a file, such as ported numbers or number translations",
	New:  func(id string) core.Record { return &NumberTable{ID: id} },
}

// Subject implements [core.Record].
func (t *NumberTable) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectNumberTable, ID: t.ID}
}

// Describe implements [core.Record].
func (t *NumberTable) Describe(d *schema.Description) {
	d.Group("table details")
	schema.Add(d, 19, "note", &t.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
}

func (t *NumberTable) versions() [3]*NumberVersion {
	return [...]*NumberVersion{&t.Active, &t.Previous, &t.Staged}
}

// Fields implements [core.Encodable].
func (t *NumberTable) Fields(c *wire.Codec) {
	core.WireName(c, &t.ID)
	schema.Wire(c, t)
	for _, v := range t.versions() {
		c.Uint(&v.Version)
		wire.Int(c, &v.At)
		v.Fields(c)
	}
	c.Extra().End()
}

func (s *State) releaseNumberTable(_ *core.Tx, t *NumberTable) core.Outcome {
	for _, v := range t.versions() {
		s.dropNumbers(t.ID, v)
	}
	return core.Outcome{}
}

func (v *NumberVersion) chunk(table string, i uint32) core.ChunkKey {
	return core.ChunkKey{VersionKey: core.VersionKey{Table: table, Version: v.Version}, Chunk: i}
}

func (s *State) dropNumbers(table string, v *NumberVersion) {
	for i := range v.Chunks {
		s.numberChunks.Remove(v.chunk(table, i))
	}
	s.ix.numberBytes -= int(v.Bytes)
	*v = NumberVersion{}
}

func wireChunk(chunk *numtable.Chunk, c *wire.Codec) {
	c.Bytes((*[]byte)(chunk), numtable.MaxChunk)
	c.Extra().End()
}

// ImportNumbers stores the next chunk of a new version of a number table. Repeating the command has no effect. The
// first chunk of a higher version discards an unfinished import.
type ImportNumbers struct {
	Table   string
	Version uint64
	Chunk   uint32 // chunks are numbered consecutively from 0
	Data    numtable.Chunk
}

// Kind returns [core.KindImportNumbers].
func (*ImportNumbers) Kind() core.Kind { return core.KindImportNumbers }

// Fields implements [core.Encodable].
func (b *ImportNumbers) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	c.Uint(&b.Version)
	c.U32(&b.Chunk)
	wireChunk(&b.Data, c)
}

// ImportNumbers stores the next chunk of a new version of a number table. It returns [core.Conflict] if the chunk is
// out of sequence. If the chunk is invalid or there is no room for it, the whole import is discarded.
func (s *State) ImportNumbers(_ *core.Tx, b *ImportNumbers) core.Outcome {
	t, key := s.numberTables.Edit(b.Table), core.ChunkKey{VersionKey: core.VersionKey{Table: b.Table, Version: b.Version}, Chunk: b.Chunk}
	if t == nil {
		return core.Missing(core.Subject{Kind: core.SubjectNumberTable, ID: b.Table})
	}
	if stored := s.numberChunks.Get(key); stored != nil && bytes.Equal(*stored, b.Data) {
		return core.Outcome{}
	}
	first := b.Chunk == 0 && b.Version > max(t.Active.Version, t.Previous.Version, t.Staged.Version)
	staged, freed := t.Staged, 0
	if first { // the first chunk of a new import replaces any unfinished import
		staged, freed = NumberVersion{Version: b.Version, At: s.env.Now}, int(t.Staged.Bytes)
	}
	if b.Version == 0 || b.Version != staged.Version || b.Chunk != staged.Chunks {
		return t.overtaken()
	}
	var r core.Outcome
	summary, err := staged.Add(b.Data)
	if err != nil {
		r = core.Invalidf("rows", "%v", err)
	} else if s.ix.numberBytes-freed+len(b.Data) > maxNumberBytes {
		r = core.Reject(core.Full, fmt.Sprintf("all versions of all number tables together can use at most %d MiB", maxNumberBytes>>20))
	}
	// Discard a partly uploaded import in two cases: a new import starts, or one of its own chunks is rejected.
	if first == (r.Code == core.OK) {
		s.dropNumbers(t.ID, &t.Staged)
	}
	if r.Code != core.OK {
		return r
	}
	staged.Summary = summary
	t.Staged = staged
	if first {
		s.scheduleNumberImport(t)
	}
	s.numberChunks.Put(key, b.Data)
	s.ix.numberBytes += len(b.Data)
	s.numberChunks.Rehash(&s.env.Hasher, 1) // hash now: the chunk is large and never changes
	return core.Outcome{}
}

func (s *State) scheduleNumberImport(t *NumberTable) {
	if t.Staged.Version != 0 {
		s.ix.numberImports.Add(t.Staged.At.Add(core.ImportTimeout), t.ID)
	}
}

// expireNumberImport discards an import that has not been activated within [core.ImportTimeout].
func (s *State) expireNumberImport(due core.Due[string]) bool {
	t := s.numberTables.Get(due.Key)
	if t == nil || t.Staged.Version == 0 || t.Staged.At.Add(core.ImportTimeout) != due.At {
		return false
	}
	s.dropNumbers(t.ID, &s.numberTables.Edit(t.ID).Staged)
	return true
}

func (t *NumberTable) overtaken() core.Outcome {
	return core.Reject(core.Conflict, fmt.Sprintf("%s was changed by another import or rollback in the meantime: try again", t.Subject()))
}

// ActivateNumbers activates a version of a number table: either the newly imported version or the previous version. The
// version that was active becomes the previous version.
type ActivateNumbers struct {
	Table    string
	Version  uint64
	Rows     uint32 // expected row count of the version
	Replaces uint64 // version that must be active now; detects concurrent updates
}

// Kind returns [core.KindActivateNumbers].
func (*ActivateNumbers) Kind() core.Kind { return core.KindActivateNumbers }

// Fields implements [core.Encodable].
func (b *ActivateNumbers) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	c.Uint(&b.Version)
	c.U32(&b.Rows)
	c.Uint(&b.Replaces)
	c.Extra().End()
}

// ActivateNumbers activates the imported or the previous version of a number table. Result.Count is its number of rows.
func (s *State) ActivateNumbers(_ *core.Tx, b *ActivateNumbers) core.Outcome {
	is := func(v *NumberVersion) bool { return v.Version == b.Version && v.Rows == b.Rows && v.Rows > 0 }
	switch t := s.numberTables.Edit(b.Table); {
	case t == nil:
		return core.Missing(core.Subject{Kind: core.SubjectNumberTable, ID: b.Table})
	case is(&t.Active):
	case t.Active.Version != b.Replaces:
		return t.overtaken()
	case is(&t.Previous):
		t.Active, t.Previous = t.Previous, t.Active
	case is(&t.Staged):
		s.dropNumbers(t.ID, &t.Previous)
		t.Active, t.Previous, t.Staged = t.Staged, t.Active, NumberVersion{}
	default:
		return core.Reject(core.Conflict, fmt.Sprintf("%s has no version %d with %d rows", t.Subject(), b.Version, b.Rows))
	}
	return core.Outcome{Count: uint64(b.Rows)}
}

// NumberRows returns the chunks of one version of a number table. The chunks are immutable.
func (s *State) NumberRows(table string, v *NumberVersion) (rows numtable.Run) {
	for i := range v.Chunks {
		chunk := s.numberChunks.Get(v.chunk(table, i))
		if chunk == nil {
			break
		}
		rows = append(rows, *chunk)
	}
	return rows
}

// TableValue looks up number n in the active version of a number table. If the table name is empty, the number is not
// found.
func (s *State) TableValue(table, n string) (value string, found bool) {
	if table == "" {
		return "", false
	}
	v := &s.numberTables.Get(table).Active
	return numtable.Lookup(&v.Summary, func(i int) numtable.Chunk { return *s.numberChunks.Get(v.chunk(table, uint32(i))) }, n)
}

// Translate returns the value of number n in a number table, or n itself if the table has no value for it.
func (s *State) Translate(table, n string) string {
	if table == "" {
		return n
	}
	if value, _ := s.TableValue(table, number.Bare(n)); value != "" {
		return value
	}
	return n
}

// verifyNumbers checks that the chunks of a restored number table match the summaries of its versions.
func (s *State) verifyNumbers(t *NumberTable) (err error) {
	for _, v := range t.versions() {
		var found numtable.Summary
		for _, chunk := range s.NumberRows(t.ID, v) {
			if found, err = found.Add(chunk); err != nil {
				return err
			}
		}
		if found != v.Summary {
			return fmt.Errorf("version %d is incomplete or damaged: %d rows are stored, and %d are expected", v.Version, found.Rows, v.Rows)
		}
	}
	return nil
}
