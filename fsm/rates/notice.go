package rates

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// noticeDelay is the minimum time between a change of rates and its rate notice. Changes in that time share a notice.
const noticeDelay = time.Minute

// Notice describes the latest series of changes to a rate table, for the mail that tells customers about them.
type Notice struct {
	Due     core.Time // when the notice is to be mailed; a whole minute
	Earlier core.Time // when the previous notice was due
	Since   core.Time // when the first of the changes was made
	Base    uint64    // the version that was in force before the changes
}

// Fields implements [core.Encodable].
func (n *Notice) Fields(c *wire.Codec) {
	wire.Int(c, &n.Due)
	wire.Int(c, &n.Earlier)
	wire.Int(c, &n.Since)
	c.Uint(&n.Base)
	c.Extra().End()
}

// announce schedules a rate notice. It must be called before an operator's command changes the table's rates.
func (s *State) announce(table string) {
	const minute = core.Time(time.Minute / time.Microsecond)
	t := s.tables.Edit(table)
	if now := s.env.Now; now >= t.Notice.Due {
		t.Notice = Notice{Earlier: t.Notice.Due, Since: now, Base: t.InForce(now)}
	}
	if due := (s.env.Now.Add(noticeDelay) + minute - 1) / minute * minute; due != t.Notice.Due {
		t.Notice.Due = due
		s.ix.activation.Add(due, table) // keeps log time advancing until then
	}
}

// NextNotice returns the earliest time after the given time at which a rate notice of any table is due, or 0 if there
// is none.
func (s *State) NextNotice(after core.Time) (next core.Time) {
	s.tables.Each(func(_ string, t *RateTable) {
		for _, due := range [...]core.Time{t.Notice.Earlier, t.Notice.Due} {
			if due > after && (next == 0 || due < next) {
				next = due
			}
		}
	})
	return next
}
