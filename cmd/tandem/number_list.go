package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/node/client"
)

func (a *app) numberListCommand() *cobra.Command {
	return a.entityCommand(core.SubjectNumberList,
		a.numberListEdit("add", "Add numbers to a number list and keep its other numbers", true),
		a.numberListEdit("drop", "Remove numbers from a number list and keep its other numbers", false))
}

func (a *app) numberListEdit(verb, short string, add bool) *cobra.Command {
	cmd := &cobra.Command{
		Use: verb + " LIST [NUMBER...]", Short: short, Args: cobra.MinimumNArgs(1),
		Example: "  tandem number list " + verb + " costly 449012345 449012346",
	}
	file := cmd.Flags().String("file", "", "read numbers from this `file`, one on each line; - is standard input")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		given, err := a.linesOf(*file)
		if err != nil {
			return err
		}
		if given = append(given, args[1:]...); len(given) == 0 {
			return cli.BadUsage("no numbers given: name them after the list, or use --file")
		}
		l, r, changed, err := editList(ctx, c, args[0], given, add)
		if err != nil {
			return fmt.Errorf("number list %q not changed: %w", args[0], err)
		}
		if len(changed) == 0 {
			return a.Unchanged("number list %q has %s", args[0], cli.Count(len(l.Numbers), "number"))
		}
		done, undo := "removed from", "add"
		if add {
			done, undo = "added to", "drop"
		}
		change := cli.Change{Index: r.Index, Object: l}
		change.What = fmt.Sprintf("%s %s number list %q, which now has %d", cli.Count(len(changed), "number"), done, args[0], len(l.Numbers))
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

// linesOf returns the lines of a file that are not blank. It returns nil if no file is named.
func (a *app) linesOf(file string) ([]string, error) {
	var text []byte
	var err error
	if file == "-" {
		text, err = io.ReadAll(a.In)
	} else if file != "" {
		text, err = os.ReadFile(file)
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines, err
}

// maxTries is the maximum number of attempts to change a number list that other users are changing at the same time.
const maxTries = 20

// editList adds numbers to a list or removes them, and returns the numbers that were actually added or removed. If
// someone else changes the list at the same time, editList reads it again, so that no change is lost. The system's
// white list is created when its first number is added.
func editList(ctx context.Context, c *client.Client, name string, given []string, add bool) (l client.NumberList, r client.Receipt, changed []string, err error) {
	numbers, err := normalised(given)
	if err != nil {
		return l, r, nil, err
	}
	for range maxTries {
		l, r, err = c.NumberList(ctx, name)
		missing, err := cli.NotFound(err, name == lists.Whitelist)
		changed = slices.DeleteFunc(slices.Clone(numbers), func(n string) bool { return number.Listed(l.Numbers, n) == add })
		if err != nil || len(changed) == 0 {
			return l, r, nil, err
		}
		next := slices.DeleteFunc(l.Numbers, func(n string) bool { return number.Listed(changed, n) })
		if add {
			next = append(next, changed...)
		}
		if missing {
			l, r, err = c.PutNumberList(ctx, name, client.NumberListSettings{Numbers: next}, client.IfNew)
		} else {
			l, r, err = c.PatchNumberList(ctx, name, client.Patch{"numbers": next}, client.IfMatch(r.ETag))
		}
		var p *client.Problem
		if !errors.As(err, &p) || p.Code != client.CodeOutdated && p.Code != client.CodeExists {
			return l, r, changed, err
		}
	}
	return l, r, nil, errors.New("other users keep changing the list; try again")
}

// normalised removes the leading + and all separators from each number. It returns the numbers sorted and without
// duplicates.
func normalised(given []string) ([]string, error) {
	numbers := make([]string, len(given))
	for i, text := range given {
		host, _, _ := strings.Cut(text, "/")
		if _, err := core.ParseAddr(host); err == nil { // its dots would otherwise be dropped as separators
			return nil, fmt.Errorf("%q is not a telephone number: for an IP network, use a network list and write it like 192.0.2.0/24", text)
		}
		n, err := number.Normalise(text)
		if err != nil {
			return nil, err
		}
		numbers[i] = n.Digits
	}
	return number.List(numbers)
}
