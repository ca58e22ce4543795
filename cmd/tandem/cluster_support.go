package main

import (
	"bytes"
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/support"
)

func (a *app) supportBundleCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "support-bundle FILE", Short: "Collect diagnostics without secrets or whole telephone numbers", Args: cobra.ExactArgs(1),
		Long: "Writes a ZIP file with the status, alarms, parameters, metrics and profiles of each node in --addr. It also works while\n" +
			"nodes are down. The file contains IP addresses and the names of nodes, accounts and gateways. See tandem help support.",
		Example: "  journalctl -u tandem --since -1h -o cat >n1.log\n  tandem cluster support-bundle support.zip --log n1.log",
	}
	logs := cmd.Flags().StringArray("log", nil, "log file of a node to redact and include; repeat it for several files")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return a.supportBundle(cmd.Context(), args[0], *logs) }
	return cmd
}

// maxLog limits the size of a log in a support bundle, which is built in memory.
const maxLog = 1 << 30

func (a *app) supportBundle(ctx context.Context, file string, logs []string) error {
	if _, err := os.Lstat(file); err == nil {
		return cli.BadUsage("%s already exists; choose another name for the bundle", file)
	}
	var archive bytes.Buffer
	bundle := support.New(&archive)
	for _, name := range logs {
		log, err := cli.ReadFile(name, a.In, maxLog)
		if err != nil {
			return err
		}
		bundle.AddLog(name, log)
	}
	a.Flags.Stale = true // the cluster may have no leader
	var failure error
	for _, addr := range a.Flags.Addrs {
		c, err := a.ClientOf([]string{addr}, a.Flags.Token)
		if err != nil {
			return err
		}
		failure = bundle.AddNode(ctx, c, a.Flags.Timeout)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(bundle.Nodes)+len(logs) == 0 {
		return failure
	}
	if err := bundle.Close(); err != nil {
		return err
	}
	if err := os.WriteFile(file, archive.Bytes(), 0o600); err != nil {
		return err
	}
	summary := file + " written with " + cli.Count(len(bundle.Nodes), "node") + " and " + cli.Count(len(logs), "log")
	return a.Say("%s\n", strings.Join(append([]string{summary}, bundle.Missing...), "\n  missing: "))
}
