package number

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
)

// Lengths is a set of allowed number lengths, with one bit for each length. The empty set allows every length.
type Lengths uint64

// allLengths contains every length from 0 to MaxDigits.
const allLengths = ^Lengths(0)

// Allow reports whether the length of n is allowed.
func (l Lengths) Allow(n string) bool {
	return l == 0 || len(n) <= MaxDigits && l>>len(n)&1 == 1
}

// between returns the set of lengths from first to last, inclusive.
func between(first, last int) Lengths {
	if first > last {
		return 0
	}
	return allLengths << first & (allLengths >> (MaxDigits - last))
}

// ParseLengths parses a list of ranges and single lengths, such as "3-15,17". A text that consists of one number is a
// maximum, so "15" means "1-15". To allow exactly one length, write "15-15".
func ParseLengths(text string) (Lengths, error) {
	if m, err := parseLength(text); err == nil {
		return between(1, m), nil
	}
	var set Lengths
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			to = from
		}
		first, err := parseLength(from)
		if err != nil {
			return 0, fmt.Errorf("lengths %.*q: %w", maxQuoted, text, err)
		}
		last, err := parseLength(to)
		if err != nil {
			return 0, fmt.Errorf("lengths %.*q: %w", maxQuoted, text, err)
		}
		if first > last {
			return 0, fmt.Errorf("lengths %.*q: %d is greater than %d: start the range with the smaller length", maxQuoted, text, first, last)
		}
		set |= between(first, last)
	}
	return set, nil
}

func parseLength(s string) (int, error) {
	v, err := strconv.ParseUint(strings.TrimSpace(s), 10, 8)
	if err != nil || v == 0 || v > MaxDigits {
		return 0, fmt.Errorf("%q is not a length from 1 to %d", s, MaxDigits)
	}
	return int(v), nil
}

// String returns the set in the syntax of [ParseLengths], or "" for the empty set.
func (l Lengths) String() string {
	var b strings.Builder
	for rest := l &^ 1; rest != 0; {
		first := bits.TrailingZeros64(uint64(rest))
		last := first + bits.TrailingZeros64(^(uint64(rest) >> first)) - 1
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%d-%d", first, last)
		rest &^= between(first, last)
	}
	return b.String()
}
