package dids

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// MaxImportRows is the highest number of rows in one [Import]. The limit keeps the command from delaying calls.
const MaxImportRows = 100

// Import adds DIDs to the inventory, and changes those that already exist. Either all rows take effect or none does.
// Outcome.Count is the number of new records.
type Import struct {
	Rows []DID
	Only []uint16 // the settings that change in existing records; empty: none
}

// Kind returns [core.KindImportDIDs].
func (*Import) Kind() core.Kind { return core.KindImportDIDs }

// Subject implements [Command]. The audit trail lists an import under its first number.
func (b *Import) Subject() core.Subject {
	about := core.Subject{Kind: core.SubjectDID}
	if len(b.Rows) > 0 {
		about.ID = b.Rows[0].Number
	}
	return about
}

// Fields implements [core.Encodable].
func (b *Import) Fields(c *wire.Codec) {
	wire.Slice(c, &b.Rows, MaxImportRows, core.WireEach[DID])
	wire.Slice(c, &b.Only, core.MaxSettings, (*wire.Codec).U16)
	c.Extra().End()
}

func (b *Import) apply(tx *core.Tx, s *State) core.Outcome {
	plan := ImportPlan{Only: b.Only}
	for i := range b.Rows {
		if err := plan.Add(s, &b.Rows[i]); err != nil {
			return core.Invalidf("DID "+b.Rows[i].Number, "%v", err)
		}
	}
	if err := plan.Check(); err != nil {
		return core.Reject(core.Invalid, err.Error())
	}
	for i := range b.Rows {
		if u := plan.update(s, &b.Rows[i]); u != nil {
			if o := s.env.Store(core.SubjectDID).Put(tx, u); o.Code != core.OK {
				panic("fsm: a checked row of a DID import was rejected: " + o.Detail)
			}
		}
	}
	return core.Outcome{Count: uint64(plan.New)}
}

// ImportPlan checks the rows of an import without changing the state.
type ImportPlan struct {
	Only []uint16 // as in [Import]
	New  int      // how many of the rows are not in the inventory yet
	// Changes is true if a row is new, or has other settings than its record.
	Changes bool

	spans []span
}

// update returns the change that a row makes, or nil if it makes none.
func (p *ImportPlan) update(s *State, row *DID) *core.Update {
	switch {
	case s.dids.Get(row.Number) == nil:
		return &core.Update{Record: row}
	case len(p.Only) == 0:
		return nil
	}
	return &core.Update{Record: row, Only: p.Only}
}

// Add checks one row against the state.
func (p *ImportPlan) Add(s *State, row *DID) error {
	n := s.dids.Get(row.Number)
	if n == nil {
		if p.New++; s.dids.Len()+p.New > MaxDIDs {
			return fmt.Errorf("the inventory would exceed its limit of %d DIDs: combine numbers into ranges", MaxDIDs)
		}
	}
	if u := p.update(s, row); u != nil {
		next, o := s.env.Store(core.SubjectDID).Try(u)
		if o.Code != core.OK {
			return fmt.Errorf("%s", o.Detail)
		}
		p.Changes = p.Changes || n == nil || len(schema.Of(next).Unlike(schema.Of(n))) > 0
		n = next.(*DID)
	}
	p.spans = append(p.spans, n.span())
	return nil
}

// Check returns an error if two of the added rows share a number.
func (p *ImportPlan) Check() error {
	slices.SortFunc(p.spans, func(a, b span) int { return cmp.Or(cmp.Compare(a.first, b.first), a.compare(b)) })
	for i := 1; i < len(p.spans); i++ {
		if a, b := p.spans[i-1], p.spans[i]; b.first <= a.last {
			return fmt.Errorf("the number %s is in two rows: remove it from one of them", b.id())
		}
	}
	return nil
}
