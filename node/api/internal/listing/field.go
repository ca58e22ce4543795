package listing

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// value is the content of one field of a listed object. Amounts, times, durations and booleans are stored as integers.
type value struct {
	Number int64  `json:",omitempty"`
	Text   string `json:",omitempty"`
	Absent bool   `json:",omitempty"`
}

func (v value) compare(o value) int {
	return cmp.Or(cmp.Compare(v.Number, o.Number), strings.Compare(v.Text, o.Text))
}

// field is a setting or a status field of an entity.
type field struct {
	name   string
	get    func() value // returns the field's value in the currently loaded row
	parse  func(string) (value, error)
	values []string // the valid values of an enumeration; nil for other fields
}

// fields reads the field values of the rows in a listing. Finding a record's fields is slow, so it is done once, on a
// scratch record. The load method then copies each row into the scratch record, where the values are read.
type fields struct {
	scratch  core.Record
	settings schema.Fields // the settings of scratch that lists show
	object   reflect.Value // the API object; see [fields.status]
	fill     func(*fsm.State, core.Record, any)
	state    *fsm.State // the state of the loaded row
	filled   bool       // the object belongs to the loaded row

	all      []*field
	texts    []*field // the fields that a search looks at
	amounts  []*field // the status fields that are summed up
	currency *field
}

func fieldsOf(from Source) *fields {
	fs := &fields{scratch: from.Entity.New(""), object: reflect.ValueOf(clone(from.Object)).Elem(), fill: from.Status}
	id := &field{name: from.Entity.Key, get: func() value { return value{Text: fs.scratch.Subject().ID} }}
	id.parse = func(text string) (value, error) {
		text, err := from.Entity.ReadID(text)
		return value{Text: text}, err
	}
	fs.all, fs.texts = []*field{id}, []*field{id}
	fs.settings = schema.Of(fs.scratch).Where(func(f *schema.Field) bool { return !f.Secret && !f.Bulky })
	for _, f := range fs.settings {
		if from.Visible(f.Name) {
			fs.addSetting(f)
		}
	}
	for f := range reflect.TypeOf(from.Object).Elem().Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); !f.Anonymous && name != id.name && from.Visible(name) {
			fs.addStatus(name, f)
		}
	}
	fs.currency, _ = fs.named("currency") // most entities have no currency field
	return fs
}

func (fs *fields) addSetting(f *schema.Field) {
	out := &field{name: f.Path(), parse: parseText, values: f.Values}
	fs.all = append(fs.all, out)
	if f.Values != nil {
		out.get = func() value { return value{Text: f.String()} } // a setting that is not set has its default value
		return
	}
	if _, numeric := numberOf(reflect.ValueOf(f.Value())); numeric {
		out.get = func() value {
			v, _ := numberOf(reflect.ValueOf(f.Value()))
			return v
		}
		out.parse = func(text string) (value, error) { // conditions are parsed before the first row is loaded
			err := f.Parse(text)
			return out.get(), err
		}
		return
	}
	out.get = func() value {
		if !f.IsSet() {
			return value{}
		}
		return value{Text: f.String()}
	}
	fs.texts = append(fs.texts, out)
}

// addStatus adds a field of an API object to the fields that a list query can use. It skips fields whose values cannot
// be compared.
func (fs *fields) addStatus(name string, f reflect.StructField) {
	out := &field{name: name, get: func() value {
		v, _ := numberOf(fs.status().FieldByIndex(f.Index))
		return v
	}}
	switch f.Type {
	case reflect.TypeFor[string]():
		out.get, out.parse = func() value { return value{Text: fs.status().FieldByIndex(f.Index).String()} }, parseText
		if values := f.Tag.Get("enum"); values != "" {
			out.values = strings.Split(values, ",")
		}
	case reflect.TypeFor[billing.Amount]():
		out.parse = parser(billing.ParseAmount)
		fs.amounts = append(fs.amounts, out)
	case reflect.TypeFor[client.Time]():
		out.parse = parser(func(text string) (t client.Time, err error) {
			err = t.UnmarshalText([]byte(text))
			return t, err
		})
	case reflect.TypeFor[bool]():
		out.parse = parser(strconv.ParseBool)
	default:
		if _, numeric := numberOf(reflect.Zero(f.Type)); !numeric {
			return
		}
		out.parse = parser(strconv.Atoi)
	}
	fs.all = append(fs.all, out)
}

func parseText(text string) (value, error) { return value{Text: text}, nil }

func parser[T any](parse func(string) (T, error)) func(string) (value, error) {
	return func(text string) (value, error) {
		parsed, err := parse(text)
		v, _ := numberOf(reflect.ValueOf(parsed))
		return v, err
	}
}

// numberOf converts an integer, a boolean, a time or a pointer to one of them. It reports false for other types.
func numberOf(v reflect.Value) (_ value, ok bool) {
	switch {
	case v.CanInt():
		return value{Number: v.Int()}, true
	case v.CanUint():
		return value{Number: int64(v.Uint())}, true
	case v.Kind() == reflect.Bool && v.Bool():
		return value{Number: 1}, true
	case v.Kind() == reflect.Bool:
		return value{}, true
	case v.Kind() == reflect.Pointer && v.IsNil():
		_, ok = numberOf(reflect.Zero(v.Type().Elem()))
		return value{Absent: true}, ok
	case v.Kind() == reflect.Pointer:
		return numberOf(v.Elem())
	case v.Kind() == reflect.Struct && v.Type() == reflect.TypeFor[client.Time]():
		t := v.Interface().(client.Time)
		return value{Number: t.UnixMicro(), Absent: t.IsZero()}, true
	}
	return value{}, false
}

// load selects the row whose field values are read next, while st is locked. It hides the secrets in URLs, so that no search or
// filter can reveal them.
func (fs *fields) load(st *fsm.State, r core.Record) {
	core.Overwrite(fs.scratch, r)
	core.HideURLs(fs.scratch)
	fs.state, fs.filled = st, false
}

// status returns the API object of the loaded row. It fills in the object at its first use, because most queries need only
// settings.
func (fs *fields) status() reflect.Value {
	if !fs.filled {
		fs.object.SetZero()
		fs.fill(fs.state, fs.scratch, fs.object.Addr().Interface())
		fs.filled = true
	}
	return fs.object
}

// clone returns a pointer to a shallow copy of the struct that p points to.
func clone[P any](p P) P {
	out := reflect.New(reflect.TypeOf(p).Elem())
	out.Elem().Set(reflect.ValueOf(p).Elem())
	return out.Interface().(P)
}

// contains reports whether a searchable text of the loaded row contains a word, which must be in lower case.
func (fs *fields) contains(word string) bool {
	return slices.ContainsFunc(fs.texts, func(f *field) bool {
		text := f.get().Text
		return text != "" && strings.Contains(strings.ToLower(text), word)
	})
}

func (fs *fields) named(name string) (*field, error) {
	if i := slices.IndexFunc(fs.all, func(f *field) bool { return f.name == name }); i >= 0 {
		return fs.all[i], nil
	}
	var names []string
	for _, f := range fs.all {
		names = append(names, f.name)
	}
	return nil, fmt.Errorf("unknown field %q; the fields are %s", name, strings.Join(names, ", "))
}

// condition compares a field with a constant, as in "balance<10".
type condition struct {
	field    *field
	operator string
	operand  value
}

var conditionSyntax = regexp.MustCompile(`^\s*([\w.]+)\s*(!=|<=|>=|=|<|>)(.*)$`)

func (fs *fields) parseConditions(where string) (out []condition, _ error) {
	for text := range strings.FieldsFuncSeq(where, func(r rune) bool { return r == ',' }) {
		parts := conditionSyntax.FindStringSubmatch(text)
		if parts == nil {
			return nil, fmt.Errorf("invalid condition %q; write a field, an operator and a value, such as balance<10", text)
		}
		f, err := fs.named(parts[1])
		if err != nil {
			return nil, err
		}
		operand, err := f.parse(strings.TrimSpace(parts[3]))
		if err != nil {
			return nil, fmt.Errorf("invalid value %q for the field %s", parts[3], f.name)
		}
		// The empty value selects the objects in which the field has no value.
		if f.values != nil && operand.Text != "" && !slices.Contains(f.values, operand.Text) {
			return nil, fmt.Errorf("invalid value %q for the field %s; the values are %s", parts[3], f.name, strings.Join(f.values, ", "))
		}
		out = append(out, condition{f, parts[2], operand})
	}
	return out, nil
}

// holds reports whether the loaded row meets the condition. An absent value meets no condition.
func (c condition) holds() bool {
	v := c.field.get()
	order := v.compare(c.operand)
	switch {
	case v.Absent:
		return false
	case c.operator == "!=":
		return order != 0
	case order < 0:
		return c.operator[0] == '<'
	case order > 0:
		return c.operator[0] == '>'
	}
	return strings.HasSuffix(c.operator, "=")
}
