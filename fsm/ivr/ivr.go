// Package ivr owns the access numbers and voice menus, and serves the calls that the switch answers itself: menus,
// calling cards, callbacks and the echo test.
//
// It connects the engine of package menu to the calls, the cards and the ledger. The node that owns a call reports each
// key and each timeout with [Continue], and plays the prompts that the menu selects in response. The package makes no
// decision about a dialled number: the "calls" package admits and charges such a call like any other.
//
// The menu runs inside Apply, so it survives a node failover:
//
//   - Each input names the number of the dialogue's current state, so a repeated input counts once. An INFO gets its
//     200 only after that commit (TestEachMomentOfAMenu).
//   - The owner asks HTTP services and lookup servers before it proposes the input, which carries their answers.
//   - When a call that a menu has dialled ends, the caller returns to the menu in the same log entry.
//   - A card's money is in an ordinary prepaid account, so rule 3 of RULES.md covers it.
package ivr

import (
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/menu"
	"tandem/fsm/table"
)

// Limits on the number of records.
const (
	maxAccessNumbers = 10_000
	maxMenus         = 1000
	maxCounters      = 100_000
)

// countPeriod is the time window for the rate limits on wrong PIN entries and on callback calls.
const countPeriod = 10 * time.Minute

// State holds the access numbers, the menus, the callbacks that are about to be dialled, and the counters that limit
// PIN guessing and callbacks.
type State struct {
	env       *core.Env
	ledger    *ledger.State
	directory *directory.State
	cards     *cards.State
	calls     *calls.State

	numbers   table.Table[string, AccessNumber]
	menus     table.Table[string, menu.Menu]
	callbacks table.Table[string, callback] // by caller
	counters  table.Table[string, core.RateWindow]

	dueCallbacks, dueCounters core.Schedule[string] // derived from the tables
	callbackShares            core.Shares
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, books *ledger.State, d *directory.State, k *cards.State, c *calls.State) *State {
	s := &State{env: env, ledger: books, directory: d, cards: k, calls: c}
	s.menus = core.AddStore(env, core.RecordMenu, menu.Entity, core.StoreRules[menu.Menu]{
		Limit: maxMenus, ValidID: core.ValidName, Admit: s.admitMenu,
	})
	s.numbers = core.AddStore(env, core.RecordAccessNumber, AccessNumberEntity, core.StoreRules[AccessNumber]{
		Limit: maxAccessNumbers, ValidID: cards.ValidNumber, Admit: s.admitNumber,
	})
	s.callbacks = table.Add(&env.Tables, core.ByName(core.RecordCallback, (*callback).Fields))
	s.counters = table.Add(&env.Tables, table.Shape[string, core.RateWindow]{
		Kind: core.RecordAttempts, Order: strings.Compare, Key: func(k *string, c *wire.Codec) { core.WireRaw(c, k) },
		Value: func(w *core.RateWindow, c *wire.Codec) {
			wire.Int(c, &w.Start)
			c.U32(&w.Calls)
		},
	})
	return s
}

func (s *State) admitMenu(_ *core.Tx, m, _ *menu.Menu) core.Outcome {
	if err := m.Check(); err != nil {
		return core.Invalidf("steps", "%v", err)
	}
	return s.checkPayer("account", m.Account)
}

// checkPayer returns an error if a setting names a paying account that is not a customer account.
func (s *State) checkPayer(setting, account string) core.Outcome {
	if a := s.ledger.FindAccount(account); a != nil && a.Type != ledger.Customer {
		return core.Invalidf(setting, "%q is not a customer account", account)
	}
	return core.Outcome{}
}

// Reindex builds the schedules from the tables. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.dueCallbacks, s.dueCounters = core.NewSchedule(strings.Compare), core.NewSchedule(strings.Compare)
	s.callbackShares = core.Shares{}
	s.callbacks.Each(func(caller string, c *callback) {
		s.dueCallbacks.Add(c.Due, caller)
		s.callbackShares.Add(c.Branch, 1)
	})
	s.counters.Each(func(key string, w *core.RateWindow) { s.dueCounters.Add(w.Start, key) })
}

// Expire dials the callbacks that are due and removes old counters. Each invocation does a bounded amount of work.
func (s *State) Expire(tx *core.Tx) {
	s.dueCallbacks.Expire(s.env, s.env.Now, func(due core.Due[string]) bool {
		s.callBack(tx, due.Key)
		return true
	})
	s.dueCounters.Expire(s.env, s.env.Now.Add(-countPeriod), func(due core.Due[string]) bool {
		w := s.counters.Get(due.Key)
		return w != nil && w.Start == due.At && s.counters.Remove(due.Key)
	})
}

// WantsTick reports whether log time must keep advancing, which is the case while a callback waits to be dialled.
func (s *State) WantsTick() bool { return s.callbacks.Len() > 0 }

// Bounds reports the usage of this package's three capacity limits: wrong PINs in the whole cluster, stored rate limit
// counters, and waiting callbacks.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{
		{Name: "wrong_pin", Used: int(min(s.counted(wrongAnywhere), maxWrongAnywhere)), Most: maxWrongAnywhere},
		{Name: "ivr_counter", Used: s.counters.Len(), Most: maxCounters},
		{Name: "waiting_callback", Used: s.callbacks.Len(), Most: maxCallbacks},
	}
}

// counted returns the value of a counter of wrong PINs or callbacks. It returns 0 if the counter's period has ended.
func (s *State) counted(key string) uint32 {
	if w := s.counters.Get(key); w != nil && s.env.Now.Sub(w.Start) < countPeriod {
		return w.Calls
	}
	return 0
}

// count adds one to a counter.
func (s *State) count(key string) {
	before, _ := table.Copy(s.counters, key)
	w := before.After(s.env.Now, countPeriod)
	if s.counters.Put(key, w); w.Calls == 1 {
		s.dueCounters.Add(w.Start, key)
	}
}

// CardOf implements [calls.Services].
func (s *State) CardOf(account string) *cards.Card { return s.cards.OfAccount(account) }
