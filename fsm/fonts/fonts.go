// Package fonts owns the fonts that operators upload for PDF documents, and knows which characters can be printed.
//
// The fonts are replicated, so every node can print every invoice. The package never parses a font: the node that
// receives the file lists its characters, and commits the records that [Parts] returns.
package fonts

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
	"unicode"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

const (
	// MaxBytes limits the total size of all fonts, because every node keeps them in memory.
	MaxBytes = 48_000_000

	maxFonts  = 32
	partBytes = 450_000 // fits in one command together with a Charset
)

// Font describes a font file. The file is stored in parts, so that no command or record is large.
type Font struct {
	ID         string
	Size       uint32 // of the whole file, in bytes
	Checksum   uint32
	Characters Charset // empty until the last part has arrived

	// These fields are set only in the commands of an upload.
	Offset uint32
	Part   string

	// The state machine maintains the following fields.
	Received uint32    // in bytes
	Needed   core.Time // when the latest document that needs the font was issued; 0: never
}

// Entity describes the font as an entity.
var Entity = core.Entity{
	Kind: core.SubjectFont, Key: "id",
	Help: "A font lets invoices and statements print characters that the built-in fonts lack",
	New:  func(id string) core.Record { return &Font{ID: id} },
}

// The settings of a font have no text form, so they are declared as secrets to keep them out of the audit trail.
var (
	fileNumber = schema.Secret((*wire.Codec).U32, func(v *uint32) bool { return *v != 0 })
	fileBytes  = schema.Secret(func(c *wire.Codec, v *string) { c.String(v, partBytes) }, func(v *string) bool { return *v != "" })
)

// Subject implements [core.Record].
func (f *Font) Subject() core.Subject { return core.Subject{Kind: core.SubjectFont, ID: f.ID} }

// Describe implements [core.Record].
func (f *Font) Describe(d *schema.Description) {
	schema.Add(d, 1, "size", &f.Size, fileNumber, "The size of the whole font file in bytes").Label("File size")
	schema.Add(d, 2, "checksum", &f.Checksum, fileNumber, "The checksum of the whole font file").Label("File checksum")
	schema.Add(d, 3, "characters", (*string)(&f.Characters), fileBytes, "The characters that the font can print").Label("Character set")
	schema.Add(d, 4, "offset", &f.Offset, fileNumber, "The position of this part in the font file").Label("Position of part")
	schema.Add(d, 5, "part", &f.Part, fileBytes, "The bytes of one part of the font file").Label("Part of file")
}

// Fields implements [core.Encodable].
func (f *Font) Fields(c *wire.Codec) {
	core.WireName(c, &f.ID)
	schema.Wire(c, f)
	c.U32(&f.Received)
	wire.Int(c, &f.Needed)
	c.Extra().End()
}

// Complete reports whether the whole file has been uploaded.
func (f *Font) Complete() bool { return f.Received == f.Size }

// Parts splits a font file into records that each fit in one command. Storing them in order stores the font.
func Parts(id string, file []byte, characters Charset) (parts []*Font) {
	sum := crc32.ChecksumIEEE(file) | 1
	for part := range slices.Chunk(file, partBytes) {
		parts = append(parts, &Font{ID: id, Size: uint32(len(file)), Checksum: sum, Offset: uint32(len(parts) * partBytes), Part: string(part)})
	}
	if len(parts) > 0 {
		parts[len(parts)-1].Characters = characters
	}
	return parts
}

// State holds the uploaded fonts.
type State struct {
	env   *core.Env
	fonts table.Table[string, Font]
	parts table.Table[string, string] // by partKey
}

func partKey(font string, offset uint32) string { return fmt.Sprintf("%s/%d", font, offset) }

// New returns an empty state and adds its tables to env.
func New(env *core.Env) *State {
	s := &State{env: env}
	s.fonts = core.AddStore(env, core.RecordFont, Entity, core.StoreRules[Font]{
		Limit: maxFonts, ValidID: core.ValidName, Admit: s.admit, Release: s.release,
	})
	s.parts = table.Add(&env.Tables, table.Shape[string, string]{
		Kind: core.RecordFontPart, Order: strings.Compare,
		Key:   func(k *string, c *wire.Codec) { core.WireMemo(c, k) },
		Value: func(part *string, c *wire.Codec) { c.String(part, partBytes) },
	})
	return s
}

// admit stores one part of an upload. An upload that was interrupted can start again from the beginning.
func (s *State) admit(_ *core.Tx, f, old *Font) core.Outcome {
	total := int64(f.Size)
	s.fonts.Each(func(id string, other *Font) {
		if id != f.ID {
			total += int64(other.Size)
		}
	})
	switch {
	case old != nil && old.Complete():
		return core.Reject(core.Conflict, fmt.Sprintf("font %q already exists: delete it first, or choose another ID", f.ID))
	case f.Offset > 0 && (old == nil || old.Checksum != f.Checksum || old.Size != f.Size || old.Received != f.Offset):
		return core.Reject(core.Conflict, fmt.Sprintf("font %q was changed during the upload: upload the file again", f.ID))
	case total > MaxBytes:
		return core.Reject(core.Full, fmt.Sprintf("%d MB of fonts", MaxBytes/1_000_000))
	case f.Part == "" || uint32(len(f.Part)) != min(partBytes, f.Size-f.Offset):
		return core.Invalidf("part", "does not match the size of the file")
	}
	if f.Offset == 0 && old != nil {
		s.dropParts(old)
	}
	s.parts.Put(partKey(f.ID, f.Offset), f.Part)
	f.Received = f.Offset + uint32(len(f.Part))
	f.Offset, f.Part = 0, ""
	if !f.Complete() {
		f.Characters = ""
	}
	return core.Outcome{}
}

func (s *State) release(_ *core.Tx, f *Font) core.Outcome {
	if until := f.Needed.Add(time.Duration(s.env.Params.InvoiceDays) * 24 * time.Hour); f.Needed != 0 && s.env.Now < until {
		return core.Reject(core.Conflict, fmt.Sprintf("font %q is needed until %s to print invoices that have been issued", f.ID, core.FormatTime(until)))
	}
	s.dropParts(f)
	return core.Outcome{}
}

func (s *State) dropParts(f *Font) {
	for offset := uint32(0); offset < min(f.Received, MaxBytes); offset += partBytes {
		s.parts.Remove(partKey(f.ID, offset))
	}
}

// All returns all fonts, sorted by ID.
func (s *State) All() []Font { return table.All(s.fonts) }

// Files returns the parts of each complete font file, sorted by the font's ID.
func (s *State) Files() (files [][]string) {
	for _, f := range s.All() {
		var parts []string
		for offset := uint32(0); offset < f.Received; offset += partBytes {
			part, _ := table.Copy(s.parts, partKey(f.ID, offset))
			parts = append(parts, part)
		}
		if f.Complete() {
			files = append(files, parts)
		}
	}
	return files
}

// fontFor reports whether a character can be printed. It also returns the ID of the uploaded font that is needed, if any.
func (s *State) fontFor(r rune) (id string, printable bool) {
	if builtIn.Has(r) || unicode.IsSpace(r) {
		return "", true
	}
	s.fonts.Each(func(other string, f *Font) {
		if f.Characters.Has(r) {
			id = core.MinNonEmpty(id, other)
		}
	})
	return id, id != ""
}

// Unprintable returns the first character of a text that no font has, or "" if the whole text can be printed.
func (s *State) Unprintable(text string) string {
	for _, r := range text {
		if _, printable := s.fontFor(r); !printable {
			return string(r)
		}
	}
	return ""
}

// Retain keeps the fonts that a text on a new invoice needs from being deleted for INVOICE_DAYS_KEPT.
func (s *State) Retain(_ *core.Tx, text string) {
	for _, r := range text {
		if id, _ := s.fontFor(r); id != "" {
			s.fonts.Edit(id).Needed = s.env.Now
		}
	}
}
