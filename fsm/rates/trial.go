package rates

import (
	"tandem/fsm/core"
	"tandem/fsm/lists"
)

// Trial is a private copy of one rate table, to which a dry run sends the commands of an import. It shares only immutable
// rows with the state, so it needs no lock and little memory.
type Trial struct {
	s  *State
	tx *core.Tx
}

// otherRows stands in for the rate tables that a trial has not copied.
type otherRows struct {
	trial *State
	rows  int // of the other tables in the reseller's hierarchy
}

func (otherRows) OutsideReferrer(*RateTable) string { return "" }

func (o otherRows) BranchRateRows(string) int {
	return o.rows + o.trial.RowsOwnedBy(func(string) bool { return true })
}

// Trial copies a rate table as it is at the given log time. It is safe for concurrent readers.
func (s *State) Trial(table string, now core.Time) Trial {
	env := core.NewEnv(s.env.Head.HashKey)
	env.Head, env.Index, env.Now = s.env.Head, s.env.Index+1, max(now, s.env.Head.At)
	env.Params, env.Rounding = s.env.Params, s.env.Rounding
	c := Trial{New(env, lists.New(env)), core.NewTx(env)}
	others := otherRows{trial: c.s}
	if t := s.tables.Get(table); t != nil {
		c.s.tables.Put(table, *t)
		if k := s.calendars.Get(t.Calendar); k != nil {
			c.s.calendars.Put(t.Calendar, *k)
		}
		for _, k := range s.versionsOf(table) {
			for i := range c.s.versions.Put(k, *s.versions.Get(k)).Chunks {
				chunk := core.ChunkKey{VersionKey: k, Chunk: i}
				c.s.chunks.Put(chunk, *s.chunks.Get(chunk))
			}
			for _, change := range s.edits(k) {
				c.s.changes.Put(changeKey{k, change.prefix}, rateChange{change.rows})
			}
		}
		if t.Reseller != "" {
			others.rows = s.resellers.BranchRateRows(t.Reseller) - others.BranchRateRows(t.Reseller)
		}
	}
	c.s.Connect(others)
	c.s.Reindex(c.tx)
	c.s.ix.rateRows = s.ix.rateRows
	return c
}

// Import applies a chunk of an import to the copy.
func (c Trial) Import(b *ImportRates) core.Outcome { return c.s.ImportRates(c.tx, b) }

// Activate reviews the activation of a version and applies it to the copy. See [Reviewer.Run] for stop.
func (c Trial) Activate(b *ActivateRates, stop func() bool) core.Outcome {
	c.s.Reviewer(b, c.s.env.Now).Run(stop)
	return c.s.ActivateRates(c.tx, b)
}
