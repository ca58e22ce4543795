package deck

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

// part is a sheet that accompanies the prices of a workbook. It holds either prices by origin, or origin groups.
type part struct {
	rows   table
	find   *finder
	head   heading
	groups bool
}

// groupTerms lists the columns of a sheet of origin groups. A country column only explains the prefix next to it.
var groupTerms = []term{
	{class, "class", "", classTitles + " group groupname"},
	{origins, "origins", "", originTitles + " code codes prefix prefixes dialcode dialcodes countrycode countrycodes"},
	{countryName, "country", "", "country countryname origincountry description"},
}

// partOf interprets a sheet as prices by origin or as origin groups. It reports false if the sheet is neither, and the
// user has not said that it is.
func (l *finder) partOf(sheet string, rows table) (part, bool) {
	isOrigins, isGroups := strings.EqualFold(sheet, l.OriginSheet), strings.EqualFold(sheet, l.GroupSheet)
	read := func(p part, columns map[string]string, complete func(*heading) bool) part {
		layout := l.DeckLayout
		layout.Heading, layout.IgnoreRows, layout.Columns = 0, nil, columns
		layout.IgnoreColumns = slices.DeleteFunc(slices.Clone(layout.IgnoreColumns), plainDigits)
		p.rows, p.find = rows, &finder{DeckLayout: layout, saved: layout, terms: termsOf(layout), complete: complete}
		if p.groups {
			p.find.terms = groupTerms
		}
		p.head, _ = findHeading(rows, p.find) // a damaged sheet fails again if its rows are read
		p.head.reading.Sheet = sheet
		return p
	}
	prices := read(part{}, l.OriginColumns, func(h *heading) bool {
		return h.hasOrigins() && h.hasPrices() && (h.hasPrefixes(&l.DeckLayout) || h.has(name))
	})
	if isOrigins || !isGroups && prices.head.hasPrices() {
		return prices, isOrigins || l.OriginSheet == "" && prices.head.complete
	}
	groups := read(part{groups: true}, l.GroupColumns, func(h *heading) bool { return h.has(class) && h.has(origins) })
	return groups, isGroups || l.GroupSheet == "" && groups.head.complete
}

// readParts reads the workbook's sheets of origin groups, or its sheets of prices by origin.
func (r *reader) readParts(groups bool) error {
	main, find, dates := r.head, r.find, r.calendar
	defer func() { r.head, r.find, r.calendar, r.sheet = main, find, dates, "" }()
	for _, p := range find.parts {
		if p.groups != groups {
			continue
		}
		r.head, r.find, r.sheet = p.head, p.find, p.head.reading.Sheet
		r.known, r.counted, r.dated, r.calendar, r.general = false, counted{}, [2]dated{}, calendar{}, dates
		if err := cmp.Or(r.readPart(p), main.priceIn(r.head.reading.Currency)); err != nil {
			if errors.Is(err, tabular.ErrTooLarge) {
				return err
			}
			return unclear("sheet %q: %s", clip(r.sheet), strings.TrimPrefix(err.Error(), ErrDeck.Error()+": "))
		}
		main.reading.Rates = append(main.reading.Rates, r.head.reading.Rates...)
		main.reading.OtherSheets = append(main.reading.OtherSheets, r.sheet)
	}
	r.known = false
	return nil
}

func (r *reader) readPart(p part) error {
	h := &r.head
	if !h.complete {
		return fmt.Errorf("say which columns hold the origins, and which hold the prefixes or prices; the sheet has %s", clip(strings.Join(h.titles, ", ")))
	}
	if err := h.describe(r.find); err != nil {
		return err
	}
	read := r.readGroups
	if !p.groups {
		if strings.Contains(plain(r.sheet), "surcharge") && !h.has(surcharge) && !h.has(kind) && r.find.OriginPrices == "" {
			return errors.New("its name suggests surcharges: set origin_prices to add if its prices are added to the base prices, or else to replace")
		}
		r.indexBases()
		read = r.read
	}
	if err := cmp.Or(r.resolveClasses(), read(p.rows)); err != nil {
		return err
	}
	if open := r.unexplained(); len(open) > 0 {
		return fmt.Errorf("%s: %s", strings.TrimSpace(open[0].Location+" "+open[0].Value), open[0].Message)
	}
	return nil
}

// readGroups reads a sheet in which each row adds caller prefixes to an origin group. A row without a name continues the
// group of the previous row.
func (r *reader) readGroups(source table) (problem error) {
	h, lists, name := &r.head, map[string][]string{}, ""
	r.readNotesAbove()
	err := source(func(line int, cells []string) bool {
		if line <= h.line || blank(cells) {
			return true
		}
		name = strings.Clone(cmp.Or(h.at(cells, class), name)) // the name may have a row of its own
		if !listsPrefixes(h.at(cells, origins)) {
			r.note(noteOf(line, cells))
			return true
		}
		h.sample(cells)
		list, count, err := parseOrigins(h.at(cells, origins), dashUnknown)
		r.expanded += count
		if err == nil && len(lists[name]) > 0 && strings.HasPrefix(list, rates.Except) {
			err = errors.New("a list that starts with \"not\" must be the first row of its group")
		}
		lists[name] = append(lists[name], FormatOrigins(list))
		if err != nil {
			problem = fmt.Errorf("row %d: %w", line, err)
		}
		return problem == nil && !r.full()
	})
	if r.full() {
		return tabular.TooMany(r.o.MaxRows, "prefixes")
	}
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		if problem = cmp.Or(err, problem); problem != nil {
			break
		}
		g := rates.Group{Name: name}
		if g.Origins, problem = ParseOrigins(strings.Join(lists[name], ",")); problem == nil {
			_, problem = r.deck.define(g)
		}
	}
	return cmp.Or(err, problem)
}

// bases holds the base prices of a workbook, which the rows on its sheet of origins refer to.
type bases struct {
	byPrefix map[string]entry
	byName   map[string][]string // prefixes by the plain name of their destination
	begins   core.Instant        // the earliest effective date of the base prices
}

func (r *reader) indexBases() {
	if r.bases != nil {
		return
	}
	d := r.deck
	r.bases = &bases{map[string]entry{}, map[string][]string{}, d.Begins}
	r.flush()
	for _, block := range r.entries {
		for _, e := range block {
			row := d.unpack(e)
			if _, known := r.bases.byPrefix[row.Prefix]; !known && !row.Close && row.Class == "" {
				r.bases.byPrefix[row.Prefix] = e
				r.bases.byName[plain(row.Area)] = append(r.bases.byName[plain(row.Area)], row.Prefix)
			}
		}
	}
}

// complete gives a price by origin the terms of its base price that its own sheet does not state.
func (r *reader) complete(row *Row) {
	if row.From == 0 && !r.head.has(from) && !r.head.has(until) {
		row.From = r.bases.begins
	}
	for n := len(row.Prefix); n > 0; n-- {
		e, found := r.bases.byPrefix[row.Prefix[:n]]
		if !found {
			continue
		}
		base := r.deck.unpack(e)
		row.Area = cmp.Or(row.Area, base.Area)
		if row.Kind != rates.KindPrice || row.Close {
			return
		}
		if row.usual {
			row.First = base.First
			row.Next = base.Next
			row.Minimum = cmp.Or(row.Minimum, base.Minimum)
			row.Free = cmp.Or(row.Free, base.Free)
			row.given |= base.given & (rates.GivenIncrements | rates.GivenMinimum | rates.GivenFree)
		}
		if !r.head.has(connectFee) {
			row.ConnectFee = base.ConnectFee
			row.given |= base.given & rates.GivenConnectFee
		}
		return
	}
}

// GroupsOf converts origin groups to their API representation.
func GroupsOf(groups rates.Groups) (out []client.OriginGroup) {
	for _, g := range groups {
		out = append(out, client.OriginGroup(g))
	}
	return out
}
