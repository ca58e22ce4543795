// Package help explains the command line. It implements "tandem help", the man pages, the short help of commands that
// have settings, and the hints for unknown commands.
//
// It reads the command tree and the manual, and never contacts a cluster. The program adds [Command] and [ManCommand] to
// its tree, calls [Shorten] on each create and set command, and calls [UnknownCommand] before it runs a command line.
package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/manual"
	"tandem/fsm/core"
	"tandem/node/api"
	"tandem/node/client"
)

// Command replaces cobra's help command with one that also shows and searches the manual.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "help [TOPIC | COMMAND | WORD...]", Short: "Read or search the manual",
		Example: "  tandem help tutorial\n  tandem help account topup\n  tandem help price list\n  tandem help SS_QOS_RTP",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var out []string
			if len(args) == 0 {
				for _, p := range Pages(cmd.Root()) {
					out = append(out, p.Topic+"\t"+p.Title)
				}
			}
			if parent, rest, err := cmd.Root().Find(args); err == nil && len(rest) == 0 {
				for _, c := range parent.Commands() {
					out = append(out, c.Name()+"\t"+c.Short)
				}
			}
			return out, cobra.ShellCompDirectiveNoFileComp
		},
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return show(cmd.Root(), args) }
	return cmd
}

// show prints the help that args ask for. It tries, in this order: the table of contents, a manual page, the help of a
// command, and a parameter. If none of them matches, it searches the manual for args.
func show(root *cobra.Command, args []string) error {
	pages, query := Pages(root), strings.Join(args, " ")
	command, rest, err := root.Find(args)
	isCommand := err == nil && command != root && len(rest) == 0
	page := slices.IndexFunc(pages, func(p manual.Page) bool { return p.Topic == strings.ToLower(query) })
	text := aboutParameter(query)
	switch {
	case query == "" || query == "help":
		text = contents(pages)
	case page >= 0:
		text = pages[page].Text
		if isCommand {
			text += "\nFlags and commands: " + command.CommandPath() + " --help\n"
		}
	case isCommand:
		if err := command.Help(); err != nil {
			return err
		}
		if found := manual.Search(pages, query); len(found) > 0 {
			text = "\nIn the manual:\n" + results(found, 3)
		}
	case text == "":
		if text = results(manual.Search(pages, query), 8); text == "" {
			return &cli.Failure{Code: cli.ExitUsage, What: fmt.Sprintf("%q not found in the manual", query), Next: "tandem help"}
		}
	}
	_, err = fmt.Fprint(root.OutOrStdout(), text)
	return err
}

// aboutParameter explains a parameter of Tandem or VOS3000. It returns "" for any other name.
func aboutParameter(name string) string {
	if p, err := core.LookupParameter(name); err == nil {
		return fmt.Sprintf("%s: %s\n  values:  %s\n  default: %s\n  change:  tandem param set %[1]s VALUE\n", p.Name, p.About, p.Range(), cli.Shown(p.Default))
	}
	if advice := manual.Counterpart(name); advice != "" {
		return fmt.Sprintf("%s is a parameter of VOS3000.\n%s\n", strings.ToUpper(name), advice)
	}
	return ""
}

// results formats up to limit matches.
func results(found []manual.Match, limit int) string {
	var b strings.Builder
	for _, m := range found[:min(len(found), limit)] {
		fmt.Fprintf(&b, "tandem help %-11s %s\n", m.Topic, m.Title)
		if m.Excerpt != "" {
			fmt.Fprintf(&b, "    %s\n", m.Excerpt)
		}
	}
	return b.String()
}

// contents formats the table of contents.
func contents(pages []manual.Page) string {
	var b strings.Builder
	b.WriteString("\"tandem help TOPIC\" shows a page of the manual, and \"tandem help WORD\" searches all pages.\n" +
		"\"tandem --help\" lists the commands.\n")
	for i, p := range pages {
		if i == 0 || p.Section != pages[i-1].Section {
			fmt.Fprintf(&b, "\n%s:\n", p.Section)
		}
		fmt.Fprintf(&b, "  %-12s %s\n", p.Topic, p.Title)
	}
	return b.String()
}

// Pages returns the pages of the manual, followed by a reference of the commands below root.
func Pages(root *cobra.Command) []manual.Page {
	var b strings.Builder
	b.WriteString("# Commands\n\nAdd `--help` to a command to see its flags and examples.\n")
	var list func(*cobra.Command)
	list = func(c *cobra.Command) {
		if !c.IsAvailableCommand() {
			return
		}
		if c.Parent() == root {
			fmt.Fprintf(&b, "\n## %s\n\n| Command | Purpose |\n|---|---|\n", c.CommandPath())
		}
		fmt.Fprintf(&b, "| `%s %s` | %s |\n", c.Parent().CommandPath(), strings.ReplaceAll(c.Use, "|", "/"), c.Short)
		for _, below := range c.Commands() {
			list(below)
		}
	}
	for _, c := range root.Commands() {
		list(c)
	}
	return append(manual.Pages(), manual.NewPage("commands", manual.Reference, b.String()))
}

// Manual returns the function that the HTTP API uses to list and search the pages of the manual.
func Manual(root *cobra.Command) api.Manual {
	pages := Pages(root)
	return func(query string) (out []client.ManualPage) {
		found := manual.Search(pages, query)
		if strings.TrimSpace(query) == "" {
			for _, p := range pages {
				found = append(found, manual.Match{Page: p})
			}
		}
		for _, m := range found {
			out = append(out, client.ManualPage{Topic: m.Topic, Section: m.Section, Title: m.Title, Excerpt: m.Excerpt, Text: m.Text})
		}
		return out
	}
}
