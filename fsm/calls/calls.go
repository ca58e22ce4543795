// Package calls owns the live calls and writes their CDRs. It is the only package that combines the lower domains of
// the state machine, such as rates, ledger and directory: it admits and routes a call, reserves its money, and settles
// it.
//
// A call passes through [StartCall], [AnswerCall], any number of [ExtendCall] commands, and [EndCall]. [State] applies
// these commands and keeps the records. Its admission component decides whether to accept a new call, and its cashier
// component handles the money. The package never parses SIP or SDP. It stores dialogs and media sessions as opaque
// bytes, which another node needs in order to take over a call.
package calls

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

// State holds the live calls, the calls that ended recently, and the sounds that can be played into calls.
type State struct {
	*domains
	admission admission
	cashier   cashier

	live      table.Table[core.CallID, Call]
	ended     table.Table[core.CallID, tombstone]
	externals table.Table[core.CallID, external]
	sounds    table.Table[string, Sound]
	cdrs      []CDR // CDRs written by the log entry that is being applied

	ix indexes
}

// indexes are derived from the tables. They are not part of a snapshot, so they must not depend on the order in which
// the records were written.
type indexes struct {
	owned      callSets[core.NodeID]
	served     map[process]int  // live call count by process
	paidBy     callSets[string] // live calls by paying customer or reseller
	surplus    map[string]*surplusIndex
	starved    map[string]callSets[string] // calls that lack the money for another quota, by reseller and customer
	silent     callSets[core.NodeID]
	lastGrants map[string]int         // number of live calls that cannot be extended, by account
	pooled     map[string]int         // live call count by caller pool number
	watched    map[fraud.WatchKey]int // live call count by fraud rule and account
	ended      tombstoneQueue
	orphans    tombstoneQueue // ended calls whose legs may still need to be notified
	externals  core.Schedule[core.CallID]
}

// domains holds the other parts of the state machine that this package depends on.
type domains struct {
	env       *core.Env
	members   *members.State
	lists     *lists.State
	rates     *rates.State
	ledger    *ledger.State
	directory *directory.State
	fraud     *fraud.State
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, m *members.State, l *lists.State, r *rates.State, books *ledger.State, d *directory.State, f *fraud.State) *State {
	s := new(State)
	s.link(&domains{env, m, l, r, books, d, f})
	s.live = table.Add(&s.env.Tables, table.Shape[core.CallID, Call]{
		Kind: core.RecordCall, Key: (*core.CallID).Fields, Value: (*Call).Fields, Order: core.CallID.Compare,
	})
	s.ended = table.Add(&s.env.Tables, table.Shape[core.CallID, tombstone]{
		Kind: core.RecordEnded, Key: (*core.CallID).Fields, Value: (*tombstone).Fields, Order: core.CallID.Compare,
	})
	s.externals = table.Add(&s.env.Tables, table.Shape[core.CallID, external]{
		Kind: core.RecordExternal, Key: (*core.CallID).Fields, Value: (*external).Fields, Order: core.CallID.Compare,
	})
	s.sounds = core.AddStore(s.env, core.RecordSound, SoundEntity, core.StoreRules[Sound]{
		Limit: maxSounds, ValidID: core.ValidName, Admit: s.admitSound,
	})
	return s
}

// link connects the state to the lower domains, with a new admission and cashier.
func (s *State) link(d *domains) {
	s.domains = d
	s.cashier = cashier{domains: d, calls: s}
	s.admission = admission{domains: d, calls: s, cashier: &s.cashier}
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded. Package fraud must
// be reindexed first, because the live calls are added to its counters.
func (s *State) Reindex(tx *core.Tx) {
	s.ix = indexes{
		owned: callSets[core.NodeID]{}, silent: callSets[core.NodeID]{}, served: map[process]int{},
		paidBy: callSets[string]{}, surplus: map[string]*surplusIndex{}, starved: map[string]callSets[string]{},
		lastGrants: map[string]int{}, pooled: map[string]int{}, watched: map[fraud.WatchKey]int{},
		externals: core.NewSchedule(core.CallID.Compare),
	}
	s.live.Each(func(_ core.CallID, c *Call) {
		s.ix.add(c)
		s.ix.usePooled(c)
		s.watchStart(tx, c)
	})
	s.ended.Each(func(id core.CallID, t *tombstone) { s.ix.ended.push(t.At, id) })
	slices.SortFunc(s.ix.ended.due, core.ByDue(core.CallID.Compare))
	for _, due := range s.ix.ended.due {
		if s.ended.Get(due.Key).Last != nil {
			s.ix.orphans.push(due.At, due.Key)
		}
	}
	s.externals.Each(s.ix.addExternal)
}

// Expire processes the records that have expired or become due at the current log time. Each invocation does a bounded
// amount of work.
func (s *State) Expire(_ *core.Tx) {
	s.expireOrphans()
	s.expireEnded()
	s.ix.externals.Expire(s.env.Now, func(due core.Due[core.CallID]) bool { return s.externals.Remove(due.Key) })
}

// WantsTick reports whether log time must keep advancing, which is the case while there are live calls or tombstones of
// recently ended calls.
func (s *State) WantsTick() bool { return s.live.Len() > 0 || s.ended.Len() > 0 }

// Bounds returns the current usage of the capacity limits in this package, other than the limits on the number of
// configuration records.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{{Name: "external_call", Used: s.externals.Len(), Most: maxExternals}}
}
