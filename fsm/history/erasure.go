package history

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// ErasureShown is how long a finished [Erasure] is kept at least. It is longer than the retention of any backup.
const ErasureShown = 32 * 24 * time.Hour

// Erasure records that a customer has been erased. It outlives its [Order], so that a node or a sink that was
// unreachable can delete the customer's recordings and SIP traces later. It expires with the customer's CDRs.
type Erasure struct {
	At       core.Time // identifies the erasure and its order
	Account  string
	LastCDR  uint64    // later CDRs belong to another customer with the same ID
	Finished core.Time // when the order was finished; 0 until then
}

// Fields implements [core.Encodable].
func (e *Erasure) Fields(c *wire.Codec) {
	wire.Int(c, &e.At)
	core.WireName(c, &e.Account)
	c.Uint(&e.LastCDR)
	wire.Int(c, &e.Finished)
	c.Extra().End()
}

// Erasures returns the erasures that were ordered since [core.LevelRecordingCopies], oldest first.
func (s *State) Erasures() (erasures []Erasure) {
	for _, key := range s.erasures.Keys() {
		erasures = append(erasures, *s.erasures.Get(key))
	}
	return erasures
}

// IsRecorded reports whether an order has an [Erasure].
func (s *State) IsRecorded(o *Order) bool { return s.erasures.Get(uint64(o.At)) != nil }

// CopiesRecordings reports whether the nodes copy recordings to each other and to the backup. They wait for the erasures
// from before [core.LevelRecordingCopies], which would not reach the copies.
func (s *State) CopiesRecordings() bool {
	for _, o := range s.Orders() {
		if o.Erase.Account != "" && !s.IsRecorded(&o) {
			return false
		}
	}
	return s.env.Since(core.LevelRecordingCopies)
}

// dropErasures removes the finished erasures whose CDRs have expired, because only the CDRs say what to delete.
func (s *State) dropErasures() {
	for _, e := range s.Erasures() {
		if e.Finished != 0 && s.env.Now.Sub(e.Finished) > ErasureShown && e.LastCDR <= s.catalogue.Expired[CDRs] {
			s.erasures.Remove(uint64(e.At))
		}
	}
}
