package number

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Range holds the numbers from First to Last, inclusive. All of them have the same length.
type Range struct{ First, Last string }

// RangeIn returns the range that an entry of a number list stands for, if it is one. See [ParseEntry].
func RangeIn(entry string) (Range, bool) {
	first, last, dashed := strings.Cut(strings.Replace(entry, "..", "-", 1), "-")
	return Range{first, last}, dashed && Range{first, last}.check() == nil
}

// WildcardIn returns the prefix of an entry of a number list such as 4490*, if it is a wildcard. See [ParseEntry].
func WildcardIn(entry string) (string, bool) {
	prefix, starred := strings.CutSuffix(entry, "*")
	return prefix, starred && decimal(prefix)
}

func (r Range) check() error {
	if r.First == "" || len(r.First) > MaxDigits || len(r.First) != len(r.Last) || r.First > r.Last || strings.Trim(r.First+r.Last, "0123456789") != "" {
		return fmt.Errorf("invalid range %.*q: write two numbers of equal length, the lower one first, such as 4420700-4420799", maxQuoted, r)
	}
	return nil
}

// String returns the range in the syntax of [ParseRange].
func (r Range) String() string { return r.First + "-" + r.Last }

// Has reports whether n is in the range.
func (r Range) Has(n string) bool {
	return len(n) == len(r.First) && r.First <= n && n <= r.Last && Bare(n) == n
}

func (r Range) compareFirst(n string) int {
	return cmp.Or(cmp.Compare(len(r.First), len(n)), strings.Compare(r.First, n))
}

// Ranges validates and sorts ranges and merges overlapping ranges, as [InRanges] requires.
func Ranges(list []Range) (out []Range, _ error) {
	for _, r := range slices.SortedFunc(slices.Values(list), func(a, b Range) int { return a.compareFirst(b.First) }) {
		if err := r.check(); err != nil {
			return nil, err
		}
		if last := len(out) - 1; last >= 0 && out[last].Has(r.First) {
			out[last].Last = max(out[last].Last, r.Last)
		} else {
			out = append(out, r)
		}
	}
	return out, nil
}

// InRanges reports whether any of the sorted ranges contains n.
func InRanges(ranges []Range, n string) bool {
	i, found := slices.BinarySearchFunc(ranges, n, Range.compareFirst)
	return found || i > 0 && ranges[i-1].Has(n)
}
