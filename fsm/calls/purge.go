package calls

import (
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// PurgeCDRs orders all nodes to erase the CDRs that a flood of calls has caused. See [core.Purge] for the meaning of
// the fields.
type PurgeCDRs struct {
	From, To   core.Time
	Source     core.Prefix
	Unanswered bool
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

// PurgeOf returns the purge record that the command would create now. It rejects a period that is empty or in the
// future.
func (s *State) PurgeOf(b *PurgeCDRs) (core.Purge, core.Outcome) {
	head := &s.env.Head
	p := core.Purge{From: b.From, To: min(b.To, head.At+1), Source: b.Source, Unanswered: b.Unanswered, Last: head.CDRs, At: head.At}
	if p.From <= 0 || p.From >= p.To {
		return p, core.Invalidf("from", "the period must start in the past, and its start must be before its end")
	}
	return p, core.Outcome{}
}

// PurgeCDRs stores a request to erase CDRs (a purge), which the nodes carry out afterwards (RULES.md, rule 6). It also
// deletes earlier purge requests whose CDRs have expired.
func (s *State) PurgeCDRs(_ *core.Tx, b *PurgeCDRs) core.Outcome {
	p, o := s.PurgeOf(b)
	if o.Code != core.OK {
		return o
	}
	if earlier := s.Purges(); len(earlier) > 0 { // nodes identify a purge by its time, so the time must be unique
		p.At = max(p.At, earlier[len(earlier)-1].At+1)
	}
	kept := slices.DeleteFunc(slices.Clone(s.Purges()), func(p core.Purge) bool { return core.DayOf(p.At) < s.env.Head.Horizon })
	if len(kept) >= core.MaxPurges {
		return core.Reject(core.Full, fmt.Sprintf("the limit of %d purges has been reached: wait until the CDRs of an earlier purge expire", core.MaxPurges))
	}
	s.env.Head.Purges = append(kept, p)
	return core.Outcome{}
}

// Purges returns the recorded purges, oldest first. The caller must not change the slice.
func (s *State) Purges() []core.Purge { return s.env.Head.Purges }
