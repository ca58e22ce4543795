package core

import (
	"errors"
	"slices"

	"tandem/cluster/wire"
)

// maxGenerations is the maximum number of generations that a state records. Each restore from a backup starts a
// generation. The generation is part of every CDR and transfer serial number, and the limit keeps those numbers small
// enough for JavaScript to represent exactly.
const maxGenerations = 4096

// serialShift is the bit at which the cluster generation starts in a sequence number. The lower bits are a counter.
const serialShift = 40

// generation describes one restore of the cluster from a backup. It holds the sequence numbers of the last CDR and the
// last ledger transfer in the restored state. The previous generation may already have used higher sequence numbers for
// records that were written after the backup and are now lost.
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
var ErrGenerations = errors.New("the cluster cannot be restored again, because it has reached the limit on the number of restores")

// Serials converts the internal sequence numbers of CDRs and ledger transfers to the serial numbers that external
// systems see. Sequence numbers have no gaps, so they are reused after a restore from a backup. Serial numbers are
// never reused, because their high bits hold the generation, which changes with each restore. An external system that
// tracks records by serial number therefore misses nothing after a restore (RULES.md, rule 19).
type Serials struct{ begun []generation }

// Serials returns a converter from the internal sequence numbers of CDRs and ledger transfers to the serial numbers
// that other systems see.
func (h *Header) Serials() Serials { return Serials{h.Generations} }

// CDR converts the internal sequence number of a CDR to the serial number that other systems see. It returns 0 if seq
// is 0.
func (n Serials) CDR(seq uint64) uint64 {
	return n.serial(seq, func(g generation) uint64 { return g.CDRs })
}

// Transfer converts the internal sequence number of a ledger transfer to the serial number that other systems see.
// It returns 0 if seq is 0.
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

// Sequence returns the low bits of a serial number, which give the record's position in its series. Positions are
// reused after a backup is restored, so the caller must compare the full serial number of the record that it finds
// there.
func Sequence(serial uint64) uint64 { return serial & MaxSequence }

// MaxSequence is the highest sequence number that fits into a serial number.
const MaxSequence = 1<<serialShift - 1

// GenerationOf returns the generation in which a serial number was issued.
func GenerationOf(serial uint64) uint32 { return uint32(serial>>serialShift) + 1 }

// BeginGeneration records that a new generation of the cluster starts after a restore. It does nothing if that
// generation has already begun, and returns [ErrGenerations] if there have been too many generations.
func (h *Header) BeginGeneration(number uint32) error {
	old := h.Generations
	if len(old) > 0 && old[len(old)-1].Number >= number {
		return nil
	}
	if len(old) == maxGenerations || number > maxGenerations {
		return ErrGenerations
	}
	h.Generations = append(slices.Clip(old), generation{Number: number, CDRs: h.CDRs, Transfers: h.Transfers})
	h.InvoicesPaused = true
	return nil
}

// BackdateGeneration moves the beginning of the generation that the current log entry has begun. The CDRs and transfers
// after the given sequence numbers get new serial numbers.
func (h *Header) BackdateGeneration(cdrs, transfers uint64) {
	g := &h.Generations[len(h.Generations)-1] // BeginGeneration has allocated the list
	g.CDRs, g.Transfers = cdrs, transfers
}
