package cluster

import (
	"encoding/binary"
	"fmt"
	"time"

	"tandem/cluster/wire"
)

// A log entry is a list of envelopes in the framing of [wire.AppendEntry]. The node that proposes a command encodes its
// envelope, and the leader copies the bytes.
const (
	// Bounds of an entry. Cost is per entry, not per command; beyond 32 KiB an
	// AppendEntries of 64 entries would pass 2 MiB (raft has no byte limit).
	maxEntryCommands = 128
	maxEntryBytes    = 32 << 10

	// MaxCommand bounds one command's body, which may fill an entry alone.
	MaxCommand = maxEnvelope - envelopeHead

	maxEnvelope  = wire.MaxCommand
	envelopeHead = 256 // more than an envelope's head can take
	ageSize      = 8
)

// head describes what lies between an envelope's age and its body.
func (e *Envelope) head(c *wire.Codec) {
	c.String(&e.Node, maxName)
	c.Uint(&e.Incarnation)
	c.Uint(&e.Seq)
	c.Uint(&e.Low)
	c.Int(&e.Deadline)
}

// encodeEnvelope returns the bytes of e: its age, its head and its body.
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

// decodeEntry reads an entry back.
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
