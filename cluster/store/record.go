package store

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// The layout of an entry: version, type, term, time of the append, length of the
// data, data, extensions.
const (
	logVersion = 1
	logHead    = 1 + 1 + 8 + 8 + 4
)

func appendEntry(b []byte, l *raft.Log) []byte {
	b = append(b, logVersion, byte(l.Type))
	b = binary.BigEndian.AppendUint64(b, l.Term)
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(at))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Data)))
	b = append(b, l.Data...)
	return append(b, l.Extensions...)
}

// decodeEntry decodes an entry into l, which then shares memory with b.
func decodeEntry(index uint64, b []byte, l *raft.Log) error {
	if len(b) < logHead || b[0] != logVersion {
		return fmt.Errorf("%d bytes of unknown layout: %w", len(b), ErrCorrupt)
	}
	n := int(binary.BigEndian.Uint32(b[18:]))
	if n > len(b)-logHead {
		return fmt.Errorf("data of %d bytes: %w", n, ErrCorrupt)
	}
	*l = raft.Log{Index: index, Type: raft.LogType(b[1]), Term: binary.BigEndian.Uint64(b[2:])}
	if at := int64(binary.BigEndian.Uint64(b[10:])); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}
	if n > 0 {
		l.Data = b[logHead : logHead+n : logHead+n]
	}
	if rest := b[logHead+n:]; len(rest) > 0 {
		l.Extensions = rest
	}
	return nil
}

// appendValue adds a named value to a write: length of the key, key, value.
func appendValue(b []byte, nth uint64, key string, value []byte) []byte {
	b, at := beginRecord(b)
	b = binary.BigEndian.AppendUint16(b, uint16(len(key)))
	b = append(append(b, key...), value...)
	endRecord(b, at, nth)
	return b
}

func decodeValue(b []byte) (key string, value []byte, err error) {
	if len(b) < 2 || len(b)-2 < int(binary.BigEndian.Uint16(b)) {
		return "", nil, fmt.Errorf("value of %d bytes: %w", len(b), ErrCorrupt)
	}
	n := 2 + int(binary.BigEndian.Uint16(b))
	return string(b[2:n]), b[n:], nil
}
