package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) routeMatch() *cobra.Command {
	cmd := &cobra.Command{
		Use: "match NUMBER", Short: "Test a dial plan, number list or number group against a number", Args: cobra.ExactArgs(1),
		Example: "  tandem route match 030123 --plan 00:,0:49\n  tandem route match 4990012345 --group premium",
	}
	plan := cmd.Flags().StringSlice("plan", nil, "`rules` as FROM:TO, such as 00:,0:44")
	list := cmd.Flags().String("list", "", "number list to test")
	group := cmd.Flags().String("group", "", "number group to test")
	cmd.MarkFlagsOneRequired("plan", "list", "group")
	cmd.MarkFlagsMutuallyExclusive("plan", "list", "group")
	match := func(ctx context.Context, c *client.Client, number string) (client.NumberMatch, error) {
		switch {
		case *list != "":
			return c.TestNumber(ctx, fsm.EntityOf(core.SubjectNumberList).Path, *list, number)
		case *group != "":
			return c.TestNumber(ctx, fsm.EntityOf(core.SubjectNumberGroup).Path, *group, number)
		}
		trial := client.DialPlanTrial{Number: number}
		for _, rule := range *plan {
			from, to, ok := strings.Cut(rule, ":")
			if !ok {
				return client.NumberMatch{}, cli.BadUsage("--plan: %q is not FROM:TO", rule)
			}
			trial.Rules = append(trial.Rules, client.Transform{From: from, To: to})
		}
		return c.TestDialPlan(ctx, trial)
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		m, err := match(ctx, c, args[0])
		if err != nil {
			return err
		}
		type M = client.NumberMatch
		return render.Object(a.Printer(), m, []render.Column[M]{
			cli.Col("NUMBER", func(m M) any { return m.Number }),
			cli.Col("MATCHES", func(m M) any { return m.Matches }),
			cli.Col("RESULT", func(m M) any { return m.Result }),
		})
	})
	return cmd
}
