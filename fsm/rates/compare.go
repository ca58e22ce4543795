package rates

// IsIncrease reports whether a row is an increase over the old row for the same calls. This is so if its price per
// minute is higher, or if its sections make a call of some length cost more. A change to the prefixes of its origin
// group counts as an increase too, because some callers then pay another price.
func (r *RateRow) IsIncrease(old *RateRow) bool {
	return r.Price > old.Price || r.Class == old.Class && r.Origins != old.Origins && r.Origins != "" && old.Origins != "" ||
		r.Sections != old.Sections && r.Rate().Exceeds(old.Rate())
}

// OfClass returns the rows of one class, given the sorted rows of a prefix.
func OfClass(rows []RateRow, class string) []RateRow {
	from := 0
	for from < len(rows) && rows[from].Class != class {
		from++
	}
	to := from
	for to < len(rows) && rows[to].Class == class {
		to++
	}
	return rows[from:to]
}

// Payable returns the terms that the callers of one class pay, given the sorted rows of a prefix. It is meant for
// comparing rate decks, whose classes may differ. If the class has no row, the row for other callers or the base price
// applies. A surcharge is returned with the base price added. If the prefix has no base price, a surcharge is returned
// as it is. The function pick chooses among the rows of one class, and may return nil.
func Payable(rows []RateRow, class string, pick func([]RateRow) *RateRow) (terms RateRow, found bool) {
	for _, c := range [...]string{class, OtherCallers, ""} {
		r := pick(OfClass(rows, c))
		switch {
		case r == nil:
		case !found:
			terms, found = *r, true
			if r.Kind != KindSurcharge {
				return terms, true
			}
		case r.Kind == KindPrice:
			terms.Kind, terms.Sections = KindPrice, r.Sections.Plus(terms.Price)
			terms.Price, terms.ConnectFee = terms.Price+r.Price, terms.ConnectFee+r.ConnectFee
			return terms, true
		}
	}
	return terms, found
}
