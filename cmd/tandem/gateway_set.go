package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// gatewaySet returns the standard command "set", extended to take several gateways.
func (n noun) gatewaySet() *cobra.Command {
	cmd := n.set()
	checkOne, runOne := cmd.Args, cmd.RunE
	cmd.Use, cmd.Short = "set ID...", "Change the settings of one or more gateways"
	cmd.Args = func(cmd *cobra.Command, ids []string) error { return checkOne(cmd, ids[:min(1, len(ids))]) }
	runSeveral := n.LongAPI(func(ctx context.Context, c *client.Client, ids []string) error {
		return n.setGateways(ctx, c, cmd.Flags(), ids)
	})
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if len(ids) == 1 {
			return runOne(cmd, ids)
		}
		return runSeveral(cmd, ids)
	}
	return cmd
}

// setGateways checks all gateways and flags, and then changes one gateway after the other.
func (n noun) setGateways(ctx context.Context, c *client.Client, flags *pflag.FlagSet, ids []string) error {
	role := flags.Lookup("role").Value.String()
	if err := checkRole(role, true); err != nil {
		return err
	}
	targets, named := make([]target, len(ids)), make([]schema.Fields, len(ids))
	for i, id := range ids {
		t, err := n.find(ctx, c, role, id)
		if err = cmp.Or(err, t.missing); err != nil {
			return err
		}
		var secrets map[string]string
		switch named[i], secrets, err = settings.Given(flags, t.Entity); {
		case err != nil:
			return cli.BadUsage("%s: %v", t, err)
		case len(secrets) > 0:
			return cli.BadUsage("each gateway needs its own password: name only one gateway")
		case slices.Contains(ids[:i], id):
			return cli.BadUsage("gateway %q is listed twice", id)
		}
		targets[i] = t
	}
	var whole client.Plan
	for i, t := range targets {
		save := func(c *client.Client) error { return n.save(ctx, c, t, named[i], nil) }
		if isDryRun(flags) {
			plan, err := c.PlanOf(save)
			if whole.Requests = append(whole.Requests, plan.Requests...); err != nil {
				return err
			}
		} else if err := save(c); err != nil {
			return fmt.Errorf("stopped after %d of %d gateways: %w", i, len(targets), err)
		}
	}
	if whole.Requests == nil {
		return nil
	}
	return n.previewRoutes(ctx, c, "", whole)
}
