package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/node/client"
	"tandem/node/office/numberfile"
)

func (a *app) numberListCommand() *cobra.Command {
	return a.entityCommand(core.SubjectNumberList,
		a.numberListEdit("add", "Add numbers to a number list and keep its other numbers", true),
		a.numberListEdit("drop", "Remove numbers from a number list and keep its other numbers", false),
		a.exportCommand("export LIST", "Export the numbers of a number list as CSV", cobra.ExactArgs(1), exportList))
}

func exportList(ctx context.Context, c *client.Client, args []string) ([]byte, error) {
	l, _, err := c.NumberList(ctx, args[0])
	if err != nil {
		return nil, err
	}
	more, err := overflowOf(ctx, c, args[0], &l)
	return numberfile.AppendList(nil, append(l.Numbers, more.numbers...)), err
}

func (a *app) numberListEdit(verb, short string, add bool) *cobra.Command {
	cmd := &cobra.Command{
		Use: verb + " LIST [NUMBER...]", Short: short, Args: cobra.MinimumNArgs(1), PreRun: a.AllowTimeForFiles,
		Example: "  tandem number list " + verb + " costly 449012345 449012346",
	}
	file := cmd.Flags().String("file", "", "read numbers from this CSV, XLSX or text `file`; - is standard input")
	var layout client.FileLayout
	fileLayoutFlags(cmd, &layout)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		given, err := a.listEntries(*file, layout, args[1:])
		if err != nil {
			return err
		}
		e, err := editList(ctx, c, args[0], given, add)
		if err != nil {
			return fmt.Errorf("number list %q not changed: %w", args[0], err)
		}
		changed := e.changed
		if len(changed) == 0 {
			return a.Unchanged("number list %q has %s", args[0], cli.Count(e.size, "number"))
		}
		done, undo := "removed from", "add"
		if add {
			done, undo = "added to", "drop"
		}
		change := cli.Change{Index: e.receipt.Index, Object: e.list}
		change.What = fmt.Sprintf("%s %s number list %q, which now has %d", cli.Count(len(changed), "number"), done, args[0], e.size)
		if *file == "" {
			change.Undo = fmt.Sprintf("tandem number list %s %s", undo, settings.Quote(args[0]))
			for _, n := range changed {
				change.Undo += " " + settings.Quote(n)
			}
		}
		return a.Changed(change)
	})
	return cmd
}

// listEntries returns the entries of a number list that a file and the arguments give, sorted and without duplicates.
func (a *app) listEntries(file string, layout client.FileLayout, args []string) (entries []string, err error) {
	if file != "" {
		if entries, err = a.readColumn(file, layout, numberfile.List); err != nil {
			return nil, err
		}
	} else if len(args) == 0 {
		return nil, cli.BadUsage("no numbers given: name them after the list, or use --file")
	}
	for _, text := range args {
		entry, err := number.ParseEntry(text)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	slices.Sort(entries)
	return slices.Compact(entries), nil
}

// maxTries is the maximum number of attempts to change a number list that other users are changing at the same time.
const maxTries = 20

// listEdit is the result of adding numbers to a list or removing them.
type listEdit struct {
	list    client.NumberList
	receipt client.Receipt
	changed []string // the entries that were actually added or removed
	size    int      // the entries of the list afterwards, with its overflow
}

// editList adds sorted entries to a list or removes them. If someone else changes the list at the same time, editList reads
// it again, so that no change is lost. The system's white list is created when its first number is added.
func editList(ctx context.Context, c *client.Client, name string, entries []string, add bool) (listEdit, error) {
	for range maxTries {
		e, err := tryListEdit(ctx, c, name, entries, add)
		var p *client.Problem
		if !errors.As(err, &p) || p.Code != client.CodeOutdated && p.Code != client.CodeExists {
			return e, err
		}
	}
	return listEdit{}, errors.New("other users keep changing the list; try again")
}

// editWhitelist adds a typed number to the system's white list or removes it. It returns the fields of a [listEdit].
func editWhitelist(ctx context.Context, c *client.Client, text string, add bool) (client.NumberList, client.Receipt, []string, error) {
	var e listEdit
	entry, err := number.ParseEntry(text)
	if err == nil {
		e, err = editList(ctx, c, lists.Whitelist, []string{entry}, add)
	}
	return e.list, e.receipt, e.changed, err
}

func tryListEdit(ctx context.Context, c *client.Client, name string, entries []string, add bool) (e listEdit, err error) {
	e.list, e.receipt, err = c.NumberList(ctx, name)
	missing, err := cli.NotFound(err, name == lists.Whitelist)
	if err != nil {
		return e, err
	}
	more, err := overflowOf(ctx, c, name, &e.list)
	e.changed = slices.DeleteFunc(slices.Clone(entries), func(n string) bool {
		return (number.Listed(e.list.Numbers, n) || number.Listed(more.numbers, n)) == add
	})
	if e.size = len(e.list.Numbers) + len(more.numbers); err != nil || len(e.changed) == 0 {
		return e, err
	}
	next := slices.DeleteFunc(e.list.Numbers, func(n string) bool { return number.Listed(e.changed, n) })
	overflows := add && len(next)+len(e.changed) > core.NumberSet.Items
	var inTable []string
	for _, n := range e.changed {
		if overflows && fitsTable(n) || number.Listed(more.numbers, n) {
			inTable = append(inTable, n)
		} else if add {
			next = append(next, n)
		}
	}
	if e.size = len(next) + len(more.numbers) - len(inTable); add {
		e.size += 2 * len(inTable)
	}
	groups := e.list.Groups
	switch {
	case len(inTable) > 0 && !more.linked:
		err, groups, inTable = more.create(ctx, c, inTable), append(groups, more.id), nil
	case len(inTable) > 0 && !add && len(inTable) == len(more.numbers): // a table cannot be empty
		groups, inTable = slices.DeleteFunc(groups, func(id string) bool { return id == more.id }), nil
	}
	switch {
	case err != nil:
	case missing:
		e.list, e.receipt, err = c.PutNumberList(ctx, name, client.NumberListSettings{Numbers: next, Groups: groups}, client.IfNew)
	default:
		e.list, e.receipt, err = c.PatchNumberList(ctx, name, client.Patch{"numbers": next, "groups": groups}, client.IfMatch(e.receipt.ETag))
	}
	if err == nil && len(inTable) > 0 {
		e.receipt, err = more.update(ctx, c, inTable, add)
	}
	return e, err
}
