// Package listing searches, filters, sorts and totals the objects of any entity for the API's lists.
//
// It keeps no index. [Find] examines the records in place and in batches, so that a commit never waits for more than one
// batch, and copies only the rows of the requested page. A list in ID order is read only as far as its page. Any other order
// takes a pass over all records, so [Orders] remembers it for the following pages. The caller's [Source] decides which records
// and fields the user may see.
package listing

import (
	"cmp"
	"context"
	"encoding/json"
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
	Records
	Entity *core.Entity
	Object any // a blank value of the same type as Row.Object
	// Status fills in the status fields of a record's blank object.
	Status func(st *fsm.State, r core.Record, object any)
	// Visible reports whether the user may see a field. Hidden fields cannot be searched, filtered or sorted by,
	// because the result would reveal their values.
	Visible func(field string) bool
	// Orders remembers sorted lists. Name must differ between sources whose Records or Visible differ.
	Orders *Orders
	Name   string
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
	s, err := newSearch(from, q, limit)
	if err != nil {
		return Page{}, err
	}
	if page, err = s.find(ctx, from, q, after); err != nil {
		return Page{}, err
	}
	for _, row := range page.Rows {
		core.Overwrite(s.scratch, row.Record)
		if err := ShowSettings(row.Record, s.settings, row.Object); err != nil {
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

// search is a query in progress.
type search struct {
	*fields
	words      []string
	conditions []condition
	sortBy     *field
	direction  int       // 1 or -1
	after      *position // nil on the first page
	limit      int
	summed     bool // the totals are wanted

	best   []position // candidates for the page
	cutoff *position  // if set, the page is known to end at or before this position
	more   bool       // there are matching rows after the page
	totals client.Totals
}

// find returns the page after a bookmark, without the settings of its objects.
func (s *search) find(ctx context.Context, from Source, q Query, at *bookmark) (page Page, err error) {
	if at != nil {
		s.after = &at.position
	}
	byID := s.sortBy == s.all[0] && s.direction > 0 && !q.Totals
	if !byID && at != nil { // most readers of a first page want no second one
		return from.Orders.page(ctx, s, from, q, at)
	}
	if err := s.scan(ctx, from, byID); err != nil {
		return page, err
	}
	page.Rows = s.appendRows(nil, from, s.best)
	if q.Totals {
		page.Totals = &s.totals
	}
	if s.more {
		page.Next = bookmark{position: *s.cutoff}.cursor()
	}
	return page, nil
}

// scan finds the positions of the best rows. If the list is in ID order and needs no totals, it reads only from the cursor to
// the end of the page.
func (s *search) scan(ctx context.Context, from Source, byID bool) error {
	after, size := "", table.MaxPage
	if byID {
		after, size = cmp.Or(s.after, &position{}).ID, min(size, s.limit+1)
	}
	for ; ; size = min(2*size, table.MaxPage) {
		if err := ctx.Err(); err != nil {
			return err
		}
		ids := from.IDs(after, size)
		from.Visit(ids, func(st *fsm.State, r core.Record) {
			if s.load(st, r); s.matches() {
				s.count()
				s.offer(position{s.sortBy.get(), r.Subject().ID})
			}
		})
		last := len(ids) < size || byID && s.totals.Count > s.limit
		if last || len(s.best) > 2*s.limit {
			s.trim()
		}
		if last {
			return nil
		}
		after = ids[len(ids)-1]
	}
}

// appendRows appends copies of the rows at the given positions, unless they have been deleted or no longer match.
func (s *search) appendRows(rows []Row, from Source, at []position) []Row {
	ids := make([]string, len(at))
	for i := range at {
		ids[i] = at[i].ID
	}
	from.Visit(ids, func(st *fsm.State, r core.Record) {
		if s.load(st, r); s.matches() {
			rows = append(rows, Row{clone(s.scratch), clone(s.status().Addr().Interface())})
		}
	})
	return rows
}

func newSearch(from Source, q Query, limit int) (s *search, err error) {
	s = &search{fields: fieldsOf(from), words: number.SearchWords(strings.ToLower(q.Search)), direction: 1, limit: limit, summed: q.Totals}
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
	s := search{fields: fieldsOf(Source{Entity: e, Object: new(struct{}), Visible: visible}), words: number.SearchWords(strings.ToLower(text))}
	return func(r core.Record) bool {
		s.load(nil, r)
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
	return !slices.ContainsFunc(s.words, func(word string) bool { return !s.contains(word) })
}

// count adds the current row to the totals of the listing: the row count, and the sums of money per currency.
func (s *search) count() {
	s.totals.Count++
	if !s.summed || s.currency == nil || len(s.amounts) == 0 {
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
func (s *search) offer(at position) {
	if (s.after == nil || s.compare(at, *s.after) > 0) && (s.cutoff == nil || s.compare(at, *s.cutoff) <= 0) {
		s.best = append(s.best, at)
	}
}

// trim sorts the rows found so far and keeps only as many as fit on one page of results.
func (s *search) trim() {
	slices.SortFunc(s.best, s.compare)
	if len(s.best) > s.limit {
		s.best, s.cutoff, s.more = s.best[:s.limit], new(s.best[s.limit-1]), true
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
