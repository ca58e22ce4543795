package cdr

import (
	"sort"

	"tandem/fsm/history"
)

// Span is an inclusive range of sequence numbers.
type Span struct{ First, Last uint64 }

// SpanOf returns the rows of a segment.
func SpanOf(g *history.Segment) Span { return Span{g.First, g.Last} }

// Len returns the number of sequence numbers in the span.
func (s Span) Len() uint64 { return s.Last - s.First + 1 }

// meets reports whether two ranges of sequence numbers overlap. A range whose Last is 0 is empty.
func (s Span) meets(r Span) bool {
	return s.Last > 0 && r.Last > 0 && s.First <= r.Last && r.First <= s.Last
}

// within returns the part of s that is also in r. If there is none, First is greater than Last.
func (s Span) within(r Span) Span { return Span{max(s.First, r.First), min(s.Last, r.Last)} }

// end returns the number at which a scan of s begins.
func (s Span) end(backward bool) uint64 {
	if backward {
		return s.Last
	}
	return s.First
}

// spans is a set of sequence numbers, stored as sorted, disjoint, non-adjacent ranges. Sequence numbers are
// consecutive, so the set nearly always consists of one range.
type spans []Span

// has reports whether n is in the set.
func (s spans) has(n uint64) bool {
	i := sort.Search(len(s), func(i int) bool { return s[i].Last >= n })
	return i < len(s) && s[i].First <= n
}

// covers reports whether the set contains the whole range r. If r.Last is 0, the range is empty and the result is true.
func (s spans) covers(r Span) bool {
	i := sort.Search(len(s), func(i int) bool { return s[i].Last >= r.Last })
	return r.Last == 0 || i < len(s) && s[i].First <= r.First
}

// add adds a range to the set. It does not modify existing copies of the set.
func (s *spans) add(r Span) {
	old := *s
	i := sort.Search(len(old), func(i int) bool { return old[i].Last+1 >= r.First })
	j := i
	for j < len(old) && old[j].First <= r.Last+1 {
		r.First, r.Last = min(r.First, old[j].First), max(r.Last, old[j].Last)
		j++
	}
	*s = append(old[:i:i], append(spans{r}, old[j:]...)...)
}

// addEach adds n numbers to the set: number(0), ..., number(n-1). It is efficient when most of them are consecutive.
func (s *spans) addEach(n int, number func(i int) uint64) {
	for i := 0; i < n; {
		r := Span{number(i), number(i)}
		for i++; i < n && number(i) == r.Last+1; i++ {
			r.Last++
		}
		s.add(r)
	}
}

// gaps returns the ranges between first and last, inclusive, that are not in the set. If first is 0, it starts at 1.
func (s spans) gaps(first, last uint64) []Span {
	var out []Span
	next := max(first, 1)
	for _, r := range s {
		if r.Last < next {
			continue
		}
		if r.First > last {
			break
		}
		if r.First > next {
			out = append(out, Span{next, r.First - 1})
		}
		next = r.Last + 1
	}
	if next <= last {
		out = append(out, Span{next, last})
	}
	return out
}

// union returns the numbers that are in either set.
func (s spans) union(other spans) spans {
	for _, r := range other {
		s.add(r)
	}
	return s
}

// last returns the highest number in the set, or 0.
func (s spans) last() uint64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].Last
}
