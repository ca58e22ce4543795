package cluster

import (
	"encoding/binary"
	"fmt"
	"time"

	"tandem/cluster/internal/queue"
	"tandem/cluster/wire"
)

// A log entry is a list of envelopes in the framing of [wire.AppendEntry]. The node that proposes a command encodes its
// envelope, and the leader copies the bytes.
const (
	maxEntryCommands = queue.MaxItems

	// MaxCommand is the maximum size of a command's body in bytes. A single command may fill a whole entry.
	MaxCommand = maxEnvelope - envelopeHead

	maxEnvelope  = wire.MaxCommand
	envelopeHead = 256 // upper bound on the size of an envelope's header
	ageSize      = 8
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

// encodeEnvelope encodes the age, the header and the body of e.
func encodeEnvelope(e Envelope) []byte {
	b := make([]byte, 0, envelopeHead+len(e.Body))
	c := wire.Encoder(binary.LittleEndian.AppendUint64(b, uint64(e.Age)))
	e.head(c)
	return append(c.Buffer(), e.Body...)
}

// decodeEnvelope reads an envelope. The body aliases b.
func decodeEnvelope(b []byte) (e Envelope, err error) {
	if len(b) < ageSize {
		return e, fmt.Errorf("envelope of %d bytes: %w", len(b), wire.ErrTruncated)
	}
	e.Age = time.Duration(binary.LittleEndian.Uint64(b))
	c := wire.Decoder(b[ageSize:])
	e.head(c)
	e.Body = c.Rest()
	if err := c.Err(); err != nil {
		return e, fmt.Errorf("envelope: %w", err)
	}
	return e, nil
}

// decodeEntry decodes a log entry.
func decodeEntry(b []byte) (at int64, envelopes []Envelope, err error) {
	at, commands, err := wire.SplitEntry(b)
	if err != nil {
		return 0, nil, err
	}
	envelopes = make([]Envelope, len(commands))
	for i, b := range commands {
		if envelopes[i], err = decodeEnvelope(b); err != nil {
			return 0, nil, fmt.Errorf("command %d of %d: %w", i+1, len(commands), err)
		}
	}
	return at, envelopes, nil
}
