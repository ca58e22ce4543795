package help

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cpuguy83/go-md2man/v2/md2man"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ManCommand writes the man pages, for packagers.
func ManCommand() *cobra.Command {
	return &cobra.Command{
		Use: "man DIR", Args: cobra.ExactArgs(1), Hidden: true,
		Short: "Write man pages for the commands and the manual",
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			pages := map[string]string{"tandem.1": manRoot(root)}
			for _, c := range root.Commands() {
				if c.IsAvailableCommand() {
					pages["tandem-"+c.Name()+".1"] = manOf(c)
				}
			}
			for _, p := range Pages(root) {
				_, text, _ := strings.Cut(p.Text, "\n")
				pages["tandem-"+p.Topic+".7"] = manHead("tandem-"+p.Topic, 7, p.Title) + "# DESCRIPTION\n" + text
			}
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			for name, text := range pages {
				if err := os.WriteFile(filepath.Join(args[0], name), md2man.Render([]byte(text)), 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func manHead(name string, section int, what string) string {
	return fmt.Sprintf("%% %q \"%d\" \"\" \"Tandem\" \"Operator's manual\"\n\n# NAME\n%s - %s\n\n", strings.ToUpper(name), section, name, what)
}

func manRoot(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString(manHead("tandem", 1, root.Short))
	fmt.Fprintf(&b, "# DESCRIPTION\n%s\n\n# COMMANDS\n", root.Long)
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			fmt.Fprintf(&b, "**tandem-%s**(1)\n: %s\n\n", c.Name(), c.Short)
		}
	}
	b.WriteString("# OPTIONS\n")
	manFlags(&b, root.PersistentFlags())
	b.WriteString("# SEE ALSO\n")
	for _, p := range Pages(root) {
		fmt.Fprintf(&b, "**tandem-%s**(7)\n: %s\n\n", p.Topic, p.Title)
	}
	return b.String()
}

// manOf generates the man page text for a command and all its subcommands.
func manOf(c *cobra.Command) string {
	var b strings.Builder
	b.WriteString(manHead("tandem-"+c.Name(), 1, c.Short))
	var each func(*cobra.Command)
	each = func(c *cobra.Command) {
		if c.Runnable() {
			flags := c.LocalNonPersistentFlags() // also merges the inherited flags, which UseLine needs
			fmt.Fprintf(&b, "# %s\n%s\n\n    %s\n\n", strings.ToUpper(c.CommandPath()), strings.TrimSpace(c.Short+".\n\n"+c.Long), c.UseLine())
			manFlags(&b, flags)
			if c.Example != "" {
				fmt.Fprintf(&b, "Examples:\n\n%s\n\n", indented(c.Example))
			}
		}
		for _, below := range c.Commands() {
			if below.IsAvailableCommand() {
				each(below)
			}
		}
	}
	each(c)
	return b.String()
}

func indented(text string) string {
	return "    " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n    ")
}

func manFlags(b *strings.Builder, flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		value, what := pflag.UnquoteUsage(f)
		fmt.Fprintf(b, "**--%s** %s\n: %s\n\n", f.Name, value, what)
	})
}
