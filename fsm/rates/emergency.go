package rates

import (
	"strings"

	"tandem/billing"
)

// MeantFor reports whether a row with the given prefix and destination name is meant for a short emergency number.
//
// The row must be for the whole number, so the row for all other numbers is not. No international number starts with 0, 10 or 11.
// Any other prefix may stand for a country or one of its ranges, as 998 does for Uzbekistan and 911 for Delhi. The row must then
// have the word "emergency" in its name.
func MeantFor(code, prefix, name string) bool {
	return prefix == code && (strings.HasPrefix(code, "0") || strings.HasPrefix(code, "10") || strings.HasPrefix(code, "11") ||
		strings.Contains(strings.ToLower(name), "emergency"))
}

// ShortEmergency reports whether the number that is priced is a short emergency number.
func (q Query) ShortEmergency() bool { return q.code != "" }

// findEmergency is [lookup.findPrice] for a short emergency number.
func (l *lookup) findEmergency(price, surcharge *match) {
	var rows PackedRates
	n, code := l.query.number, l.query.code
	if l.s.longest(&rows, l.index, l.edits, n[:min(len(n), billing.MaxPrefix)]) != len(n) {
		return
	}
	l.choose(price, &rows, false, nil)
	l.choose(surcharge, &rows, true, nil)
	for _, m := range [...]*match{price, surcharge} {
		if m.row != nil && !MeantFor(code, code, m.row.area.in(m.rows.texts)) {
			*m = match{}
		}
	}
}
