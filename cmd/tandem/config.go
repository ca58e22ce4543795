package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

func (a clusterCommands) configCommand() *cobra.Command {
	return cli.Group("config", "Configuration files", a.configCheckCommand(), a.configDocsCommand())
}

func (a clusterCommands) configCheckCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "check FILE", Args: cobra.ExactArgs(1), Short: "Check a node's configuration file, and that it can work on this host",
		Long: "Checks the file, and what it needs of this host: data directory, certificates, interfaces, addresses, programs.\n" +
			"The node itself refuses to start for the same reasons.",
		Example: "  tandem config check /etc/tandem/tandem.toml\n  tandem config check --elsewhere sg-prod/n2/tandem.toml",
	}
	elsewhere := cmd.Flags().Bool("elsewhere", false, "the file is for another host: look at nothing but the file")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		file := args[0]
		c, err := config.Load(file)
		if err == nil && !*elsewhere {
			err = config.In(file, node.Check(c))
		}
		if err != nil {
			return unfit(err)
		}
		if !*elsewhere {
			err = certs.Check(c, time.Now())
		}
		if err != nil {
			return &cli.Failure{Code: cli.ExitFailed, What: file + ": " + err.Error(), Next: "renew it; a node that runs takes the new one by itself"}
		}
		serves := make([]string, len(c.Address))
		for i, at := range c.Address {
			serves[i] = at.IP
		}
		return a.Say("%s is good: node %s (%s), cluster port %s, calls at %s, API %s\n",
			file, c.Node.Name, c.Node.Role, c.Advertise(), cmp.Or(strings.Join(serves, ", "), "no address"), c.HTTP.Listen)
	}
	return cmd
}

// unfit is a configuration that cannot be used.
func unfit(err error) error {
	next := "correct it and check again; nothing was started"
	var at *config.Error
	if errors.Is(err, datadir.ErrNotInitialized) || errors.As(err, &at) && at.Key == "cluster.bind" {
		next = "correct it and check again; is it the file of another host? tandem config check --elsewhere FILE"
	}
	return &cli.Failure{Code: cli.ExitFailed, What: err.Error(), Next: next}
}

func (a clusterCommands) configDocsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "docs [TABLE]", Args: cobra.MaximumNArgs(1), Short: "Explain all keys of the configuration file, or print a complete example",
		Long: "Explains the keys of the configuration file, all of them or those of a table. --example prints a complete file:\n" +
			strings.Join(config.Examples(), ", ") + ".",
		Example: "  tandem config docs address\n  tandem config docs --example ethernet",
	}
	example := cmd.Flags().String("example", "", "print a complete file for one kind of network")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if *example != "" {
			text, err := config.Example(*example)
			if err != nil {
				return cli.BadUsage("--example: %v", err)
			}
			_, err = a.Out.Write(text)
			return err
		}
		keys := config.Keys()
		if len(args) > 0 {
			if keys = keysOf(keys, args[0]); len(keys) == 0 {
				return cli.BadUsage("no table %q: tandem config docs shows all", args[0])
			}
		}
		if p := a.Printer(); p.Format != render.Table {
			type K = config.Key
			return render.List(p, keys, []render.Column[K]{
				cli.Col("KEY", func(k K) any { return k.Name }),
				cli.Col("KIND", func(k K) any { return k.Kind }),
				cli.Col("DEFAULT", func(k K) any { return k.Default }),
				cli.Col("MEANING", func(k K) any { return k.Doc }),
			})
		}
		_, err := fmt.Fprint(a.Out, explained(keys))
		return err
	}
	return cmd
}

// keysOf are those of a table, itself included.
func keysOf(keys []config.Key, table string) []config.Key {
	table = strings.Trim(table, "[]")
	var out []config.Key
	for _, k := range keys {
		if k.Name == table || strings.HasPrefix(k.Name, table+".") {
			out = append(out, k)
		}
	}
	return out
}

// docsWidth is where explanations are wrapped.
const docsWidth = 76

// explained is the reference for people, in the form of the file.
func explained(keys []config.Key) string {
	var b strings.Builder
	for _, k := range keys {
		_, name, inside := strings.Cut(k.Name, ".")
		if !inside {
			if b.Len() > 0 {
				b.WriteByte('\n')
			}
			fmt.Fprintf(&b, "%s\n%s", k.Kind, wrapped(k.Doc+".", "    "))
			continue
		}
		fmt.Fprintf(&b, "  %s = %s", name, k.Kind)
		if k.Default != "" {
			fmt.Fprintf(&b, "; default: %s", k.Default)
		}
		fmt.Fprintf(&b, "\n%s", wrapped(k.Doc+".", "      "))
	}
	return b.String()
}

// wrapped breaks a text into indented lines.
func wrapped(text, indent string) string {
	var b strings.Builder
	line := indent
	for _, word := range strings.Fields(text) {
		if len(line)+len(word) > docsWidth && line != indent {
			b.WriteString(strings.TrimRight(line, " ") + "\n")
			line = indent
		}
		line += word + " "
	}
	b.WriteString(strings.TrimRight(line, " ") + "\n")
	return b.String()
}
