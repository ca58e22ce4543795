package deck

import (
	"iter"
	"slices"

	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

// The layout of the rate deck that [Offer] writes.
const (
	classTitle        = "Rate Class"
	plainOfferColumns = 11 // in a deck without classes, sections and locks
	offerClass        = 13 // index of the column of classes, which is followed by the column of origins
)

// HasTerms reports whether any row has a class, sections or a lock.
func HasTerms(rows iter.Seq[*rates.RateRow]) bool {
	for r := range rows {
		if r.Class != "" || r.Sections != "" || r.Kind != rates.KindPrice {
			return true
		}
	}
	return false
}

func (d *Deck) rows(yield func(*rates.RateRow) bool) {
	var r Row
	for i := range d.Len() {
		if r = d.Row(i); !yield(&r.RateRow) {
			return
		}
	}
}

// Defined is the set of origin groups whose prefixes an export has already listed.
type Defined map[string]bool

// Terms is like the function [Terms], but includes the prefixes of an origin group only in the group's first row.
func (d Defined) Terms(r *rates.RateRow) client.RateTerms {
	row := *r
	if d[r.Class] {
		row.Origins = ""
	} else if r.Origins != "" {
		d[r.Class] = true
	}
	return Terms(&row)
}

// Workbook divides the result of [Offer] into sheets for the prices, the prices by origin and the origin groups. A deck
// without origin groups has a single sheet.
func Workbook(offer iter.Seq[[]any]) []tabular.Sheet {
	var groups [][]any // starts with the header row
	for row := range offer {
		if len(row) == plainOfferColumns {
			break
		}
		if row[offerClass+1] != "" {
			groups = append(groups, row[offerClass:])
		}
	}
	if len(groups) <= 1 {
		return []tabular.Sheet{{Name: "Sheet1", Rows: offer}}
	}
	some := func(classed bool, columns int) iter.Seq[[]any] {
		return func(yield func([]any) bool) {
			header := true
			for row := range offer {
				if (header || (row[offerClass] != "") == classed) && !yield(row[:columns]) {
					return
				}
				header = false
			}
		}
	}
	return []tabular.Sheet{
		{Name: "Prices", Rows: some(false, offerClass)}, {Name: "Origins", Rows: some(true, offerClass+1)}, {Name: "Groups", Rows: slices.Values(groups)},
	}
}
