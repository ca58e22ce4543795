package export

import (
	"archive/zip"
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/flate"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/numtable"
	"tandem/fsm/sounds"
	"tandem/fsm/table"
	"tandem/media"
	"tandem/node/data/cdr"
	"tandem/node/data/secrets"
	"tandem/node/host/vault"
)

// Moment is the state of a cluster at one log index.
type Moment struct {
	view      *fsm.View
	catalogue *history.Catalogue
	newest    history.Positions
}

// Freeze returns the present moment of a state. It needs exclusive access to the state, for some microseconds. The
// caller must pass the result to [Write].
func Freeze(s *fsm.State) Moment {
	return Moment{s.Snapshot(), s.History.Catalogue(), s.History.Newest()}
}

// Source holds what an export is written from.
type Source struct {
	Moment     Moment
	Origin     Origin
	Vault      *vault.Vault // decrypts the secrets in the state
	Passphrase string
	CDRs       *cdr.Store
	// ReadSegment returns the file of a sealed segment, and has checked its hash.
	ReadSegment func(context.Context, *history.Segment) ([]byte, error)
	// Yield, if not nil, is called every few milliseconds. It may sleep to leave the CPU to calls.
	Yield func()
}

// blockBytes is how much is written between two calls of [Source.Yield].
const blockBytes = 64 << 10

// writer writes the files of one export.
type writer struct {
	Source
	encoder
	zip      *zip.Writer
	manifest Manifest
	pause    func() error // yields, reports the progress, and fails if the export is cancelled
	done     uint64
	err      error

	file   *File // the open file, or nil
	out    *bufio.Writer
	member io.Writer
	hash   hash.Hash

	attached  map[string][]byte // sounds and fonts, which wait until the current file ends
	numbers   numtable.Run
	numbersOf core.VersionKey
}

// Write writes an export as a ZIP file. It reports its progress to [cdr.Progress]. After an error, the output lacks the
// end of the ZIP file and must be discarded.
func Write(ctx context.Context, out io.Writer, from Source) (Manifest, error) {
	w := &writer{Source: from, zip: zip.NewWriter(out), attached: map[string][]byte{}}
	w.zip.RegisterCompressor(zip.Deflate, func(out io.Writer) (io.WriteCloser, error) { return flate.NewWriter(out, flate.BestSpeed) })
	w.out = bufio.NewWriterSize(writerFunc(w.writeBlock), blockBytes)
	total, report := uint64(0), cdr.Progress(ctx)
	w.pause = func() error {
		if from.Yield != nil {
			from.Yield()
		}
		return report(min(w.done, total), total)
	}
	// The snapshot is copied first, so that a slow client cannot keep the view open.
	var image Image
	_, err := from.Moment.view.WriteTo(io.MultiWriter(&image, writerFunc(func(p []byte) (int, error) { return len(p), w.pause() })))
	from.Moment.view.Release()
	if err == nil {
		w.lock, w.manifest.Secrets, err = newLock(from.Passphrase)
	}
	if err != nil {
		return Manifest{}, err
	}
	total = image.size + from.Moment.historyWork()
	if err := w.state(wire.NewReader(&image, table.FrameVersion)); err != nil {
		return Manifest{}, err
	}
	if err := w.history(ctx); err != nil {
		return Manifest{}, err
	}
	w.endFile()
	m := w.manifest
	text, err := json.MarshalIndent(m, "", "  ")
	w.whole(manifestFile, 0, append(text, '\n'))
	if err = cmp.Or(err, w.err); err != nil {
		return Manifest{}, err
	}
	return m, w.zip.Close()
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// beginFile ends the open file, and begins the next one. Like all output methods, it keeps the first error in w.err.
func (w *writer) beginFile(name string) {
	if w.endFile(); w.err != nil {
		return
	}
	header := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: w.manifest.At}
	if header.SetMode(0o600); strings.Contains(name, parquetEnding) {
		header.Method = zip.Store
	}
	w.member, w.err = w.zip.CreateHeader(header)
	w.file, w.hash = &File{Name: name}, sha256.New()
}

func (w *writer) endFile() {
	if w.file != nil {
		w.err = cmp.Or(w.err, w.out.Flush())
		w.file.SHA256 = hex.EncodeToString(w.hash.Sum(nil))
		w.manifest.Files, w.file = append(w.manifest.Files, *w.file), nil
	}
}

func (w *writer) writeBlock(p []byte) (int, error) {
	for block := range slices.Chunk(p, blockBytes) {
		if w.err != nil {
			break
		}
		w.hash.Write(block) // never fails
		w.file.Bytes += int64(len(block))
		if _, w.err = w.member.Write(block); w.err == nil {
			w.err = w.pause()
		}
	}
	return len(p), w.err
}

// endLine writes w.line to the open file.
func (w *writer) endLine() {
	if w.err == nil {
		w.file.Rows++
		w.line = append(w.line, '\n')
		_, w.err = w.out.Write(w.line)
	}
}

// whole writes a file whose content is in memory.
func (w *writer) whole(name string, rows uint64, content []byte) {
	if w.beginFile(name); w.err == nil {
		w.file.Rows = rows
		_, w.err = w.out.Write(content)
	}
	w.endFile()
}

// state converts the frames of a snapshot.
func (w *writer) state(frames *wire.Reader) error {
	kinds, twins, d := newKinds(), newKinds(), &decoder{lock: w.lock}
	var open *kind
	for w.err == nil {
		f, err := frames.Next()
		if err != nil {
			return err
		}
		w.done += uint64(len(f.Payload))
		k := kinds[table.Kind(f.Kind)]
		if k != open {
			w.changeKind(open, k)
			open = k
		}
		switch kind := table.Kind(f.Kind); {
		case kind == core.RecordEnd:
			return w.err
		case kind == core.RecordHeader:
			err = w.header(f.Payload)
		case kind == core.RecordCall:
			w.manifest.Calls++
		case k != nil:
			if err = k.load(f.Payload); err == nil {
				err = w.record(k, twins[kind], d)
			}
		}
		if err != nil {
			return err
		}
	}
	return w.err
}

// changeKind ends the files of one kind and begins the file of the next kind. Either kind may be nil.
func (w *writer) changeKind(from, to *kind) {
	if from != nil && from.Kind == core.RecordNumberChunk {
		w.endNumbers(from)
	}
	for _, name := range slices.Sorted(maps.Keys(w.attached)) {
		w.whole(name, 0, w.attached[name])
	}
	if clear(w.attached); to != nil && to.Kind != core.RecordFontPart {
		w.beginFile(to.file())
	}
}

func (w *writer) header(payload []byte) error {
	var head core.Header
	m, c := &w.manifest, wire.Decoder(payload)
	c.Uint(&m.Index)
	head.Fields(c)
	m.Format, m.Source, m.Level, m.At, m.HashKey = Format, w.Origin, head.Level, head.At.Std(), w.lock.encrypt(head.HashKey[:])
	var e encoder
	formOf(reflect.TypeOf(head)).put(&e, reflect.ValueOf(&head).Elem())
	m.Cluster = e.line
	return c.Finish()
}

// record writes the current record of a kind.
func (w *writer) record(k, twin *kind, d *decoder) error {
	switch k.Kind {
	case core.RecordRateChunk:
		w.rates(k)
		return nil
	case core.RecordNumberChunk:
		w.numberChunk(k)
		return nil
	case core.RecordFontPart:
		return w.fontPart(*k.key.(*string), *k.value.(*string))
	case core.RecordSound:
		s := k.value.(*sounds.Sound)
		w.attached[soundFile(s.ID)] = media.Sound(s.Audio).WAV()
		s.Audio = soundFile(s.ID)
	}
	secrets.Convert(k.value, w.open)
	if err := k.putVerified(&w.encoder, d, twin); err != nil {
		return err
	}
	w.endLine()
	return nil
}

// maxWarnings limits the warnings in a manifest.
const maxWarnings = 100

// open decrypts a secret of the state.
func (w *writer) open(owner, sealed string) string {
	secret, err := w.Vault.Open(owner, sealed)
	switch {
	case err == nil:
		return secret
	case secrets.IsPlainDigest([]byte(sealed)):
		return sealed
	}
	name := slices.DeleteFunc(strings.Fields(owner), func(word string) bool { return strings.Contains(word, ":") }) // a URL can hold a secret
	warning := fmt.Sprintf("The cluster cannot decrypt the secret of %q: set it again.", strings.Join(name, " "))
	if len(w.manifest.Warnings) < maxWarnings && !slices.Contains(w.manifest.Warnings, warning) {
		w.manifest.Warnings = append(w.manifest.Warnings, warning)
	}
	return unreadable
}

func soundFile(id string) string { return "sounds/" + id + ".wav" }

func fontFile(id string) string { return "fonts/" + id + ".ttf" }

// fontPart adds a part to the file of its font. The key has the form ID/OFFSET.
func (w *writer) fontPart(key, part string) error {
	id, position, _ := strings.Cut(key, "/")
	offset, err := strconv.Atoi(position)
	if err != nil {
		return errors.New("invalid part of a font: " + key)
	}
	file := w.attached[fontFile(id)]
	file = append(file, make([]byte, max(offset+len(part)-len(file), 0))...)
	copy(file[offset:], part)
	w.attached[fontFile(id)] = file
	return nil
}
