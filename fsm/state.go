package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/certificates"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fonts"
	"tandem/fsm/fraud"
	"tandem/fsm/history"
	"tandem/fsm/invoices"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/rating"
	"tandem/fsm/stir"
	"tandem/fsm/table"
	"tandem/fsm/voicemail"
)

// State is the replicated state machine. Its exported fields are the domains, from the lowest to the highest.
//
// A method of a domain that changes records takes a [core.Tx], which only this package has. The methods of State and
// of its domains that take no Tx are queries, with these exceptions:
//
//   - [State.Apply], [State.Snapshot], [State.BeginGeneration], [State.CarryInvoice], [rates.State.InstallIndex] and
//     [fraud.State.LimitCallerWindows] need exclusive access to the state.
//   - The Connect methods are called only while the state is being created.
//   - [rates.State.Price], [rates.State.PriceAt], [rates.State.PlainPrice], [rates.State.PrepareSearch],
//     [rates.State.SearchAll], [ledger.State.SellingPrice] and [directory.State.RouteIndex] fill caches. Outside
//     Apply, they must be called on a copy that the domain's Reader method has made.
//
// Any number of goroutines may run queries at once. The Find methods return pointers to stored records, and most other
// queries return shallow copies. The caller must not modify a stored record or the slices in a copy.
type State struct {
	Members   *members.State
	Lists     *lists.State
	Stir      *stir.State
	Rates     *rates.State
	Ledger    *ledger.State
	Directory *directory.State
	DIDs      *dids.State
	Fraud     *fraud.State
	Cards     *cards.State
	Calls     *calls.State
	Voicemail *voicemail.State

	Certificates *certificates.State
	Checkout     *checkout.State
	IVR          *ivr.State
	Alarms       *alarms.State
	Exports      *exports.State
	Fonts        *fonts.State
	Invoices     *invoices.State
	Access       *access.State
	History      *history.State
	Rating       *rating.State

	env *core.Env
	tx  *core.Tx

	results     table.Table[resultKey, Result]
	keys        table.Table[string, adminResult]
	checkpoints []Checkpoint
	unfinished  *unfinishedCheckpoint
	comparing   bool   // a checkpoint was requested for this entry
	supported   uint16 // newest feature level of this program; not replicated

	jobs    []job
	current *core.Command // the command that is being carried out, for Features.Bug

	ix indexes
}

// indexes are derived from the tables. They are not part of a snapshot, so they must not depend on the order in which
// the records were written.
type indexes struct {
	keys   core.Schedule[string]
	keysOf map[string]*core.Schedule[string] // idempotency keys by token
}

// Config holds the settings that a state machine needs before its first log entry.
type Config struct {
	// Features says which feature levels this program supports. The cluster's state cannot be raised to a higher level.
	Features Features
	// Level is the feature level of the empty state. Zero selects the newest level. A replica of a cluster must start at
	// the oldest level instead, because the log says when the level rises.
	Level uint16
	// HashKey is the secret key with which records are hashed. It must be the same on all replicas and unknown outside
	// the cluster. A restored state uses the key from its snapshot.
	HashKey [16]byte
}

// New returns the state of a new cluster, which holds only the default fraud rules.
func New(cfg Config) *State {
	s := blank(cfg)
	s.env.Head.Level = cmp.Or(cfg.Level, s.supported)
	s.Fraud.AddDefaultRules(s.tx)
	s.reindex()
	return s
}

// blank returns a state without records.
func blank(cfg Config) *State {
	env := core.NewEnv(cfg.HashKey)
	s := &State{env: env, tx: core.NewTx(env), supported: cfg.Features.Newest()}
	s.Members, s.Lists = members.New(env), lists.New(env)
	s.Rates = rates.New(env, s.Lists)
	s.Stir = stir.New(env)
	s.Ledger = ledger.New(env, s.Rates)
	s.Directory = directory.New(env, s.Members, s.Lists, s.Rates, s.Ledger)
	s.DIDs = dids.New(env, s.Rates, s.Ledger, s.Directory)
	s.Fraud = fraud.New(env, s.Lists, s.Rates, s.Ledger, s.Directory)
	s.Calls = calls.New(env, s.Members, s.Lists, s.Rates, s.Ledger, s.Directory, s.Fraud, s.Stir, s.DIDs)
	s.Voicemail = voicemail.New(env, s.Calls, s.Ledger)
	s.Cards = cards.New(env, s.Ledger)
	s.IVR = ivr.New(env, s.Ledger, s.Directory, s.Cards, s.Calls)
	s.Alarms = alarms.New(env, s.Rates)
	s.Exports = exports.New(env, s.Members, s.Ledger, s.Alarms)
	s.Fonts = fonts.New(env)
	s.Invoices = invoices.New(env, s.Rates, s.Ledger, s.Exports, s.Fonts)
	s.Checkout = checkout.New(env, s.Ledger, s.Invoices)
	s.Certificates = certificates.New(env)
	s.Access = access.New(env, s.Rates, s.Ledger, s.Directory, s.Fraud, s.Calls)
	s.History = history.New(env, s.Ledger, s.Exports, s.Access)
	s.Rating = rating.New(env, s.Rates, s.Ledger, s.Calls, s.History)

	// To avoid import cycles, the packages of the state machine call each other through interfaces. Connect those
	// interfaces here.
	s.Members.Connect(s.Calls)
	s.Rates.Connect(s.Access)
	s.Ledger.Connect(s.Calls, s.Directory, s.DIDs, s.Fraud, s.Invoices)
	s.Directory.Connect(s.Calls, s.DIDs)
	s.Exports.Connect(s.History)
	s.DIDs.Connect(s.IVR)
	s.Calls.ConnectServices(s.IVR)
	s.Calls.ConnectRatings(s.Rating)

	s.results = table.Add(&s.env.Tables, table.Shape[resultKey, Result]{
		Kind: core.RecordResult, Key: (*resultKey).Fields, Value: (*Result).Fields,
		Order: func(a, b resultKey) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Seq, b.Seq)) },
	})
	s.keys = table.Add(&s.env.Tables, table.Shape[string, adminResult]{
		Kind: core.RecordAdminKey, Value: (*adminResult).Fields, Order: strings.Compare,
		Key: func(k *string, c *wire.Codec) { c.String(k, maxKey) },
	})
	s.jobs = s.scheduledJobs()
	if bug := cfg.Features.Bug; bug != nil {
		env.Tables.OnWrite = func() { bug(env.Index, env.Step, s.current) }
	}
	return s
}

// At returns the log time of the last entry.
func (s *State) At() core.Time { return s.env.Head.At }

// Index returns the Raft log index of the last entry that was applied.
func (s *State) Index() uint64 { return s.env.Index }

// Apply applies one committed log entry and returns its outputs. It is a pure function of the state, the index and the
// entry. The state takes ownership of the entry and of all memory that the entry refers to.
func (s *State) Apply(index uint64, e Entry) Applied { return s.ApplyOver(Applied{}, index, e) }

// ApplyOver is like [State.Apply], but overwrites the lists of an earlier output instead of allocating new lists.
func (s *State) ApplyOver(old Applied, index uint64, e Entry) Applied {
	s.env.Tables.Tidy()
	s.env.Index, s.env.Now = index, max(min(e.At, core.LatestTime), s.env.Head.At)
	s.env.Head.At = s.env.Now
	ends := endings(e.Commands)
	s.tx.Events, s.tx.Notices = slices.Grow(old.Events[:0], ends), s.tx.Notices[:0]
	s.Calls.CollectCDRs(s.tx, old.CDRs[:0])
	s.Calls.ExpectCDRs(s.tx, ends)
	s.Ledger.CollectTransfers(s.tx, old.Transfers[:0])
	s.suspendJobs(e.Skip)
	for _, j := range s.jobs {
		if s.startJob(j.name) {
			j.run(s.tx)
		}
	}
	results := slices.Grow(old.Results[:0], len(e.Commands))[:len(e.Commands)]
	for i := range e.Commands {
		results[i] = s.step(&e, i+1)
	}
	if s.startJob(hashJob) {
		s.advanceHash()
	}
	s.comparing, s.env.Step = false, core.Step{}
	return Applied{
		Index: index, At: s.env.Now, Results: results,
		CDRs: s.Calls.TakeCDRs(s.tx), Transfers: s.Ledger.TakeTransfers(s.tx), Changes: s.Access.TakeChanges(s.tx),
		Events: s.tx.Events,
	}
}

// Notices returns the events (notices) emitted by the most recently applied log entry. The slice is valid until the
// next call of Apply.
func (s *State) Notices() []core.Notice { return s.tx.Notices }

// job is work that Apply does before the commands of each entry.
type job struct {
	name string
	run  func(*core.Tx)
}

// hashJob names the step that hashes the state after the commands of an entry.
const hashJob = "hash"

// scheduledJobs returns the jobs that remove expired records and post recurring charges. Each does a limited amount of
// work per log entry. Code that reads a record checks the expiry time itself, so it does not matter which log entry
// removes an expired record.
func (s *State) scheduledJobs() []job {
	return []job{
		{"calls", s.Calls.Expire},
		{calls.SettlementJob, s.Calls.SettleDeferred},
		{calls.HangUpJob, s.Calls.ContinueHangUps},
		{"directory", s.Directory.Expire},
		{"keys", s.expireKeys},
		{"ledger", s.Ledger.Expire},
		{"invoices", s.Invoices.Expire},
		{"dids", s.DIDs.Expire},
		{"rates", s.Rates.Expire},
		{"lists", s.Lists.Expire},
		{"stir", s.Stir.Expire},
		{"checkout", s.Checkout.Expire},
		{"fraud", s.Fraud.Expire},
		{"ivr", s.IVR.Expire},
	}
}

func (s *State) expireKeys(*core.Tx) {
	s.ix.keys.Expire(s.env, s.env.Now.Add(-keyLifetime), func(due core.Due[string]) bool {
		n := s.keys.Len()
		s.forgetKey(due)
		return s.keys.Len() < n
	})
}

// WantsTick reports whether the state contains anything that expires or becomes due as log time passes. In that case,
// the leader proposes a [Tick] when no other command arrives (RULES.md, rule 2).
func (s *State) WantsTick() bool {
	return s.Calls.WantsTick() || s.Fraud.WantsTick() || s.Directory.WantsTick() || s.Ledger.WantsTick() || s.Rates.WantsTick() ||
		s.IVR.WantsTick() || s.DIDs.WantsTick() || s.Invoices.WantsTick()
}

// reindex builds the indexes of every part of the state (lists, rates, ledger and so on), the most basic parts first.
func (s *State) reindex() {
	s.env.Reindex(s.tx)
	s.Lists.Reindex(s.tx)
	s.Stir.Reindex(s.tx)
	s.Checkout.Reindex(s.tx)
	s.Rates.Reindex(s.tx)
	s.Ledger.Reindex(s.tx)
	s.Directory.Reindex(s.tx)
	s.DIDs.Reindex(s.tx)
	s.Fraud.Reindex(s.tx)
	s.Cards.Reindex(s.tx)
	s.Calls.Reindex(s.tx)
	s.IVR.Reindex(s.tx)
	s.Alarms.Reindex(s.tx)
	s.Invoices.Reindex(s.tx)
	s.Access.Reindex(s.tx)
	s.History.Reindex(s.tx)
	s.Rating.Reindex(s.tx)
	s.ix = indexes{keys: core.NewSchedule(strings.Compare), keysOf: map[string]*core.Schedule[string]{}}
	s.keys.Each(func(k string, r *adminResult) { s.ix.addKey(k, r.At) })
}

// verify checks loaded records only for faults that would make Apply panic. [Restore] makes no other checks on the
// records, so that a bug in a business rule cannot keep a cluster from starting.
func (s *State) verify() error {
	return errors.Join(
		s.env.Verify(), s.Members.Verify(), s.Lists.Verify(), s.Rates.Verify(), s.Ledger.Verify(), s.Directory.Verify(),
		s.DIDs.Verify(), s.Cards.Verify(), s.Calls.Verify(), s.Alarms.Verify(), s.Invoices.Verify(),
	)
}

// Check verifies the invariants that must hold after every entry. In each currency the balances sum to zero. An
// account's available money is negative only if the account may be overdrawn. Reservations and call counters match the
// live calls. Reseller hierarchies are valid, rates refer only to existing periods, and service addresses are served by
// members. The error wraps [core.ErrInvariant]. Check reads the whole state, so it is meant for tests and for restored
// copies.
func (s *State) Check() error {
	if err := errors.Join(s.verify(), s.env.Check()); err != nil {
		return fmt.Errorf("%w: %w", err, core.ErrInvariant)
	}
	return errors.Join(s.Members.Check(), s.Rates.Check(), s.Ledger.Check(), s.Calls.Check(), s.Invoices.Check(), s.Cards.Check())
}

// endings counts the EndCall commands. Each of them may write a CDR, so Apply uses the count to preallocate the slice
// of CDRs.
func endings(commands []core.Command) (n int) {
	for i := range commands {
		if _, ok := commands[i].Body.(*calls.EndCall); ok {
			n++
		}
	}
	return n
}
