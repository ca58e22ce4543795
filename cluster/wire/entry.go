package wire

import (
	"encoding/binary"
	"fmt"
)

// Limits of a log entry.
const (
	// MaxCommands is the maximum number of commands in one entry. In practice, entries hold far fewer.
	MaxCommands = 1024
	// MaxCommand is the maximum size of an encoded command in bytes. A command must fit into one Raft message.
	MaxCommand = 512 << 10
)

// The version and kind fields of the frame that holds a log entry.
const (
	entryVersion = 1
	entryKind    = 1
)

// AppendEntry appends a log entry to dst. An entry is a frame that holds the log time (in microseconds since 1970) and
// the encoded commands. AppendEntry panics if there are more than [MaxCommands] commands or a command is longer than
// [MaxCommand], because no replica could read such an entry.
func AppendEntry(dst []byte, at int64, commands [][]byte) []byte {
	var number [binary.MaxVarintLen64]byte
	size := binary.PutVarint(number[:], at) + binary.PutUvarint(number[:], uint64(len(commands)))
	for _, b := range commands {
		size += binary.PutUvarint(number[:], uint64(len(b))) + len(b)
	}
	c := Encoder(beginFrame(dst, entryVersion, entryKind, size))
	c.Int(&at)
	Slice(c, &commands, MaxCommands, encodedCommand)
	if err := c.Err(); err != nil {
		panic("wire: encode entry: " + err.Error())
	}
	return endFrame(c.Buffer(), len(dst))
}

func encodedCommand(c *Codec, b *[]byte) { c.Borrow(b, MaxCommand) }

// SplitEntry reads an entry that [AppendEntry] wrote. The returned commands are still encoded and share memory with b.
// It returns the errors of [ReadFrame] and [Codec.Finish], and [ErrMalformed] if b is not exactly one entry.
func SplitEntry(b []byte) (at int64, commands [][]byte, err error) {
	f, rest, err := ReadFrame(b, entryVersion)
	switch {
	case err != nil:
		return 0, nil, fmt.Errorf("decode entry: %w", err)
	case f.Kind != entryKind:
		return 0, nil, fmt.Errorf("decode entry: frame of kind %d, not %d: %w", f.Kind, entryKind, ErrMalformed)
	case len(rest) > 0:
		return 0, nil, fmt.Errorf("decode entry: %d bytes behind the frame: %w", len(rest), ErrMalformed)
	}
	c := Decoder(f.Payload)
	c.Int(&at)
	Slice(c, &commands, MaxCommands, encodedCommand)
	if err := c.Finish(); err != nil {
		return 0, nil, fmt.Errorf("decode entry: %w", err)
	}
	return at, commands, nil
}
