package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/open"
)

func (a *app) configCommand() *cobra.Command {
	return cli.Group("config", "Check and export the configuration, and save connections to clusters",
		a.configCheckCommand(), a.configDocsCommand(), a.configExportCommand())
}

func (a *app) configCheckCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "check FILE", Args: cobra.ExactArgs(1), Short: "Check a node's configuration file and this host",
		Long: "Checks the file and everything that it needs on this host: data directory, certificates, interfaces, addresses and\n" +
			"programs. A node does not start if any of these checks fails. Also says whether RTP can be relayed in the kernel,\n" +
			"and whether H.323 calls can survive a node failover.\n\n" +
			"If addresses move by BGP, a cloud's API or a hook, it also tests the sessions or permissions, without moving anything.\n" +
			"A node starts even if this test fails, but raises an alarm.",
		Example: "  tandem config check /etc/tandem/tandem.toml\n  tandem config check --elsewhere sg-prod/n2/tandem.toml",
	}
	elsewhere := cmd.Flags().Bool("elsewhere", false, "check only the file, because it is meant for another host")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file := args[0]
		read := config.Load
		if *elsewhere {
			read = config.Read
		}
		c, err := read(file)
		if err == nil && !*elsewhere {
			err = config.In(file, open.Check(c))
		}
		if err == nil && !*elsewhere {
			err = config.In(file, open.CheckMoves(cmd.Context(), c))
		}
		if err != nil {
			return unfit(err)
		}
		if !*elsewhere {
			err = certs.Check(c, time.Now())
		}
		if err != nil {
			return &cli.Failure{Code: cli.ExitFailed, What: file + ": " + err.Error(), Next: "renew the certificate; a running node loads the new one automatically"}
		}
		if !*elsewhere {
			if err := datadir.Of(&c).CheckOwner(); err != nil { // a node that runs as root can use the files
				fmt.Fprintln(a.ErrOut, "warning:", err)
			}
		}
		serves := make([]string, len(c.Address))
		for i, at := range c.Address {
			serves[i] = at.IP
		}
		err = a.Say("%s is valid: node %s (%s), cluster port %s, calls at %s, API %s\n",
			file, c.Node.Name, c.Node.Role, c.Advertise(), cmp.Or(strings.Join(serves, ", "), "no address"), c.HTTP.Listen)
		if err != nil || *elsewhere || c.Witness() {
			return err
		}
		relay, err := open.CheckRelay(c)
		if err != nil {
			return err
		}
		return a.Say("with the privileges of this command, %s\n%s\n", relay, open.CheckH323(c))
	}
	return cmd
}

// unfit converts a configuration error into a failure that tells the user what to do next.
func unfit(err error) error {
	next := "correct the problem and check again; nothing was started"
	var at *config.Error
	if errors.Is(err, datadir.ErrNotInitialized) || errors.As(err, &at) && at.Key == "cluster.bind" {
		next = "correct the file and check again; for the file of another host, use tandem config check --elsewhere FILE"
	}
	return &cli.Failure{Code: cli.ExitFailed, What: err.Error(), Next: next}
}

func (a *app) configDocsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "docs [TABLE]", Args: cobra.MaximumNArgs(1), Short: "Explain the keys of the configuration file, or print an example",
		Long: "Explains all keys of the configuration file, or the keys of one TOML table. --example prints a complete file:\n" +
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
				return cli.BadUsage("table %q not found: tandem config docs lists all tables", args[0])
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

// keysOf returns the keys in a TOML table, including the key of the table itself.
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

// docsWidth is the column at which the explanations of configuration keys are wrapped.
const docsWidth = 76

// explained formats the reference of the configuration keys, laid out like the configuration file.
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
	for word := range strings.FieldsSeq(text) {
		if len(line)+len(word) > docsWidth && line != indent {
			b.WriteString(strings.TrimRight(line, " ") + "\n")
			line = indent
		}
		line += word + " "
	}
	b.WriteString(strings.TrimRight(line, " ") + "\n")
	return b.String()
}
