package deck

import (
	"slices"
	"strings"

	"tandem/fsm/rates"
	"tandem/node/client"
)

// givenTerms returns the terms for which a deck has columns. The increments are decided row by row.
func (h *heading) givenTerms() rates.RateFields {
	given := rates.GivenArea | rates.GivenIncrements // a row without a name keeps its name in every mode
	if h.has(connectFee) {
		given |= rates.GivenConnectFee
	}
	if h.has(minimum) {
		given |= rates.GivenMinimum
	}
	if h.has(free) {
		given |= rates.GivenFree
	}
	if h.has(sections) || h.own { // an export omits the column if no row has sections
		given |= rates.GivenSections
	}
	return given
}

// readingIn describes how the deck is read in a mode. Only an update keeps the terms that a row leaves out.
func (d *Deck) readingIn(mode Mode) client.DeckReading {
	reading := d.Reading
	reading.Rates = slices.Clone(reading.Rates)
	for i := 0; mode != Update && i < len(reading.Rates); i++ {
		reading.Rates[i].Kept = nil
	}
	return reading
}

// keepTerms gives the rows of an update the terms that its file does not state, as [rates.SetRate] does. They come from
// the row that is replaced, or else from the row that has priced the same calls, which may have a shorter prefix.
func (m *merger) keepTerms(was []rates.RateRow, says []Row) {
	for i := range says {
		row := &says[i]
		if row.Close || row.given == rates.GivenAll {
			continue
		}
		source := m.replaced(was, row)
		for j := len(m.shorter) - 1; source == nil && j >= 0 && row.Kind != rates.KindSurcharge; j-- {
			source = m.replaced(m.shorter[j:j+1], row)
		}
		if source != nil {
			row.Inherit(source, row.given)
		} else if i := slices.IndexFunc(m.out.Reading.Rates, func(r client.DeckRate) bool { return r.Row == int(row.Line) }); i >= 0 {
			m.out.Reading.Rates[i].Kept = nil // a new destination has no terms to keep
		}
	}
}

// replaced returns the row, among rows of one prefix, that comes closest to applying to the calls of a deck's row when
// that row takes effect. It returns nil if there is none.
func (m *merger) replaced(rows []rates.RateRow, row *Row) (found *rates.RateRow) {
	at, best := max(row.From, m.from), 0
	for i := range rows {
		r, adds := &rows[i], row.Kind == rates.KindSurcharge
		if !strings.HasPrefix(row.Prefix, r.Prefix) || (r.Kind == rates.KindSurcharge) != adds || adds && r.Class != row.Class {
			continue
		}
		score := 1
		for _, agrees := range [...]bool{r.From <= at && (r.Until == 0 || r.Until > at), r.Class == row.Class, r.Class == "", r.Period == row.Period} {
			if score *= 2; agrees {
				score++
			}
		}
		if score > best {
			found, best = r, score
		}
	}
	return found
}

// remember keeps one merged row of a prefix for the longer prefixes that follow it, and forgets the prefixes that have
// been passed.
func (m *merger) remember(now []rates.RateRow) {
	if len(now) == 0 {
		return
	}
	m.shorter = slices.DeleteFunc(m.shorter, func(r rates.RateRow) bool { return !strings.HasPrefix(now[0].Prefix, r.Prefix) })
	if r := m.replaced(now, &Row{RateRow: rates.RateRow{Prefix: now[0].Prefix}}); r != nil {
		m.shorter = append(m.shorter, *r)
	}
}
