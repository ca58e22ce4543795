package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
	"tandem/node/office/numberfile"
)

func (a *app) routeQuality() *cobra.Command {
	cmd := &cobra.Command{Use: "quality [GATEWAY]", Args: cobra.MaximumNArgs(1), Short: "Compare the recent quality of routing gateways, or show one gateway's quality by destination"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		list, err := c.Quality(ctx, cmp.Or(args...))
		if err != nil {
			return err
		}
		type Q = client.Quality
		return render.List(a.Printer(), list.Items, []render.Column[Q]{
			cli.Col("GATEWAY", func(q Q) any { return q.Gateway }),
			cli.Col("TO", func(q Q) any { return cmp.Or(q.Destination, "all") }),
			cli.Col("ATTEMPTS", func(q Q) any { return q.Attempts }),
			cli.Col("ASR", func(q Q) any { return answerRatio(q.Measured) }),
			cli.Col("ACD", func(q Q) any { return cli.OrNothing(q.ACD) }),
			cli.Col("PDD", func(q Q) any { return cli.OrNothing(q.PDD) }),
			cli.Col("BUSY", func(q Q) any { return q.Busy }),
			cli.Col("NO ANSWER", func(q Q) any { return q.NoAnswer }),
			cli.Col("REJECTED", func(q Q) any { return q.Rejected }),
			cli.Col("FAILED", func(q Q) any { return q.Failed }),
			cli.Col("TROUBLE", func(q Q) any { return q.Trouble }),
		})
	})
	return cmd
}

func answerRatio(m client.Measured) any {
	if m.Attempts == 0 {
		return nil
	}
	return fmt.Sprintf("%d%%", m.ASR)
}

func knownPrice(p *billing.Price) any {
	if p == nil {
		return nil
	}
	return *p
}

func (a *app) gatewayPing() *cobra.Command {
	cmd := &cobra.Command{Use: "ping ID", Args: cobra.ExactArgs(1), Short: "Check whether each address of a routing gateway responds"}
	cmd.Long = "Sends OPTIONS to each address of a SIP gateway, or opens a TCP connection to each address of an H.323 gateway."
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		pings, err := c.PingGateway(ctx, args[0])
		if err != nil {
			return err
		}
		type P = client.Ping
		return render.List(a.Printer(), pings.Items, []render.Column[P]{
			cli.Col("NODE", func(p P) any { return p.Node }),
			cli.Col("ADDRESS", func(p P) any { return p.Address }),
			cli.Col("ANSWER", func(p P) any { return p.Answer }),
			cli.Col("AFTER", func(p P) any { return p.Took.Duration().String() }),
		})
	})
	return cmd
}

func (a *app) gatewayResume() *cobra.Command {
	cmd := &cobra.Command{Use: "resume ID", Args: cobra.ExactArgs(1), Short: "Resume normal routing to a gateway that " +
		"was paused by a Retry-After header or ranked last for poor quality"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.ResumeGateway(ctx, args[0])
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("routing gateway %q resumed", args[0]), Index: done.Index})
	})
	return cmd
}

func (a *app) routeExplain() *cobra.Command {
	cmd := &cobra.Command{Use: "explain CDR", Args: cobra.ExactArgs(1), Short: "Explain how a past call was routed, and how it would be routed now"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		seq, err := parseSeq(args[0])
		if err != nil {
			return err
		}
		r, _, err := c.CDR(ctx, seq)
		if err != nil {
			return err
		}
		p := a.Printer()
		if p.Format != render.Table {
			return render.Object(p, r, cdrDetails())
		}
		then := fmt.Sprintf("then      %s: %s called %s: %s, SIP %d\n", p.Text(r.Started), cmp.Or(r.Caller, "anonymous"), r.Callee, r.Reason, r.SIPStatus)
		if r.Detail != "" {
			then += fmt.Sprintf("because   %s\n", p.Text(r.Detail))
		}
		for _, k := range r.Skipped {
			then += fmt.Sprintf("skipped   %s: %s\n", k.Gateway, k.Reason)
		}
		if err := cmp.Or(a.Say("%s", then), a.attempts(r.Attempts)); err != nil || r.RawCallee == "" {
			return err
		}
		if err := a.Say("\nnow\n"); err != nil {
			return err
		}
		return a.simulate(ctx, c, client.SimulateRequest{MappingGateway: r.MappingGateway, Source: r.Source, Caller: r.RawCaller}, r.RawCallee)
	})
	return cmd
}

// routed is the result for one number in a batch of simulated calls: the gateway that would be tried first.
type routed struct {
	Number  string         `json:"number"`
	Code    string         `json:"code"`
	Gateway string         `json:"gateway,omitempty"`
	Sell    *billing.Price `json:"sell,omitempty"`
	Profit  *billing.Price `json:"profit,omitempty"`
}

func (a *app) routeBatch() *cobra.Command {
	var layout client.FileLayout
	cmd := a.simulation(&cobra.Command{
		Use: "batch FILE", Args: cobra.ExactArgs(1), Short: "Show the first-choice route and the profit per minute for each number in a file",
		Example: "  tandem route batch numbers.txt --account acme -o csv", PreRun: a.AllowTimeForFiles,
	}, func(ctx context.Context, c *client.Client, s client.SimulateRequest, file string) error {
		numbers, err := a.readColumn(file, layout, numberfile.Batch)
		if err != nil {
			return err
		}
		return a.simulateAll(ctx, c, s, numbers)
	})
	fileLayoutFlags(cmd, &layout)
	return cmd
}

func (a *app) simulateAll(ctx context.Context, c *client.Client, s client.SimulateRequest, numbers []string) error {
	var rows []routed
	var sum billing.Price
	priced, currency := 0, ""
	for _, s.Callee = range numbers {
		sim, _, err := c.Simulate(ctx, s)
		if err != nil {
			return fmt.Errorf("number %.64q: %w", s.Callee, err)
		}
		row := routed{Number: s.Callee, Code: sim.Code}
		if sim.Rate != nil {
			row.Sell = &sim.Rate.Price
		}
		if sim.DeadEnd {
			row.Code = "dead-end"
		} else if sim.Code == "ok" && len(sim.Candidates) > 0 { // the account of a carrier has no routes
			row.Gateway, row.Profit = cmp.Or(sim.Candidates[0].Gateway, sim.Candidates[0].Target), sim.Candidates[0].Profit
		}
		rows = append(rows, row)
		if row.Profit != nil {
			sum, priced, currency = sum+*row.Profit, priced+1, sim.Currency
		}
	}
	p := a.Printer()
	err := render.List(p, rows, []render.Column[routed]{
		cli.Col("NUMBER", func(r routed) any { return r.Number }),
		cli.Col("VERDICT", func(r routed) any { return r.Code }),
		cli.Col("GATEWAY", func(r routed) any { return r.Gateway }),
		cli.Col("SELL", func(r routed) any { return knownPrice(r.Sell) }),
		cli.Col("PROFIT", func(r routed) any { return knownPrice(r.Profit) }),
	})
	if err != nil || priced == 0 || p.Format != render.Table {
		return err
	}
	return a.Say("%d of %d numbers have a route with a known price; expected profit %s %s a minute on average\n", priced, len(rows), sum/billing.Price(priced), currency)
}
