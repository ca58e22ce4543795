// Package number implements the rules for telephone numbers: their normal form, prefix lists and full-match lists,
// allowed lengths, and dial plans that rewrite numbers.
//
// A number in normal form is a string of 0-9, * and #. All functions are pure. The random digits of a dial plan come
// from a seed that is derived from the call, so every replica gets the same result. Nothing allocates unless a number
// changes.
//
// The package stores no lists or plans. The state machine stores them in the sorted or compiled form that [Prefixes],
// [List] and [Compile] return.
package number

import (
	"errors"
	"fmt"
	"strings"
)

// MaxDigits is the maximum length of a number. E.164 allows 15 digits, but tech prefixes and routing codes may precede
// them. [Lengths] has one bit for each length up to this limit.
const MaxDigits = 63

var (
	// ErrSymbol means that a number contains a letter or another invalid character (SIP 484).
	ErrSymbol = errors.New("not a number")
	// ErrLong means that a number has more than MaxDigits digits.
	ErrLong = errors.New("number too long")
	// ErrContext means that a local number has an unknown phone-context (SIP 484).
	ErrContext = errors.New("unknown phone-context")
)

// Number is a received number in normal form.
type Number struct {
	Digits string // may be empty
	// Context is the phone-context of a local number (RFC 3966 section 5.1.5): a prefix such as "+44", or a name in
	// lower case. If it is set, Digits is incomplete, and [Number.Whole] returns the full number.
	Context string
	Routing string // routing number of RFC 4694 ("rn="), if there was a valid one
	Dipped  bool   // the number portability database has already been queried ("npdi")
}

// Normalise converts the user part of a SIP or tel URI to normal form. It removes the parameters, and stores those that
// affect the number in separate fields. It decodes escapes (%23 is #), and drops spaces, visual separators (RFC 3966
// section 5.1.1) and a leading +. An empty user part gives an empty number. The error wraps ErrSymbol or ErrLong and
// quotes the number.
func Normalise(user string) (Number, error) {
	if plain(user) {
		return Number{Digits: user}, nil
	}
	digits, parameters, _ := strings.Cut(user, ";")
	stripped, err := strip(digits)
	if err != nil {
		return Number{}, err
	}
	n := Number{Digits: stripped}
	routing, place := "", ""
	for parameters != "" {
		var parameter string
		parameter, parameters, _ = strings.Cut(parameters, ";")
		key, value, _ := strings.Cut(parameter, "=")
		switch strings.ToLower(key) {
		case "phone-context":
			if !isGlobal(digits) { // a global number needs no context
				n.Context = context(value)
			}
		case "rn":
			routing = value
		case "rn-context":
			place = context(value)
		case "npdi":
			n.Dipped = true
		}
	}
	n.Routing = routingNumber(routing, place)
	return n, nil
}

// routingNumber parses the "rn" parameter with its "rn-context". It returns "" for an invalid value, which is not a
// reason to reject the call.
func routingNumber(value, place string) string {
	digits, err := strip(value)
	if err != nil || digits == "" || isGlobal(value) {
		return digits
	}
	whole, err := Number{Digits: digits, Context: place}.Whole(nil)
	if err != nil {
		return ""
	}
	return whole
}

// isGlobal reports whether a number begins with + (RFC 3966 section 5.1.4).
func isGlobal(s string) bool {
	return strings.HasPrefix(s, "+") || strings.HasPrefix(strings.ToLower(s), "%2b")
}

// plain reports whether a user part is already in normal form.
func plain(user string) bool {
	for i := range len(user) {
		if !isSymbol(user[i]) {
			return false
		}
	}
	return len(user) <= MaxDigits
}

// maxQuoted is the maximum number of characters of the input that an error quotes.
const maxQuoted = 80

// strip decodes escapes and removes visual separators and a leading +.
func strip(s string) (string, error) {
	var digits [MaxDigits]byte
	n := 0
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == '%' {
			c, i = unescape(s, i)
		}
		switch {
		case isSymbol(c) && n < MaxDigits:
			digits[n] = c
			n++
		case isSymbol(c):
			return "", fmt.Errorf("%.*q has more than %d digits: %w", maxQuoted, s, MaxDigits, ErrLong)
		case isSeparator(c), c == '+' && n == 0:
		default:
			return "", fmt.Errorf("%.*q: %q: %w", maxQuoted, s, c, ErrSymbol)
		}
	}
	return string(digits[:n]), nil
}

// unescape decodes the escape at s[i] (RFC 3261 section 25.1) and returns the byte and the index of the escape's last
// digit. If the escape is invalid, it returns '%' and i.
func unescape(s string, i int) (byte, int) {
	if i+2 < len(s) {
		hi, lo := hexDigit(s[i+1]), hexDigit(s[i+2])
		if hi >= 0 && lo >= 0 {
			return byte(hi<<4 | lo), i + 2
		}
	}
	return '%', i
}

func hexDigit(c byte) int {
	switch {
	case c >= '0' && c <= '9':
		return int(c - '0')
	case c >= 'a' && c <= 'f':
		return int(c-'a') + 10
	case c >= 'A' && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}

// isSymbol reports whether c can occur in a number in normal form.
func isSymbol(c byte) bool { return c >= '0' && c <= '9' || c == '*' || c == '#' }

// isSeparator reports whether c is a visual separator.
func isSeparator(c byte) bool {
	return c == '-' || c == '.' || c == '(' || c == ')' || c == ' '
}

// Valid returns an error that quotes s if s is not a number in normal form. The empty string is valid.
func Valid(s string) error {
	for i := range len(s) {
		if !isSymbol(s[i]) {
			return fmt.Errorf("%.*q contains %q, but only 0-9, * and # are allowed: %w", maxQuoted, s, s[i], ErrSymbol)
		}
	}
	if len(s) > MaxDigits {
		return fmt.Errorf("%.*q has %d digits, but the limit is %d: %w", maxQuoted, s, len(s), MaxDigits, ErrLong)
	}
	return nil
}
