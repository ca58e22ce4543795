package deck

import (
	"cmp"
	"iter"
	"slices"

	"tandem/fsm"
)

// Difference is a code that two lists of rates do not have alike.
type Difference struct {
	Prefix   string
	Old, New []fsm.RateRow // empty: it has none there
}

// Differences yields the codes that two lists of rates have otherwise, in order.
func Differences(old, now iter.Seq[*fsm.RateRow]) iter.Seq[Difference] {
	return func(yield func(Difference) bool) {
		nextOld, stopOld := iter.Pull(groups(old))
		defer stopOld()
		nextNew, stopNew := iter.Pull(groups(now))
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
