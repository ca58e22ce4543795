package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

// preview shows the effect of a change in place of making it.
type preview struct {
	usage string // of the flag --dry-run
	// show prints the effect of a plan. The argument id names the object that the command changes.
	show func(ctx context.Context, c *client.Client, id string, p client.Plan) error
}

// previewOf returns the preview for changes of a kind of object, or nil.
func (a *app) previewOf(kind core.SubjectKind) *preview {
	switch kind {
	case core.SubjectMapping, core.SubjectRouting, core.SubjectGatewayGroup, core.SubjectTimeRule, core.SubjectParameter:
		return &preview{"show which calls of the last day would take another route, without changing anything", a.previewRoutes}
	case core.SubjectFraudRule:
		return &preview{"show how the changed rule would have affected the calls of the last day, without changing anything", a.previewFraudRule}
	}
	return nil
}

// flag adds --dry-run to a command. It returns a function that calls the command's work, which makes at most one change. In a
// dry run, that change is previewed instead of being sent.
func (p *preview) flag(cmd *cobra.Command) func(ctx context.Context, c *client.Client, id string, work func(*client.Client) error) error {
	dry := cmd.Flags().Bool("dry-run", false, p.usage)
	return func(ctx context.Context, c *client.Client, id string, work func(*client.Client) error) error {
		if !*dry {
			return work(c)
		}
		plan, err := c.PlanOf(work)
		if err != nil || len(plan.Requests) == 0 {
			return err
		}
		return p.show(ctx, c, id, plan)
	}
}

// previewed returns the RunE of a command whose first argument names the object that it changes. If p is not nil, the command
// gets the flag --dry-run.
func (a *app) previewed(cmd *cobra.Command, p *preview, work func(context.Context, *client.Client, []string) error) func(*cobra.Command, []string) error {
	if p == nil {
		return a.API(work)
	}
	run := p.flag(cmd)
	do := func(ctx context.Context, c *client.Client, args []string) error {
		return run(ctx, c, args[0], func(c *client.Client) error { return work(ctx, c, args) })
	}
	return func(cmd *cobra.Command, args []string) error {
		if isDryRun(cmd.Flags()) {
			return a.LongAPI(do)(cmd, args)
		}
		return a.API(do)(cmd, args)
	}
}

func isDryRun(flags *pflag.FlagSet) bool {
	dry, _ := flags.GetBool("dry-run") // false if the command has no such flag
	return dry
}

// changingRates is like [app.inTable], for a command that makes one change. It gives the command the flag --dry-run.
func (a *app) changingRates(cmd *cobra.Command, others int, work func(ctx context.Context, c *client.Client, table string, args []string) error) {
	run := (&preview{"show the present and scheduled prices that would change, without changing anything", a.previewRates}).flag(cmd)
	a.inTable(cmd, others, func(ctx context.Context, c *client.Client, table string, args []string) error {
		return run(ctx, c, table, func(c *client.Client) error { return work(ctx, c, table, args) })
	})
}

const nothingChanged = " (dry run, nothing was changed)"

// showPreview prints a summary and a table, or the whole preview in a format for programs.
func showPreview[Row any](a *app, whole any, summary string, rows []Row, columns []render.Column[Row]) error {
	if p := a.Printer(); p.Format != render.Table {
		return render.Object(p, whole, []render.Column[any]{cli.Col("WHAT", func(any) any { return summary })})
	}
	if err := a.Say("%s%s\n", summary, nothingChanged); err != nil || len(rows) == 0 {
		return err
	}
	return render.List(a.Printer(), rows, columns)
}

func (a *app) previewRoutes(ctx context.Context, c *client.Client, _ string, plan client.Plan) error {
	p, err := c.PreviewRoutes(ctx, plan)
	if err != nil {
		return err
	}
	if p.Partial {
		a.warnPartial()
	}
	summary := fmt.Sprintf("%d of %s since %s would take another route", p.Moved, cli.Count(p.Replayed, "call"), a.Printer().Text(p.Since))
	if p.Replayed < p.Calls {
		summary += fmt.Sprintf(", in a sample of %d calls", p.Calls)
	}
	route := func(gateway string) string {
		if slices.Contains(p.Down, gateway) {
			return gateway + " (down now)"
		}
		return cmp.Or(gateway, "(rejected)")
	}
	if len(p.Down) > 0 {
		summary += ", now or when these gateways are back: " + strings.Join(p.Down, ", ")
	}
	type M = client.RouteMove
	return showPreview(a, p, summary, p.Moves, []render.Column[M]{
		cli.Col("FROM", func(m M) any { return route(m.From) }),
		cli.Col("TO", func(m M) any { return route(m.To) }),
		cli.Col("CALLS", func(m M) any { return m.Calls }),
		cli.Col("TALK", func(m M) any { return m.Talk }),
		cli.Col("EXAMPLE", func(m M) any { return m.Callee }),
	})
}

func (a *app) previewFraudRule(ctx context.Context, c *client.Client, id string, plan client.Plan) error {
	run, err := c.PreviewFraudRule(ctx, id, plan)
	if err != nil {
		return err
	}
	return a.showFraudRun(run, nothingChanged)
}

func (a *app) previewRates(ctx context.Context, c *client.Client, table string, plan client.Plan) error {
	p, err := c.PreviewRates(ctx, table, plan)
	if err != nil {
		return err
	}
	summary := fmt.Sprintf("rate table %q: prefixes whose prices would change: %d", table, p.Changed)
	if p.Changed > len(p.Differences) {
		summary += fmt.Sprintf(", of which the first %d follow", len(p.Differences))
	}
	type D = client.RateDifference
	return showPreview(a, p, summary, p.Differences, []render.Column[D]{
		cli.Col("PREFIX", func(d D) any { return d.Prefix }),
		cli.Col("BEFORE", func(d D) any { return ratesText(d.Old) }),
		cli.Col("AFTER", func(d D) any {
			text := ratesText(d.New)
			for _, f := range p.Fallbacks {
				if f.Prefix == d.Prefix {
					text = strings.TrimPrefix(fmt.Sprintf("%s; then %s as prefix %s", text, f.Price, f.To), "; then ")
				}
			}
			return text
		}),
	})
}

// ratesText lists the rates of one prefix.
func ratesText(rates []client.Rate) string {
	parts := make([]string, 0, len(rates))
	for _, r := range rates {
		parts = append(parts, fmt.Sprintf("%s%s %d/%d%s", r.Price, plusFee(r), r.First, r.Next, rateTerms(r)))
	}
	return strings.Join(parts, "; ")
}
