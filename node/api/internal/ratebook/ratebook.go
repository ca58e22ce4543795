// Package ratebook does the work behind the API's operations on rate tables: imports, changes of single prices, and
// versions. It knows nothing about users, so a handler checks permissions before it calls a [Book].
package ratebook

import (
	"context"
	"time"

	"tandem/cluster/pace"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
	"tandem/node/data/cdr"
	"tandem/node/office/deck"
)

// Version returns a rate table with the rows of the given version. Version 0 selects the active version.
func (s Book) Version(id string, version uint64) (TableVersion, error) {
	if version == 0 {
		return s.TableVersionOf(id, func(t rates.RateTable) uint64 { return t.InForce(now()) })
	}
	var l TableVersion
	var found bool
	s.State.View(func(st *fsm.State) {
		l.Table, _ = st.Rates.RateTable(id)
		l.Rows, found = st.Rates.RateChunks(id, version)
		l.Index = st.Index()
	})
	if !found {
		return l, problem.NotFound("version %d of rate table %q", version, id).WithHint("tandem rate versions %s", id)
	}
	return l, nil
}

// Book gives access to the rate tables of a node. Its functions send commands on behalf of the API user that their ctx
// argument identifies.
type Book struct {
	State      interface{ View(func(*fsm.State)) }
	CDRs       *cdr.Store
	Background *pace.Background // paces the reading of rate decks; may be nil
	// Propose submits a command without further checks. Commit submits a command as an API user's change, which is
	// authorised and audited.
	Propose, Commit func(ctx context.Context, key string, body core.Body) (fsm.Result, error)
	// CommitWithRetry commits a command, and retries while the cluster is unavailable.
	CommitWithRetry func(ctx context.Context, key string, body core.Body) error

	// KnowsKey reports whether a command with an idempotency key has been committed.
	KnowsKey func(ctx context.Context, key string) bool
	// NoteUnchanged records that a request has found the rates as it asks, and so commits nothing.
	NoteUnchanged func(ctx context.Context)

	Now func() core.Time // returns the log time
	// A dry run commits nothing, and needs these functions instead. Permit rejects a command that the user may not send.
	// ReviewStop returns the argument of [rates.Reviewer.Run].
	Permit     func(ctx context.Context, body core.Body) error
	ReviewStop func(ctx context.Context) func() bool
}

// replacedAt returns the start of the first scheduled version that begins after the given time, or 0 if none does.
func replacedAt(t *rates.RateTable, after core.Time) core.Time {
	for _, p := range t.Pending {
		if p.From > max(after, now()) {
			return p.From
		}
	}
	return 0
}

// TableVersion is a rate table with the rows of one of its versions.
type TableVersion struct {
	Table rates.RateTable
	Rows  rates.RateChunks
	Index uint64
}

// TableVersionOf returns a rate table and the rows of one of its versions. The callback chooses the version.
func (s Book) TableVersionOf(id string, pick func(rates.RateTable) uint64) (l TableVersion, err error) {
	var found bool
	s.State.View(func(st *fsm.State) {
		l.Table, found = st.Rates.RateTable(id)
		l.Rows, _ = st.Rates.RateChunks(id, pick(l.Table))
		l.Index = st.Index()
	})
	if !found {
		return l, problem.NotFound("rate table %q", id).WithHint("tandem rate table list")
	}
	return l, nil
}

// TimeAt parses a time that an operator entered for a rate table, in the time zone of the table's calendar. It returns
// 0 for an empty text.
func (s Book) TimeAt(table, text string) (core.Time, error) {
	if text == "" {
		return 0, nil
	}
	for _, layout := range append(problem.LocalLayouts(), time.RFC3339) {
		switch t, err := time.Parse(layout, text); {
		case err != nil:
		case t.Year() > deck.LastYear:
			return 0, problem.BadField("from", text, "must not be later than the year %d", deck.LastYear)
		case layout == time.RFC3339:
			return core.Time(t.UnixMicro()), nil
		default:
			var zone core.Zone
			s.State.View(func(st *fsm.State) {
				t, _ := st.Rates.RateTable(table)
				zone = st.Rates.ZoneOf(t.Calendar)
			})
			return zone.Time(core.Time(t.UnixMicro())), nil
		}
	}
	return 0, problem.BadField("from", text, "%v", problem.ErrLocalTime)
}

func now() core.Time { return core.Time(time.Now().UnixMicro()) }
