// Command generate writes the Go types and methods of package client for each entity, based on the entity descriptions
// in package fsm, and the type CDR, based on package cdrfield. The API's OpenAPI document is built from these types.
//
// It defines nothing about a setting or a field itself. Run it with "make generate". A test fails while a committed file
// is out of date.
package main

import (
	"bytes"
	"cmp"
	"fmt"
	"go/format"
	"os"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// sources has the function that returns the text of each generated file.
var sources = map[string]func() ([]byte, error){"entities.go": entitiesSource, "cdr.go": cdrSource}

func main() {
	for name, source := range sources {
		text, err := source()
		if err == nil {
			err = os.WriteFile(name, text, 0o644)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "generate:", err)
			os.Exit(1)
		}
	}
}

const head = `// Code generated from the descriptions in package fsm; DO NOT EDIT.

package client

import (
	"context"

	"tandem/billing"
)
`

// methods is the format string for an entity's methods. Its arguments are the object type, the settings type, the
// entity name, the URL path, and the plurals of the object type and of the entity name.
const methods = `
// Entity implements [Settings].
func (%[2]s) Entity() string { return %[3]q }

// %[5]s returns a page of %[6]s in the order of their names.
func (c *Client) %[5]s(ctx context.Context, q ObjectQuery) (List[%[1]s], error) {
	return fetch[%[1]s](ctx, c, %[4]q, q.values())
}

// %[1]s returns the %[3]s with the given name.
func (c *Client) %[1]s(ctx context.Context, id string) (out %[1]s, r Receipt, err error) {
	r, err = c.get(ctx, %[4]q+path(id), nil, &out)
	return out, r, err
}

// Put%[1]s creates the %[3]s with the given name, or replaces all its settings.
func (c *Client) Put%[1]s(ctx context.Context, id string, s %[2]s, on ...Condition) (out %[1]s, r Receipt, err error) {
	r, err = c.replace(ctx, %[4]q+path(id), s, &out, on...)
	return out, r, err
}

// Patch%[1]s changes some settings of the %[3]s with the given name.
func (c *Client) Patch%[1]s(ctx context.Context, id string, p Patch, on ...Condition) (out %[1]s, r Receipt, err error) {
	r, err = c.patch(ctx, %[4]q+path(id), p, &out, on...)
	return out, r, err
}

// Delete%[1]s removes the %[3]s with the given name, unless it is in use.
func (c *Client) Delete%[1]s(ctx context.Context, id string) (Done, error) {
	return c.DeleteObject(ctx, %[4]q, id)
}
`

// partDocs describes the objects in which related settings are nested.
var partDocs = map[string]string{
	"rules":   "Rules that filter and rewrite caller and callee numbers",
	"profile": "Signalling and media options for the device or network on the other side",
}

// file accumulates the generated source.
type file struct {
	bytes.Buffer
	declared map[string]bool
}

func entitiesSource() ([]byte, error) {
	w := file{declared: map[string]bool{}}
	w.WriteString(head)
	for _, e := range fsm.Entities() {
		object := identifier(e.Name())
		settings := strings.TrimSuffix(object, "Gateway") + "Settings"
		w.declare(settings, "what operators decide about "+core.Plural(e.Name()), e.Fields(), schema.Part{})
		fmt.Fprintf(&w, methods, object, settings, e.Name(), e.Path, core.Plural(object), core.Plural(e.Name()))
	}
	return format.Source(w.Bytes())
}

// declare writes the struct type for a record or for one of its parts, after the types that it depends on. Each type is
// written only once.
func (w *file) declare(title, doc string, fields schema.Fields, part schema.Part) {
	if w.declared[title] || len(fields) == 0 {
		return
	}
	w.declared[title] = true
	var members []string
	for _, f := range fields {
		if f.Part != part {
			w.declare(f.Part.Title, "the settings under "+strconv.Quote(f.Part.Name), fields.Where(func(o *schema.Field) bool { return o.Part == f.Part }), f.Part)
			members = append(members, fmt.Sprintf("%s %s `json:%q doc:%q`",
				identifier(f.Part.Name), f.Part.Title, f.Part.Name+",omitzero", partDocs[f.Part.Name]))
			continue
		}
		w.declare(f.Title, "a value of "+strconv.Quote(f.Name), f.Members, schema.Part{})
		members = append(members, fmt.Sprintf("%s %s `%s`", identifier(f.Name), typeOf(f), tags(f)))
	}
	fmt.Fprintf(w, "\n// %s is %s.\ntype %[1]s struct {\n%[3]s\n}\n", title, doc, strings.Join(slices.Compact(members), "\n"))
}

func typeOf(f *schema.Field) string {
	name := cmp.Or(f.Title, "string")
	switch {
	case f.Items > 0:
		return "[]" + name
	case f.Kind == schema.KindObject:
		return "*" + name
	}
	return name
}

// tags returns the struct tags that describe f to package json and to OpenAPI.
func tags(f *schema.Field) string {
	var out structTags
	one := f.Items == 0
	numeric := one && (f.Kind == schema.KindInteger || f.Kind == schema.KindDuration)
	out.add(f.Required, "json", f.Name)
	out.add(!f.Required, "json", f.Name+",omitzero")
	out.add(f.Secret, "writeOnly", true)
	out.add(!one, "nullable", false)
	out.add(!one, "maxItems", f.Items)
	out.add(one && f.Kind == schema.KindString && f.Max > 0, "maxLength", f.Max)
	out.add(numeric, "minimum", f.Min)
	out.add(numeric, "maximum", f.Max)
	out.add(f.Values != nil, "enum", strings.Join(f.Values, ","))
	out.add(true, "doc", f.Doc())
	return out.String()
}

// structTags accumulates the tags of a struct's field.
type structTags []string

func (t *structTags) add(when bool, key string, value any) {
	if when {
		*t = append(*t, fmt.Sprintf("%s:%q", key, fmt.Sprint(value)))
	}
}

func (t *structTags) String() string { return strings.Join(*t, " ") }

var initialisms = strings.Fields("ACD ASR CPS DID DIDs DTMF ID IPs NAT PAI PDD PPI RPID RTP SDP SIP SRTP TOTP URL")

// identifier converts a name such as "max_cps" or "rate table" to an exported Go name (MaxCPS, RateTable).
func identifier(name string) string {
	words := strings.Fields(strings.ReplaceAll(name, "_", " "))
	for i, word := range words {
		words[i] = strings.ToUpper(word[:1]) + word[1:]
		if j := slices.IndexFunc(initialisms, func(s string) bool { return strings.EqualFold(s, word) }); j >= 0 {
			words[i] = initialisms[j]
		}
	}
	return strings.Join(words, "")
}
