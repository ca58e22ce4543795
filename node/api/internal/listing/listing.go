// Package listing searches, filters, sorts and totals the objects of any entity for the API's lists.
//
// It keeps no index. [Find] reads records in batches, so that a commit never waits for more than one batch, and keeps only
// the rows of the requested page in memory. A list in ID order is read only as far as its page. Any other order takes a pass
// over all records, so [Orders] remembers it for the following pages. The caller's [Source] decides which records and fields
// the user may see.
package listing

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/fsm/table"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// Query holds the query parameters that every list of objects accepts. The zero value lists all objects by ID.
type Query struct {
	Search string `query:"q" maxLength:"100" doc:"Words that must all occur in the ID or the text settings of an object. Case is ignored"`
	Where  string `query:"where" maxLength:"400" example:"type=customer,days_left<7" doc:"Conditions that must all hold, separated by commas. Each is a field, one of = != < <= > >=, and a value"`
	Sort   string `query:"sort" maxLength:"64" example:"-balance" doc:"The field to sort by. A leading minus sorts in descending order. The default is the ID"`
	Totals bool   `query:"totals" doc:"Also count all matching objects and sum up their amounts"`
}

// Row is a record together with its API object.
type Row struct {
	Record core.Record
	Object any // a pointer to a struct such as client.Account, in which only the status fields are filled in
}

// Source provides the rows of a list.
type Source struct {
	Entity *core.Entity
	Object any // a blank value of the same type as Row.Object
	// Read returns rows whose IDs sort after the given ID, in ID order. It returns fewer than limit only at the end.
	Read func(after string, limit int) []Row
	// Visible reports whether the user may see a field. Hidden fields cannot be searched, filtered or sorted by,
	// because the result would reveal their values.
	Visible func(field string) bool
	// Orders, if not nil, remembers sorted lists, whose rows are then read with Get. Name must differ between sources whose
	// Read or Visible differ.
	Orders *Orders
	Name   string
	// Get returns the rows with the given IDs, and the zero Row for an object that has been deleted.
	Get func(ids []string) []Row
}

// Records returns the records of an entity for [Source.Read]. If reseller is not empty, it returns only the records of
// that reseller and its customers. If account is not empty, it returns only records of that account. Both filters run
// before paging, so that the cursor cannot reveal another account's record ID. The secrets in URLs are hidden, so that
// no search or filter can reveal them.
func Records(st *fsm.State, e *core.Entity, reseller, account, after string, limit int) []core.Record {
	records := selected(st, e, reseller, account, after, limit)
	for _, r := range records {
		core.HideURLs(r)
	}
	return records
}

// Named is like [Records] for [Source.Get]. The record of a deleted object is nil.
func Named(st *fsm.State, e *core.Entity, ids []string) []core.Record {
	records := make([]core.Record, len(ids))
	for i, id := range ids {
		if records[i] = st.Record(core.Subject{Kind: e.Kind, ID: id}); records[i] != nil {
			core.HideURLs(records[i])
		}
	}
	return records
}

func selected(st *fsm.State, e *core.Entity, reseller, account, after string, limit int) []core.Record {
	switch {
	case reseller != "" && account == "":
		return st.Access.BranchRecords(reseller, e, after, limit)
	case reseller != "" && !st.Ledger.InBranch(reseller, account):
		return nil
	case reseller != "" && e.Kind == core.SubjectUser: // the logins of resellers are not visible to any reseller
		users := slices.DeleteFunc(st.RecordsOf(account, e, after, math.MaxInt), func(r core.Record) bool {
			return st.Access.AccountOf(r.Subject()) == ""
		})
		return users[:min(len(users), limit)]
	case account != "":
		return st.RecordsOf(account, e, after, limit)
	}
	return st.Records(e, after, limit)
}

// Page is the result of [Find].
type Page struct {
	Rows   []Row          // the rows' objects are complete, except for large settings
	Next   string         // the cursor of the next page; empty on the last page
	Totals *client.Totals // nil unless the query asks for totals
}

// Find returns up to limit rows that match the query and follow the cursor. An invalid query or cursor results in a
// [*problem.Error].
func Find(ctx context.Context, from Source, q Query, cursor string, limit int) (page Page, err error) {
	var after *bookmark
	if cursor != "" && json.Unmarshal([]byte(cursor), &after) != nil {
		return Page{}, problem.BadCursor()
	}
	if q == (Query{}) {
		page.Rows = from.Read(cmp.Or(after, &bookmark{}).ID, limit)
		if len(page.Rows) == limit {
			id := page.Rows[limit-1].Record.Subject().ID
			page.Next = bookmark{position: position{value{Text: id}, id}}.cursor()
		}
	} else if page, err = find(ctx, from, q, after, limit); err != nil {
		return Page{}, err
	}
	required := schema.Required(from.Entity.New(""))
	for _, row := range page.Rows {
		settings, _ := schema.InUse(row.Record, row.Record, required...)
		if err := ShowSettings(row.Record, settings.Where(func(f *schema.Field) bool { return !f.Bulky }), row.Object); err != nil {
			return Page{}, err
		}
	}
	return page, nil
}

// ShowSettings copies a stored record's ID and the given settings into the struct that the API returns for it.
func ShowSettings(r core.Record, fields schema.Fields, object any) error {
	members := fields.Export()
	members[fsm.EntityOf(r.Subject().Kind).Key] = r.Subject().ID
	text, err := json.Marshal(members)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, object)
}

// position is the place of a row in a sorted list. The page cursor is a position encoded as JSON, so paging neither
// skips nor repeats rows when other rows are created or deleted.
type position struct {
	Value value
	ID    string
}

// bookmark is the content of a cursor.
type bookmark struct {
	position
	Order string `json:",omitempty"` // the ID of the remembered order, if any
}

func (p bookmark) cursor() string {
	text, _ := json.Marshal(p) // numbers and strings can always be encoded
	return string(text)
}

type ranked struct {
	position
	row Row
}

// search is a query in progress.
type search struct {
	*fields
	words      []string
	conditions []condition
	sortBy     *field
	direction  int       // 1 or -1
	after      *position // nil on the first page
	limit      int
	bare       bool // keep only the positions of rows

	best   []ranked  // candidates for the page
	cutoff *position // if set, the page is known to end at or before this position
	more   bool      // there are matching rows after the page
	totals client.Totals
}

// find returns a page of a list with a query.
func find(ctx context.Context, from Source, q Query, at *bookmark, limit int) (page Page, err error) {
	s, err := newSearch(from, q, limit)
	if err != nil {
		return page, err
	}
	if at != nil {
		s.after = &at.position
	}
	byID := s.sortBy == s.all[0] && s.direction > 0 && !q.Totals
	if !byID && at != nil && from.Orders != nil { // most readers of a first page want no second one
		return from.Orders.page(ctx, s, from, q, at)
	}
	if err := s.scan(ctx, from, byID); err != nil {
		return page, err
	}
	for _, r := range s.best {
		page.Rows = append(page.Rows, r.row)
	}
	if q.Totals {
		page.Totals = &s.totals
	}
	if s.more {
		page.Next = bookmark{position: *s.cutoff}.cursor()
	}
	return page, nil
}

// scan finds the best rows. If the list is in ID order and needs no totals, it reads only from the cursor to the end of the page.
func (s *search) scan(ctx context.Context, from Source, byID bool) error {
	after, size := "", table.MaxPage
	if byID {
		after, size = cmp.Or(s.after, &position{}).ID, min(size, s.limit+1)
	}
	for ; ; size = min(2*size, table.MaxPage) {
		if err := ctx.Err(); err != nil {
			return err
		}
		rows := from.Read(after, size)
		for _, row := range rows {
			if s.load(row); s.matches() {
				s.count()
				s.offer(row)
			}
		}
		if len(rows) < size || byID && s.totals.Count > s.limit {
			s.trim()
			return nil
		}
		after = rows[len(rows)-1].Record.Subject().ID
	}
}

func newSearch(from Source, q Query, limit int) (s *search, err error) {
	s = &search{fields: fieldsOf(from), words: number.SearchWords(strings.ToLower(q.Search)), direction: 1, limit: limit}
	name, descending := strings.CutPrefix(q.Sort, "-")
	if descending {
		s.direction = -1
	}
	if s.sortBy, err = s.named(cmp.Or(name, from.Entity.Key)); err != nil {
		return nil, problem.BadField("query.sort", q.Sort, "%v", err)
	}
	if s.conditions, err = s.parseConditions(q.Where); err != nil {
		return nil, problem.BadField("query.where", q.Where, "%v", err)
	}
	return s, nil
}

// Matcher returns a function that reports whether a record matches text, as in [Query.Search]. Only the ID and the
// visible settings are searched. The function is not safe for concurrent use.
func Matcher(e *core.Entity, visible func(field string) bool, text string) func(core.Record) bool {
	noStatus := new(struct{})
	s := search{fields: fieldsOf(Source{Entity: e, Object: noStatus, Visible: visible}), words: number.SearchWords(strings.ToLower(text))}
	return func(r core.Record) bool {
		s.load(Row{r, noStatus})
		return s.matches()
	}
}

// matches reports whether the loaded row meets all conditions and contains all words.
func (s *search) matches() bool {
	for _, c := range s.conditions {
		if !c.holds() {
			return false
		}
	}
	if len(s.words) == 0 {
		return true
	}
	text := s.text()
	return !slices.ContainsFunc(s.words, func(word string) bool { return !strings.Contains(text, word) })
}

// count adds the current row to the totals of the listing: the row count, and the sums of money per currency.
func (s *search) count() {
	s.totals.Count++
	if s.currency == nil || len(s.amounts) == 0 {
		return
	}
	if s.totals.Sums == nil {
		s.totals.Sums = map[string]map[string]billing.Amount{}
	}
	currency := s.currency.get().Text
	sums := s.totals.Sums[currency]
	if sums == nil {
		sums = map[string]billing.Amount{}
		s.totals.Sums[currency] = sums
	}
	for _, f := range s.amounts {
		sums[f.name] = sums[f.name].Plus(billing.Amount(f.get().Number))
	}
}

// offer adds a row to the candidates for the requested page, unless the row sorts before or after that page.
func (s *search) offer(row Row) {
	at := position{s.sortBy.get(), row.Record.Subject().ID}
	if s.after != nil && s.compare(at, *s.after) <= 0 || s.cutoff != nil && s.compare(at, *s.cutoff) > 0 {
		return
	}
	if s.bare {
		row = Row{}
	} else { // a pointer to the original record would keep all records that were read with it in memory
		row.Record = clone(row.Record)
	}
	if s.best = append(s.best, ranked{at, row}); len(s.best) > 2*s.limit {
		s.trim()
	}
}

// trim sorts the rows found so far and keeps only as many as fit on one page of results.
func (s *search) trim() {
	slices.SortFunc(s.best, func(a, b ranked) int { return s.compare(a.position, b.position) })
	if len(s.best) > s.limit {
		s.best, s.cutoff, s.more = s.best[:s.limit], new(s.best[s.limit-1].position), true
	}
}

// compare orders rows by the sort field and then by ID. Rows without a value come last in both directions.
func (s *search) compare(a, b position) int {
	switch {
	case a.Value.Absent && !b.Value.Absent:
		return 1
	case b.Value.Absent && !a.Value.Absent:
		return -1
	}
	return cmp.Or(s.direction*a.Value.compare(b.Value), strings.Compare(a.ID, b.ID))
}
