package history

import (
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// Limits on orders.
const (
	MaxOrders        = 1000    // unfinished orders
	MaxErasedChanges = 100_000 // entries of the audit trail in one erasure
)

// Order tells the cluster to seal all rows that exist, and then to purge or erase some of them. It stays in the state
// until the work is done, so that the work survives the death of any node.
type Order struct {
	At    core.Time // when the order was given; unique among the unfinished orders
	Last  Positions // the newest rows at that time; later rows are not affected
	Purge PurgeCDRs
	Erase EraseCustomer
}

// Fields implements [core.Encodable].
func (o *Order) Fields(c *wire.Codec) {
	wire.Int(c, &o.At)
	for i := range o.Last {
		c.Uint(&o.Last[i])
	}
	o.Purge.Fields(c)
	o.Erase.Fields(c)
	c.Extra().End()
}

// Orders returns the unfinished orders, oldest first.
func (s *State) Orders() (orders []Order) {
	for _, key := range s.orders.Keys() {
		orders = append(orders, *s.orders.Get(key))
	}
	return orders
}

func (s *State) addOrder(o Order) core.Outcome {
	if s.orders.Len() >= MaxOrders {
		return core.Reject(core.Full, fmt.Sprintf("%d purges and erasures are still in progress: wait until they have finished", MaxOrders))
	}
	for o.At, o.Last = s.env.Now, s.Newest(); s.orders.Get(uint64(o.At)) != nil || s.IsRecorded(&o); {
		o.At++
	}
	s.orders.Put(uint64(o.At), o)
	if o.Erase.Account != "" && s.env.Since(core.LevelRecordingCopies) {
		s.erasures.Put(uint64(o.At), Erasure{At: o.At, Account: o.Erase.Account, LastCDR: o.Last[CDRs]})
	}
	return core.Outcome{}
}

// SealHistory orders the cluster to seal the recent rows now, so that other programs can read them.
type SealHistory struct{}

// Kind returns [core.KindSealHistory].
func (*SealHistory) Kind() core.Kind { return core.KindSealHistory }

// Fields implements [core.Encodable].
func (*SealHistory) Fields(c *wire.Codec) { c.Extra().End() }

func (*SealHistory) apply(s *State, _ *core.Tx) core.Outcome { return s.addOrder(Order{}) }

// PurgeCDRs orders the cluster to remove the CDRs that a flood of calls has caused. It never selects a charged call.
type PurgeCDRs struct {
	From, To   core.Time   // selects calls that ended at or after From and before To
	Source     core.Prefix // selects calls from this network; zero: from anywhere
	Unanswered bool        // selects all unanswered calls, not only illegal calls
}

// Kind returns [core.KindPurgeCDRs].
func (*PurgeCDRs) Kind() core.Kind { return core.KindPurgeCDRs }

// Fields implements [core.Encodable].
func (b *PurgeCDRs) Fields(c *wire.Codec) {
	wire.Int(c, &b.From)
	wire.Int(c, &b.To)
	b.Source.Fields(c)
	c.Bool(&b.Unanswered)
	c.Extra().End()
}

// Check rejects a period that is empty or in the future.
func (b *PurgeCDRs) Check(now core.Time) core.Outcome {
	if b.From <= 0 || b.From >= min(b.To, now+1) {
		return core.Invalidf("from", "the period must start in the past, and its start must be before its end")
	}
	return core.Outcome{}
}

func (b *PurgeCDRs) apply(s *State, _ *core.Tx) core.Outcome {
	if o := b.Check(s.env.Now); o.Code != core.OK {
		return o
	}
	return s.addOrder(Order{Purge: *b})
}

// EraseCustomer orders the cluster to remove a former customer's personal data from the history. Amounts stay.
type EraseCustomer struct {
	Account string
	// Changes lists the entries of the audit trail that are about the customer and its devices and users, in ascending
	// order. Apply cannot find them, because most of the trail is on disk.
	Changes []uint64
}

// Kind returns [core.KindEraseCustomer].
func (*EraseCustomer) Kind() core.Kind { return core.KindEraseCustomer }

// Fields implements [core.Encodable].
func (b *EraseCustomer) Fields(c *wire.Codec) {
	core.WireName(c, &b.Account)
	wire.Slice(c, &b.Changes, MaxErasedChanges, (*wire.Codec).Uint)
	c.Extra().End()
}

// Books returns the ledger accounts whose transfers lose their memos.
func (b *EraseCustomer) Books() []string {
	return []string{"customer:" + b.Account, ledger.GiftPrefix + b.Account, ledger.ArrearsPrefix + b.Account}
}

// CheckErasure rejects the erasure of an account that still exists.
func (s *State) CheckErasure(account string) core.Outcome {
	if err := core.ValidName(account); err != nil {
		return core.Invalidf("account", "%v", err)
	}
	if s.ledger.FindAccount(account) != nil {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q still exists: delete it before you erase its data", account))
	}
	return core.Outcome{}
}

func (b *EraseCustomer) apply(s *State, tx *core.Tx) core.Outcome {
	o := s.CheckErasure(b.Account)
	if o.Code == core.OK {
		o = s.addOrder(Order{Erase: *b})
	}
	if o.Code == core.OK {
		s.access.EraseChanges(tx, b.Changes)
	}
	return o
}

// FinishOrder reports that all segments have been rewritten as an order demands.
type FinishOrder struct {
	At       core.Time // identifies the order
	LastCall core.Time // when the last call ended whose CDR the order has erased; 0 if there is none
}

// Kind returns [core.KindFinishOrder].
func (*FinishOrder) Kind() core.Kind { return core.KindFinishOrder }

// Fields implements [core.Encodable].
func (b *FinishOrder) Fields(c *wire.Codec) {
	wire.Int(c, &b.At)
	wire.Int(c, &b.LastCall)
	c.Extra().End()
}

func (b *FinishOrder) apply(s *State, _ *core.Tx) core.Outcome {
	if !s.orders.Remove(uint64(b.At)) {
		return core.Outcome{}
	}
	if e, recorded := table.Copy(s.erasures, uint64(b.At)); recorded {
		e.Finished = s.env.Now
		s.erasures.Put(uint64(b.At), e)
	} else {
		s.env.Head.LastErasedCall = max(s.env.Head.LastErasedCall, min(b.LastCall, b.At))
	}
	return core.Outcome{}
}

// LastErasedCall returns when the last call of a customer ended whose erasure has no [Erasure], or 0. Nodes delete the
// older SIP traces.
func (s *State) LastErasedCall() core.Time { return s.env.Head.LastErasedCall }
