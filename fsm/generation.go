package fsm

import (
	"errors"
	"slices"

	"tandem/cluster/wire"
)

// maxGenerations bounds those that a state remembers. Their numbers leave room for
// the sequence in what a JavaScript reader can count to.
const maxGenerations = 4096

// serialShift is where the generation begins in a serial number.
const serialShift = 40

// generation is where a generation of the cluster begins that follows another one.
// Sequences above these had been given out before too, for what is not in this
// state: the one before was lost with all that was acknowledged behind a backup.
type generation struct {
	Number    uint32
	CDRs      uint64 // sequence of the last one of the generation before
	Transfers uint64
}

func (g *generation) fields(c *wire.Codec) {
	c.U32(&g.Number)
	c.Uint(&g.CDRs)
	c.Uint(&g.Transfers)
	c.Extra().End()
}

// ErrGenerations means that a cluster was begun anew too often.
var ErrGenerations = errors.New("too many generations")

// BeginGeneration notes that what is written from now on belongs to a new
// generation of the cluster. It is called between two entries, before the state is
// the first one of its new log; again with the same number it does nothing.
func (s *State) BeginGeneration(number uint32) error {
	old := s.head.Generations
	if len(old) > 0 && old[len(old)-1].Number >= number {
		return nil
	}
	if len(old) == maxGenerations || number > maxGenerations {
		return ErrGenerations
	}
	s.head.Generations = append(slices.Clip(old), generation{Number: number, CDRs: s.head.CDRs, Transfers: s.head.Transfers})
	return nil
}

// Serials make the numbers by which the outside knows CDRs and transfers. Within the state
// their sequences are dense; outside, a number that was once given out must never mean
// something else, so the generation is its high part: a consumer that tracks records by number
// misses nothing after a restore (RULES.md, rule 19).
type Serials struct{ begun []generation }

// Serials returns the serial numbers of this state's rows.
func (s *State) Serials() Serials { return Serials{s.head.Generations} }

// CDR returns the serial number of the CDR with a sequence; 0 stays 0.
func (n Serials) CDR(seq uint64) uint64 {
	return n.serial(seq, func(g generation) uint64 { return g.CDRs })
}

// Transfer is CDR for transfers.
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

// Sequence returns the sequence in a serial number. What has that sequence now is
// what was meant only if its serial number is the same.
func Sequence(serial uint64) uint64 { return serial & (1<<serialShift - 1) }
