package segment

import (
	"encoding/hex"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

const (
	// groupRows and groupBytes limit a row group, which is the unit that a reader decompresses and holds in memory.
	groupRows  = 8192
	groupBytes = 8 << 20
	// batchRows is the number of rows that are passed to the Parquet library at once.
	batchRows = 128
	pageBytes = 256 << 10
	// labelKey is the key of the label in the file's metadata.
	labelKey = "tandem.label"
)

// Writer writes one file.
type Writer[T any] struct {
	format  *Format[T]
	file    *parquet.GenericWriter[any]
	writers []*parquet.ColumnWriter // in the order of the format's columns, followed by the remainder
	batch   [][]parquet.Value       // in the same order
	texts   []byte                  // holds the bytes of the batch's values
	rest    T

	rows, bytes int // in the current row group
}

// compressor compresses with a window of one page, which needs far less memory than the library's default.
type compressor struct {
	compress.Codec
	encoder *zstd.Encoder
}

func (c compressor) Encode(dst, src []byte) ([]byte, error) {
	return c.encoder.EncodeAll(src, dst[:0]), nil
}

// NewWriter starts a file. The expected number of rows only sets the size of the buffers.
func (f *Format[T]) NewWriter(out io.Writer, rows int) (*Writer[T], error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(pageBytes), zstd.WithLowerEncoderMem(true),
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithAllLitEntropyCompression(true), zstd.WithZeroFrames(true), zstd.WithEncoderCRC(false))
	if err != nil {
		return nil, err
	}
	columns, group := append(f.Columns(), Column{Name: remainderColumn, Type: Binary}), parquet.Group{}
	options := []parquet.WriterOption{
		parquet.Compression(compressor{&parquet.Zstd, encoder}), parquet.PageBufferSize(min(pageBytes, 1024+32*rows)), parquet.DataPageStatistics(false),
	}
	for _, c := range columns {
		if group[c.Name] = c.Type.node(); c.Type == Binary {
			options = append(options, parquet.SkipPageBounds(c.Name))
		}
	}
	schema := parquet.NewSchema("row", group)
	w := &Writer[T]{format: f, file: parquet.NewGenericWriter[any](out, append(options, schema)...), batch: make([][]parquet.Value, len(columns))}
	for _, c := range columns {
		leaf, _ := schema.Lookup(c.Name)
		w.writers = append(w.writers, w.file.ColumnWriters()[leaf.ColumnIndex])
	}
	return w, nil
}

// Write adds the next row. It neither changes nor keeps r.
func (w *Writer[T]) Write(r *T) error {
	w.rest = *r
	*w.format.seq(&w.rest) = 0
	var kept uint64 // a bit for each text that stays in the remainder, because its column shows something else
	for i := range w.format.columns {
		c := &w.format.columns[i]
		if !c.Type.isText() {
			w.batch[i] = append(w.batch[i], w.takeNumber(c, r))
			continue
		}
		text, start := validText(c.text(r)), len(w.texts)
		w.texts = append(w.texts, text...)
		w.batch[i] = append(w.batch[i], parquet.ByteArrayValue(w.texts[start:]))
		switch {
		case c.id != nil:
			*c.id(&w.rest) = core.CallID{}
		case c.field == nil:
		case *c.field(r) == text:
			*c.field(&w.rest) = ""
		default:
			kept |= 1 << i
		}
	}
	c, last := wire.ClippingEncoder(w.texts), len(w.batch)-1
	c.Uint(&kept)
	w.format.remainder(c, &w.rest, func() *T { return r })
	w.batch[last] = append(w.batch[last], parquet.ByteArrayValue(c.Buffer()[len(w.texts):]))
	w.texts = c.Buffer()
	if w.rows++; c.Err() != nil || w.rows%batchRows != 0 && len(w.texts) < pageBytes {
		return c.Err()
	}
	return w.flush()
}

func (w *Writer[T]) takeNumber(c *column[T], r *T) parquet.Value {
	n := c.number(r)
	if c.add != nil {
		c.add(&w.rest, -n)
	}
	switch {
	case !c.Type.nullable():
		return parquet.Int64Value(n)
	case c.Type == Measure && n < 0, c.Type != Measure && n == 0:
		return parquet.NullValue()
	}
	return parquet.Int64Value(n).Level(0, 1, 0)
}

// flush passes the batch to the library, and ends the row group if it is full.
func (w *Writer[T]) flush() error {
	for i, values := range w.batch {
		if _, err := w.writers[i].WriteRowValues(values); err != nil {
			return err
		}
		w.batch[i] = values[:0]
	}
	w.bytes, w.texts = w.bytes+len(w.texts), w.texts[:0]
	if w.rows < groupRows && w.bytes < groupBytes {
		return nil
	}
	w.rows, w.bytes = 0, 0
	return w.file.Flush()
}

// Close ends the file, and stores a label in its metadata for [File.Label].
func (w *Writer[T]) Close(label []byte) error {
	if err := w.flush(); err != nil {
		return err
	}
	w.file.SetKeyValueMetadata(labelKey, hex.EncodeToString(label))
	return w.file.Close()
}
