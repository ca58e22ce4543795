// Package schema lets a record describe each of its settings once: number, name, type, limits and meaning. Everything
// else is derived from that description: the encoding in the log and in snapshots, JSON, validation, references between
// records, diffs, command-line flags, forms and the manual.
//
//	func (g *Gateway) Describe(d *schema.Description) {
//		d.Group("limits")
//		schema.Add(d, 40, "max_calls", &g.MaxCalls, calls, "Calls above this limit are rejected").
//			Label("Concurrent call limit").Default("no limit").Basic()
//	}
//
// The Describe method runs again for each use. Encoding and decoding ([Coder]) and finding references ([Refs]) allocate
// nothing per setting, so they are fast enough for hashing the state and planning calls. For all other uses, [Of] lists
// the settings.
//
// The package uses no reflection and knows nothing about what a setting means.
package schema

import (
	"slices"
	"strings"

	"tandem/cluster/wire"
)

// Record is anything that has settings.
type Record interface {
	// Describe lists the record's settings by calling [Add] for each setting, in ascending order of field number.
	Describe(*Description)
}

// Description collects the list of a record's settings. The record's Describe method adds each setting to it.
type Description struct {
	coding bool
	extra  wire.Extra
	refs   func(entity, id string)
	keep   func(number uint16, set bool) bool // selects the settings to list; nil: all
	fields Fields

	group string
	part  Part
}

// Part is a set of settings that several kinds of records share. In JSON it is a nested object.
type Part struct {
	Name  string // key in JSON
	Title string // name of its type in OpenAPI and in the client
	Base  uint16 // added to the numbers of its settings
}

// Group sets the heading for all subsequently added settings.
func (d *Description) Group(name string) { d.group = name }

// Part marks all subsequently added settings as belonging to p. A [Part] is a set of settings that several kinds of
// records share.
func (d *Description) Part(p Part) { d.part = p }

// Add describes one setting, whose zero value is its default. The number identifies the setting in the log and in
// snapshots, and must never be reused. Leave gaps between numbers, so that a new setting can be added next to related
// settings.
func Add[T any](d *Description, number uint16, name string, v *T, t *Type[T], help string) Setting {
	number += d.part.Base
	switch {
	case d.coding:
		wire.AddIf(&d.extra, number, v, t.isSet, t.wire)
	case d.refs != nil:
		if t.refs != nil {
			t.refs(v, d.refs)
		}
	case d.keep == nil || d.keep(number, t.isSet(v)):
		f := &Field{Number: number, Name: name, Part: d.part, Group: d.group, Help: help, Level: Advanced, Shape: t.Shape, value: bound[T]{v, t}}
		d.fields = append(d.fields, f)
		return Setting{f}
	}
	return Setting{}
}

// Coder returns a [Description] that encodes or decodes each setting of a record as the setting is added to it. A
// non-zero setting is encoded as its field number followed by its value. Call [Description.End] after the last setting.
func Coder(c *wire.Codec) Description { return Description{coding: true, extra: c.Extra()} }

// Pending reports whether a decoding [Coder] has settings left to read.
func (d *Description) Pending() bool { return d.extra.Pending() }

// End must be called after the last setting has been encoded or decoded with a [Coder]. Decoding fails if the input
// contains an unknown setting number, and the error names that number.
func (d *Description) End() { d.extra.End() }

// Wire encodes or decodes the settings of a record. Before decoding, every setting of the record must have its zero
// value.
func Wire(c *wire.Codec, r Record) {
	d := Coder(c)
	r.Describe(&d)
	d.End()
}

// Refs calls f for each record that the settings of r refer to.
func Refs(r Record, f func(entity, id string)) { r.Describe(&Description{refs: f}) }

// Of returns the settings of a record. Each returned [Field] points into the record, so changing its value changes the
// record.
func Of(r Record) Fields {
	var d Description
	r.Describe(&d)
	return d.fields
}

// Required returns the numbers of a record's required settings.
func Required(r Record) (numbers []uint16) {
	for _, f := range Of(r) {
		if f.Required {
			numbers = append(numbers, f.Number)
		}
	}
	return numbers
}

// fewSettings is more than the number of settings that most records use.
const fewSettings = 24

// InUse is like [Of] for two records of the same kind, but leaves out the settings that are zero in both records, unless
// their numbers are listed in always. Both results hold the same settings. Most settings of a record are zero, so InUse
// allocates far less memory than Of.
func InUse(a, b Record, always ...uint16) (ofA, ofB Fields) {
	numbers, listing := append(make([]uint16, 0, len(always)+fewSettings), always...), a == b
	keep := func(number uint16, set bool) bool {
		if set {
			numbers = append(numbers, number)
		}
		return listing && (set || slices.Contains(numbers, number))
	}
	list := func(r Record) Fields {
		d := Description{keep: keep}
		r.Describe(&d)
		return d.fields
	}
	if ofA = list(a); listing { // otherwise this has only collected the numbers of a's settings
		return ofA, ofA
	}
	listing = true
	ofB = list(b)
	return list(a), ofB
}

// Setting is a builder for the optional attributes of a setting, such as its label (see [Field]). Its methods can be
// chained. They take effect when a record's settings are being listed, and do nothing when the record is being encoded.
type Setting struct{ f *Field }

func (s Setting) with(change func(*Field)) Setting {
	if s.f != nil {
		change(s.f)
	}
	return s
}

// Label sets the caption of the setting in forms, in two to five words.
func (s Setting) Label(text string) Setting { return s.with(func(f *Field) { f.Label = text }) }

// Example sets a valid value, written as on the command line. Every setting that has a syntax needs one.
func (s Setting) Example(text string) Setting { return s.with(func(f *Field) { f.Example = text }) }

// For restricts the setting to records that have one of the given roles. Separate the roles with spaces, as in
// "customer reseller". (A variadic parameter would allocate memory each time a record is encoded.)
func (s Setting) For(roles string) Setting {
	return s.with(func(f *Field) { f.Roles = strings.Fields(roles) })
}

// NotFor makes the setting unavailable to records with the given role, even if [Setting.For] names another role that
// they have.
func (s Setting) NotFor(role string) Setting { return s.with(func(f *Field) { f.Except = role }) }

// Naming restricts a setting that refers to another record: that record must have the given role, such as "carrier".
func (s Setting) Naming(role string) Setting { return s.with(func(f *Field) { f.RefRole = role }) }

// Required marks a setting that every record must have. It implies Basic.
func (s Setting) Required() Setting {
	return s.with(func(f *Field) { f.Required, f.Level = true, Basic })
}

// Basic marks a setting that most operators use. All other settings are [Advanced].
func (s Setting) Basic() Setting { return s.with(func(f *Field) { f.Level = Basic }) }

// Inherit declares that the setting takes its default value from a system parameter or from a related record. The
// argument names either the parameter or the setting that refers to that record. For example, Inherit("account") on a
// gateway's setting uses the value of the same setting in the gateway's account. For a system parameter, also use
// [Setting.Default] to document the parameter's default value.
func (s Setting) Inherit(source string) Setting { return s.with(func(f *Field) { f.Inherit = source }) }

// Bulky marks a setting that is too long to include in lists of records.
func (s Setting) Bulky() Setting { return s.with(func(f *Field) { f.Bulky = true }) }

// Default sets the help text that tells users what happens when the setting is left at zero.
func (s Setting) Default(text string) Setting { return s.with(func(f *Field) { f.Default = text }) }

// Within sets the range of an integer, or of a duration in seconds. Zero is also valid unless the setting is required.
func (s Setting) Within(low, high int64) Setting {
	return s.with(func(f *Field) { f.Min, f.Max = low, high })
}

// VOS sets the name that the setting has in VOS3000.
func (s Setting) VOS(name string) Setting { return s.with(func(f *Field) { f.VOS = name }) }
