package schema

import (
	"errors"
	"fmt"
	"strings"

	"tandem/cluster/wire"
)

// List returns the type of a list of at most limit values. In text form, the values are separated by commas.
func List[T any](item *Type[T], limit int) *Type[[]T] {
	l := list[T]{item, limit}
	t := &Type[[]T]{
		Shape: item.Shape, print: l.print, parse: l.parse, check: l.check, export: l.export, load: l.load,
		wire:  func(c *wire.Codec, v *[]T) { wire.Slice(c, v, limit, item.wire) },
		isSet: func(v *[]T) bool { return len(*v) > 0 },
	}
	t.Items = limit
	if item.refs != nil {
		t.refs = func(v *[]T, f func(entity, id string)) {
			for i := range *v {
				item.refs(&(*v)[i], f)
			}
		}
	}
	return t
}

// Blank returns a copy of t in which the given word stands for the empty string on the command line. Without such a
// word, a list that holds one empty string would look like an empty list.
func Blank(t *Type[string], word string) *Type[string] {
	n := *t
	n.print = func(s string) string {
		if s == "" {
			return word
		}
		return t.print(s)
	}
	n.parse = func(s string) (string, error) {
		switch s {
		case word:
			return "", nil
		case "": // probably a comma too many
			return "", fmt.Errorf("is empty: remove the comma, or write %s", word)
		}
		return t.parse(s)
	}
	n.blank = word
	return &n
}

type list[T any] struct {
	item  *Type[T]
	limit int
}

// convert applies f to each element of a list. An error includes the index of the element.
func convert[A, B any](in []A, f func(A) (B, error)) (out []B, _ error) {
	for i, a := range in {
		b, err := f(a)
		if err != nil {
			return nil, at(fmt.Sprintf("[%d]", i), err)
		}
		out = append(out, b)
	}
	return out, nil
}

func (l list[T]) print(v []T) string {
	texts := make([]string, len(v))
	for i := range v {
		texts[i] = l.item.print(v[i])
	}
	return strings.Join(texts, ",")
}

// parse splits the text of a list at commas. A piece that is not a complete object is joined to the previous piece. For
// example, "0:44,49,1:2" is two dial plan rules, and the first rule has the two targets 44 and 49.
func (l list[T]) parse(text string) ([]T, error) {
	var texts []string
	for piece := range strings.SplitSeq(text, ",") {
		if _, err := l.item.parse(piece); errors.Is(err, errForm) && len(texts) > 0 {
			texts[len(texts)-1] += "," + piece
		} else {
			texts = append(texts, strings.TrimSpace(piece))
		}
	}
	return convert(texts, l.item.parse)
}

func (l list[T]) check(v []T) ([]T, error) {
	if len(v) > l.limit {
		return nil, fmt.Errorf("too many items: %d, but the limit is %d", len(v), l.limit)
	}
	return convert(v, l.item.check)
}

func (l list[T]) export(v []T) any {
	out := make([]any, len(v))
	for i := range v {
		out[i] = l.item.export(v[i])
	}
	return out
}

func (l list[T]) load(v *[]T, given any) (err error) {
	items, ok := given.([]any)
	if !ok {
		return errors.New("must be a list")
	}
	*v, err = convert(items, func(given any) (item T, _ error) {
		if given == "" { // parse an empty element explicitly, because load would treat it as not set
			return l.item.parse(l.item.blank)
		}
		err := l.item.load(&item, given)
		return item, err
	})
	return err
}

// Object returns the setting type for a small struct that is treated as one value. In text form, the struct's members
// are joined by the separator. The argument "least" says how many of the first members are required.
func Object[T comparable](title, separator string, least int, describe func(*T, *Description)) *Type[T] {
	o := object[T]{separator, least, describe}
	return &Type[T]{
		Shape: Shape{Kind: KindObject, Title: title, Members: o.of(new(T))},
		isSet: isSet[T], print: o.print, parse: o.parse, load: o.load,
		export: func(v T) any { return o.of(&v).Export() },
		check: func(v T) (T, error) {
			err := o.of(&v).Check()
			return v, err
		},
		wire: func(c *wire.Codec, v *T) {
			d := Coder(c)
			describe(v, &d)
			d.End()
		},
		refs: func(v *T, f func(entity, id string)) { describe(v, &Description{refs: f}) },
	}
}

type object[T any] struct {
	separator string
	least     int
	describe  func(*T, *Description)
}

// errForm says that a text has too few members for an object.
var errForm = errors.New("must have the form")

func (o object[T]) of(v *T) Fields {
	var d Description
	o.describe(v, &d)
	return d.fields
}

func (o object[T]) print(v T) string {
	members := o.of(&v)
	for len(members) > o.least && !members[len(members)-1].IsSet() {
		members = members[:len(members)-1]
	}
	return o.join(members, (*Field).String)
}

func (o object[T]) join(members Fields, text func(*Field) string) string {
	texts := make([]string, len(members))
	for i, f := range members {
		texts[i] = text(f)
	}
	return strings.Join(texts, o.separator)
}

func (o object[T]) parse(text string) (v T, _ error) {
	members := o.of(&v)
	texts := strings.SplitN(text, o.separator, len(members))
	if len(texts) < o.least {
		return v, fmt.Errorf("%q: %w %s", text, errForm, o.join(members, func(f *Field) string { return strings.ToUpper(f.Name) }))
	}
	for i, text := range texts {
		if err := members[i].Parse(text); err != nil {
			return v, at(members[i].Name, err)
		}
	}
	return v, nil
}

func (o object[T]) load(v *T, given any) error {
	members, ok := given.(map[string]any)
	if !ok {
		return errObject
	}
	*v = *new(T)
	_, err := o.of(v).Import(members)
	return err
}

// Lines returns the type of a list of at most limit texts that is stored as one string, with a line break between the
// items. Unlike a slice, such a string keeps its struct comparable.
//
// On the command line, the items are separated by commas. If items may contain commas, pass a function that reports
// whether the text after a comma begins a new item. Otherwise pass nil.
func Lines(item *Type[string], limit int, begins func(string) bool) *Type[string] {
	l := List(item, limit)
	split := func(s string) []string { return strings.FieldsFunc(s, func(c rune) bool { return c == '\n' }) }
	join := func(items []string) (string, error) {
		items, err := l.check(items)
		return strings.Join(items, "\n"), err
	}
	return &Type[string]{
		Shape: l.Shape, isSet: isSet[string],
		wire:   func(c *wire.Codec, v *string) { c.String(v, limit*(max(int(item.Max), maxName)+1)) },
		print:  func(v string) string { return l.print(split(v)) },
		check:  func(v string) (string, error) { return join(split(v)) },
		export: func(v string) any { return l.export(split(v)) },
		parse: func(text string) (string, error) {
			var items []string
			for piece := range strings.SplitSeq(text, ",") {
				if len(items) > 0 && begins != nil && !begins(strings.TrimSpace(piece)) {
					items[len(items)-1] += "," + piece
				} else {
					items = append(items, strings.TrimSpace(piece))
				}
			}
			return join(items)
		},
		load: func(v *string, given any) error {
			var items []string
			err := l.load(&items, given)
			if err == nil {
				*v, err = join(items)
			}
			return err
		},
		refs: func(v *string, f func(entity, id string)) {
			if items := split(*v); l.refs != nil {
				l.refs(&items, f)
			}
		},
	}
}
