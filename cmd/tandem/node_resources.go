package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) resourcesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "resources", Args: cobra.NoArgs, Short: "Show the CPU, memory, disk and commit latency of each host",
		Example: "  tandem node resources\n  tandem node resources --last 24h --step 1h",
	}
	last := cmd.Flags().Duration("last", 0, "show the history of this period, up to 744h")
	step := cmd.Flags().Duration("step", 5*time.Minute, "period that each row of the history averages")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		hosts, err := a.hosts(ctx, c, client.HostQuery{Minutes: int(last.Minutes()), Step: int(step.Minutes())})
		if err != nil {
			return err
		}
		var rows []client.Host
		for _, h := range hosts {
			history := h.History
			h.History = nil
			if *last == 0 {
				rows = append(rows, h)
			}
			for _, h.Now = range history {
				rows = append(rows, h)
			}
		}
		type H = client.Host
		columns := []render.Column[H]{
			cli.Col("NODE", func(h H) any { return h.Node }),
			cli.Col("TIME", func(h H) any { return h.Now.From }),
			cli.Col("CPU", func(h H) any { return fmt.Sprintf("%.1f %%", h.Now.CPU) }),
			cli.Col("MEMORY", func(h H) any { return fmt.Sprintf("%.1f %%", h.Now.Memory) }),
			cli.Col("DISK", func(h H) any { return fmt.Sprintf("%.1f %%", h.Now.Disk) }),
			cli.Col("COMMIT LATENCY", func(h H) any { return cli.OrNothing(h.Now.CommitLatency) }),
		}
		if *last == 0 {
			columns = append(columns,
				cli.Col("CORES", func(h H) any { return h.Cores }),
				cli.Col("TOTAL MEMORY", func(h H) any { return a.Size(h.Memory) }),
				cli.Col("PROCESS MEMORY", func(h H) any { return a.Size(h.ProcessMemory) }),
				cli.Col("FREE DISK", func(h H) any { return a.Size(h.DiskFree) }),
				cli.Col("RTP RELAY", func(h H) any { return h.Relay.Mode }))
		}
		return render.List(a.Printer(), rows, columns)
	})
	return cmd
}

func (a *app) nodeStorageCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "storage", Args: cobra.NoArgs, Short: "Show the sizes of the data that each node stores"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		hosts, err := a.hosts(ctx, c, client.HostQuery{})
		if err != nil {
			return err
		}
		type H = client.Host
		return render.List(a.Printer(), hosts, []render.Column[H]{
			cli.Col("NODE", func(h H) any { return h.Node }),
			cli.Col("CDRS AND LEDGER", func(h H) any { return a.Size(h.Stored.CDRs) }),
			cli.Col("STATISTICS", func(h H) any { return a.Size(h.Stored.Statistics) }),
			cli.Col("AUDIT TRAIL", func(h H) any { return a.Size(h.Stored.Audit) }),
			cli.Col("LOG AND SNAPSHOTS", func(h H) any { return a.Size(h.Stored.State) }),
			cli.Col("OTHER", func(h H) any { return a.Size(h.Stored.Other) }),
			cli.Col("FREE DISK", func(h H) any { return a.Size(h.DiskFree) }),
		})
	})
	return cmd
}

// hosts returns the host information of the nodes that answer, and prints a warning for each node that does not.
func (a *app) hosts(ctx context.Context, c *client.Client, q client.HostQuery) (answered []client.Host, _ error) {
	all, err := c.Cluster().Hosts(ctx, q)
	for _, h := range all.Items {
		if h.Error != "" {
			fmt.Fprintf(a.ErrOut, "warning: node %s does not answer: %s\n", h.Node, h.Error)
			continue
		}
		answered = append(answered, h)
	}
	return answered, err
}
