package cli

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

// OrNothing returns s, or nil if s is zero, so that the output omits a zero duration.
func OrNothing(s client.Seconds) any {
	if s == 0 {
		return nil
	}
	return s
}

// OrNone returns n, or nil if n is 0, so that the output omits a zero.
func OrNone(n uint64) any {
	if n == 0 {
		return nil
	}
	return n
}

// Change describes the result of a command that modifies the cluster: what changed, at which log index, and how to undo
// the change.
type Change struct {
	What    string            `json:"what"` // a summary, for example: account "acme" created
	Index   uint64            `json:"index"`
	Changes []settings.Change `json:"changes,omitempty"`
	Undo    string            `json:"undo,omitempty"`   // a command line that restores exactly what was changed; empty if there is none
	Next    string            `json:"next,omitempty"`   // what the user can do instead of an undo
	Object  any               `json:"object,omitempty"` // the API's response

	Unchanged bool `json:"unchanged,omitempty"` // everything was already so; a command that sets this field says so in What
}

// Changed prints c in the selected output format. It prints nothing if --quiet is set. If the API has reported that nothing
// has changed, it says so and offers no undo.
func (a *Session) Changed(c Change) error {
	if a.outcomes.takeUnchanged() && !c.Unchanged {
		c.What, c.Undo, c.Unchanged = "nothing was changed, because this was already done: "+c.What, "", true
	}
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
	fmt.Fprintln(&b, c.What)
	b.WriteString(changeLines(c.Changes))
	if c.Undo != "" {
		fmt.Fprintf(&b, "  undo: %s\n", c.Undo)
	}
	if c.Next != "" {
		fmt.Fprintf(&b, "  next: %s\n", c.Next)
	}
	_, err := fmt.Fprint(a.Out, b.String())
	return err
}

// Unchanged tells the user that the command had nothing to change.
func (a *Session) Unchanged(format string, args ...any) error {
	return a.Say("%s: nothing to change\n", fmt.Sprintf(format, args...))
}

// Say prints a message for the user. It prints nothing if --quiet is set or the output format is machine-readable.
func (a *Session) Say(format string, args ...any) error {
	if a.Flags.Quiet || a.Flags.Format != render.Table {
		return nil
	}
	_, err := fmt.Fprintf(a.Out, format, args...)
	return err
}

// changeLines formats the old and new value of each changed field, one field per line.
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

// Count formats n followed by the singular or plural of the given noun, for example "1 node" or "12 904 nodes".
func Count[N int | uint64](n N, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return render.Group(fmt.Sprint(n)) + " " + thing
}

// Size returns a number of bytes for a cell: as text such as "1.5 GB" in a table, and as a number in other formats.
func (a *Session) Size(bytes uint64) any {
	if a.Flags.Format != render.Table {
		return bytes
	}
	size, unit := float64(bytes)/1000, 0
	for ; size >= 1000 && unit < 3; unit++ {
		size /= 1000
	}
	return fmt.Sprintf("%.1f %cB", size, "kMGT"[unit])
}

// ListFlags adds the flags that search, filter and sort a list of objects, and returns the query that they fill in.
func ListFlags(cmd *cobra.Command) *client.ObjectQuery {
	q := &client.ObjectQuery{Page: Page(0)}
	cmd.Flags().StringVar(&q.Search, "search", "", "list only objects whose ID or text settings contain these `words`")
	cmd.Flags().StringVar(&q.Where, "where", "", "list only objects that meet these `conditions`, such as 'max_calls>10,locked=false'")
	cmd.Flags().StringVar(&q.Sort, "sort", "", "sort by this `field`; a leading minus sorts in descending order")
	return q
}

// Collect returns the items of an iterator, up to the given limit. A limit of 0 means all items. It stops at the first
// error and returns that error.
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
		_, err = fmt.Fprintf(a.ErrOut, "showing the first %s; add --limit 0 to list all\n", render.Group(fmt.Sprint(limit)))
	}
	return err
}

// maxPage is the maximum number of items that the API returns in one page.
const maxPage = 1000

// Page returns the paging options for fetching limit items. It requests the API's largest page if limit is 0 (no limit)
// or exceeds that page size.
func Page(limit int) client.Page {
	if limit <= 0 || limit > maxPage {
		return client.Page{Limit: maxPage}
	}
	return client.Page{Limit: limit}
}

// Col returns a table column with the given heading. The given function computes the column's cells.
func Col[T any](head string, value func(T) any) render.Column[T] {
	return render.Column[T]{Head: head, Value: value}
}
