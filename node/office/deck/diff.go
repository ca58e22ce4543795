package deck

import (
	"cmp"
	"iter"
	"slices"

	"tandem/fsm/rates"
)

// Difference is a prefix whose rates differ between two lists of rates.
type Difference struct {
	Prefix   string
	Old, New []rates.RateRow // empty if that list has no rate for the prefix
}

// Differences compares two sorted sequences of rates, old and new. It yields the prefixes whose rates differ, in order
// of prefix.
func Differences(old, now iter.Seq[*rates.RateRow]) iter.Seq[Difference] {
	return func(yield func(Difference) bool) {
		nextOld, stopOld := iter.Pull(rates.ByPrefix(old))
		defer stopOld()
		nextNew, stopNew := iter.Pull(rates.ByPrefix(now))
		defer stopNew()
		a, moreA := nextOld()
		b, moreB := nextNew()
		for moreA || moreB {
			order := -1
			if !moreA {
				order = 1
			} else if moreB {
				order = cmp.Compare(a[0].Prefix, b[0].Prefix)
			}
			var d Difference
			if order <= 0 {
				d.Prefix, d.Old = a[0].Prefix, a
			}
			if order >= 0 {
				d.Prefix, d.New = b[0].Prefix, b
			}
			if !slices.Equal(d.Old, d.New) {
				d.Old, d.New = slices.Clone(d.Old), slices.Clone(d.New)
				if !yield(d) {
					return
				}
			}
			if order <= 0 {
				a, moreA = nextOld()
			}
			if order >= 0 {
				b, moreB = nextNew()
			}
		}
	}
}
