package export

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"tandem/fsm/schema"
)

// member is a field of a struct, or of a struct that it embeds.
type member struct {
	name    string
	index   []int
	form    *form  // nil if the field is omitted
	omitted string // why the field is not exported
}

// membersOf returns the members of the struct v, which lies at the given index in an outer struct. It skips the fields
// for which the optional function elsewhere is true.
func membersOf(v reflect.Value, index []int, elsewhere func(reflect.Value) bool) (all []member) {
	for i := range v.NumField() {
		f, field := v.Type().Field(i), v.Field(i)
		name := fieldName(v.Type(), f)
		m := member{name: snakeCase(f.Name), index: append(slices.Clip(index), i), omitted: cmp.Or(omitted[name], omitted[f.Name])}
		switch {
		case !f.IsExported():
			panic("export: " + name + " is not exported")
		case elsewhere != nil && elsewhere(field):
			continue
		case m.omitted != "":
		case f.Anonymous:
			all = append(all, membersOf(field, m.index, elsewhere)...)
			continue
		case secretFields[name]:
			m.form = secretForm(f.Type)
		case auditValues[name]:
			m.form = auditValueForm()
		case f.Type == reflect.TypeFor[int32]() && f.Name != "Priority":
			m.form = dateForm()
		case f.Type.Kind() == reflect.Struct && namedForm(f.Type) == nil:
			if m.form = objectForm(membersOf(field, nil, elsewhere)); len(m.form.members) == 0 {
				continue
			}
		default:
			m.form = formOf(f.Type)
		}
		all = append(all, m)
	}
	return all
}

// snakeCase converts a name such as AccessIPs to access_ips.
func snakeCase(name string) string {
	var out strings.Builder
	lower := func(i int) bool { return i < len(name) && unicode.IsLower(rune(name[i])) }
	for i, c := range name {
		plural := lower(i+1) && name[i+1] == 's' && !lower(i+2)
		if i > 0 && unicode.IsUpper(c) && (lower(i-1) || lower(i+1) && !plural) {
			out.WriteByte('_')
		}
		out.WriteRune(unicode.ToLower(c))
	}
	return out.String()
}

func objectForm(members []member) *form {
	f := &form{name: "object", members: members}
	f.put = func(e *encoder, v reflect.Value) {
		e.line = append(e.line, '{')
		e.members(members, v)
		e.line = append(e.line, '}')
	}
	f.get = func(d *decoder, v reflect.Value) error {
		return d.object(func(name []byte) error { return d.member(members, name, v) })
	}
	return f
}

// name begins a member of the current object.
func (e *encoder) name(name string) {
	if e.line[len(e.line)-1] != '{' {
		e.line = append(e.line, ',')
	}
	e.line = append(append(append(e.line, '"'), name...), '"', ':')
}

// members appends the members of v that are not zero. It sets the omitted fields of v to zero.
func (e *encoder) members(all []member, v reflect.Value) {
	for i := range all {
		if m, field := &all[i], v.FieldByIndex(all[i].index); m.form == nil {
			field.SetZero()
		} else if !field.IsZero() {
			e.member(m.name, m.form, field)
		}
	}
}

// member appends a member, unless it is a struct of which nothing is written.
func (e *encoder) member(name string, f *form, v reflect.Value) {
	start := len(e.line)
	e.name(name)
	value := len(e.line)
	if f.put(e, v); string(e.line[value:]) == "{}" && v.Kind() == reflect.Struct {
		e.line = e.line[:start]
	}
}

// object reads an object. For each member that is not null, read must consume the value. The name is valid until then.
func (d *decoder) object(read func(name []byte) error) error {
	if _, err := d.token('{', "an object"); err != nil {
		return err
	}
	var kept [32]byte
	for d.PeekKind() != '}' {
		quoted, err := d.ReadValue()
		if err != nil {
			return syntaxError(err)
		}
		name := append(kept[:0], quoted[1:len(quoted)-1]...)
		if d.PeekKind() == 'n' {
			err = d.skip()
		} else {
			err = read(name)
		}
		if err != nil {
			return at(fmt.Sprintf("%.64s", string(name)), err)
		}
	}
	_, err := d.token('}', "an object")
	return err
}

func (d *decoder) skip() error {
	if err := d.SkipValue(); err != nil {
		return syntaxError(err)
	}
	return nil
}

var errUnknown = errors.New("is not a field of this file")

// member reads the value of a member into v. Names match regardless of their case and underscores.
func (d *decoder) member(all []member, name []byte, v reflect.Value) error {
	i := 0
	for i < len(all) && all[i].name != string(name) {
		i++
	}
	if i == len(all) {
		plain := strings.ReplaceAll(string(name), "_", "")
		i = slices.IndexFunc(all, func(m member) bool { return strings.EqualFold(strings.ReplaceAll(m.name, "_", ""), plain) })
	}
	switch {
	case i < 0:
		return errUnknown
	case all[i].form == nil:
		return d.skip()
	}
	return all[i].form.get(d, v.FieldByIndex(all[i].index))
}

// end checks that the line has nothing after its object.
func (d *decoder) end() error {
	if d.PeekKind() != jsontext.KindInvalid || strings.TrimSpace(string(d.UnreadBuffer())) != "" {
		return errors.New("each line must hold exactly one object")
	}
	return nil
}

// at prepends the name of a field or a position in a list to the path of an error.
func at(step string, err error) error {
	inner, ok := err.(*schema.Error)
	switch {
	case !ok:
		return &schema.Error{Path: step, Err: err}
	case strings.HasPrefix(inner.Path, "["):
		return &schema.Error{Path: step + inner.Path, Err: inner.Err}
	}
	return &schema.Error{Path: step + "." + inner.Path, Err: inner.Err}
}

func listForm(item *form) *form {
	return &form{
		name: "list", item: item,
		put: func(e *encoder, v reflect.Value) {
			e.line = append(e.line, '[')
			for i := range v.Len() {
				if i > 0 {
					e.line = append(e.line, ',')
				}
				item.put(e, v.Index(i))
			}
			e.line = append(e.line, ']')
		},
		get: func(d *decoder, v reflect.Value) error {
			if _, err := d.token('[', "a list"); err != nil {
				return err
			}
			for i := 0; d.PeekKind() != ']'; i++ {
				if v.Kind() == reflect.Slice {
					v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
				} else if i == v.Len() {
					return fmt.Errorf("can have at most %d items", v.Len())
				}
				if err := item.get(d, v.Index(i)); err != nil {
					return at(fmt.Sprintf("[%d]", i), err)
				}
			}
			_, err := d.token(']', "a list")
			return err
		},
	}
}

func pointerForm(to *form) *form {
	f := *to
	f.put = func(e *encoder, v reflect.Value) { to.put(e, v.Elem()) }
	f.get = func(d *decoder, v reflect.Value) error {
		v.Set(reflect.New(v.Type().Elem()))
		return to.get(d, v.Elem())
	}
	return &f
}
