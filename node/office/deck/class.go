package deck

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/fsm/rates"
	"tandem/node/client"
)

// maxClassColumns limits the number of columns that each hold the price or the surcharge of one class.
const maxClassColumns = 32

// termsOf returns the fields that a column can be read as. A field such as "price:EEA" or "surcharge:other" holds the
// price or the surcharge of one class. The layout may name any class in such a field.
func termsOf(l client.DeckLayout) []term {
	names := []string{"price:other", "price:invalid", "surcharge:other", "surcharge:invalid"}
	for _, name := range slices.Sorted(maps.Keys(l.Columns)) {
		kind, class, _ := strings.Cut(name, ":")
		if (kind == "price" || kind == "surcharge") && class != "" && len(names) < maxClassColumns {
			names = appendNew(names, name)
		}
	}
	terms := slices.Clone(deckTerms)
	for i, name := range names {
		terms = append(terms, term{field: classColumn + field(i), name: name})
	}
	return terms
}

// priceColumn is a column that holds the price or the surcharge of one class.
type priceColumn struct {
	field field
	class string // as the user or the title names it
	kind  rates.Kind
}

// findPrices lists the columns that hold prices per minute.
func (h *heading) findPrices(terms []term) {
	for _, c := range [...]priceColumn{ // in the order of the stored rows, which saves sorting them
		{field: indeterminate, class: rates.Indeterminate}, {field: interstate, class: rates.Interstate}, {field: intrastate, class: rates.Intrastate},
	} {
		if h.has(c.field) {
			h.classes = append(h.classes, c)
		}
	}
	for _, t := range terms {
		if kind, class, _ := strings.Cut(t.name, ":"); class != "" && h.has(t.field) {
			h.classes = append(h.classes, priceColumn{t.field, class, rates.Kind(slices.Index(rates.KindNames(), kind))})
		}
	}
	h.prices = slices.DeleteFunc([]field{price, offPeak, peak, weekend, cycleRate, surcharge}, func(f field) bool { return !h.has(f) })
	for _, c := range h.classes {
		h.prices = append(h.prices, c.field)
	}
}

// hasPrices reports whether the columns of a deck give a price for all hours.
func (h *heading) hasPrices() bool {
	return slices.ContainsFunc(h.prices, func(f field) bool { return f != offPeak && f != weekend })
}

// hasOrigins reports whether a column says which callers each row applies to.
func (h *heading) hasOrigins() bool { return h.has(class) || h.has(origins) }

// ignoredOrigins returns an error if the user has chosen to ignore the only column that says which callers a row applies
// to. The row's price would then be charged to all callers.
func (h *heading) ignoredOrigins() error {
	for i, c := range h.reading.Columns {
		title := titleWords(c.Title)
		if h.ignored[i] && len(c.Samples) > 0 && !h.hasOrigins() && len(h.classes) == 0 &&
			slices.ContainsFunc(deckTerms, func(t term) bool { return (t.field == class || t.field == origins) && t.rank(title) >= 0 }) {
			return unclear("column %q cannot be ignored, because it says which callers a price applies to: read it as class or origins", c.Title)
		}
	}
	return nil
}

// origin holds the cells of a row that say which callers the row applies to.
type origin struct{ name, prefixes string }

// classOf returns the class that the cells of a row name, and defines its origin group if the row lists the prefixes. If
// the row removes a rate, the group does not have to exist.
func (r *reader) classOf(o origin, closing bool) (string, error) {
	const remembered = 4 * rates.MaxGroups
	if o == (origin{}) {
		return "", nil
	}
	if found, known := r.classes[o]; known {
		return found, nil
	}
	name, list := o.name, o.prefixes
	if list != "" && !listsPrefixes(list) {
		if _, builtIn := builtInClass(list); name == "" || builtIn && !notGiven(list) { // such as "all others"
			name = list
		}
		list = ""
	}
	found, builtIn := builtInClass(name)
	switch title := plain(r.head.name(class)); {
	case list != "":
	case r.defines(name): // a group may have a name such as ROW or 1
		builtIn = false
	case title == "jurisdiction" && shortJurisdictions[plain(name)] != "":
		found, builtIn = shortJurisdictions[plain(name)], true
	case plainDigits(name) && title != "" && indexOfWord("origin origins origination", title) < 0:
		// In a column such as Origin Zone, a single number is the name of a group and not a country code.
	case listsPrefixes(name):
		name, list = "", name
	}
	var err error
	switch {
	case list != "":
		found, err = r.defineGroup(name, list)
	case !builtIn:
		if found, err = r.findGroup(name); err != nil && closing {
			return strings.Clone(shorten(name)), nil
		}
	}
	if err == nil && len(r.classes) < remembered {
		r.classes[origin{strings.Clone(o.name), strings.Clone(o.prefixes)}] = found
	}
	return found, err
}

// shortJurisdictions holds the abbreviations that are understood in a column with the title Jurisdiction.
var shortJurisdictions = map[string]string{"inter": rates.Interstate, "intra": rates.Intrastate, "ij": rates.Indeterminate, "indet": rates.Indeterminate}

// notGiven reports whether a cell says that it has no value.
func notGiven(cell string) bool { return cell == "" || cell == "-" || strings.EqualFold(cell, "n/a") }

// defines reports whether the deck or the rate table has an origin group with the given name.
func (r *reader) defines(name string) bool {
	named := func(g rates.Group) bool { return strings.EqualFold(g.Name, name) }
	return !rates.BuiltIn(name) && (slices.ContainsFunc(r.deck.groups, named) || slices.ContainsFunc(r.o.Groups, named))
}

// builtInClass returns the built-in class that a cell names, and reports whether it names one.
func builtInClass(text string) (string, bool) {
	switch name := plain(text); name {
	case "", "all", "any", "default":
		return "", true
	case "na": // NA may also mean North America
		return "", notGiven(text)
	case rates.Interstate, rates.Intrastate, rates.Indeterminate:
		return name, true
	case "other", "others", "allother", "allothers", "allotherorigins", "restofworld", "restoftheworld", "row":
		return rates.OtherCallers, true
	case "invalid", "invalidcli", "nocli", "missingcli", "anonymous", "missingorinvalid", "invalidormissing", "invalidanumber":
		return rates.InvalidCaller, true
	}
	return "", false
}

// listsPrefixes reports whether a cell holds caller prefixes and not a name.
func listsPrefixes(cell string) bool { return numeric(strings.TrimPrefix(cell, rates.Except)) }

// defineGroup defines the origin group of a row that lists its caller prefixes, and returns the group's name. Carriers
// use one name for different lists, so the name is made to depend on the list, except in our own exports.
func (r *reader) defineGroup(name, list string) (string, error) {
	const longest = 40
	origins, count, err := parseOrigins(list, r.style.dash)
	r.expanded += count
	if err != nil {
		return "", err
	}
	if label := strings.TrimSpace(name + " " + origins); !r.head.literal() || name == "" {
		if len(label) > longest {
			sum := sha256.Sum256([]byte(origins))
			label = cmp.Or(name, origins)
			label = fmt.Sprintf("%s #%x", strings.TrimSpace(strings.ToValidUTF8(label[:min(len(label), longest)], "")), sum[:4])
		}
		name = label
	}
	return r.deck.define(rates.Group{Name: strings.Clone(name), Origins: origins})
}

// literal reports whether a deck was written by Tandem, so that its classes and prefixes need no interpretation.
func (h *heading) literal() bool { return h.own || h.name(class) == classTitle }

// define adds an origin group to the deck, and returns its name.
func (d *Deck) define(g rates.Group) (string, error) {
	switch old := d.groups.Origins(g.Name); old {
	case g.Origins:
	case "":
		all := d.groups.With(g)
		if err := cmp.Or(rates.Groups{g}.Check(), all.CheckSize()); err != nil {
			return "", err
		}
		d.groups = all
	default:
		return "", fmt.Errorf("origin group %q is defined twice, with different prefixes", g.Name)
	}
	return g.Name, nil
}

// findGroup returns the name of the origin group that a cell refers to. The deck's groups take precedence over those of
// the rate table. A name such as Non-EEA needs no definition if the group EEA has one.
func (r *reader) findGroup(text string) (string, error) {
	name := plain(text)
	for _, groups := range [...]rates.Groups{r.deck.groups, r.o.Groups} {
		for _, match := range [...]func(rates.Group) bool{
			func(g rates.Group) bool { return g.Name == text },
			func(g rates.Group) bool { return plain(g.Name) == name },
		} {
			if i := slices.IndexFunc(groups, match); i >= 0 {
				return r.deck.define(groups[i])
			}
		}
		for _, g := range groups {
			if "non"+plain(g.Name) == name && !strings.HasPrefix(g.Origins, rates.Except) {
				return r.deck.define(rates.Group{Name: strings.Clone(text), Origins: rates.Except + g.Origins})
			}
		}
	}
	r.expanded += len(r.deck.groups) + len(r.o.Groups) // the search counts as work, so that a hostile file ends early
	return "", errors.New("origin group not found: give the caller prefixes of the group, in the file or in the import's answers")
}

// ParseOrigins parses a list of caller prefixes, such as "33, 43, +49" or "not 44", into the form of
// [rates.Group.Origins].
func ParseOrigins(list string) (string, error) {
	origins, _, err := parseOrigins(list, dashUnknown)
	return origins, err
}

// parseOrigins is like ParseOrigins, and also returns the number of prefixes that it has expanded.
func parseOrigins(list string, d dash) (origins string, count int, _ error) {
	list, except := strings.CutPrefix(strings.TrimSpace(list), rates.Except)
	if !strings.ContainsAny(list, ",;/\n") && len(strings.Fields(list)) > 1 {
		return "", 0, errors.New("could be one caller prefix or several: separate prefixes with commas, and write each without spaces")
	}
	prefixes, err := codesOf(nil, list, "", d)
	if err != nil {
		return "", len(prefixes), err
	}
	slices.Sort(prefixes)
	origins = strings.Join(slices.Compact(prefixes), " ")
	if except {
		origins = rates.Except + origins
	}
	return strings.Clone(origins), len(prefixes), nil
}

// FormatOrigins formats the caller prefixes of a group for [ParseOrigins].
func FormatOrigins(origins string) string {
	list := strings.TrimPrefix(origins, rates.Except)
	return origins[:len(origins)-len(list)] + strings.ReplaceAll(list, " ", ", ")
}

// classify sets the class and the kind of a row.
func (r *reader) classify(row *Row, cells []string) *failure {
	h := &r.head
	if text := h.at(cells, kind); text != "" {
		i := slices.Index(rates.KindNames(), strings.ToLower(text))
		if i < 0 {
			return &failure{kind, text, errors.New("must be price, surcharge or locked")}
		}
		row.Kind = rates.Kind(i)
	}
	if !h.hasOrigins() {
		return nil
	}
	o := origin{h.at(cells, class), h.at(cells, origins)}
	var err error
	switch row.Class, err = r.classOf(o, row.Close); {
	case err != nil && o.prefixes != "":
		return &failure{origins, o.prefixes, err}
	case err != nil:
		return &failure{class, o.name, err}
	case row.Class == "" && r.bases != nil: // the base price is on another sheet
		row.Class = rates.OtherCallers
	}
	if row.Class != "" && !h.has(kind) && !h.has(surcharge) && r.find.OriginPrices == "add" {
		row.Kind = rates.KindSurcharge
	}
	return nil
}

// classPrices appends the prices in a row's surcharge column, and in its columns for single classes. An empty cell means
// that the class has no price of its own.
func (r *reader) classPrices(out []priced, row *Row, cells []string) ([]priced, *failure) {
	h := &r.head
	read := func(c priceColumn, class string) *failure {
		value := h.at(cells, c.field)
		onlyPrice := !h.has(price) && (c.field == interstate || c.field == intrastate)
		if notGiven(value) && !(onlyPrice && notAvailable(value)) {
			return nil
		}
		p, f := r.priceAt(c.field, value)
		switch {
		case f != nil && class != "" && (notServed(value) || onlyPrice && notAvailable(value)):
			out = append(out, priced{period: row.Period, class: class, kind: rates.KindLocked})
		case f != nil:
			return f
		case class == "" && p > 0:
			return &failure{c.field, value, errors.New("the row does not say which callers pay this surcharge")}
		case class != "":
			out = append(out, priced{p, row.Period, class, c.kind, c.kind == rates.KindSurcharge && len(h.prices) > 1})
		}
		return nil
	}
	if h.has(surcharge) {
		if f := read(priceColumn{field: surcharge, kind: rates.KindSurcharge}, row.Class); f != nil {
			return nil, f
		}
	}
	for _, c := range h.classes {
		if row.Class != "" {
			return nil, &failure{c.field, h.at(cells, c.field), errors.New("the row also names its callers in another column: ignore one of the two columns")}
		}
		if f := read(c, c.class); f != nil {
			return nil, f
		}
	}
	return out, nil
}

// resolveClasses defines the origin groups that the user has given, and finds the class of each column for one class.
func (r *reader) resolveClasses() error {
	for _, name := range slices.Sorted(maps.Keys(r.find.answers.Groups)) {
		origins, err := ParseOrigins(r.find.answers.Groups[name])
		if err == nil {
			_, err = r.deck.define(rates.Group{Name: name, Origins: origins})
		}
		if err != nil {
			return unclear("origin group %q: %v", clip(name), err)
		}
	}
	for i, c := range r.head.classes {
		class, err := r.classOf(origin{name: c.class}, false)
		if err != nil {
			return unclear("column %q is for %q: %v", r.head.name(c.field), clip(c.class), err)
		}
		r.head.classes[i].class = cmp.Or(class, rates.OtherCallers)
	}
	return nil
}

// apply returns the row with one of its prices.
func (p *priced) apply(row Row) Row {
	row.Price, row.Period, row.Class = p.price, p.period, p.class
	if row.Kind != rates.KindLocked {
		row.Kind = p.kind
	}
	if row.Kind == rates.KindSurcharge && (p.bare || row.usual) {
		row.First, row.Next, row.Minimum = 0, 0, 0
	}
	if p.bare {
		row.given = rates.GivenAll
		row.ConnectFee, row.Free, row.Period, row.Sections = 0, 0, "", ""
	}
	return row
}

// northAmerican puts the country code 1 before the prefixes of a row with prices by jurisdiction, unless they have it.
// It rejects a deck that needs this addition but also has other prefixes without a leading 1, because 212555 could then be
// in New York or in Morocco.
func (r *reader) northAmerican(prices []priced, cells []string) *failure {
	byJurisdiction := func(p priced) bool {
		return p.class == rates.Interstate || p.class == rates.Intrastate || p.class == rates.Indeterminate
	}
	closing := (r.current.Close || r.current.blocked) && r.head.has(intrastate)
	american := closing || slices.ContainsFunc(prices, byJurisdiction)
	if american && (r.head.literal() || r.head.vos()) {
		return nil
	}
	for i, prefix := range r.prefixes {
		switch n := len(prefix); {
		case prefix[0] == '1':
		case !american:
			r.foreign = true
		case prefix[0] > '1' && (n == 3 || n == 6 || n == 7):
			r.prefixes[i], r.national = "1"+prefix, true
		default:
			return &failure{code, r.head.at(cells, code), errors.New("has prices by US jurisdiction, so it must be an NPA or an NPA-NXX")}
		}
		if r.foreign && r.national {
			r.foreign = false
			return &failure{code, r.head.at(cells, code), errors.New("the file mixes US prefixes without a country code and prefixes " +
				"that have no prices by jurisdiction: if all are US prefixes, give the country code 1 in the import's answers")}
		}
	}
	return nil
}
