package schema

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"tandem/cluster/wire"
)

// Kind determines how values are written in JSON, and which input a form shows.
type Kind string

// The data types that a setting can have.
const (
	KindString   Kind = "string"
	KindEnum     Kind = "enum"
	KindBoolean  Kind = "boolean"
	KindInteger  Kind = "integer"
	KindDuration Kind = "duration" // a number of seconds in JSON
	KindAmount   Kind = "amount"   // money, a string in JSON
	KindTime     Kind = "time"     // RFC 3339
	KindObject   Kind = "object"
)

// Shape holds the properties of a [Type] that do not depend on its Go type parameter.
type Shape struct {
	Kind     Kind
	Title    string   // the type of one value in the Go client
	Items    int      // maximum number of elements in a list; 0: not a list
	Unit     string   // unit of an integer or a duration
	Min, Max int64    // range of an integer or a duration; for a string, Max is the maximum length in bytes
	Values   []string // the values of an enumeration
	Captions []string // the caption of each of Values in forms; nil if the values explain themselves
	Format   string   // selects a special control in forms, such as "currency"
	Ref      string   // the kind of record that a value refers to
	Secret   bool     // the value can be set but is never shown
	Members  Fields   // the members of an object; must not be modified
}

// Range returns the range of an integer or a duration as text, such as "1 to 60 seconds".
func (s *Shape) Range() string {
	return strings.TrimSpace(fmt.Sprintf("%d to %d %s", s.Min, s.Max, s.Unit))
}

// Type defines how the values of a setting are encoded, formatted, parsed and validated. Types are immutable and are
// created once, at package level.
type Type[T any] struct {
	Shape
	wire   func(*wire.Codec, *T)
	isSet  func(*T) bool
	print  func(T) string
	parse  func(string) (T, error)
	check  func(T) (T, error)
	export func(T) any
	load   func(*T, any) error
	within func(v T, low, high int64) bool // nil if the type is not numeric
	blank  string                          // see [Blank]
	refs   func(*T, func(entity, id string))
}

// Scalar returns a type whose values are each written as a single piece of text.
func Scalar[T comparable](s Shape, code func(*wire.Codec, *T), print func(T) string, parse func(string) (T, error)) *Type[T] {
	return Custom(s, code, isSet[T], print, parse)
}

func isSet[T comparable](v *T) bool {
	var zero T
	return *v != zero
}

// Custom returns a setting type for values that cannot be compared with ==, and so cannot use [Scalar]. The argument
// "set" is a function that reports whether a value is non-zero.
func Custom[T any](s Shape, code func(*wire.Codec, *T), set func(*T) bool, print func(T) string, parse func(string) (T, error)) *Type[T] {
	t := &Type[T]{Shape: s, wire: code, isSet: set, print: print, parse: parse}
	t.check = func(v T) (T, error) { return v, nil }
	t.export = func(v T) any { return s.Kind.fromText(print(v)) }
	t.load = func(v *T, given any) error {
		text, err := s.Kind.toText(given)
		if err != nil {
			return err
		}
		return bound[T]{v, t}.Parse(text)
	}
	return t
}

// Normalised returns a copy of the type with an additional check, which may also normalise the value.
func (t *Type[T]) Normalised(normal func(T) (T, error)) *Type[T] {
	n := *t
	n.check = func(v T) (T, error) {
		v, err := t.check(v)
		if err != nil {
			return v, err
		}
		return normal(v)
	}
	return &n
}

// Checked returns a copy of the type with an additional check.
func (t *Type[T]) Checked(valid func(T) error) *Type[T] {
	return t.Normalised(func(v T) (T, error) { return v, valid(v) })
}

// Written returns a copy of a text type that reads what users write with parse, on the command line and in JSON. The
// function quote converts a stored value to a text that parse reads back. Apply uses neither function.
func Written(t *Type[string], parse func(string) (string, error), quote func(string) string) *Type[string] {
	n := Scalar(t.Shape, t.wire, quote, parse)
	n.check = t.check
	return n
}

// Captioned returns a copy of an enumeration type with the given captions. Forms show one caption for each value.
func (t *Type[T]) Captioned(captions ...string) *Type[T] {
	n := *t
	n.Captions = captions
	return &n
}

// Formatted returns a copy of the type with the given format, which selects the input control that forms show for it.
func (t *Type[T]) Formatted(format string) *Type[T] {
	n := *t
	n.Format = format
	return &n
}

// Text returns the setting type for one line of text with the given maximum length in bytes. The type rejects control
// characters, because settings appear in terminals and in SIP headers.
func Text(limit int) *Type[string] {
	t := Scalar(Shape{Kind: KindString, Max: int64(limit)},
		func(c *wire.Codec, v *string) { c.String(v, limit) },
		func(s string) string { return s }, func(s string) (string, error) { return s, nil })
	return t.Checked(func(s string) error {
		if len(s) > limit {
			return fmt.Errorf("too long: %d bytes, but the limit is %d", len(s), limit)
		}
		return CheckText(s)
	})
}

// CheckText returns an error if a text is not valid UTF-8 or has an [Unprintable] character. It is the one check for
// all texts that users enter or import.
func CheckText(s string) error {
	if !utf8.ValidString(s) {
		return fmt.Errorf("%q is not valid UTF-8", s)
	}
	for _, c := range s { // faster than strings.ContainsFunc, which matters for a million rates
		if Unprintable(c) {
			return fmt.Errorf("%q contains a control character", s)
		}
	}
	return nil
}

// Unprintable reports whether a character can forge or hide output: a control character, a line or paragraph separator,
// or a character that embeds, overrides or isolates the direction of text (Unicode Standard Annex 9).
func Unprintable(c rune) bool {
	return unicode.IsControl(c) || c >= '\u2028' && c <= '\u202e' || c >= '\u2066' && c <= '\u2069'
}

// maxName is the maximum length of the name of a record or a choice, in bytes.
const maxName = 64

// Ref returns the type of a reference, by name, to a record of the given entity.
func Ref(entity string) *Type[string] {
	t := Text(maxName)
	t.Ref = entity
	t.refs = func(id *string, f func(entity, id string)) {
		if *id != "" {
			f(entity, *id)
		}
	}
	return t.Checked(func(id string) error {
		if id == "" {
			return fmt.Errorf("must be the name of a %s", entity)
		}
		return nil
	})
}

// OneOf returns the type of a setting whose value must be one of the given names. The value is stored as a string.
func OneOf(names ...string) *Type[string] { return Extended(names) }

// Extended is like [OneOf], with names that a later feature level has added. A rejection does not list those, because its
// text is an outcome of Apply. The record must reject them at earlier levels.
func Extended(names []string, added ...string) *Type[string] {
	t := Text(maxName).Checked(func(s string) error {
		if slices.Contains(added, s) {
			return nil
		}
		_, err := choose(names, s)
		return err
	})
	t.Shape = Shape{Kind: KindEnum, Values: slices.Concat(names, added)}
	return t
}

// Enum returns the type of a setting whose value is one of the given names. The value is stored as an index into the
// names. The first name is the default. If the setting has no default, pass "" as the first name.
func Enum[T ~uint8](names ...string) *Type[T] {
	return Scalar(Shape{Kind: KindEnum, Values: offered(names)},
		func(c *wire.Codec, v *T) { wire.Enum(c, v, T(len(names)-1)) },
		func(v T) string { return names[v] },
		func(s string) (T, error) {
			i, err := choose(names, s)
			return T(i), err
		})
}

func offered(names []string) []string {
	if names[0] == "" {
		return names[1:]
	}
	return names
}

func choose(names []string, name string) (int, error) {
	if i := slices.Index(names, name); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("%.*q must be one of %s", maxName, name, strings.Join(offered(names), ", "))
}

// Bool is the type of a boolean setting.
var Bool = Scalar(Shape{Kind: KindBoolean, Title: "bool"}, (*wire.Codec).Bool, strconv.FormatBool, func(s string) (bool, error) {
	b, err := strconv.ParseBool(s)
	if err != nil {
		return false, fmt.Errorf("%q must be true or false", s)
	}
	return b, nil
})

// Integer returns the type of an integer from low to high, in the given unit.
func Integer[T uint8 | uint16 | uint32 | int32](unit string, low, high T) *Type[T] {
	s := Shape{Kind: KindInteger, Title: fmt.Sprintf("%T", low), Unit: unit, Min: int64(low), Max: int64(high)}
	code := func(c *wire.Codec, v *T) {
		n := int64(*v)
		if c.Int(&n); int64(T(n)) != n {
			c.Fail("%d is not a valid %s: %w", n, s.Title, wire.ErrMalformed)
		} else if c.Decoding() {
			*v = T(n)
		}
	}
	t := Scalar(s, code, func(v T) string { return strconv.FormatInt(int64(v), 10) }, func(text string) (T, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || int64(T(n)) != n {
			return 0, fmt.Errorf("%.*q must be a whole number from %s", maxName, text, s.Range())
		}
		return T(n), nil
	})
	t.within = func(v T, low, high int64) bool { return low <= int64(v) && int64(v) <= high }
	return t
}

// Count returns the type of a non-negative integer in the given unit.
func Count(unit string) *Type[uint32] { return Integer[uint32](unit, 0, math.MaxUint32) }

// MaxSeconds is the largest value of a duration setting, in seconds. It is about a hundred years.
const MaxSeconds = 100 * 366 * 24 * 3600

// Duration is the type of a non-negative duration.
var Duration = duration()

func duration() *Type[time.Duration] {
	s := Shape{Kind: KindDuration, Title: "Seconds", Unit: "seconds", Max: MaxSeconds}
	t := Scalar(s, wire.Int[time.Duration], time.Duration.String, ParseDuration)
	t.export = func(d time.Duration) any { return d.Seconds() }
	t.within = func(d time.Duration, low, high int64) bool {
		return time.Duration(low)*time.Second <= d && d <= time.Duration(high)*time.Second
	}
	return t
}

// ParseDuration parses "90s", "1h30m" or a plain number of seconds, and rounds the result to microseconds.
func ParseDuration(text string) (time.Duration, error) {
	unit := ""
	if strings.Trim(text, "-.0123456789") == "" {
		unit = "s"
	}
	d, err := time.ParseDuration(text + unit)
	if err != nil {
		return 0, fmt.Errorf("%.*q is not a duration such as 90s or 1h30m", maxName, text)
	}
	return d.Round(time.Microsecond), nil
}

// maxPassword is the maximum length of a password, in bytes.
const maxPassword = 128

// Secret returns the setting type for a stored password. The value is never shown and never parsed from text. The node
// that receives the password encrypts it and sets the value.
func Secret[T any](code func(*wire.Codec, *T), set func(*T) bool) *Type[T] {
	t := Custom(Shape{Kind: KindString, Secret: true}, code, set,
		func(T) string { return "" }, func(string) (zero T, _ error) { return zero, nil })
	return t.Sized(maxPassword)
}

// Sized returns a copy of a [Secret] type that accepts a secret of up to limit bytes.
func (t *Type[T]) Sized(limit int) *Type[T] {
	n := *t
	n.Max = int64(limit)
	n.load = func(_ *T, given any) error {
		if s, ok := given.(string); !ok || len(s) > limit {
			return fmt.Errorf("must be a string of at most %d bytes", limit)
		}
		return nil
	}
	return &n
}
