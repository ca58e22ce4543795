package fraud

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

// State holds the dynamic blacklist, the fraud rules, and their counters and incidents.
type State struct {
	env       *core.Env
	lists     *lists.State
	rates     *rates.State
	ledger    *ledger.State
	directory *directory.State

	blacklist  table.Table[Key, BlacklistEntry]
	windows    table.Table[Key, Window]
	sketch     table.Table[uint32, SketchPage]
	fraudRules table.Table[string, FraudRule]
	activities table.Table[WatchKey, Activity]
	incidents  table.Table[WatchKey, Incident]

	ix indexes
}

// indexes holds lookup structures that are built from the state's tables. They are rebuilt when a snapshot is loaded,
// so their content must not depend on the order in which the records were written.
type indexes struct {
	blacklist core.Schedule[Key]
	addresses int         // blacklist entries that block an address rather than a number
	lengths   [129]int32  // the number of those entries for each prefix length
	shares    core.Shares // of the blacklist
	watch     watch
	sketch    core.Schedule[uint32]
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, lists *lists.State, rates *rates.State, ledger *ledger.State, directory *directory.State) *State {
	s := &State{env: env, lists: lists, rates: rates, ledger: ledger, directory: directory}
	s.blacklist = table.Add(&env.Tables, table.Shape[Key, BlacklistEntry]{
		Kind: core.RecordBlacklistEntry, Key: (*Key).Fields, Value: (*BlacklistEntry).Fields, Order: Key.Compare, Paged: true,
	})
	s.windows = table.Add(&env.Tables, table.Shape[Key, Window]{
		Kind: core.RecordWindow, Key: (*Key).Fields, Value: (*Window).Fields, Order: Key.Compare,
	})
	s.sketch = table.Add(&env.Tables, table.Shape[uint32, SketchPage]{
		Kind: core.RecordSketchPage, Value: (*SketchPage).Fields, Order: cmp.Compare[uint32],
		Key: func(n *uint32, c *wire.Codec) { c.U32(n) },
	})
	s.fraudRules = core.AddStore(env, core.RecordFraudRule, FraudRuleEntity, core.StoreRules[FraudRule]{
		Limit: MaxRules, ValidID: core.ValidName, Admit: s.admitFraudRule, Release: s.releaseFraudRule,
	})
	s.activities = table.Add(&env.Tables, table.Shape[WatchKey, Activity]{
		Kind: core.RecordActivity, Key: (*WatchKey).Fields, Value: (*Activity).Fields, Order: WatchKey.compare,
	})
	s.incidents = table.Add(&env.Tables, table.Shape[WatchKey, Incident]{
		Kind: core.RecordIncident, Key: (*WatchKey).Fields, Value: (*Incident).Fields, Order: WatchKey.compare,
	})
	return s
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.ix = indexes{blacklist: core.NewSchedule(Key.Compare), sketch: core.NewSchedule(cmp.Compare[uint32])}
	s.blacklist.Each(func(k Key, b *BlacklistEntry) {
		s.ix.shares.Add(b.Branch, 1)
		s.indexAddress(k, 1)
		if b.Until != 0 {
			s.ix.blacklist.Add(b.Until, k)
		}
	})
	s.sketch.Each(func(n uint32, p *SketchPage) { s.ix.sketch.Add(core.Time(p.Until), n) })
	s.reindexWatch()
}

// Expire processes the records that have expired or become due at the current log time. Each invocation does a bounded
// amount of work.
func (s *State) Expire(_ *core.Tx) {
	s.ix.sketch.Expire(s.env, s.env.Now, s.expireSketch)
	s.ix.blacklist.Expire(s.env, s.env.Now, func(due core.Due[Key]) bool {
		if b := s.blacklist.Get(due.Key); b == nil || b.Until != due.At {
			return false
		}
		s.unlist(due.Key)
		return true
	})
}

// WantsTick reports whether a blacklist entry is waiting to expire. If so, the clock of the replicated log must keep
// advancing even when the cluster is idle.
func (s *State) WantsTick() bool { return s.ix.blacklist.Len() > 0 }

// Bounds returns the current and maximum sizes of the package's internal tables, such as the blacklist.
func (s *State) Bounds() []core.Bound {
	callers, attempts := s.ix.watch.malicious.Len()
	callees, _ := s.ix.watch.noAnswer.Len()
	return []core.Bound{
		{Name: "blacklist_entry", Used: s.blacklist.Len(), Most: maxBlacklistEntries},
		{Name: "callee_window", Used: callees, Most: MaxWindows},
		{Name: "caller_attempt", Used: attempts, Most: MaxEvents},
		{Name: "caller_sketch_page", Used: s.sketch.Len(), Most: SketchPages},
		{Name: "caller_window", Used: callers, Most: MaxWindows},
		{Name: "fraud_activity", Used: s.activities.Len(), Most: maxActivities},
	}
}

// Reader returns a shallow copy of the fraud state for read-only queries. The arguments replace the copy's environment
// and its references to the other parts of the state machine. A query can thus use its own log time without affecting
// the original. The copy must not be used to change records, and must not be kept after the query.
func (s *State) Reader(env *core.Env, lists *lists.State, rates *rates.State, ledger *ledger.State, directory *directory.State) *State {
	r := *s
	r.env, r.lists, r.rates, r.ledger, r.directory = env, lists, rates, ledger, directory
	return &r
}

// Fields implements [core.Encodable].
func (k *Key) Fields(c *wire.Codec) {
	c.U8(&k.List)
	core.WireName(c, &k.Scope)
	core.WireName(c, &k.Account)
	core.WireDigits(c, &k.Number)
}
