package ratebook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"tandem/cluster/pace"
	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/sheet"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/office/deck"
)

// An import may remove at most 20% of a rate table's prefixes. Tables with fewer than fewCodes prefixes are exempt,
// because removing a single prefix would already exceed that limit.
const fewCodes = 5

// ImportQuery holds the query parameters of an import.
type ImportQuery struct {
	Mode   string `query:"mode" enum:"replace,update,close" default:"replace" doc:"replace removes the prefixes that are not in the file. update keeps them, and also the terms for which the file has no column. close removes only the prefixes that are in the file"`
	From   string `query:"from" maxLength:"40" doc:"When the whole import takes effect. A date, or a date and time, in the time zone of the table's calendar, or an RFC 3339 time; default: now, or the dates in the rows"`
	DryRun bool   `query:"dry_run" doc:"Report the changes without importing anything. A dry run fails if the import would fail; the error then has the changes in its field preview, if the file could be read"`
	Accept bool   `query:"accept" doc:"Import the deck even if more than a fifth of the prefixes would lose their price. In a file without a header row, also ignore the columns that layout does not mention"`
	Memo   string `query:"memo" maxLength:"200" doc:"Where the file came from"`
	Layout string `query:"layout" maxLength:"8000" doc:"How to read the file's columns and notes, as JSON in the format of the table's import profile. A successful import saves it in the profile"`
	Once   bool   `query:"once" doc:"Neither use nor change the table's import profile"`
}

// Import is a request to import a rate deck.
type Import struct {
	ImportQuery
	ID      string // the rate table
	Key     string // idempotency key of the request
	MaxRows int
	File    func() ([]byte, error) // receives the deck, after the rest of the request has been checked
}

// Import imports a rate deck into a rate table. It uploads a new, inactive version in chunks and then activates that
// version. It returns a summary of the import and the Raft log index at which the summary is valid.
//
// A request can be retried safely, even after an interruption, because each command's idempotency key is derived from
// the request's key. Import first commits an empty command and uses its log index as the version number. A retry
// therefore gets the same version number, and a new import gets a higher one.
//
// A dry run takes the same steps, but sends its commands to a private copy of the rate table.
func (s Book) Import(ctx context.Context, in *Import) (none client.Import, _ uint64, _ error) {
	if err := schema.CheckText(in.Memo); err != nil { // Apply would reject it only after all rows have been sent
		return none, 0, problem.BadField("query.memo", "", "%v", err)
	}
	from, err := s.TimeAt(in.ID, in.From)
	if err != nil {
		return none, 0, err
	}
	d, profile, err := s.readDeck(in)
	if err != nil {
		return none, 0, err
	}
	if d.Amends && in.Mode == string(deck.Replace) {
		in.Mode = string(deck.Update)
	}
	if in.DryRun {
		s = s.trial(in.ID)
	}
	begun, err := s.Propose(ctx, in.Key, &fsm.Tick{})
	if err != nil {
		return none, 0, err
	}
	start := max(now(), from)
	p := plan{version: begun.Index, profile: profile, first: max(start, d.Begins.Time())}
	if p.old, err = s.baseOf(in, p.first, start, p.version); err != nil {
		return none, 0, err
	}
	var lost []string
	p.rows, p.out, lost = deck.Merge(p.old.Rows.Prices().From(""), d, deck.Mode(in.Mode), core.InstantOf(max(now(), p.old.begins)), core.InstantOf(start))
	if p.groups, err = groupsOf(&p.out, p.first > max(now(), p.old.begins)); err != nil {
		return none, 0, err
	}
	s.preview(ctx, in, &p, lost)
	if ends := p.old.Table.NoticeEnds(now()); in.DryRun && p.old.Table.NoticeDays > 0 && ends > start {
		p.out.NoticeEnds = view.Time(ends)
	}
	if start == from {
		p.out.From = view.Time(from)
	}
	if !in.DryRun {
		index, err := s.store(ctx, in, &p)
		return p.out, index, err
	}
	would := p.out
	_, err = s.store(ctx, in, &p)
	if refusal, ok := errors.AsType[*problem.Error](err); ok {
		refusal.Preview = &would
	}
	return would, p.old.Index, err
}

// plan is an import whose deck has been merged with the table.
type plan struct {
	old     importBase
	version uint64
	first   core.Time // when the first of the deck's rows takes effect
	rows    []rates.PackedRates
	groups  rates.Groups
	profile *fsm.Put // saves the import profile; nil if it does not change
	out     client.Import
}

// store commits the new version of a rate table, if one is needed, and its import profile. It returns the log index at
// which the summary in p.out is valid.
func (s Book) store(ctx context.Context, in *Import, p *plan) (uint64, error) {
	out, old := &p.out, &p.old
	if had := out.Removed + out.Raised + out.Lowered + out.Altered + out.Unchanged; had >= fewCodes && 5*out.Removed > had && !in.Accept && !old.done {
		return 0, problem.New(http.StatusConflict, client.CodeConflict, "the import would remove %d prefixes from "+
			"rate table %q, which is more than a fifth of its prefixes (nothing was changed)", out.Removed, in.ID).
			WithHint("preview the import (--dry-run) and then confirm it (--yes), or keep the prefixes that are not in the file (--mode update)")
	}
	if old.needsVersion(in, out) {
		if err := s.KeepsLocks(in.ID, 0); err != nil && !old.done {
			return 0, err
		}
		r, err := s.importVersion(ctx, in, &rates.ActivateRates{
			Table: in.ID, Version: p.version, Rows: uint32(out.Rows), From: old.begins, Since: p.version, Memo: in.Memo,
		}, p.rows, p.groups, old.done)
		if err != nil {
			return 0, err
		}
		out.Version, out.Index = p.version, r.Index
	}
	if out.Saved = p.profile != nil; out.Saved {
		r, err := s.Commit(ctx, in.Key+"/profile", p.profile)
		return r.Index, err
	}
	if out.Version == 0 && !in.DryRun {
		s.NoteUnchanged(ctx)
	}
	return max(out.Index, old.Index), nil
}

// groupsOf returns the origin groups of an import's new version. The argument later is true if all of the deck's rows take
// effect after the version does. A group cannot change in that case, because groups have no dates of their own.
func groupsOf(out *client.Import, later bool) (groups rates.Groups, _ error) {
	if later && len(out.Regrouped) > 0 {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "the file changes the caller prefixes of origin group %q, "+
			"but its prices take effect later (nothing was changed)", out.Regrouped[0]).
			WithHint("import a full rate deck and give its effective date (--from), so that the groups and the prices change together")
	}
	for _, g := range out.Groups {
		groups = append(groups, rates.Group(g))
	}
	if err := groups.CheckSize(); err != nil {
		return nil, problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v (nothing was changed)", err)
	}
	return groups, nil
}

// importBase is the rate table version that an import starts from.
type importBase struct {
	TableVersion
	begins core.Time // start time of the resulting version; 0 means immediately
	done   bool      // this is a retry, and an earlier attempt has already created the version
}

// needsVersion reports whether an import must create a new version of the rate table. Normally it must do so only if a
// rate changes. A full rate deck also needs a new version if rates were edited individually since the last import, or
// if the deck takes effect in the future.
func (b *importBase) needsVersion(in *Import, out *client.Import) bool {
	if b.done || out.Added+out.Removed+out.Raised+out.Lowered+out.Altered > 0 {
		return true
	}
	scheduled := slices.ContainsFunc(b.Table.Pending, func(p rates.PendingRates) bool { return p.From == b.begins })
	return in.Mode == string(deck.Replace) && (b.Rows.Changed() || b.begins != 0 && !scheduled)
}

// baseOf finds the rate table version that an import starts from. A full rate deck with a future start date becomes a
// new version, scheduled for that date. Any other import adds rows with effective dates to the version that is in force
// on the earliest of these dates. Scheduling a new version instead would undo all changes made between the import and
// that date.
func (s Book) baseOf(in *Import, first, start core.Time, version uint64) (b importBase, err error) {
	amends := in.Mode != string(deck.Replace) || start <= now()
	b.TableVersion, err = s.TableVersionOf(in.ID, func(t rates.RateTable) uint64 {
		b.done = t.Activated(version)
		if t.Active == version {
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

const (
	calledFor    = 7 * 24 * time.Hour
	calledSample = 20_000 // the number of answered calls that are read, newest first
	calledListed = 50
)

// called looks up which of the given prefixes had calls in recent days. It returns those prefixes, starting with the
// one that had the most calls. The result is only advisory, so an error just makes it partial.
func (s Book) called(ctx context.Context, tableID string, codes []string) (found []client.PrefixCalls, partial bool) {
	found = []client.PrefixCalls{}
	if len(codes) == 0 {
		return found, false
	}
	calls := map[string]int{}
	pricedByTable := func(carrier string) (yes bool) {
		s.State.View(func(st *fsm.State) {
			a := st.Ledger.FindAccount(carrier)
			yes = a != nil && a.Type == ledger.Carrier && a.RateTable == tableID
		})
		return yes
	}
	read := 0
	err := s.CDRs.Scan(ctx, cdr.Query{From: now().Add(-calledFor), Answered: true, Progress: cdr.Progress(ctx)}, func(r *cdrs.CDR) error {
		switch {
		case r.RateTable == tableID:
			calls[r.RatePrefix]++
		case pricedByTable(r.Carrier):
			calls[r.CostPrefix]++
		}
		if read++; read == calledSample {
			return cdr.ErrStop
		}
		return nil
	})
	for _, code := range codes {
		if n := calls[code]; n > 0 {
			found = append(found, client.PrefixCalls{Prefix: code, Calls: n})
		}
	}
	slices.SortStableFunc(found, func(a, b client.PrefixCalls) int { return b.Calls - a.Calls })
	return found[:min(len(found), calledListed)], err != nil
}

// readDeck reads the uploaded file using the table's import profile and the layout choices in the request. If those
// choices add something to the profile, it also returns the command that saves the profile.
func (s Book) readDeck(in *Import) (*deck.Deck, *fsm.Put, error) {
	o := deck.Options{Dated: in.From != "", MaxRows: in.MaxRows, CodesOnly: in.Mode == string(deck.Close), Yield: s.Background.Task()}
	var t rates.RateTable
	var found bool
	s.State.View(func(st *fsm.State) {
		if t, found = st.Rates.RateTable(in.ID); found {
			o.Zone, o.Groups, o.Locks = st.Rates.ZoneOf(t.Calendar), st.Rates.Groups(in.ID), st.Rates.HandLocks(in.ID)
		}
	})
	if !found {
		return nil, nil, problem.NotFound("rate table %q", in.ID).WithHint("tandem rate table list")
	}
	var err error
	if !in.Once {
		o.Profile, err = sheet.LayoutOf("deck", t.Layout)
	}
	if err == nil {
		o.Answers, err = sheet.LayoutOf("query.layout", in.Layout)
	}
	if err != nil {
		return nil, nil, err
	}
	o.IgnoreUnmapped = in.Accept && len(o.Answers.Columns) > 0
	file, err := in.File()
	if err != nil {
		return nil, nil, err
	}
	d, err := deck.Read(file, o)
	switch {
	case err != nil:
		return nil, nil, sheet.Unreadable(err, "correct the file, or your answers about its columns and format, and import it again")
	case d.Wrong > 0:
		return nil, nil, sheet.WrongRows(d)
	case d.Reading.Currency != "" && d.Reading.Currency != t.Currency:
		return nil, nil, problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "the file has prices in %s, "+
			"but rate table %q is in %s (nothing was changed)", d.Reading.Currency, in.ID, t.Currency).
			WithHint("import the file into a rate table with the same currency")
	case in.Once || in.Layout == "":
		return d, nil, nil
	}
	if !s.SavesEncodings() {
		d.Profile.Encoding = ""
	}
	save, err := profileChange(t, o.Profile, d.Profile)
	return d, save, err
}

// SavesEncodings reports whether all nodes can read an import profile that names an encoding.
func (s Book) SavesEncodings() (yes bool) {
	s.State.View(func(st *fsm.State) { yes = st.Level() >= uint16(core.LevelDeckEncoding) })
	return yes
}

// profileChange returns the command that replaces the import profile of a rate table, or nil if nothing changes.
func profileChange(t rates.RateTable, old, next client.DeckLayout) (*fsm.Put, error) {
	before, err := json.Marshal(old)
	after, errAfter := json.Marshal(next)
	if err = cmp.Or(err, errAfter); err != nil || bytes.Equal(before, after) {
		return nil, err
	}
	setting := schema.Of(&t).Named("deck")
	if err = setting.Parse(string(after)); err == nil {
		err = setting.Check()
	}
	if err != nil {
		return nil, problem.BadField("query.layout", "", "the import profile cannot be saved: %v", err).
			WithHint("shorten the profile's list of notes to ignore by using patterns (* matches any text), or import the file without saving the import profile")
	}
	return fsm.Patch(t.Subject(), schema.Fields{setting}), nil
}

// importVersion uploads a new version of a rate table in chunks, and activates it. If the request is a retry and the
// upload is already complete, importVersion repeats only the activation. The result is then the same as the first time.
func (s Book) importVersion(ctx context.Context, in *Import, last *rates.ActivateRates, rows []rates.PackedRates, groups rates.Groups, done bool) (fsm.Result, error) {
	if done && !s.same(last, rows) {
		return fsm.Result{}, problem.FromResult(fsm.Result{Code: core.KeyReused, Detail: "this idempotency key was already used for a different rate deck"})
	}
	var upload pace.Upload
	for i := 0; i < len(rows) && !done; i++ {
		began := time.Now()
		chunk := &rates.ImportRates{Table: in.ID, Version: last.Version, Chunk: uint32(i), Rows: rows[i]}
		key := "" // one idempotency key per chunk would evict the keys of the token's payments
		if i == 0 {
			key, chunk.Groups = in.Key+"/0", groups
		}
		err := s.CommitWithRetry(ctx, key, chunk)
		if err == nil && i == 0 && !in.DryRun && !s.hasVersion(in.ID, last.Version) {
			// An earlier import used this idempotency key, but its upload was discarded. Send the chunk again without a
			// key.
			err = s.CommitWithRetry(ctx, "", chunk)
		}
		if err != nil {
			return fsm.Result{}, err
		}
		time.Sleep(upload.Pause(time.Since(began)))
	}
	if len(rows) == 0 {
		return fsm.Result{}, problem.New(http.StatusConflict, client.CodeConflict, "rate table %q would have no rates (nothing was changed)", in.ID).
			WithHint("tandem rate table rm %s", in.ID)
	}
	return s.Commit(ctx, in.Key+"/activate", last)
}

// hasVersion reports whether this node's replica holds a version of a rate table, complete or not.
func (s Book) hasVersion(id string, version uint64) (found bool) {
	s.State.View(func(st *fsm.State) { _, found = st.Rates.RateChunks(id, version) })
	return found
}

// same reports whether a rate table version contains exactly the given rows.
func (s Book) same(v *rates.ActivateRates, rows []rates.PackedRates) bool {
	var c rates.RateChunks
	s.State.View(func(st *fsm.State) { c, _ = st.Rates.RateChunks(v.Table, v.Version) })
	return c.Has(rows)
}
