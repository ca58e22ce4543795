package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/manual"
)

// helpCommand replaces cobra's: it knows the pages of the manual beside the commands.
func (a *app) helpCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "help [COMMAND | TOPIC]", Short: "Explain a command, or a topic of the manual",
		Long: "Explains a command, or shows a page of the operator's manual:\n\n" + topics(),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var out []string
			if len(args) == 0 {
				for _, p := range manual.Pages() {
					out = append(out, p.Topic+"\t"+p.Title)
				}
			}
			for _, c := range below(cmd.Root(), args) {
				out = append(out, c.Name()+"\t"+c.Short)
			}
			return out, cobra.ShellCompDirectiveNoFileComp
		},
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Root().Help()
		}
		if len(args) == 1 {
			if p, ok := manual.Find(args[0]); ok {
				text := p.Text
				if c, _, err := cmd.Root().Find(args); err == nil && c != cmd.Root() {
					text += "\nFlags and commands: " + c.CommandPath() + " --help\n"
				}
				_, err := fmt.Fprint(a.Out, text)
				return err
			}
		}
		found, rest, err := cmd.Root().Find(args)
		if err != nil || found == cmd.Root() || len(rest) > 0 {
			return &cli.Failure{
				Code: cli.ExitUsage, What: fmt.Sprintf("%q is neither a command nor a topic", strings.Join(args, " ")),
				Why: "topics are " + strings.Join(topicNames(), ", "), Next: "tandem help help",
			}
		}
		return found.Help()
	}
	return cmd
}

// below returns the commands below the one that args name.
func below(root *cobra.Command, args []string) []*cobra.Command {
	if c, rest, err := root.Find(args); err == nil && len(rest) == 0 {
		return c.Commands()
	}
	return nil
}

func topicNames() []string {
	var out []string
	for _, p := range manual.Pages() {
		out = append(out, p.Topic)
	}
	return out
}

// topics is the manual's table of contents.
func topics() string {
	var b strings.Builder
	for _, p := range manual.Pages() {
		fmt.Fprintf(&b, "  %-12s %s\n", p.Topic, p.Title)
	}
	return b.String()
}
