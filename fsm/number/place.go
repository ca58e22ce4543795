package number

import (
	"fmt"
	"strings"

	"tandem/fsm/unicode15"
)

// maxPlaces is the maximum number of phone-context mappings in one list.
const maxPlaces = 64

// Place maps a phone-context to the prefix that turns its local numbers into global numbers.
type Place struct{ Context, Prefix string }

// ParsePlaces parses a list of CONTEXT=PREFIX pairs, such as "pbx.example=4420, +39-06=39". A prefix may be empty.
func ParsePlaces(text string) ([]Place, error) {
	var places []Place
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ' ' }) {
		name, prefix, ok := strings.Cut(part, "=")
		p := Place{context(name), prefix}
		if !ok || p.Context == "" || strings.ContainsAny(name, ";\"<>@") || Valid(prefix) != nil {
			return nil, fmt.Errorf("invalid phone context %.*q: write CONTEXT=DIGITS, such as pbx.example=4420", maxQuoted, part)
		}
		places = append(places, p)
	}
	if len(places) > maxPlaces {
		return nil, fmt.Errorf("too many phone contexts: %d, but the limit is %d", len(places), maxPlaces)
	}
	return places, nil
}

// context returns the normal form of a phone-context: "+" and digits, or a name in lower case (RFC 3966 section 3).
func context(value string) string {
	if isGlobal(value) {
		if digits, err := strip(value); err == nil && digits != "" {
			return "+" + digits
		}
	}
	return unicode15.ToLower(value)
}

// Whole converts a number to its global form (RFC 3966) by prepending a prefix to a local number. The prefix is that of
// the list entry that matches the number's phone-context. If no entry matches, the digits of the phone-context itself
// are used.
//
// The result may still contain a trunk prefix, which a dial plan must remove. The error wraps ErrContext or ErrLong.
func (n Number) Whole(places []Place) (string, error) {
	if n.Context == "" || n.Digits == "" {
		return n.Digits, nil
	}
	prefix, known := strings.CutPrefix(n.Context, "+")
	for _, p := range places {
		if p.Context == n.Context {
			prefix, known = p.Prefix, true
			break
		}
	}
	switch {
	case !known || Valid(prefix) != nil:
		return "", fmt.Errorf("%s in %.*q: %w", n.Digits, maxQuoted, n.Context, ErrContext)
	case len(prefix)+len(n.Digits) > MaxDigits:
		return "", fmt.Errorf("%s%s has more than %d digits: %w", prefix, n.Digits, MaxDigits, ErrLong)
	}
	return prefix + n.Digits, nil
}
