package trace

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	blockBytes    = 62 << 10  // a block ends when its records reach this size; zstd is fastest up to 64 KiB
	maxBlockBytes = 128 << 10 // a larger block is damaged
	fileSpan      = time.Hour // the longest period that one file covers
	maxFileBytes  = 16 << 20
	minFiles      = 16 // a small budget is divided into this many files, so that deleting one file loses little

	blocksSuffix, indexSuffix = ".blocks", ".index"
	offsetFlag                = 1 << 31
)

// file is a sequence of blocks, with an index in a second file next to it.
//
// A block is a 32-bit length and one zstd frame of records, with a checksum. The index consists of 32-bit words: for
// each block its offset plus offsetFlag, followed by the keys of its Call-IDs. Neither file has a header or a trailer,
// so damage or an interrupted write loses only the blocks that it touches.
type file struct {
	path          string // without a suffix
	first         int64  // time of the oldest message, in Unix nanoseconds
	number        uint64 // ascends in the order of creation
	blocks, index int64  // sizes in bytes
}

func newFile(dir string, first int64, number uint64) *file {
	return &file{path: filepath.Join(dir, fmt.Sprintf("%012d-%d", number, first)), first: first, number: number}
}

func (f *file) size() int64 { return f.blocks + f.index }

func (f *file) covers(nanos int64) bool { return nanos >= f.first && nanos-f.first < int64(fileSpan) }

// listFiles returns the files in a directory, oldest first, without opening them.
func listFiles(dir string) (files []*file, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		var number uint64
		var first int64
		_, nameErr := fmt.Sscanf(e.Name(), "%d-%d.", &number, &first)
		info, infoErr := e.Info()
		if nameErr != nil || infoErr != nil {
			continue
		}
		if f := newFile(dir, first, number); len(files) == 0 || files[len(files)-1].path != f.path {
			files = append(files, f)
		}
		if f := files[len(files)-1]; strings.HasSuffix(e.Name(), indexSuffix) {
			f.index = info.Size()
		} else if strings.HasSuffix(e.Name(), blocksSuffix) {
			f.blocks = info.Size()
		}
	}
	return files, unlessMissing(err)
}

func (f *file) remove() error {
	return errors.Join(unlessMissing(os.Remove(f.path+blocksSuffix)), unlessMissing(os.Remove(f.path+indexSuffix)))
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// keyOf returns the key of a Call-ID, or of its prefix, in an index.
func keyOf(id []byte) uint32 { return crc32.ChecksumIEEE(id) &^ offsetFlag }

// blockWriter compresses blocks, and reuses its buffers. The zero value is ready for use.
type blockWriter struct {
	encoder       *zstd.Encoder
	plain, packed []byte
	keys          []uint32
}

// appendBlock masks and writes the first records of a batch as one block, and returns their number. After an error,
// the next block overwrites the incomplete one.
func (w *blockWriter) appendBlock(f *file, batch []record) (n int, err error) {
	if w.encoder == nil {
		w.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithWindowSize(maxBlockBytes), zstd.WithLowerEncoderMem(true))
		if err != nil {
			return 0, err
		}
	}
	w.plain, w.keys = w.plain[:0], w.keys[:0]
	for ; n < len(batch) && len(w.plain) < blockBytes && f.covers(batch[n].nanos()); n++ {
		w.plain = append(w.plain, batch[n].masked()...)
		id := callIDOf(batch[n][header:])
		if key := keyOf(id); !slices.Contains(w.keys, key) {
			w.keys = append(w.keys, key, keyOf(id[:min(len(id), indexedPrefix)]))
		}
	}
	w.packed = w.encoder.EncodeAll(w.plain, append(w.packed[:0], 0, 0, 0, 0))
	binary.BigEndian.PutUint32(w.packed, uint32(len(w.packed)-4))
	index := binary.BigEndian.AppendUint32(w.plain[:0], uint32(f.blocks)|offsetFlag)
	for _, key := range slices.Compact(w.keys) {
		index = binary.BigEndian.AppendUint32(index, key)
	}
	if err := writeAt(f.path+blocksSuffix, w.packed, &f.blocks); err != nil {
		return 0, err
	}
	return n, writeAt(f.path+indexSuffix, index, &f.index)
}

// writeAt writes b at an offset of a file, and advances the offset if it succeeds. It opens the file each time, so
// that an operator can delete the directory of a running node.
func writeAt(path string, b []byte, offset *int64) error {
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrNotExist) && os.Mkdir(filepath.Dir(path), 0o700) == nil {
		return writeAt(path, b, offset)
	}
	if err != nil {
		return err
	}
	_, err = out.WriteAt(b, *offset)
	if err = cmp.Or(err, out.Close()); err == nil {
		*offset += int64(len(b))
	}
	return err
}

// offsetsOf returns the offsets of the blocks that have a wanted key.
func (f *file) offsetsOf(wanted func(key uint32) bool) (offsets []int64, err error) {
	index, err := os.ReadFile(f.path + indexSuffix)
	var offset int64
	for ; len(index) >= 4; index = index[4:] {
		if word := binary.BigEndian.Uint32(index); word >= offsetFlag {
			offset = int64(word - offsetFlag)
		} else if wanted(word) {
			offsets = append(offsets, offset)
		}
	}
	return slices.Compact(offsets), err
}

// readBlock returns the records of the block at an offset.
func (f *file) readBlock(decoder *zstd.Decoder, offset int64) ([]byte, error) {
	in, err := os.Open(f.path + blocksSuffix)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	packed, err := packedAt(in, offset)
	if err != nil {
		return nil, err
	}
	plain, err := decoder.DecodeAll(packed, nil)
	if err != nil {
		return nil, err
	}
	return plain, nil
}

func newDecoder() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBlockBytes))
}

var errLength = errors.New("invalid block length")

// isDamage reports whether an error of packedAt is caused by the content of the file.
func isDamage(err error) bool { return errors.Is(err, errLength) || errors.Is(err, io.EOF) }

// packedAt returns the compressed block at an offset.
func packedAt(in *os.File, offset int64) ([]byte, error) {
	var length [4]byte
	if _, err := in.ReadAt(length[:], offset); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size == 0 || size > maxBlockBytes {
		return nil, fmt.Errorf("%w %d", errLength, size)
	}
	packed := make([]byte, size)
	_, err := in.ReadAt(packed, offset+4)
	return packed, err
}
