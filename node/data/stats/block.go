package stats

import (
	"bytes"
	"container/heap"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/klauspost/compress/zstd"
	bolt "go.etcd.io/bbolt"

	"tandem/fsm/core"
)

// A block holds the statistics of one view for one period. A view groups calls by dimensions such as customer and
// carrier. The block consists of cells, sorted by key. A cell holds the totals of one such group and its currencies.
//
// A block is written once, as a series of chunks. Each chunk is indexed by the start of the period and the last key in
// the chunk. A chunk consists of its cells (compressed if that is worthwhile), a byte that says whether they are
// compressed, and a checksum. A cell is encoded as the length of the prefix that its key shares with the previous key,
// the rest of the key, and its totals.

// chunkSize is the size in bytes at which a chunk is complete. A query for one account or gateway reads about this many
// bytes for each stored period.
const chunkSize = 64 << 10

// leastCompressed is the minimum size in bytes at which a chunk is compressed.
const leastCompressed = 1 << 10

// The encodings of a chunk.
const (
	plainChunk byte = iota
	zstdChunk
)

// codec compresses and decompresses chunks. It is safe for concurrent use and allocates its memory on first use.
type codec struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

func newCodec() codec {
	// The stored counters rarely repeat, so zstd gains most from entropy coding. Enable it for all literals.
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false),
		zstd.WithWindowSize(2*chunkSize), zstd.WithAllLitEntropyCompression(true), zstd.WithEncoderLevel(zstd.SpeedFastest))
	decoder, decoderErr := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(4*chunkSize))
	if err = errors.Join(err, decoderErr); err != nil {
		panic("stats: the options of zstd are constants: " + err.Error())
	}
	return codec{encoder, decoder}
}

// ErrDamaged is returned when the statistics stored on disk are corrupt.
var ErrDamaged = errors.New("the statistics on this node's disk are damaged")

func timeKey(t core.Time) []byte { return binary.BigEndian.AppendUint64(nil, uint64(max(t, 0))) }

func timeOfKey(key []byte) core.Time { return core.Time(binary.BigEndian.Uint64(key)) }

// blockWriter writes one block. Cells must be added in ascending order of key.
type blockWriter struct {
	codec
	bucket              *bolt.Bucket
	start               core.Time
	chunk, last, totals []byte
	err                 error
}

func (w *blockWriter) add(key []byte, t *Totals) {
	shared := 0
	for shared < min(len(key), len(w.last)) && key[shared] == w.last[shared] {
		shared++
	}
	w.last, w.totals = append(w.last[:0], key...), t.encode(w.totals[:0])
	w.chunk = appendSized(appendSized(binary.AppendUvarint(w.chunk, uint64(shared)), key[shared:]), w.totals)
	if len(w.chunk) >= chunkSize {
		w.err = w.flush()
	}
}

func (w *blockWriter) flush() error {
	if len(w.chunk) == 0 || w.err != nil {
		return w.err
	}
	stored := append(w.chunk, plainChunk)
	if len(w.chunk) >= leastCompressed {
		stored = append(w.encoder.EncodeAll(w.chunk, nil), zstdChunk)
	}
	key, value := append(timeKey(w.start), w.last...), bytes.Clone(binary.BigEndian.AppendUint32(stored, crc32.ChecksumIEEE(stored)))
	w.chunk, w.last = w.chunk[:0], w.last[:0]
	w.bucket.FillPercent = 1 // fill pages completely, as keys are written in ascending order
	return w.bucket.Put(key, value)
}

func appendSized(b, part []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(part))), part...)
}

func cutSized(b []byte) (part, rest []byte) {
	size, n := binary.Uvarint(b)
	return b[n : n+int(size)], b[n+int(size):]
}

// blockReader iterates over the cells of a block whose keys begin with a prefix.
type blockReader struct {
	key, totals []byte // key and encoded totals of the current cell
	err         error

	codec
	cursor        *bolt.Cursor
	start, prefix []byte
	rest          []byte // unread part of the current chunk
	unpacked      []byte // decompression buffer, reused for each chunk
}

// seek selects the block of statistics with the given start time. Later calls of the method next return the entries of
// that block whose keys have the given prefix.
func (r *blockReader) seek(b *bolt.Bucket, start core.Time, prefix []byte) {
	r.cursor, r.start, r.prefix = b.Cursor(), timeKey(start), prefix
	r.load(r.cursor.Seek(append(timeKey(start), prefix...)))
}

func (r *blockReader) load(key, chunk []byte) {
	r.rest = nil
	switch end := len(chunk) - crc32.Size; {
	case !bytes.HasPrefix(key, r.start):
	case end <= 0 || crc32.ChecksumIEEE(chunk[:end]) != binary.BigEndian.Uint32(chunk[end:]):
		r.err = ErrDamaged
	case chunk[end-1] == plainChunk:
		r.rest = chunk[:end-1]
	default:
		if r.unpacked, r.err = r.decoder.DecodeAll(chunk[:end-1], r.unpacked[:0]); r.err == nil {
			r.rest = r.unpacked
		}
	}
}

func (r *blockReader) next() bool {
	for len(r.rest) > 0 {
		shared, n := binary.Uvarint(r.rest)
		suffix, rest := cutSized(r.rest[n:])
		r.key = append(r.key[:shared], suffix...)
		if r.totals, r.rest = cutSized(rest); len(r.rest) == 0 {
			r.totals = bytes.Clone(r.totals) // loading the next chunk overwrites the buffer
			r.load(r.cursor.Next())
		}
		if bytes.Compare(r.key, r.prefix) >= 0 {
			return bytes.HasPrefix(r.key, r.prefix)
		}
	}
	return false
}

func (c codec) writeBlock(b *bolt.Bucket, start core.Time, t *table) error {
	w := blockWriter{codec: c, bucket: b, start: start}
	var totals Totals
	for _, key := range slices.Sorted(maps.Keys(t.index)) {
		w.add([]byte(key), t.totals(&totals, t.index[key]))
	}
	return w.flush()
}

// mergeBlocks builds the statistics block for a longer period from the blocks of the next shorter period, such as a day
// from its hours. It merges cell by cell, so that a day with millions of cells is never fully unpacked in memory.
func (c codec) mergeBlocks(coarse, fine *bolt.Bucket, grain int, start core.Time) error {
	var parts []*blockReader
	starts := fine.Cursor()
	for key, _ := starts.Seek(timeKey(start)); key != nil && timeOfKey(key) < start+grains[grain]; key, _ = starts.Seek(timeKey(timeOfKey(key) + 1)) {
		r := &blockReader{codec: c}
		r.seek(fine, timeOfKey(key), nil)
		parts = append(parts, r)
	}
	w := blockWriter{codec: c, bucket: coarse, start: start}
	var key []byte // of sum; a cell's key is never empty
	var sum Totals
	err := merge(parts, func(r *blockReader) {
		if !bytes.Equal(r.key, key) {
			if len(key) > 0 {
				w.add(key, &sum)
			}
			key, sum = append(key[:0], r.key...), Totals{}
		}
		sum.addEncoded(r.totals)
	})
	if err != nil {
		return err
	}
	if len(key) > 0 {
		w.add(key, &sum)
	}
	return w.flush()
}

// merge reads several blocks side by side, and calls visit for all their cells in ascending order of key.
func merge(parts []*blockReader, visit func(*blockReader)) error {
	var unread readerHeap
	for _, r := range parts {
		if r.next() {
			unread = append(unread, r)
		} else if r.err != nil {
			return r.err
		}
	}
	for heap.Init(&unread); len(unread) > 0; {
		r := unread[0]
		if visit(r); r.next() {
			heap.Fix(&unread, 0)
		} else if heap.Pop(&unread); r.err != nil {
			return r.err
		}
	}
	return nil
}

// readerHeap is a [heap.Interface] whose first reader has the lowest key.
type readerHeap []*blockReader

func (h *readerHeap) Len() int           { return len(*h) }
func (h *readerHeap) Less(i, j int) bool { return bytes.Compare((*h)[i].key, (*h)[j].key) < 0 }
func (h *readerHeap) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *readerHeap) Push(r any)         { *h = append(*h, r.(*blockReader)) }

func (h *readerHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// dropBlocks deletes the blocks that start in [from, to) and for which keep returns false.
func dropBlocks(b *bolt.Bucket, from, to core.Time, keep func(start core.Time) bool) error {
	var keys [][]byte
	c := b.Cursor()
	for key, _ := c.Seek(timeKey(from)); key != nil && timeOfKey(key) < to; key, _ = c.Next() {
		if !keep(timeOfKey(key)) {
			keys = append(keys, key)
		}
	}
	for _, key := range keys {
		if err := b.Delete(key); err != nil {
			return err
		}
	}
	return nil
}
