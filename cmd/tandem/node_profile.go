package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

func (a *app) profileCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "profile NODE FILE", Short: "Save a CPU, heap or goroutine profile of a running node", Args: cobra.ExactArgs(2),
		Long:    "The node must be among the addresses in --addr. It keeps serving calls, and needs no leader. See tandem help profiles.",
		Example: "  tandem node profile n1 cpu.pprof --for 30s\n  tandem node profile n1 heap.pprof --kind heap",
	}
	kind := cmd.Flags().String("kind", client.ProfileCPU, "what to profile: cpu, heap or goroutine")
	length := cmd.Flags().Duration("for", 10*time.Second, "how long a CPU profile runs, from 1s to 50s")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		node, file := args[0], args[1]
		if !slices.Contains([]string{client.ProfileCPU, client.ProfileHeap, client.ProfileGoroutine}, *kind) {
			return cli.BadUsage("--kind must be cpu, heap or goroutine")
		}
		if *length < time.Second || *length > 50*time.Second {
			return cli.BadUsage("--for must be from 1s to 50s")
		}
		if _, err := os.Lstat(file); err == nil {
			return cli.BadUsage("%s already exists; choose another name for the profile", file)
		}
		c, err := a.clientAt(cmd.Context(), node)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), a.Flags.Timeout+*length)
		defer cancel()
		profile, err := c.Profile(ctx, *kind, *length)
		if err == nil {
			err = os.WriteFile(file, profile, 0o600)
		}
		if err != nil {
			return err
		}
		return a.Say("%s written with the %s profile of %s\n", file, *kind, node)
	}
	return cmd
}

// clientAt returns a client for the one address in --addr at which the named node responds.
func (a *app) clientAt(ctx context.Context, node string) (*client.Client, error) {
	a.Flags.Stale = true // the cluster may have no leader
	var others []string
	var failure error
	for _, addr := range a.Flags.Addrs {
		c, err := a.ClientOf([]string{addr}, a.Flags.Token)
		if err != nil {
			return nil, err
		}
		asking, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		status, _, err := c.Status(asking)
		cancel()
		switch {
		case err != nil:
			failure = err
		case status.Node == node:
			return c, nil
		default:
			others = append(others, status.Node)
		}
	}
	if len(others) == 0 && failure != nil {
		return nil, failure
	}
	return nil, fmt.Errorf("node %q does not respond at any address in --addr; only %s did", node, strings.Join(others, ", "))
}
