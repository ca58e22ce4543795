package deck

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"tandem/billing"
	"tandem/fsm/core"
)

// failure describes an invalid cell.
type failure struct {
	field field
	value string
	err   error
}

// row parses one row of the file and adds a rate for each of its prefixes and periods.
func (r *reader) row(line int, cells []string) {
	h := &r.head
	if h.note(cells) {
		r.deck.Reading.Notes++
		r.footer = withRemark(r.footer, cells)
		return
	}
	r.deck.Total++
	r.footer = r.footer[:0]
	for i := len(h.titles); i < len(cells); i++ {
		if strings.TrimSpace(cells[i]) != "" {
			r.problem(line, none, "", "%d columns, the heading has %d", len(cells), len(h.titles))
			return
		}
	}
	row := &r.current
	*row = Row{Line: int32(line)}
	prices, f := r.terms(row, cells)
	if f == nil {
		f = r.expand(cells)
	}
	if f != nil {
		r.problem(line, f.field, f.value, "%v", f.err)
		return
	}
	for _, p := range prices {
		row.Price, row.Period = p.price, p.period
		for _, prefix := range r.codes {
			row.Prefix = prefix
			r.add(row)
		}
	}
}

// note reports whether a row is a remark or a total rather than a rate. Such a row has neither a valid prefix nor a
// price.
func (h *heading) note(cells []string) bool {
	for _, f := range [...]field{price, peak, offPeak, weekend, change} {
		if h.at(cells, f) != "" {
			return false
		}
	}
	at := h.at(cells, code)
	return h.at(cells, country) == "" && (at == "" || strings.ContainsFunc(at, func(c rune) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }) && !scientific(at))
}

// expand sets r.codes to the individual prefixes of a row, expanding lists and ranges.
func (r *reader) expand(cells []string) *failure {
	at, cc := r.head.at(cells, code), r.head.at(cells, country)
	r.codes = r.codes[:0]
	if len(cc) > billing.MaxPrefix {
		return &failure{country, cc, errDigits}
	}
	if r.head.own {
		if len(at) > billing.MaxPrefix || strings.Trim(at, "0123456789*#") != "" || at == "" {
			return &failure{code, at, errDigits}
		}
		r.codes = append(r.codes, at)
		return nil
	}
	if r.style.full {
		cc = ""
	}
	var err error
	r.codes, err = codesOf(r.codes, at, cc, r.style.dash)
	if r.expanded += len(r.codes); err != nil {
		return &failure{code, at, err}
	}
	return nil
}

// priced is a price and the period in which it applies.
type priced struct {
	price  billing.Price
	period string
}

// terms parses every field of a row except the prefixes and returns the row's prices.
func (r *reader) terms(row *Row, cells []string) ([]priced, *failure) {
	h := &r.head
	if text := h.at(cells, name); text != r.area || text == "" {
		r.area = strings.Clone(shorten(strings.Join(strings.Fields(text), " ")))
	}
	row.Area, row.Close = r.area, r.o.CodesOnly
	for _, read := range [...]func(*Row, []string) *failure{r.closing, r.increments, r.fees, r.dates, r.hours} {
		if f := read(row, cells); f != nil {
			return nil, f
		}
	}
	if len(row.Period) > maxName {
		return nil, &failure{period, row.Period, fmt.Errorf("more than %d characters", maxName)}
	}
	if row.Close && row.Until != 0 {
		r.endsLater(row, cells)
	}
	if row.Close {
		return []priced{{period: row.Period}}, nil
	}
	return r.prices(row.Period, cells)
}

func shorten(text string) string {
	if len(text) > maxName {
		return strings.ToValidUTF8(text[:maxName], "")
	}
	return text
}

// closing sets row.Close if the change or price column says that the prefix is removed or blocked.
func (r *reader) closing(row *Row, cells []string) *failure {
	for _, f := range [...]field{change, price} {
		if value := r.head.at(cells, f); value == "" || plainNumber(value) {
			continue
		}
		switch plain(r.head.at(cells, f)) {
		case "closed", "close", "deleted", "delete", "removed", "remove", "discontinued", "withdrawn", "terminated", "na", "noservice", "notavailable", "closedcode", "codeclosed", "codedeleted", "deletion":
			row.Close = true
		case "d":
			row.Close = row.Close || f == change
		case "blocked":
			row.Close, row.end = true, blocked
		}
	}
	return nil
}

// endsLater handles a row that removes a prefix and also has an end date. A blocked prefix is removed on the row's
// effective date. Any other prefix stays in service until the end date, at the price in the row if there is one.
func (r *reader) endsLater(row *Row, cells []string) {
	if row.end == blocked && !r.o.CodesOnly {
		row.Until = 0
		return
	}
	row.end = atEndDate
	if !r.o.CodesOnly {
		if prices, f := r.prices(row.Period, cells); f == nil && prices[0].price > 0 {
			row.Close = false
			return
		}
	}
	row.From, row.Until = row.Until, 0
}

func (r *reader) increments(row *Row, cells []string) (f *failure) {
	h := &r.head
	seconds := func(f field) (uint16, *failure) {
		value := h.at(cells, f)
		if value == "" {
			return 0, nil
		}
		n, err := strconv.ParseUint(strings.TrimSuffix(value, ".0"), 10, 16)
		if err != nil {
			return 0, &failure{f, value, errors.New("want whole seconds from 0 to 65535")}
		}
		return uint16(n), nil
	}
	if value := h.at(cells, increments); value != "" {
		if r.counted.value != value { // cached: adjacent rows usually have the same value
			c, err := counted{value: strings.Clone(value)}, error(nil)
			if c.minimum, c.first, c.next, err = incrementsOf(value); err != nil {
				return &failure{increments, value, err}
			}
			r.counted = c
		}
		row.Minimum, row.First, row.Next = r.counted.minimum, r.counted.first, r.counted.next
	}
	for _, x := range [...]struct {
		field field
		to    *uint16
	}{{first, &row.First}, {next, &row.Next}, {minimum, &row.Minimum}, {free, &row.Free}} {
		n, f := seconds(x.field)
		if f != nil {
			return f
		}
		if n != 0 {
			*x.to = n
		}
	}
	// If only one increment is given, it is used as both the first and the next increment.
	switch {
	case row.First == 0 && row.Next == 0 && r.o.Layout.Increments != "":
		var err error
		if row.Minimum, row.First, row.Next, err = incrementsOf(r.o.Layout.Increments); err != nil {
			return &failure{increments, r.o.Layout.Increments, err}
		}
	case row.First == 0 && row.Next == 0:
		row.First, row.Next = 1, 1
	case row.First == 0:
		row.First = row.Next
	case row.Next == 0:
		row.Next = row.First
	}
	if err := (billing.Rate{First: billing.Seconds(row.First), Next: billing.Seconds(row.Next)}).Validate(); err != nil {
		return &failure{increments, "", err}
	}
	return nil
}

func (r *reader) fees(row *Row, cells []string) *failure {
	value := r.head.at(cells, connectFee)
	if value == "" || value == "-" {
		return nil
	}
	p, _, err := r.style.priceOf(value, r.head.cents)
	if err == nil && p%1000 != 0 {
		err = errors.New("more than 6 decimals")
	}
	if row.ConnectFee = billing.Amount(p / 1000); err == nil && row.ConnectFee > maxConnectFee {
		err = fmt.Errorf("more than %s", maxConnectFee)
	}
	if err != nil {
		return &failure{connectFee, value, err}
	}
	return nil
}

// hours parses the period (days and times of day) in which the row's price applies.
func (r *reader) hours(row *Row, cells []string) *failure {
	h := &r.head
	text := h.at(cells, period)
	if text != "" {
		row.Period = strings.Clone(text)
		if h, err := core.ParseHours(text); err == nil {
			row.Period = h.String()
		}
		return nil
	}
	text = h.at(cells, days)
	if a, b := h.at(cells, from), h.at(cells, until); timeOfDay(a) && timeOfDay(b) {
		text += " " + a[:min(len(a), 5)] + "-" + b[:min(len(b), 5)]
	}
	if text == "" {
		return nil
	}
	parsed, err := core.ParseHours(text)
	if err != nil {
		return &failure{days, text, err}
	}
	row.Period = parsed.String()
	return nil
}

// prices parses the price of a row, or its peak, off-peak and weekend prices. If all are equal, it returns a single
// price.
func (r *reader) prices(hours string, cells []string) (out []priced, f *failure) {
	out = r.priced[:0]
	for _, x := range [...]struct {
		field  field
		period string
	}{{price, hours}, {offPeak, "off-peak"}, {peak, "peak"}, {weekend, "weekend"}} {
		if !r.head.has(x.field) {
			continue
		}
		value := r.head.at(cells, x.field)
		if value == "" {
			return nil, &failure{x.field, value, errors.New("is empty")}
		}
		p, currency, err := r.style.priceOf(value, r.head.cents)
		if err != nil {
			return nil, &failure{x.field, value, err}
		}
		if currency != "" {
			if seen := r.deck.Reading.Currency; seen != "" && seen != currency {
				return nil, &failure{x.field, value, fmt.Errorf("prices in %s and in %s", seen, currency)}
			}
			r.deck.Reading.Currency = currency
		}
		out = append(out, priced{p, x.period})
	}
	for _, p := range out {
		if p.price != out[0].price {
			return out, nil
		}
	}
	return append(out[:0], priced{out[0].price, hours}), nil
}
