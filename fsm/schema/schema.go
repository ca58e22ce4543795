// Package schema lets a record describe each of its settings once: number, name, type, limits and meaning. Everything
// else is derived from that description: the encoding in the log and in snapshots, JSON, validation, references between
// records, diffs, command-line flags, forms and the manual.
//
//	func (g *Gateway) Describe(d *schema.Description) {
//		d.Group("limits")
//		schema.Add(d, 40, "max_calls", &g.MaxCalls, calls, "Most calls at once").Default("no limit")
//	}
//
// The Describe method runs again for each use. Encoding and decoding ([Coder]) and finding references ([Refs]) allocate
// nothing per setting, so they are fast enough for hashing the state and planning calls. For all other uses, [Of] lists
// the settings.
//
// The package uses no reflection and knows nothing about what a setting means.
package schema

import "tandem/cluster/wire"

// Record is anything that has settings.
type Record interface {
	// Describe calls [Add] for each setting, in ascending order of their numbers.
	Describe(*Description)
}

// Description receives the settings of a record.
type Description struct {
	coding bool
	extra  wire.Extra
	refs   func(entity, id string)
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

// Group sets the heading under which the following settings are shown.
func (d *Description) Group(name string) { d.group = name }

// Part assigns the following settings to a part.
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
	default:
		f := &Field{Number: number, Name: name, Part: d.part, Group: d.group, Help: help, Shape: t.Shape, value: bound[T]{v, t}}
		d.fields = append(d.fields, f)
		return Setting{f}
	}
	return Setting{}
}

// Coder returns a description that encodes or decodes the settings that are added to it. Each non-zero setting is
// encoded as its number followed by its value. Call [Description.End] after the last setting.
func Coder(c *wire.Codec) Description { return Description{coding: true, extra: c.Extra()} }

// Pending reports whether a decoding [Coder] has settings left to read.
func (d *Description) Pending() bool { return d.extra.Pending() }

// End ends the list of settings of a [Coder]. If a decoder met an unknown number, it fails and reports the number.
func (d *Description) End() { d.extra.End() }

// Wire encodes or decodes the settings of a record. For decoding, all settings must be zero.
func Wire(c *wire.Codec, r Record) {
	d := Coder(c)
	r.Describe(&d)
	d.End()
}

// Refs calls f for each record that the settings of r refer to.
func Refs(r Record, f func(entity, id string)) { r.Describe(&Description{refs: f}) }

// Of lists the settings of a record. Setting a field changes the record.
func Of(r Record) Fields {
	var d Description
	r.Describe(&d)
	return d.fields
}

// Setting adds optional attributes to a setting; [Field] describes them. Its methods have an effect only when the
// settings are being listed, and do nothing during encoding.
type Setting struct{ f *Field }

func (s Setting) with(change func(*Field)) Setting {
	if s.f != nil {
		change(s.f)
	}
	return s
}

// Required marks a setting that every record must have. It implies Common.
func (s Setting) Required() Setting {
	return s.with(func(f *Field) { f.Required, f.Common = true, true })
}

// Common marks a setting that most operators use.
func (s Setting) Common() Setting { return s.with(func(f *Field) { f.Common = true }) }

// Billing marks a setting that decides whose money is spent, by whom, or at which prices.
func (s Setting) Billing() Setting { return s.with(func(f *Field) { f.Billing = true }) }

// Bulky marks a setting that is too long to include in lists of records.
func (s Setting) Bulky() Setting { return s.with(func(f *Field) { f.Bulky = true }) }

// Default describes the behaviour when the setting is zero.
func (s Setting) Default(text string) Setting { return s.with(func(f *Field) { f.Default = text }) }

// Within sets the range of an integer, or of a duration in seconds. Zero is also valid unless the setting is required.
func (s Setting) Within(low, high int64) Setting {
	return s.with(func(f *Field) { f.Min, f.Max = low, high })
}

// VOS sets the name that the setting has in VOS3000.
func (s Setting) VOS(name string) Setting { return s.with(func(f *Field) { f.VOS = name }) }
