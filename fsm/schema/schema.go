// Package schema lets a record say once what its settings are: number, name, type,
// bounds and meaning. Everything else follows from that description: the encoding in
// log and snapshot, JSON, validation, references between records, differences, command
// line flags, forms and the manual.
//
//	func (g *Gateway) Describe(d *schema.Description) {
//		d.Group("limits")
//		schema.Add(d, 40, "max_calls", &g.MaxCalls, calls, "Most calls at once").Default("no limit")
//	}
//
// A description is a function that is run for a purpose. To encode or decode ([Coder])
// and to find references ([Refs]) it allocates nothing per setting, so the state's hash
// and the plans of calls can afford it. [Of] lists the settings for everything else.
//
// The package uses no reflection, and never knows what a setting is for.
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

// Part is a set of settings that several kinds of records share. In JSON it is an
// object of its own.
type Part struct {
	Name  string // in JSON
	Title string // of its type, in OpenAPI and in the client
	Base  uint16 // is added to the numbers of its settings
}

// Group names the heading under which people find the settings that follow.
func (d *Description) Group(name string) { d.group = name }

// Part says that the settings which follow belong to a part.
func (d *Description) Part(p Part) { d.part = p }

// Add describes one setting, whose zero value is its default. The number stands for it
// in log and snapshot and is never used for anything else; gaps between numbers leave
// room for a new setting beside its relatives.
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

// Coder returns a description that encodes or decodes what it receives: the settings
// that are not zero, each behind its number. [Description.End] closes the list.
func Coder(c *wire.Codec) Description { return Description{coding: true, extra: c.Extra()} }

// Pending reports whether a [Coder] that decodes has a setting left to read.
func (d *Description) Pending() bool { return d.extra.Pending() }

// End closes the list of a [Coder]. A decoder that met an unknown number fails and names it.
func (d *Description) End() { d.extra.End() }

// Wire encodes or decodes the settings of a record. To decode, they have to be zero.
func Wire(c *wire.Codec, r Record) {
	d := Coder(c)
	r.Describe(&d)
	d.End()
}

// Refs calls f for each other record that the settings of r name.
func Refs(r Record, f func(entity, id string)) { r.Describe(&Description{refs: f}) }

// Of lists the settings of a record. Setting a field changes the record.
func Of(r Record) Fields {
	var d Description
	r.Describe(&d)
	return d.fields
}

// Setting takes what else is to be said about a setting; see [Field] for the meanings.
// While a record is encoded nobody asks for that, and the methods do nothing.
type Setting struct{ f *Field }

func (s Setting) with(change func(*Field)) Setting {
	if s.f != nil {
		change(s.f)
	}
	return s
}

// Required marks a setting without which there is no such record.
func (s Setting) Required() Setting {
	return s.with(func(f *Field) { f.Required, f.Common = true, true })
}

// Common marks a setting that most operators touch.
func (s Setting) Common() Setting { return s.with(func(f *Field) { f.Common = true }) }

// Billing marks a setting that decides whose money is spent, by whom, or at which prices.
func (s Setting) Billing() Setting { return s.with(func(f *Field) { f.Billing = true }) }

// Bulky marks a setting that is too long for lists of records.
func (s Setting) Bulky() Setting { return s.with(func(f *Field) { f.Bulky = true }) }

// Default says in words what holds while the setting is zero.
func (s Setting) Default(text string) Setting { return s.with(func(f *Field) { f.Default = text }) }

// Within bounds an integer, or a duration in seconds. Zero passes unless it is required.
func (s Setting) Within(low, high int64) Setting {
	return s.with(func(f *Field) { f.Min, f.Max = low, high })
}

// VOS gives the name that users of VOS3000 know the setting by.
func (s Setting) VOS(name string) Setting { return s.with(func(f *Field) { f.VOS = name }) }
