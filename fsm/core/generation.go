package core

import (
	"errors"
	"slices"

	"tandem/cluster/wire"
)

// maxGenerations is the maximum number of generations that a state records. It is small enough that a serial number,
// which combines generation and sequence, is an exact integer in JavaScript.
const maxGenerations = 4096

// serialShift is the bit position of the generation in a serial number.
const serialShift = 40

// generation marks a restore of the cluster from a backup. It records the last CDR and transfer sequence numbers in the
// restored state. The previous generation may already have used higher sequence numbers for records that were written
// after the backup and are now lost.
type generation struct {
	Number    uint32
	CDRs      uint64 // sequence number of the previous generation's last CDR
	Transfers uint64
}

// Fields implements [Encodable].
func (g *generation) Fields(c *wire.Codec) {
	c.U32(&g.Number)
	c.Uint(&g.CDRs)
	c.Uint(&g.Transfers)
	c.Extra().End()
}

// ErrGenerations is returned when a cluster has been restored too many times.
var ErrGenerations = errors.New("too many generations")

// Serials converts the sequence numbers of CDRs and transfers to the serial numbers that external systems see. Sequence
// numbers have no gaps, so a restore reuses them. A published number must never refer to a different record, so a
// serial number has the generation in its high bits. A consumer that tracks records by number therefore misses nothing
// after a restore (RULES.md, rule 19).
type Serials struct{ begun []generation }

// Serials returns the mapping from sequence numbers to serial numbers.
func (h *Header) Serials() Serials { return Serials{h.Generations} }

// CDR returns the serial number of the CDR with sequence number seq. It returns 0 if seq is 0.
func (n Serials) CDR(seq uint64) uint64 {
	return n.serial(seq, func(g generation) uint64 { return g.CDRs })
}

// Transfer returns the serial number of the transfer with sequence number seq. It returns 0 if seq is 0.
func (n Serials) Transfer(seq uint64) uint64 {
	return n.serial(seq, func(g generation) uint64 { return g.Transfers })
}

func (n Serials) serial(seq uint64, before func(generation) uint64) uint64 {
	for _, g := range slices.Backward(n.begun) {
		if seq > before(g) {
			return uint64(g.Number-1)<<serialShift | seq
		}
	}
	return seq
}

// Sequence extracts the sequence number from a serial number. Because a restore reuses sequence numbers, the caller
// must check that the record with this sequence number has the same serial number.
func Sequence(serial uint64) uint64 { return serial & (1<<serialShift - 1) }

// BeginGeneration records that a new generation of the cluster starts here. It does nothing if that generation has
// already begun, and returns [ErrGenerations] if there have been too many.
func (h *Header) BeginGeneration(number uint32) error {
	old := h.Generations
	if len(old) > 0 && old[len(old)-1].Number >= number {
		return nil
	}
	if len(old) == maxGenerations || number > maxGenerations {
		return ErrGenerations
	}
	h.Generations = append(slices.Clip(old), generation{Number: number, CDRs: h.CDRs, Transfers: h.Transfers})
	return nil
}
