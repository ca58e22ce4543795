package cli

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

// OrNothing leaves a length of time out when there is none.
func OrNothing(s client.Seconds) any {
	if s == 0 {
		return nil
	}
	return s
}

// OrNone leaves a number out when it is 0.
func OrNone(n uint64) any {
	if n == 0 {
		return nil
	}
	return n
}

// Change is what a mutating command did: what changed, at which index, and how
// to undo it.
type Change struct {
	What    string            `json:"what"` // account "acme" created
	Index   uint64            `json:"index"`
	Changes []settings.Change `json:"changes,omitempty"`
	Undo    string            `json:"undo,omitempty"`
	Object  any               `json:"object,omitempty"` // the API's answer
}

// Changed prints a change.
func (a *Session) Changed(c Change) error {
	p := a.Printer()
	switch {
	case a.Flags.Quiet:
		return nil
	case p.Format != render.Table:
		return render.Object(p, c, []render.Column[Change]{
			{Head: "WHAT", Value: func(c Change) any { return c.What }},
			{Head: "INDEX", Value: func(c Change) any { return c.Index }},
			{Head: "UNDO", Value: func(c Change) any { return c.Undo }},
		})
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s at index %s\n", c.What, render.Group(fmt.Sprint(c.Index)))
	b.WriteString(changeLines(c.Changes))
	if c.Undo != "" {
		fmt.Fprintf(&b, "  undo: %s\n", c.Undo)
	}
	_, err := fmt.Fprint(a.Out, b.String())
	return err
}

// Unchanged says that nothing had to be done.
func (a *Session) Unchanged(format string, args ...any) error {
	return a.Say("%s: nothing to change\n", fmt.Sprintf(format, args...))
}

// Say prints a line for people, which --quiet and the formats for programs leave
// out.
func (a *Session) Say(format string, args ...any) error {
	if a.Flags.Quiet || a.Flags.Format != render.Table {
		return nil
	}
	_, err := fmt.Fprintf(a.Out, format, args...)
	return err
}

// changeLines prints what fields were and are, a line each.
func changeLines(changes []settings.Change) string {
	var b strings.Builder
	width := 0
	for _, c := range changes {
		width = max(width, utf8.RuneCountInString(c.Name))
	}
	for _, c := range changes {
		fmt.Fprintf(&b, "  %-*s  %s -> %s\n", width, c.Name, Shown(c.Old), Shown(c.New))
	}
	return b.String()
}

// Shown returns s, or "(none)" if s is empty.
func Shown(s string) string {
	if s == "" {
		return "(none)"
	}
	return s
}

// Count is a number of things: "1 node", "12 904 nodes".
func Count[N int | uint64](n N, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return render.Group(fmt.Sprint(n)) + " " + thing
}

// Collect reads all items of a list, at most limit; 0: all.
func Collect[T any](limit int, each func(func(T, error) bool)) ([]T, error) {
	var out []T
	for item, err := range each {
		if err != nil {
			return nil, err
		}
		out = append(out, item)
		if len(out) == limit {
			break
		}
	}
	return out, nil
}

// Listing prints items that were fetched with the given limit, where 0 means no limit. If a table reaches the limit, it
// tells the user how to get all items.
func Listing[T any](a *Session, items []T, limit int, columns []render.Column[T]) error {
	err := render.List(a.Printer(), items, columns)
	if err == nil && limit > 0 && len(items) == limit && a.Flags.Format == render.Table {
		_, err = fmt.Fprintf(a.ErrOut, "these are the first %s; all of them: --limit 0\n", render.Group(fmt.Sprint(limit)))
	}
	return err
}

// maxPage is the most items that the API gives at once.
const maxPage = 1000

// Page asks for as many items at once as will be printed.
func Page(limit int) client.Page {
	if limit <= 0 || limit > maxPage {
		return client.Page{Limit: maxPage}
	}
	return client.Page{Limit: limit}
}

// Col is a column of a table.
func Col[T any](head string, value func(T) any) render.Column[T] {
	return render.Column[T]{Head: head, Value: value}
}
