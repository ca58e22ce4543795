package number

import (
	"fmt"
	"slices"
	"strings"
)

// Prefixes returns a sorted copy of list without duplicates, as [Longest] and [Permitted] require. The empty prefix
// matches every number. The error quotes the first invalid prefix.
func Prefixes(list []string) ([]string, error) { return sorted(list, "prefix") }

// List returns a sorted copy of numbers without duplicates, as [Listed] requires. The error quotes an invalid number.
func List(numbers []string) ([]string, error) {
	for _, n := range numbers {
		if n == "" {
			return nil, fmt.Errorf("number %q is empty: %w", n, ErrSymbol)
		}
	}
	return sorted(numbers, "number")
}

// Entries is like [List], for the entries of a number list that [ValidEntry] has accepted.
func Entries(entries []string) ([]string, error) {
	if slices.Contains(entries, "") {
		return List(entries)
	}
	return slices.Compact(slices.Sorted(slices.Values(entries))), nil
}

// ValidEntry returns an error unless an entry of a number list is a number in normal form or a range.
func ValidEntry(entry string) error {
	if _, isRange := RangeIn(entry); isRange {
		return nil
	}
	return Valid(entry)
}

func sorted(list []string, what string) ([]string, error) {
	for _, s := range list {
		if err := Valid(s); err != nil {
			return nil, fmt.Errorf("%s %w", what, err)
		}
	}
	if len(list) == 0 {
		return nil, nil
	}
	list = slices.Clone(list)
	slices.Sort(list)
	return slices.Compact(list), nil
}

// Longest returns the longest entry of a sorted list that is a prefix of n, and reports whether there is one.
func Longest(prefixes []string, n string) (string, bool) {
	// In a sorted list, every prefix of n comes before n, and all entries between such a prefix and n begin with that
	// prefix. The entry just before n is therefore the longest prefix of n, if it is a prefix at all. Otherwise the
	// search is repeated with the leading digits that this entry shares with n.
	for {
		i, found := slices.BinarySearch(prefixes, n)
		if found {
			return n, true
		}
		if i == 0 {
			return "", false
		}
		before := prefixes[i-1]
		if strings.HasPrefix(n, before) {
			return before, true
		}
		n = n[:common(n, before)]
	}
}

// common returns the length of the common prefix of a and b.
func common(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// Permitted reports whether sorted allow and deny lists of prefixes permit n. The longest matching prefix in either
// list decides, and deny wins a tie. If no prefix matches, n is permitted only if the allow list is empty. A denied
// number is also denied with * or # between its digits, because some carriers strip those characters.
func Permitted(allow, deny []string, n string) bool {
	// Keep this function short, so that the compiler inlines it.
	return len(allow)+len(deny) == 0 || permittedBare(allow, deny, n)
}

func permittedBare(allow, deny []string, n string) bool {
	if !permitted(allow, deny, n) {
		return false
	}
	bare := Bare(n)
	if bare == n || len(deny) == 0 {
		return true
	}
	_, isDenied := Longest(deny, bare)
	return !isDenied || permitted(allow, deny, bare)
}

// Bare returns n with every * and # removed, which is how some carriers interpret it.
func Bare(n string) string {
	return strings.ReplaceAll(strings.ReplaceAll(n, "*", ""), "#", "")
}

func permitted(allow, deny []string, n string) bool {
	denied, isDenied := Longest(deny, n)
	if len(allow) == 0 {
		return !isDenied
	}
	allowed, isAllowed := Longest(allow, n)
	return isAllowed && (!isDenied || len(allowed) > len(denied))
}

// Listed reports whether a sorted list contains exactly n. Prefixes do not match.
func Listed(numbers []string, n string) bool {
	_, found := slices.BinarySearch(numbers, n)
	return found
}
