package main

import (
	"cmp"
	"fmt"
	"go/format"

	"tandem/node/client/cdrfield"
)

const cdrHead = `// Code generated from the description in package cdrfield; DO NOT EDIT.

package client

import "tandem/billing"

// CDR is the call detail record of one call or rejected call attempt.
type CDR struct {
`

func cdrSource() ([]byte, error) {
	text := []byte(cdrHead)
	for _, c := range cdrfield.Columns(cdrfield.API) {
		text = fmt.Appendf(text, "%s %s `%s`\n", cmp.Or(c.Field.Member.GoName, identifier(c.Name)), c.GoType, cdrTags(c))
	}
	return format.Source(append(text, "}\n"...))
}

// cdrTags returns the struct tags that describe a field of the CDR to package json and to OpenAPI.
func cdrTags(c *cdrfield.Column) string {
	m, omit := c.Field.Member, ",omitempty"
	switch {
	case m.Required:
		omit = ""
	case c.Kind == cdrfield.Amount, c.Kind == cdrfield.Duration, c.Kind == cdrfield.Time, c.Kind == cdrfield.Percent:
		omit = ",omitzero"
	}
	var out structTags
	out.add(true, "json", c.Name+omit)
	out.add(c.Kind == cdrfield.List, "nullable", false)
	out.add(m.Enum != "", "enum", m.Enum)
	out.add(m.Example != "", "example", m.Example)
	out.add(true, "doc", c.Meaning("seconds"))
	return out.String()
}
