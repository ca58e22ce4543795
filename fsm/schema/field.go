package schema

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
)

// Field is one setting of one record.
type Field struct {
	Number uint16
	Name   string // unique in the record, across all its parts
	Part   Part   // zero if the setting does not belong to a part
	Group  string
	Shape

	Label   string // caption in forms
	Help    string // what changes when the setting is set; without a final period
	Example string // a valid value, as on the command line
	Level   Level
	Roles   []string // names of the roles that the setting applies to; empty: all roles
	Except  string   // a role that the setting does not apply to; empty: none
	RefRole string   // the role that a referenced record must have; empty: any role

	Required bool
	Bulky    bool   // the setting is omitted from lists of records
	Default  string // what the zero value means, if that is not obvious
	Inherit  string // the parameter or reference that supplies the default; empty: a built-in default
	VOS      string // the setting's name in VOS3000

	value
}

// Level says how prominently forms, lists and command help show a setting.
type Level string

// The levels of settings. A setting's level decides whether it is shown by default or only on request.
const (
	Basic    Level = "basic"    // shown first
	Advanced Level = "advanced" // shown on request
)

// Role is a kind of record within one entity, such as a carrier among accounts. A record can have several roles. Roles
// only decide which settings are offered to the user; they do not affect validation.
type Role struct {
	Name    string
	Setting string // the setting that selects the role; empty: every record of the entity has the role
	Prefix  string // a record has the role if the value of Setting is set and starts with Prefix
}

// AppliesTo reports whether the setting has an effect on a record with the given roles.
func (f *Field) AppliesTo(roles ...string) bool {
	if slices.Contains(roles, f.Except) {
		return false
	}
	return f.Roles == nil || slices.ContainsFunc(roles, func(role string) bool { return slices.Contains(f.Roles, role) })
}

// value is the non-generic interface to a setting's variable and its [Type].
type value interface {
	texter
	// IsSet reports whether the setting is not zero.
	IsSet() bool
	// Reset makes the setting zero.
	Reset()
	// Refs calls f for each record that the setting refers to.
	Refs(f func(entity, id string))
	// Value returns the Go value of the setting.
	Value() any
	// Pointer returns a pointer to the variable that holds the setting.
	Pointer() any

	assign(any)
	wire(*wire.Codec)
	check(*Field) error
}

// texter converts a value to and from command-line text and JSON.
type texter interface {
	// String returns the setting as it is written on a command line.
	String() string
	// Parse is the inverse of String.
	Parse(string) error

	export() any
	load(any) error
}

// Path returns the name, prefixed with the name of its part if it has one, as in "profile.dtmf".
func (f *Field) Path() string { return strings.TrimPrefix(f.Part.Name+"."+f.Name, ".") }

// Flag returns the name of the command-line flag, without the leading dashes.
func (f *Field) Flag() string { return strings.ReplaceAll(f.Name, "_", "-") }

// Doc returns the help text followed by the example and the default.
func (f *Field) Doc() string {
	doc := f.Help
	if f.Example != "" {
		doc += "; example: " + f.Example
	}
	if f.Default != "" {
		doc += "; default: " + f.Default
	}
	if f.Inherit != "" && f.Inherit == strings.ToUpper(f.Inherit) {
		doc += " (parameter " + f.Inherit + ")"
	}
	return doc
}

// Take copies the value of the same setting from another record of the same kind.
func (f *Field) Take(from *Field) { f.assign(from.Value()) }

// Bytes returns the canonical encoding of the value.
func (f *Field) Bytes() []byte {
	c := wire.Encoder(nil)
	f.wire(c)
	return c.Buffer()
}

// Check validates the setting and normalises it, for example by sorting a list. It replaces slices and never modifies
// them in place. The error is an [*Error].
func (f *Field) Check() error { return at(f.Path(), f.check(f)) }

// Fields is a list of one record's settings, sorted by [Field.Number].
type Fields []*Field

// Named returns the setting with the given name, or nil.
func (fs Fields) Named(name string) *Field {
	return fs.find(func(f *Field) bool { return f.Name == name })
}

// Numbered returns the setting with the given number, or nil.
func (fs Fields) Numbered(number uint16) *Field {
	return fs.find(func(f *Field) bool { return f.Number == number })
}

func (fs Fields) find(match func(*Field) bool) *Field {
	if i := slices.IndexFunc(fs, match); i >= 0 {
		return fs[i]
	}
	return nil
}

// Where returns the settings for which keep returns true.
func (fs Fields) Where(keep func(*Field) bool) Fields {
	return slices.DeleteFunc(slices.Clone(fs), func(f *Field) bool { return !keep(f) })
}

// Unlike returns the settings whose values differ from those in the given list. Both lists must belong to records of
// the same kind.
func (fs Fields) Unlike(others Fields) Fields {
	return fs.Where(func(f *Field) bool { return !bytes.Equal(f.Bytes(), others.Numbered(f.Number).Bytes()) })
}

// Check calls [Field.Check] for each setting and returns the first error.
func (fs Fields) Check() error {
	for _, f := range fs {
		if err := f.Check(); err != nil {
			return err
		}
	}
	return nil
}

// Error says which setting is invalid, and why.
type Error struct {
	Path string // such as "rules.caller_plan[2].from"
	Err  error
}

// Error returns "path: reason".
func (e *Error) Error() string { return e.Path + ": " + e.Err.Error() }

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Err }

// at prepends a path element, such as a field name, to the path of an error. It returns nil if err is nil.
func at(step string, err error) error {
	inner, ok := errors.AsType[*Error](err)
	switch {
	case err == nil:
		return nil
	case !ok:
		return &Error{step, err}
	case strings.HasPrefix(inner.Path, "["):
		return &Error{step + inner.Path, inner.Err}
	}
	return &Error{step + "." + inner.Path, inner.Err}
}

// Errors that callers can test for.
var (
	// ErrMissing means that a required setting is not given.
	ErrMissing = errors.New("is required")
	// ErrUnknown means that the record has no setting with the given name.
	ErrUnknown = errors.New("unknown key")
)

// bound pairs a setting's variable with its [Type]. It implements the interface named "value".
type bound[T any] struct {
	v *T
	t *Type[T]
}

func (b bound[T]) IsSet() bool        { return b.t.isSet(b.v) }
func (b bound[T]) Reset()             { *b.v = *new(T) }
func (b bound[T]) Value() any         { return *b.v }
func (b bound[T]) Pointer() any       { return b.v }
func (b bound[T]) assign(v any)       { *b.v = v.(T) }
func (b bound[T]) wire(c *wire.Codec) { b.t.wire(c, b.v) }
func (b bound[T]) export() any        { return b.t.export(*b.v) }
func (b bound[T]) load(v any) error   { return b.t.load(b.v, v) }

func (b bound[T]) String() string {
	if b.t.Kind == KindObject && !b.IsSet() {
		return ""
	}
	return b.t.print(*b.v)
}

func (b bound[T]) Refs(f func(entity, id string)) {
	if b.t.refs != nil {
		b.t.refs(b.v, f)
	}
}

func (b bound[T]) Parse(text string) (err error) {
	if b.Reset(); text != "" {
		*b.v, err = b.t.parse(text)
	}
	return err
}

func (b bound[T]) check(f *Field) error {
	switch {
	case !f.Required && !b.IsSet():
		return nil
	case !b.IsSet() && b.String() == "":
		return ErrMissing
	case b.t.within != nil && !b.t.within(*b.v, f.Min, f.Max):
		return fmt.Errorf("%s is out of range: use %s", b.String(), f.Range())
	}
	normal, err := b.t.check(*b.v)
	if err == nil {
		*b.v = normal
	}
	return err
}
