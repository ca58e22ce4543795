package fsm

import (
	"tandem/billing"
	"tandem/fsm/fraud"
	"tandem/fsm/numtable"
	"tandem/fsm/route"
)

// Capacity limits of the state. When a limit is reached, either the command is rejected with [Full] or the oldest
// entries are dropped.
const (
	maxAccounts         = 2_000_000
	maxGateways         = 20_000
	maxRateTables       = 10_000
	maxRateRows         = 20_000_000 // across all tables and versions; about 2 GB
	maxLists            = 10_000
	maxListed           = 5_000_000 // numbers in all lists
	maxBlacklistEntries = 200_000
	maxTokens           = 10_000
	maxLiveCalls        = 200_000 // about 0.5 GB with dialogs and SDP
	maxResults          = 4_096   // per node; also the limit on its commands in flight
	maxEnded            = 100_000 // tombstones; beyond this, the oldest are dropped early
	maxOrphans          = 16_384  // ended calls with legs to notify; the oldest are dropped early
	maxKeys             = 10_000  // idempotency keys per token
	maxPending          = 8       // scheduled versions per rate table
	maxAbandoned        = 2       // unfinished imports per rate table; the oldest are dropped
	maxRateChanges      = 10_000  // individual changes per version; more require a new import
	expiriesPerEntry    = 256     // keeps cleanup from delaying a log entry for long
	mergesPerEntry      = 512     // records merged back from an upper table layer per log entry
)

// Config holds the settings that a state machine needs before its first log entry.
type Config struct {
	// Features limits the feature level that the state can be raised to.
	Features Features
	// HashKey is the key for the record hashes. It must be the same on all replicas and unknown to callers. A restored
	// state uses the key from its snapshot.
	HashKey [16]byte
}

// State is the replicated state machine. Only one goroutine may use it at a time. Other goroutines may read a [View] of
// it.
type State struct {
	head  header
	index uint64
	now   Time // log time of the entry being applied
	out   Applied

	supported uint16 // newest feature level of this program; not replicated

	letterheads     table[string, Letterhead]
	reportSchedules table[string, ReportSchedule]

	subscriptions table[string, Subscription]
	externals     table[CallID, external]

	accounts  table[string, Account]
	houses    table[houseKey, billing.Balance]
	mappings  table[string, MappingGateway]
	routings  table[string, RoutingGateway]
	prices    table[string, RateTable]
	versions  table[versionKey, rateVersion]
	chunks    table[chunkKey, rateChunk]
	payments  table[uint64, Payment]
	lists     table[string, NumberList]
	groups    table[string, NumberGroup]
	blacklist table[fraud.Key, BlacklistEntry]
	windows   table[fraud.Key, fraud.Window]
	meters    table[meterKey, meter]
	params    table[string, parameter]
	tokens    table[string, Token]
	sounds    table[string, Sound]
	members   table[NodeID, Member]
	calls     table[CallID, Call]
	ended     table[CallID, tombstone]
	results   table[resultKey, Result]
	keys      table[string, adminResult]
	addresses table[string, Address]
	packages  table[string, Package]
	purchases table[purchaseKey, Purchase]
	days      table[int32, Day]
	phones    table[string, Phone]
	bindings  table[bindingKey, Binding]
	changes   table[changeKey, rateChange]
	calendars table[string, Calendar]
	users     table[string, User]
	sinks     table[string, Sink]
	trail     table[uint64, Audited]
	revisions table[Subject, revision]

	gatewayGroups table[string, GatewayGroup]
	timeRules     table[string, TimeRule]
	exchangeRates table[string, ExchangeRate]
	fraudRules    table[string, FraudRule]
	networkLists  table[string, NetworkList]
	numberTables  table[string, NumberTable]
	numberChunks  table[chunkKey, numtable.Chunk]
	areas         table[string, Area]
	lookups       table[string, Lookup]
	sketch        table[uint32, fraud.SketchPage]
	activities    table[watchKey, fraud.Activity]
	incidents     table[watchKey, Incident]

	alarmTables

	tables []shelf // all tables, in snapshot order

	ix          indexes
	set         Params // parsed form of params
	rounding    billing.Rounding
	decision    decision // scratch space, like the fields that follow
	selection   route.Selection
	routing     routing
	notices     []Notice
	views       []*View // views that have not been released yet
	checkpoints []Checkpoint
	hasher      hasher
	comparing   bool // a checkpoint was requested for this entry
}

// header is the only record that is not in a table.
type header struct {
	HashKey   [16]byte
	At        Time // log time of the last entry
	Level     uint16
	CDRs      uint64 // sequence number of the last CDR
	Transfers uint64
	Link      Hash  // hash chain link of the last CDR
	Horizon   int32 // first UTC day whose records are still kept
	Forgotten Hash  // hash chain link of the last CDR before Horizon
	// Generations lists the generations after the first, oldest first. The slice is never modified in place.
	Generations []generation
	// Removals lists the removed nodes that may not rejoin, sorted by name. The slice is never modified in place.
	Removals []Removal
	Changes  uint64 // sequence number of the last change in the audit trail
	Calls    uint64 // total number of calls ever started
}

// shelf is the part of a table's interface that does not depend on its key and value types.
type shelf interface {
	freeze() frozenTable
	thaw()
	recycle()
	merge(steps int) int
	books
}

// books is the part of a table's interface that supports state hashing and snapshots.
type books interface {
	rehash(h *hasher, parts int)
	total(*hasher) sum128
	load(payload []byte) error
	number() recordKind
}

// houseKey identifies a house account, such as "house:cash", in one currency.
type houseKey struct{ Name, Currency string }

// The house accounts, which are the operator's own ledger accounts.
const (
	houseCash    = "house:cash"
	houseRevenue = "house:revenue"
	houseCost    = "house:cost"
	houseLoss    = "house:loss"
	houseTax     = "house:tax" // tax collected from customers, less tax owed to carriers
	houseGifts   = "house:gifts"
	houseArrears = "house:arrears" // advances for charges that customers could not pay
	houseIssued  = "house:issued"  // owes the package seconds that accounts hold
	houseUsed    = "house:used"    // receives the package seconds that calls have used
)

// resultKey identifies a command from a node's current incarnation.
type resultKey struct {
	Node NodeID
	Seq  uint64
}

// parameter is the stored value of a system parameter that overrides its default.
type parameter struct{ Value string }

// adminResult records the request and result of an administrative command under its idempotency key.
type adminResult struct {
	At     Time
	Body   Hash // hash of the encoded body
	Result Result
}

// tombstone records a call that ended or was rejected, so that a late or repeated command about the call has no effect.
type tombstone struct {
	At    Time // log time at which the call ended
	Code  Code // result of StartCall: OK or the rejection code
	CDR   uint64
	Fee   billing.Amount
	Final packed[CDR, *CDR] // latest CDR of an answered call; a late report may amend it
	Last  *Orphan           // immutable data for notifying the legs; nil if none need it
	Left  bool              // the owner has since died; Last names the failover target
}

// New returns the state of a new cluster, which holds only the default fraud rules.
func New(cfg Config) *State {
	s := blank(cfg)
	s.addDefaultFraudRules()
	s.reindex()
	return s
}

// blank returns a state without records.
func blank(cfg Config) *State {
	s := &State{head: header{HashKey: cfg.HashKey, Level: 1}, supported: cfg.Features.Newest()}
	s.hasher = newHasher(cfg.HashKey)
	s.build()
	s.reindex()
	return s
}

// At returns the log time of the last entry.
func (s *State) At() Time { return s.head.At }

// Index returns the index of the last entry.
func (s *State) Index() uint64 { return s.index }

// Level returns the active feature level.
func (s *State) Level() uint16 { return s.head.Level }

// Apply applies one committed log entry and returns its outputs. It is a pure function of the state, the index and the
// entry. The state takes ownership of the entry and of everything that the entry refers to.
func (s *State) Apply(index uint64, e Entry) Applied {
	s.tidy()
	s.index = index
	s.now = max(min(e.At, latestTime), s.head.At)
	s.head.At = s.now
	s.notices = s.notices[:0]
	s.out = Applied{Index: index, At: s.now, Results: make([]Result, 0, len(e.Commands))}
	if n := endings(e.Commands); n > 1 {
		s.out.CDRs, s.out.Events = make([]CDR, 0, n), make([]Event, 0, n)
	}
	s.expire()
	for i := range e.Commands {
		s.out.Results = append(s.out.Results, s.command(&e.Commands[i]))
	}
	if index%checkpointEvery == 0 || s.comparing {
		s.comparing = false
		s.checkpoint()
	} else if left := int(checkpointEvery - index%checkpointEvery); left < hashAhead {
		s.rehash(left + 1)
	}
	out := s.out
	s.out = Applied{}
	return out
}

// endings counts the EndCall commands, each of which may write a CDR. CDRs are large, so Apply preallocates their slice
// to avoid copying them as it grows.
func endings(commands []Command) (n int) {
	for i := range commands {
		if _, ok := commands[i].Body.(*EndCall); ok {
			n++
		}
	}
	return n
}

// latestTime is the end of the year 9999. Capping log time there keeps sums of times and durations from overflowing.
const latestTime Time = 253_402_300_799_999_999

// tidy forgets released views. Once no view is left, it merges a limited number of the changes that were stored
// separately for the views.
func (s *State) tidy() {
	for _, t := range s.tables {
		t.recycle()
	}
	if len(s.views) > 0 {
		live := s.views[:0]
		for _, v := range s.views {
			if !v.isReleased() {
				live = append(live, v)
			}
		}
		clear(s.views[len(live):])
		s.views = live
		if len(live) > 0 {
			return
		}
		for _, t := range s.tables {
			t.thaw()
		}
	}
	steps := mergesPerEntry
	for _, t := range s.tables {
		steps = t.merge(steps)
	}
}

// event emits an event for nodes to act on.
func (s *State) event(e Event) {
	s.out.Events = append(s.out.Events, e)
	if e.Kind == EventConfig || e.Kind == EventRates {
		s.routing.memo = quoteMemo{}
	}
}

// refuse returns the result of a rejected command.
func refuse(c Code, detail string) Result { return Result{Code: c, Detail: detail} }
