// Package calls owns the live calls and writes their CDRs. It admits and routes a call, reserves its money, and settles
// it. To do so, it combines other packages of the state machine, such as rates, ledger and directory.
//
// A call passes through [StartCall], [AnswerCall], any number of [ExtendCall] commands, and [EndCall]. [State] applies
// these commands and keeps the records. Its admission component decides whether to accept a new call, and its charger
// component handles the money. The package never parses SIP or SDP. It stores dialogs and media sessions as opaque
// bytes, which another node needs in order to take over a call.
//
// # The end of a call
//
// The first [EndCall] releases the call, and creates its record of the type ended. Later commands, such as [Report], add
// observations to that record. Package talk judges the record after each change, and the charger books the difference from the
// latest CDR. The record stays in the live call while the call is unsettled or transferred, and then in its tombstone.
//
// # Call control
//
//   - Each number that is dialled on an order (Originate, TransferCall) is a separate call without a caller's leg. It
//     is admitted, reserved for and settled like any other call.
//   - Two calls with one party each are bridged inside the relay of their common service address, so they move
//     together.
//   - The consequences of an answer are applied in the same log entry as the answer. For a callback, the second call is
//     opened. For a call transfer, the replaced party is released, and its call is settled if that party was the
//     callee.
//   - When one of two bridged calls ends, the other call is marked, and its owner ends it as of the same moment.
//
// # Phone services
//
//   - A forwarded call consists of two calls on one service address. The first call sends an INVITE to that address,
//     and the INVITE starts the second call. The state machine takes the second call's payer and numbers from the
//     record of the first call. Each call has its own checks, reservation and CDR, and fails over like any other call.
//   - Targets that ring at once are parallel candidates, like the contacts of a phone. Each is a second call with its
//     own reservation. [AnswerCall] accepts only the first of them, also across nested forwarding, and only while the
//     caller still waits. The owner hangs up on any other target that answers, and only its carrier's cost is booked.
//   - A random order of targets is derived from the call's ID, and is stored in the call's plan.
//   - A BYE from the transferring party during a transfer releases only that party.
//   - An attended transfer moves the second call to the service address of the first call, in the same log entry that
//     bridges the two calls. The moved party gets a re-INVITE (RULES.md, rule 16).
//   - A semi-attended transfer ends the ringing second call and starts a blind transfer to its number, in one log
//     entry.
//   - An INVITE with Replaces starts a call of its own. Its [AnswerCall] bridges it to the remaining party.
//
// # DIDs
//
// For a call that a carrier delivers to a DID, [StartCall] makes the DID's customer the payer, and records the DID's
// supplier as the carrier of every route. Reservations, limits and takeovers then work as for any call. If a second
// price applies, the switch starts a second call, as it does when a phone forwards a call.
package calls

import (
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/sounds"
	"tandem/fsm/stir"
	"tandem/fsm/table"
)

// These types of package cdrs also appear in the commands and in the record of a live call.
type (
	CDR        = cdrs.CDR
	Attempt    = cdrs.Attempt
	MediaStats = cdrs.MediaStats
	Outage     = cdrs.Outage
	Owner      = cdrs.Owner
	Porting    = cdrs.Porting
	Skip       = cdrs.Skip
)

// State holds the live calls, the calls that ended recently, and the sounds that can be played into calls.
type State struct {
	*domains
	admission admission
	charger   charger
	services  Services
	ratings   Ratings

	live      table.Table[core.CallID, Call]
	ended     table.Table[core.CallID, tombstone]
	openLegs  table.Table[LegID, openLeg]
	externals table.Table[core.CallID, external]
	sounds    table.Table[string, sounds.Sound]
	cdrs      []CDR // CDRs written by the log entry that is being applied
	freeCDR   *CDR  // memory for the next CDR, to which nothing else refers; may be nil

	imagined map[core.CallID]*Call // the simulated calls of a reader; see [State.Explore]

	hangUps    table.Table[string, hangUp]
	hangUpWork entryWork

	ix indexes
}

// indexes are derived from the tables. They are not part of a snapshot, so they must not depend on the order in which
// the records were written.
type indexes struct {
	live table.Table[core.CallID, Call] // the indexed table

	owned      core.CallSets[place]
	from, to   map[string]int           // live call count by source and by current destination, which may have been deleted
	paidBy     core.CallSets[string]    // live calls by paying customer or reseller
	devices    core.CallSets[deviceLeg] // live calls from and to the devices of phones
	reserved   phoneReservations
	surplus    map[string]*surplusIndex
	unfunded   map[string]core.CallSets[string] // calls that lack the money for another quota, by reseller and customer
	silent     core.CallSets[core.NodeID]
	waiting    core.CallSets[string] // unanswered calls by the last digits of their callee
	lastGrants map[string]int        // number of live calls that cannot be extended, by account
	pooled     map[string]int        // live call count by caller pool number
	carriers   carrierCounts
	dids       map[string]int                // number of incoming calls by DID
	watched    map[fraud.WatchKey]fraud.Load // live calls by fraud rule and account
	openLegs   core.Schedule[LegID]
	openLegsOf map[string]openLegTotal // by paying customer or reseller
	ended      sharedQueue
	orphans    sharedQueue // ended calls whose legs may still need to be notified
	externals  core.Schedule[core.CallID]

	unacknowledged map[core.CallID]struct{} // calls with FlagUnacknowledged

	emergencyFrom map[emergencySource]int // number of live emergency calls
	emergencyOf   map[string]int          // the same, by paying customer or reseller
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
	stir      *stir.State
	dids      *dids.State
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, m *members.State, l *lists.State, r *rates.State, books *ledger.State, d *directory.State, f *fraud.State, id *stir.State, n *dids.State) *State {
	s := new(State)
	s.link(&domains{env, m, l, r, books, d, f, id, n})
	s.live = table.Add(&s.env.Tables, table.Shape[core.CallID, Call]{
		Kind: core.RecordCall, Key: (*core.CallID).Fields, Value: (*Call).Fields, Order: core.CallID.Compare,
		CopyAhead: true, // a node failover changes all calls of the node
	})
	s.ended = table.Add(&s.env.Tables, table.Shape[core.CallID, tombstone]{
		Kind: core.RecordEnded, Key: (*core.CallID).Fields, Value: (*tombstone).Fields, Order: core.CallID.Compare,
	})
	s.externals = table.Add(&s.env.Tables, table.Shape[core.CallID, external]{
		Kind: core.RecordExternal, Key: (*core.CallID).Fields, Value: (*external).Fields, Order: core.CallID.Compare,
	})
	s.openLegs = table.Add(&s.env.Tables, table.Shape[LegID, openLeg]{
		Kind: core.RecordOpenLeg, Key: (*LegID).Fields, Value: (*openLeg).Fields, Order: LegID.compare,
	})
	s.sounds = sounds.NewTable(s.env)
	s.hangUps = table.Add(&s.env.Tables, table.Shape[string, hangUp]{
		Kind: core.RecordHangUp, Value: (*hangUp).Fields, Order: strings.Compare, Paged: true,
		Key: func(k *string, c *wire.Codec) { core.WireMemo(c, k) },
	})
	return s
}

// link connects the state to the packages that it depends on, and creates its admission and charger components.
func (s *State) link(d *domains) {
	s.domains = d
	s.charger = charger{domains: d, calls: s}
	s.admission = admission{domains: d, calls: s, charger: &s.charger}
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded. Package fraud must
// be reindexed first, because the live calls are added to its counters.
func (s *State) Reindex(tx *core.Tx) {
	s.ix = indexes{
		owned: core.CallSets[place]{}, silent: core.CallSets[core.NodeID]{}, unacknowledged: map[core.CallID]struct{}{},
		paidBy: core.CallSets[string]{}, surplus: map[string]*surplusIndex{}, unfunded: map[string]core.CallSets[string]{},
		lastGrants: map[string]int{}, pooled: map[string]int{}, watched: map[fraud.WatchKey]fraud.Load{},
		from: map[string]int{}, to: map[string]int{}, dids: map[string]int{}, carriers: carrierCounts{},
		ended: newSharedQueue(maxEnded), orphans: newSharedQueue(maxOrphans), devices: core.CallSets[deviceLeg]{}, live: s.live,
		waiting: core.CallSets[string]{}, reserved: phoneReservations{}, externals: core.NewSchedule(core.CallID.Compare),
		openLegs: core.NewSchedule(LegID.compare), openLegsOf: map[string]openLegTotal{},
		emergencyFrom: map[emergencySource]int{}, emergencyOf: map[string]int{},
	}
	s.live.Each(func(_ core.CallID, c *Call) {
		s.ix.add(c)
		s.ix.enter(c)
		s.ix.carriers.add(c.Candidates)
		s.watchStart(tx, c)
	})
	var ended []core.Due[core.CallID]
	s.ended.Each(func(id core.CallID, t *tombstone) {
		ended = append(ended, core.Due[core.CallID]{At: t.queued(), Key: id})
	})
	slices.SortFunc(ended, core.ByDue(core.CallID.Compare))
	for _, due := range ended {
		t := s.ended.Get(due.Key)
		if s.ix.ended.add(t.Branch, due.At, due.Key); t.Last != nil {
			s.ix.orphans.add(t.Branch, due.At, due.Key)
		}
	}
	s.openLegs.Each(s.ix.addOpenLeg)
	s.externals.Each(s.ix.addExternal)
}

// Expire processes the records that have expired or become due at the current log time. Each invocation does a bounded
// amount of work.
func (s *State) Expire(tx *core.Tx) {
	s.expireOpenLegs(tx)
	s.expireOrphans()
	s.expireEnded()
	s.ix.externals.Expire(s.env, s.env.Now, func(due core.Due[core.CallID]) bool { return s.externals.Remove(due.Key) })
}

// WantsTick reports whether the leader must keep writing log entries to advance the cluster clock, even without
// commands. This is needed while the state holds live calls or recently ended calls.
func (s *State) WantsTick() bool { return s.live.Len() > 0 || s.ended.Len() > 0 }

// Bounds returns each capacity limit of this package with its current usage. Limits on the number of configuration
// records are not included.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{
		{Name: "external_call", Used: s.externals.Len(), Most: maxExternals},
		{Name: "open_leg", Used: s.openLegs.Len(), Most: maxOpenLegs},
		s.emergencyBound(),
	}
}
