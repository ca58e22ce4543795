package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/fsm/table"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/office/deck"
)

const (
	// chunkEvery spreads the chunks of a million rows over ten seconds, so that they leave the log
	// and the processors to calls.
	chunkEvery = 10 * time.Millisecond
	// maxImport bounds a file: about two million rows; they are in memory while they are read.
	maxImport = 128 << 20
	// fewCodes is the size below which a single code is more than a fifth of a table.
	fewCodes = 5
)

type importRates struct {
	Named
	Keyed
	Mode   string `query:"mode" enum:"replace,update,close" default:"replace" doc:"What becomes of codes that the file does not name: replace: they lose their price; update: they keep it; close: they keep it, and those that it names lose theirs"`
	From   string `query:"from" maxLength:"40" doc:"When all of it comes into force: a day, or a day and a time, where the table's calendar is, or RFC 3339; absent: now, or at the dates of the rows"`
	DryRun bool   `query:"dry_run" doc:"Only say what would change, or what is wrong"`
	Accept bool   `query:"accept" doc:"Also when more than a fifth of the codes would lose their price"`
	Memo   string `query:"memo" maxLength:"200" doc:"Where the file came from"`
	Layout string `query:"layout" maxLength:"2000" doc:"JSON as the table's deck, in its place"`
}

// importRates brings a price list into a table: chunks of a new version, which nothing
// uses, then its activation.
//
// Its commands carry keys that follow from the request's, so a retry gets the
// answers of the first time, also when that broke off. The version is the log
// index of the first command, an empty one: it is the same at each retry, and
// grows.
func (s ratesAPI) importRates(ctx context.Context, in *importRates) (*object[client.Import], error) {
	if !in.DryRun {
		if err := needKey(in.Key); err != nil {
			return nil, err
		}
	}
	// A dry run needs the same right: it shows the traffic of everybody who buys by the table.
	if err := s.mayImport(ctx, in.ID); err != nil {
		return nil, err
	}
	from, err := s.timeAt(in.ID, in.From)
	if err != nil {
		return nil, err
	}
	d, err := s.readDeck(ctx, in)
	if err != nil {
		return nil, err
	}
	version := uint64(0)
	if !in.DryRun {
		begun, err := s.propose(ctx, in.Key, &fsm.Tick{})
		if err != nil {
			return nil, err
		}
		version = begun.Index
	}
	start := max(now(), from)
	old, err := s.baseOf(in, max(start, d.Begins.Time()), start, version)
	if err != nil {
		return nil, err
	}
	rows, out, lost := deck.Merge(old.rows.From(""), d, deck.Mode(in.Mode), core.InstantOf(max(now(), old.begins)), core.InstantOf(start))
	if had := out.Removed + out.Raised + out.Lowered + out.Altered + out.Unchanged; had >= fewCodes && 5*out.Removed > had && !in.Accept && !in.DryRun && !old.done {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%d codes of rate table %q would lose their price, more than a fifth of all: nothing was changed", out.Removed, in.ID).
			WithHint("look at it with --dry-run; repeat with --yes if it is meant, or with --mode update to keep them")
	}
	out.Called = s.called(ctx, in.ID, lost)
	out.Table, out.DryRun, out.Previous = in.ID, in.DryRun, old.rows.Version
	out.Pending, out.Until = old.begins != 0, view.Time(replacedAt(&old.table, old.begins))
	if start == from {
		out.From = view.Time(from)
	}
	if !in.DryRun && old.needsVersion(in, &out) {
		r, err := s.importVersion(ctx, in, &rates.ActivateRates{
			Table: in.ID, Version: version, Rows: uint32(out.Rows), From: old.begins, Since: version, Memo: in.Memo,
		}, rows, old.done)
		if err != nil {
			return nil, err
		}
		out.Version, out.Index = version, r.Index
	}
	return &object[client.Import]{Index: max(out.Index, old.index), Body: out}, nil
}

// importBase is the version that an import changes.
type importBase struct {
	priceList
	begins core.Time // of the version that comes of it; 0: at once
	done   bool      // the import has made that version already, and this is a retry
}

// needsVersion reports whether an import makes a version. The same file once more must not push out
// the one that a rollback returns to. But a whole list takes single changes in, and one to come
// takes back those that are made until then.
func (b *importBase) needsVersion(in *importRates, out *client.Import) bool {
	if b.done || out.Added+out.Removed+out.Raised+out.Lowered+out.Altered > 0 {
		return true
	}
	scheduled := slices.ContainsFunc(b.table.Pending, func(p rates.PendingRates) bool { return p.From == b.begins })
	return in.Mode == string(deck.Replace) && (b.rows.Changed() || b.begins != 0 && !scheduled)
}

// baseOf finds what an import changes. A whole price list with a start to come becomes a version that
// begins then. Anything else becomes dated rows in the version that is in force at its first date: as
// a version to come it would take back whatever else is changed until then.
func (s ratesAPI) baseOf(in *importRates, first, start core.Time, version uint64) (b importBase, err error) {
	amends := in.Mode != string(deck.Replace) || start <= now()
	b.priceList, err = s.priceListOf(in.ID, func(t rates.RateTable) uint64 {
		if b.done = version != 0 && t.Activated(version); t.Active == version {
			t.Active = t.Previous
		}
		if amends {
			for _, p := range t.Pending {
				if p.From <= first && p.From > now() {
					b.begins = p.From
				}
			}
			return t.InForce(first)
		}
		b.begins = start
		t.Pending = slices.DeleteFunc(slices.Clone(t.Pending), func(p rates.PendingRates) bool { return p.Version == version })
		return t.InForce(start)
	})
	return b, err
}

// replacedAt returns when the first version to come begins after a time, or 0.
func replacedAt(t *rates.RateTable, after core.Time) core.Time {
	for _, p := range t.Pending {
		if p.From > max(after, now()) {
			return p.From
		}
	}
	return 0
}

// mayImport asks ahead what Apply decides at the activation, since chunks have no author.
func (s ratesAPI) mayImport(ctx context.Context, table string) error {
	var r fsm.Result
	s.cfg.State.View(func(st *fsm.State) { r = st.AgentMay(confinedTo(ctx), &rates.ActivateRates{Table: table}) })
	if r.Code != core.OK {
		return problem.FromResult(r)
	}
	return nil
}

const (
	calledFor    = 7 * 24 * time.Hour
	calledPages  = 20 // of a thousand answered calls that are looked at, the newest ones
	calledListed = 50
)

// called returns those of some codes of a table that priced calls in the last days, the
// most used first. It is advice: what cannot be found out is left out.
func (s ratesAPI) called(ctx context.Context, tableID string, codes []string) []client.CodeCalls {
	found := []client.CodeCalls{}
	if len(codes) == 0 {
		return found
	}
	calls, vendors := map[string]int{}, map[string]bool{}
	s.cfg.State.View(func(st *fsm.State) {
		for after := ""; ; {
			list := st.Ledger.Accounts(after, table.MaxPage)
			for i := range list {
				if list[i].Type == ledger.Vendor && list[i].RateTable == tableID {
					vendors[list[i].ID] = true
				}
			}
			if len(list) < table.MaxPage {
				return
			}
			after = list[len(list)-1].ID
		}
	})
	q := cdr.Query{From: now().Add(-calledFor), Answered: true, Limit: cdr.MaxLimit}
	for range calledPages {
		page, err := s.cfg.CDRs.Search(ctx, q)
		if err != nil {
			break
		}
		for i := range page.CDRs {
			switch r := &page.CDRs[i]; {
			case r.RateTable == tableID:
				calls[r.RatePrefix]++
			case vendors[r.Vendor]:
				calls[r.CostPrefix]++
			}
		}
		if q.Before, q.Day = page.Next, page.Day; page.Next == 0 {
			break
		}
	}
	for _, code := range codes {
		if n := calls[code]; n > 0 {
			found = append(found, client.CodeCalls{Prefix: code, Calls: n})
		}
	}
	slices.SortStableFunc(found, func(a, b client.CodeCalls) int { return b.Calls - a.Calls })
	return found[:min(len(found), calledListed)]
}

// readDeck reads the file as the table's layout says. Wrong rows are refused all
// together.
func (s ratesAPI) readDeck(ctx context.Context, in *importRates) (*deck.Deck, error) {
	o := deck.Options{Now: now(), Dated: in.From != "", MaxRows: maxRowsFor(ctx), CodesOnly: in.Mode == string(deck.Close)}
	var t rates.RateTable
	var found bool
	s.cfg.State.View(func(st *fsm.State) {
		if t, found = st.Rates.RateTable(in.ID); found {
			o.Zone = st.Rates.ZoneOf(t.Calendar)
		}
	})
	if !found {
		return nil, problem.NotFound("rate table %q", in.ID).WithHint("tandem rate table list")
	}
	layout := t.Layout
	if in.Layout != "" {
		layout = in.Layout
	}
	if layout != "" {
		if err := json.Unmarshal([]byte(layout), &o.Layout); err != nil {
			return nil, problem.BadField("query.layout", in.Layout, "%v", err)
		}
	}
	file, err := uploaded(ctx, maxImport)
	if err != nil {
		return nil, err
	}
	d, err := deck.Read(file, o)
	switch {
	case err != nil:
		return nil, unreadable(err, "tandem help rates says how a layout is set")
	case d.Wrong > 0:
		return nil, wrongRows(d)
	case d.Reading.Currency != "" && d.Reading.Currency != t.Currency:
		return nil, problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "the file has prices in %s, rate table %q in %s (nothing was changed)", d.Reading.Currency, in.ID, t.Currency).
			WithHint("import it into a table of that currency")
	}
	return d, nil
}

// wrongRows is the problem that names each wrong row with its column and the reason.
func wrongRows(d *deck.Deck) error {
	p := problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%d of %d rows wrong (nothing was changed)", d.Wrong, max(d.Total, d.Wrong))
	if d.Total == 0 {
		p.Detail = fmt.Sprintf("row %d: %s (nothing was changed)", d.Problems[0].Row, d.Problems[0].Message)
	}
	for _, e := range d.Problems {
		where := fmt.Sprintf("row %d", e.Row)
		if e.Column != "" {
			where += " column " + e.Column
		}
		p.Errors = append(p.Errors, client.FieldError{Location: where, Message: e.Message, Value: e.Value, Row: e.Row, Column: e.Column})
	}
	return p.WithHint("correct them and import again; --dry-run shows what would change")
}

// priceList is a rate table with the rows of one of its versions.
type priceList struct {
	table rates.RateTable
	rows  rates.RateChunks
	index uint64
}

// priceListOf returns a rate table with the rows of the version that is picked from it.
func (s ratesAPI) priceListOf(id string, pick func(rates.RateTable) uint64) (l priceList, err error) {
	var found bool
	s.cfg.State.View(func(st *fsm.State) {
		l.table, found = st.Rates.RateTable(id)
		l.rows, _ = st.Rates.RateChunks(id, pick(l.table))
		l.index = st.Index()
	})
	if !found {
		return l, problem.NotFound("rate table %q", id).WithHint("tandem rate table list")
	}
	return l, nil
}

// importVersion sends the chunks of a version and activates it. One that has come
// before is only activated, which gets the first answer.
func (s ratesAPI) importVersion(ctx context.Context, in *importRates, last *rates.ActivateRates, rows []rates.PackedRates, done bool) (fsm.Result, error) {
	if done && !s.same(last, rows) {
		return fsm.Result{}, problem.FromResult(fsm.Result{Code: core.KeyReused, Detail: "the key was used for another price list"})
	}
	pace := time.NewTicker(chunkEvery)
	defer pace.Stop()
	for i := 0; i < len(rows) && !done; i++ {
		chunk := &rates.ImportRates{Table: in.ID, Version: last.Version, Chunk: uint32(i), Rows: rows[i]}
		key := "" // a thousand keys would push out those of the token's payments
		if i == 0 {
			key = in.Key + "/0"
		}
		err := s.insist(ctx, key, chunk)
		if err == nil && i == 0 && !s.hasVersion(in.ID, last.Version) {
			// The key returned the result of an earlier attempt, whose version has been discarded since.
			err = s.insist(ctx, "", chunk)
		}
		if err != nil {
			return fsm.Result{}, err
		}
		<-pace.C
	}
	if len(rows) == 0 {
		return fsm.Result{}, problem.New(http.StatusConflict, client.CodeConflict, "rate table %q would have no rates: nothing was changed", in.ID).
			WithHint("tandem rate table rm %s", in.ID)
	}
	return s.commit(ctx, in.Key+"/activate", last)
}

// hasVersion reports whether this node's replica holds a version of a rate table, complete or not.
func (s ratesAPI) hasVersion(id string, version uint64) (found bool) {
	s.cfg.State.View(func(st *fsm.State) { _, found = st.Rates.RateChunks(id, version) })
	return found
}

const (
	chunkTries = 10
	chunkPause = time.Second
)

// insist proposes a chunk until it is committed or refused: an import of a minute outlives
// an election, and a chunk that comes twice counts once.
func (s *server) insist(ctx context.Context, key string, body core.Body) error {
	for try := 1; ; try++ {
		_, err := s.propose(ctx, key, body)
		var p *problem.Error
		if err == nil || try == chunkTries || !errors.As(err, &p) || p.Status != http.StatusServiceUnavailable {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(chunkPause):
		}
	}
}

// same reports whether a version has just these rows.
func (s ratesAPI) same(v *rates.ActivateRates, rows []rates.PackedRates) bool {
	var c rates.RateChunks
	s.cfg.State.View(func(st *fsm.State) { c, _ = st.Rates.RateChunks(v.Table, v.Version) })
	return c.Has(rows)
}

// timeAt reads a time as operators give it for a rate table: where its calendar is. It
// is 0 for none.
func (s ratesAPI) timeAt(table, text string) (core.Time, error) {
	if text == "" {
		return 0, nil
	}
	for _, layout := range append(localLayouts(), time.RFC3339) {
		switch t, err := time.Parse(layout, text); {
		case err != nil:
		case t.Year() > deck.LastYear:
			return 0, problem.BadField("from", text, "prices have dates up to %d", deck.LastYear)
		case layout == time.RFC3339:
			return core.Time(t.UnixMicro()), nil
		default:
			var zone core.Zone
			s.cfg.State.View(func(st *fsm.State) {
				t, _ := st.Rates.RateTable(table)
				zone = st.Rates.ZoneOf(t.Calendar)
			})
			return zone.Time(core.Time(t.UnixMicro())), nil
		}
	}
	return 0, problem.BadField("from", text, "%v", errLocalTime)
}

func localLayouts() []string {
	return []string{time.DateOnly, "2006-01-02 15:04", "2006-01-02T15:04", time.DateTime}
}

var errLocalTime = errors.New("want a day such as 2027-01-04, a day and a time such as 2027-01-04 06:00, or RFC 3339")
