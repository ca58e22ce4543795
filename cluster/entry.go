package cluster

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"

	"tandem/cluster/internal/queue"
	"tandem/cluster/wire"
)

// A log entry is a list of envelopes in the framing of [wire.AppendEntry]. The node that proposes a command encodes its
// envelope, and the leader copies the bytes. The entry is then compressed as one S2 block, because the commands of
// calls repeat the same URIs and SDP lines.
const (
	maxEntryCommands = queue.MaxItems

	// MaxCommand is the maximum size of a command's body in bytes. A single command may fill a whole entry.
	MaxCommand = maxEnvelope - envelopeHead

	maxEnvelope   = wire.MaxCommand
	envelopeHead  = 256 // upper bound on the size of an envelope's header
	ageSize       = 8
	maxEntryBytes = 2 * maxEnvelope // upper bound on the size of an entry before compression
)

// head encodes or decodes the header fields of an envelope. An encoded envelope consists of Age, these fields, and
// Body.
func (e *Envelope) head(c *wire.Codec) {
	c.String(&e.Node, maxName)
	c.Uint(&e.Incarnation)
	c.Uint(&e.Seq)
	c.Uint(&e.Low)
	c.Int(&e.Deadline)
}

// appendEnvelope appends the age, the header and the body of e to dst.
func appendEnvelope(dst []byte, e Envelope) []byte {
	c := wire.Encoder(binary.LittleEndian.AppendUint64(dst, uint64(e.Age)))
	e.head(c)
	return append(c.Buffer(), e.Body...)
}

// decode overwrites e with an encoded envelope. The body aliases b. It allocates nothing if e names the same node.
func (e *Envelope) decode(b []byte) error {
	if len(b) < ageSize {
		return fmt.Errorf("envelope of %d bytes: %w", len(b), wire.ErrTruncated)
	}
	e.Age = time.Duration(binary.LittleEndian.Uint64(b))
	c := wire.Decoder(b[ageSize:])
	e.head(c)
	e.Body = c.Rest()
	if err := c.Err(); err != nil {
		return fmt.Errorf("envelope: %w", err)
	}
	return nil
}

// entryEncoder encodes log entries. It reuses its buffers, so it is not safe for concurrent use.
type entryEncoder struct{ plain, compressed []byte }

func (e *entryEncoder) encode(at int64, envelopes [][]byte) []byte {
	e.plain = wire.AppendEntry(e.plain[:0], at, envelopes)
	//lint:ignore SA1019 S2 is the stored format of log entries, which the previous release must read
	e.compressed = s2.Encode(e.compressed[:cap(e.compressed)], e.plain)
	return bytes.Clone(e.compressed)
}

// entryDecoder decodes log entries. It reuses its buffers, so each entry overwrites the envelopes and bodies of the
// previous entry.
type entryDecoder struct {
	plain     []byte
	envelopes []Envelope
}

func (d *entryDecoder) decode(b []byte) (at int64, envelopes []Envelope, err error) {
	size, err := s2.DecodedLen(b)
	if err == nil && size > maxEntryBytes {
		return 0, nil, fmt.Errorf("entry of %d bytes, at most %d: %w", size, maxEntryBytes, wire.ErrTooLong)
	}
	if d.plain, err = s2.Decode(slices.Grow(d.plain[:0], size), b); err != nil {
		return 0, nil, fmt.Errorf("decompress entry: %w", err)
	}
	at, commands, err := wire.SplitEntry(d.plain)
	if err != nil {
		return 0, nil, err
	}
	d.envelopes = slices.Grow(d.envelopes[:0], len(commands))[:len(commands)]
	var e Envelope
	for i, b := range commands {
		if err := e.decode(b); err != nil {
			return 0, nil, fmt.Errorf("command %d of %d: %w", i+1, len(commands), err)
		}
		d.envelopes[i] = e
	}
	return at, d.envelopes, nil
}
