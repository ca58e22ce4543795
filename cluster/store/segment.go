package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// A segment is one file of the log. It holds a sequence of writes, followed by zeros. Each write is synced before the
// next begins, so a power cut can damage only the last write.
//
//	write   crc32c of segment number, offset, length and first | length | first | records | end marks
//	record  crc32c of index and body | length | body
//
// Numbers are big-endian. The field first is the index of the write's first entry, and the write invalidates all
// existing entries from that index onwards. A write without records only truncates the log. If first is 0, the records
// are named values. Each write is padded to a multiple of headSize, so that a head always lies within one sector, which
// a disk writes completely or not at all.
type segment struct {
	file   *os.File
	number uint64
	end    int64 // offset after the last write
	size   int64 // allocated size of the file
}

const (
	headSize   = 16
	recordHead = 8
	sectorSize = 512
	// segmentSize is the disk space that is allocated at once. Syncing takes half as long if the file does not grow.
	segmentSize = 8 << 20
	// endMark is the byte that pads the end of a write. It is not zero, because a sector that never reached the disk
	// reads as zeros and must not look like a completed write.
	endMark = 0xEE
)

const segmentSuffix = ".log"

func segmentName(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x", number)+segmentSuffix)
}

// createSegment makes an empty segment with room for a write of the given size in bytes.
func createSegment(dir string, number uint64, need int) (*segment, error) {
	name := segmentName(dir, number)
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, fileMode)
	if err != nil {
		return nil, err
	}
	g := &segment{file: f, number: number, size: int64(max(segmentSize, need))}
	if err := allocate(f, g.size); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(name))
	}
	return g, nil
}

// put writes and syncs a buffer. The buffer must have been completed by endWrite.
func (g *segment) put(write []byte) error {
	g.sign(write, g.end)
	if _, err := g.file.WriteAt(write, g.end); err != nil {
		return err
	}
	if err := datasync(g.file); err != nil {
		return &os.PathError{Op: "sync", Path: g.file.Name(), Err: err}
	}
	g.end += int64(len(write))
	return nil
}

// finish truncates the file after the last good write. This frees unused space and removes the remains of a failed
// write.
func (g *segment) finish() error {
	if err := g.file.Truncate(g.end); err != nil {
		return err
	}
	g.size = g.end
	return g.file.Sync()
}

// beginWrite starts to build a write (a batch of records) in b.
func beginWrite(b []byte, first uint64) []byte {
	b = append(b[:0], make([]byte, 8)...)
	return binary.BigEndian.AppendUint64(b, first)
}

// beginRecord appends space for a record header to the buffer b. It returns the buffer and the header's offset. The
// caller then appends the record's body and calls endRecord.
func beginRecord(b []byte) (write []byte, at int) {
	return append(b, make([]byte, recordHead)...), len(b)
}

// endRecord fills in the head of the record that starts at the given offset. The record's body extends to the end of b.
func endRecord(b []byte, at int, index uint64) {
	body := b[at+recordHead:]
	binary.BigEndian.PutUint32(b[at+4:], uint32(len(body)))
	binary.BigEndian.PutUint32(b[at:], recordSum(index, body))
}

func recordSum(i uint64, body []byte) uint32 {
	var key [8]byte
	binary.BigEndian.PutUint64(key[:], i)
	return sum(key[:], body)
}

// endWrite completes the write that beginWrite started.
func endWrite(b []byte) []byte {
	binary.BigEndian.PutUint32(b[4:], uint32(len(b)-headSize))
	for b = append(b, endMark); len(b)%headSize != 0; {
		b = append(b, endMark)
	}
	return b
}

// sign fills in the checksum in the header of a block that is about to be written. The checksum includes the block's
// file offset, so it detects a block that the disk has stored in the wrong place.
func (g *segment) sign(write []byte, at int64) {
	binary.BigEndian.PutUint32(write, g.headSum(write, at))
}

func (g *segment) headSum(write []byte, at int64) uint32 {
	var place [16]byte
	binary.BigEndian.PutUint64(place[:], g.number)
	binary.BigEndian.PutUint64(place[8:], uint64(at))
	return sum(place[:], write[4:headSize])
}

// span is the position of a record's body in its segment.
type span struct{ at, size uint32 }

// load reads the segment's file and passes its content to scan.
func (g *segment) load(last bool, visit func(b []byte, first uint64, records []span) error) error {
	info, err := g.file.Stat()
	if err != nil {
		return err
	}
	b := make([]byte, info.Size())
	if _, err = io.ReadFull(g.file, b); err == nil {
		err = g.scan(b, last, visit)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", g.file.Name(), err)
	}
	return nil
}

// scan calls the visit function for each batch of records that was written to the segment. It passes the batch's first
// log index and the byte ranges of its records. After a power cut, the last segment of the log may end with an
// incomplete batch. That batch was never acknowledged, so scan ignores it.
func (g *segment) scan(b []byte, last bool, visit func(b []byte, first uint64, records []span) error) error {
	var records []span
	at := 0
	for at < len(b) {
		first, size, ok := g.head(b, at)
		if !ok {
			break
		}
		if records, ok = bodies(records[:0], b, at, size, first); !ok {
			break
		}
		if err := visit(b, first, records); err != nil {
			return fmt.Errorf("at %d: %w", at, err)
		}
		at += padded(size)
	}
	g.end, g.size = int64(at), int64(len(b))
	if zero(b[at:]) || last && g.torn(b, at) {
		return nil
	}
	return fmt.Errorf("at %d: %w", at, ErrCorrupt)
}

// padded returns the total length of a write that has size bytes of records.
func padded(size int) int { return (headSize+size)/headSize*headSize + headSize }

// head decodes the header of the batch of log records that begins at the given offset. It verifies only the header's
// checksum, so the records may still be damaged.
func (g *segment) head(b []byte, at int) (first uint64, size int, ok bool) {
	if len(b)-at < headSize || binary.BigEndian.Uint32(b[at:]) != g.headSum(b[at:], int64(at)) {
		return 0, 0, false
	}
	return binary.BigEndian.Uint64(b[at+8:]), int(binary.BigEndian.Uint32(b[at+4:])), true
}

// bodies parses one write (a batch of records) in a log segment. It appends the position of each record's body to the
// given list, and reports whether the whole batch is intact.
func bodies(to []span, b []byte, at, size int, first uint64) ([]span, bool) {
	end := at + padded(size)
	if end > len(b) {
		return to, false
	}
	at += headSize
	index := first
	for stop := at + size; at < stop; index++ {
		if stop-at < recordHead {
			return to, false
		}
		n := int(binary.BigEndian.Uint32(b[at+4:]))
		from := at + recordHead
		if n > stop-from || binary.BigEndian.Uint32(b[at:]) != recordSum(index, b[from:from+n]) {
			return to, false
		}
		to = append(to, span{uint32(from), uint32(n)})
		at = from + n
	}
	for ; at < end; at++ {
		if b[at] != endMark {
			return to, false
		}
	}
	return to, true
}

// torn reports whether the damaged write at the given offset can be explained by a power cut. That is the case if no
// write follows it and one of its sectors is still all zeros. A write that was damaged later has no such sector,
// because commands never contain 512 zero bytes in a row.
func (g *segment) torn(b []byte, at int) bool {
	for next := at + headSize; next < len(b); next += headSize {
		if _, _, ok := g.head(b, next); ok {
			return false
		}
	}
	_, size, ok := g.head(b, at)
	if !ok {
		return zero(b[at:min(at+headSize, len(b))])
	}
	end := at + padded(size)
	if end > len(b) {
		return true
	}
	for at < end {
		sector := min((at/sectorSize+1)*sectorSize, end)
		if zero(b[at:sector]) {
			return true
		}
		at = sector
	}
	return false
}

func zero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
