package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) routeCommand() *cobra.Command {
	return cli.Group("route", "Simulate and explain the routing of calls", a.routeSimulate(), a.routeBatch(), a.routeExplain(), a.routeQuality(), a.routeMatch())
}

// simulation sets up a CLI command that simulates a call. It adds the flags that say where the call comes from, and
// passes their values to the callback.
func (a *app) simulation(cmd *cobra.Command, run func(context.Context, *client.Client, client.SimulateRequest, string) error) *cobra.Command {
	var s client.SimulateRequest
	f := cmd.Flags()
	f.StringVar(&s.Account, "account", "", "simulate a call from this account's first mapping gateway")
	f.StringVar(&s.Source, "from", "", "simulate a call from this IP address")
	f.StringVar(&s.MappingGateway, "mapping-gateway", "", "simulate a call from this mapping gateway, or from phone:NUMBER")
	f.StringVar(&s.Caller, "caller", "", "caller's number")
	f.StringVar(&s.Codec, "codec", "", "codec that the caller offers, such as G729")
	f.StringVar(&s.Credential, "credential", "", "`ID` of the short-lived credential with which a browser calls as the phone")
	f.StringVar(&s.Start, "start", "", "how the call starts: dialled, api, or external for a call that another switch has carried (default: dialled)")
	f.StringVar(&s.RoutingGateway, "routing-gateway", "", "simulate a test call through this routing gateway")
	f.StringVar(&s.Then, "then", "", "what happens next: dial, transfer, caller-transfer, callee-transfer, redirect or replace")
	f.StringVar(&s.ThenCallee, "then-callee", "", "`number` that a voice menu dials, or to which the call is transferred or redirected")
	f.StringVar(&s.Card, "card", "", "`ID` of the calling card whose PIN the caller enters")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if s.Account == "" && s.Source == "" && s.MappingGateway == "" {
			return cli.BadUsage("the origin of the call is missing: add --account, --from or --mapping-gateway")
		}
		return run(ctx, c, s, args[0])
	})
	return cmd
}

func (a *app) routeSimulate() *cobra.Command {
	return a.simulation(&cobra.Command{
		Use: "simulate NUMBER", Args: cobra.ExactArgs(1), Short: "Show how a call would be priced and routed, without placing it",
		Example: "  tandem route simulate 8613800138000 --account acme --caller 442071234567",
	}, a.simulate)
}

func (a *app) simulate(ctx context.Context, c *client.Client, s client.SimulateRequest, callee string) error {
	s.Callee = callee
	sim, _, err := c.Simulate(ctx, s)
	if err != nil {
		return err
	}
	p := a.Printer()
	if p.Format != render.Table {
		return render.Object(p, sim, []render.Column[client.Simulation]{
			cli.Col("CODE", func(s client.Simulation) any { return s.Code }),
			cli.Col("ACCOUNT", func(s client.Simulation) any { return s.Account }),
			cli.Col("CALLEE", func(s client.Simulation) any { return s.Callee }),
		})
	}
	err = a.showSimulated("", sim.SimulatedCall, sim.Lookups)
	for i, next := range sim.Following {
		err = cmp.Or(err, a.showSimulated(fmt.Sprintf("\ncall %-4d follows call %d: %s\n", i+2, next.From+1, next.Cause), next.SimulatedCall, nil))
	}
	return err
}

// showSimulated prints the decision about one call below a heading.
func (a *app) showSimulated(heading string, sim client.SimulatedCall, lookups []string) error {
	p, tried := a.Printer(), candidates(sim)
	if _, err := fmt.Fprint(a.Out, heading, simulated(p, sim, lookups)); err != nil || len(tried) == 0 {
		return err
	}
	return render.List(p, tried, []render.Column[candidate]{
		cli.Col("TRY", func(c candidate) any { return c.place }),
		cli.Col("GATEWAY", func(c candidate) any { return c.Gateway }),
		cli.Col("CARRIER", func(c candidate) any { return c.Carrier }),
		cli.Col("PREFIX", func(c candidate) any { return c.Prefix }),
		cli.Col("PRI", func(c candidate) any { return c.unless(c.Priority) }),
		cli.Col("BUY", func(c candidate) any { return c.unless(knownCost(c.Cost, c.CostUnknown)) }),
		cli.Col("CLASS", func(c candidate) any { return c.CostClass }),
		cli.Col("PROFIT", func(c candidate) any { return knownPrice(c.Profit) }),
		cli.Col("ASR", func(c candidate) any { return answerRatio(c.Quality) }),
		cli.Col("CH", func(c candidate) any { return channels(c) }),
		cli.Col("SENT CALLEE", func(c candidate) any { return c.Callee }),
		cli.Col("VERDICT", func(c candidate) any { return c.verdict }),
	})
}

// candidate is one row of a route simulation: a gateway that would be tried or skipped.
type candidate struct {
	client.Candidate
	place, verdict string
}

func candidates(sim client.SimulatedCall) []candidate {
	var out []candidate
	for i, c := range sim.Candidates {
		verdict := "then"
		if i == 0 {
			verdict = "try first"
		}
		if target := targetText(c); target != "" {
			verdict += ": " + target
		}
		if c.Backup {
			verdict += ", as a backup"
		}
		if c.Protocol == "h323" {
			verdict += ", over H.323"
		}
		switch {
		case c.Codec == c.CallerCodec:
		case c.Codec == "":
			verdict = "cannot take a call in " + c.CallerCodec
		default:
			verdict += ", transcoding " + c.CallerCodec + " to " + c.Codec
		}
		if c.Trouble != "" {
			verdict += ", although: " + c.Trouble
		}
		out = append(out, candidate{c, fmt.Sprint(i + 1), verdict})
	}
	for _, s := range sim.Skipped {
		out = append(out, candidate{client.Candidate{Gateway: s.Gateway}, "-", "skipped: " + s.Reason})
	}
	return out
}

// targetText says what a route leads to, or returns "" for a carrier.
func targetText(c client.Candidate) string {
	text := strings.Replace(map[string]string{
		client.TargetTrunk: "the customer's trunk %s", client.TargetAgent: "voice agent %s", client.TargetPhone: "ring phone %s",
		client.TargetForward: "forward to %s", client.TargetDID: "DID %s", client.TargetDelivery: "pass on to %s",
		client.TargetMenu: "voice menu %s", client.TargetCards: "calling cards at %s", client.TargetEcho: "echo test at %s",
		client.TargetVoicemail: "voicemail of phone %s", client.TargetReplace: "replace the earlier call", client.TargetExternal: "another switch",
	}[c.Target], "%s", c.Name, 1)
	if c.Follows != 0 {
		text += fmt.Sprintf(" (call %d)", c.Follows+1)
	}
	return text
}

// unless returns the value to show in a cell of a gateway's table row. This is v, or nil (an empty cell) if the route
// simulation skips the gateway, or if no carrier is paid for the route.
func (c candidate) unless(v any) any {
	if c.Carrier == "" {
		return nil
	}
	return v
}

func channels(c candidate) any {
	switch {
	case c.place == "-", c.Gateway == "", strings.Contains(c.Gateway, ":"): // only routing gateways have channels
		return nil
	case c.MaxCalls == 0:
		return fmt.Sprint(c.Live)
	}
	return fmt.Sprintf("%d/%d", c.Live, c.MaxCalls)
}

// simulated prints the routing decisions of a simulated call, followed by the candidate gateways.
func simulated(p render.Printer, s client.SimulatedCall, lookups []string) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-9s %s\n", name, fmt.Sprintf(format, args...))
	}
	if s.Account != "" {
		line("account", "%s, %s %s available", strings.TrimSuffix(s.Account+" through "+s.MappingGateway, " through "), p.Text(s.Available), s.Currency)
	}
	if len(s.Exempt) > 0 {
		line("kind", "%s (exempt from: %s)", strings.Join(s.Kinds, ", "), strings.Join(s.Exempt, ", "))
	}
	if s.Protocol == "h323" {
		line("protocol", "the call arrives over H.323")
	}
	if s.Callee != "" {
		line("numbers", "%s calls %s", cmp.Or(s.Caller, "anonymous"), s.Callee)
		if s.Emergency {
			line("emergency", "this is an emergency call, so balances, limits and blacklists do not stop it")
		}
		for _, l := range lookups {
			line("lookup", "%s", l)
		}
		if s.DID != "" {
			line("did", "%s; the called customer %s pays", s.DID, s.Account)
		}
		if s.Routing != "" {
			line("ported", "route and price follow %s", s.Routing)
		}
	}
	if r := s.Rate; r != nil {
		line("sell", "%s %q  table %s version %d  %s %s/min  %d/%d  -> funds for %s, first quota %s", r.Prefix, r.Area, r.Table, r.Version,
			r.Price, s.Currency, int(r.First.Duration().Seconds()), int(r.Next.Duration().Seconds()), p.Text(s.Affords), p.Text(s.Quota))
		if r.Class != "" {
			line("class", "%s", r.Class)
		}
		if s.Prepaid != 0 {
			line("packages", "%s of the first quota", p.Text(s.Prepaid))
		}
	}
	if len(s.Candidates) > 1 && s.Order != "" {
		line("order", "%s", s.Order)
	}
	verdict := p.Good("the call would be tried")
	if s.DeadEnd {
		verdict = p.Bad("the call would be admitted, but each call that it starts would be refused")
	}
	if s.Code != "ok" {
		verdict = p.Bad("refused: " + s.Code)
		if s.SIPStatus != 0 {
			verdict += fmt.Sprintf(", SIP %d", s.SIPStatus)
		}
		if s.Detail != "" {
			verdict += " (" + s.Detail + ")"
		}
	}
	line("verdict", "%s", verdict)
	return b.String()
}
