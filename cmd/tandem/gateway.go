package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

// The roles of gateways.
const (
	roleMapping = "mapping"
	roleRouting = "routing"
)

// gateway is a mapping or routing gateway in a list that contains both kinds.
type gateway struct {
	Role    string                 `json:"role"`
	Mapping *client.MappingGateway `json:"mapping,omitempty"`
	Routing *client.RoutingGateway `json:"routing,omitempty"`
}

// common holds the fields that mapping and routing gateways share.
type common struct {
	id, account, protocol string
	addrs                 []string
	disabled              bool
	live, maxCalls        uint32
	callsTotal            uint64
}

func (g gateway) common() common {
	if m := g.Mapping; m != nil {
		return common{m.ID, m.Account, m.Protocol, m.Addrs, m.Disabled, m.Live, m.MaxCalls, m.CallsTotal}
	}
	r := g.Routing
	addrs := r.Addrs
	if r.Host != "" {
		addrs = []string{r.Host}
	}
	protocol := r.Protocol
	if r.URL != "" {
		protocol, addrs = "websocket", []string{r.URL}
	}
	return common{r.ID, r.Account, protocol, addrs, r.Disabled, r.Live, r.MaxCalls, r.CallsTotal}
}

func (a *app) gatewayCommand() *cobra.Command {
	n := a.noun(core.SubjectMapping, core.SubjectRouting)
	c := cli.Group("gateway", "Manage the SIP and H.323 trunks of customers and carriers", a.gatewayList(), a.gatewayResume(), a.gatewayPing(), a.gatewayTest(), n.show(a.showGateway), n.create(), n.gatewaySet(), n.remove(),
		n.verb("enable", "Enable %s, so that it handles calls again", a.disableGateway(false)),
		n.verb("disable", "Disable %s for new calls; live calls continue", a.disableGateway(true)))
	c.Aliases = []string{"gw"}
	return c
}

func (a *app) gatewayList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List gateways", Args: cobra.NoArgs}
	role := cmd.Flags().String("role", "", "only this role: mapping (inbound trunks) or routing (outbound trunks)")
	q := cli.ListFlags(cmd)
	cmd.Flags().StringVar(&q.Account, "account", "", "only gateways of this account")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := checkRole(*role, true); err != nil {
			return err
		}
		var items []gateway
		var mappingErr, routingErr error
		if *role != roleRouting {
			var list []client.MappingGateway
			list, mappingErr = cli.Collect(0, client.Each(ctx, *q, c.MappingGateways))
			for i := range list {
				items = append(items, gateway{Role: roleMapping, Mapping: &list[i]})
			}
		}
		if *role != roleMapping {
			var list []client.RoutingGateway
			list, routingErr = cli.Collect(0, client.Each(ctx, *q, c.RoutingGateways))
			for i := range list {
				items = append(items, gateway{Role: roleRouting, Routing: &list[i]})
			}
		}
		// A reseller sees only mapping gateways, and a field such as priority exists in only one role.
		if err := cmp.Or(mappingErr, routingErr); err != nil && (*role != "" || mappingErr != nil && routingErr != nil || !forbidden(routingErr) && !lacksField(err)) {
			return err
		}
		return render.List(a.Printer(), items, gatewayColumns())
	})
	return cmd
}

// lacksField reports whether the API has rejected the query of a list because it names an unknown field.
func lacksField(err error) bool {
	p, ok := errors.AsType[*client.Problem](err)
	return ok && p.Code == client.CodeInvalid && strings.Contains(p.Detail, "unknown field")
}

func gatewayColumns() []render.Column[gateway] {
	type G = gateway
	routing := func(value func(*client.RoutingGateway) any) func(G) any {
		return func(g G) any {
			if g.Routing == nil {
				return nil
			}
			return value(g.Routing)
		}
	}
	return []render.Column[G]{
		cli.Col("ID", func(g G) any { return g.common().id }),
		cli.Col("ROLE", func(g G) any { return g.Role }),
		cli.Col("ACCOUNT", func(g G) any { return g.common().account }),
		cli.Col("ADDRESS", func(g G) any { return g.common().addrs }),
		cli.Col("PREFIXES", routing(func(r *client.RoutingGateway) any { return prefixes(r.Prefixes) })),
		cli.Col("PRIO", routing(func(r *client.RoutingGateway) any { return r.Priority })),
		cli.Col("CALLS", func(g G) any { return g.common().live }),
		cli.Col("MAX", func(g G) any { return cli.OrNone(uint64(g.common().maxCalls)) }),
		cli.Col("EVER", func(g G) any { return g.common().callsTotal }),
		cli.Col("DISABLED", func(g G) any { return g.common().disabled }),
		cli.Col("REGISTERED", func(g G) any {
			if g.Mapping != nil {
				return g.Mapping.Binding.String()
			}
			return cmp.Or(g.Routing.Registration.String(), g.Routing.Binding.String())
		}),
		cli.Col("OUT UNTIL", routing(func(r *client.RoutingGateway) any { return r.OutUntil })),
		cli.Col("IDLE", func(g G) any {
			if g.Mapping == nil {
				return nil
			}
			return g.Mapping.Idle
		}),
		cli.Col("PROTOCOL", func(g G) any { return cmp.Or(g.common().protocol, "sip") }),
	}
}

// prefixes formats a list of prefixes. The empty prefix, which matches every number, is shown as "any".
func prefixes(list []string) []string {
	const most = 8 // maximum number of prefixes in a table cell
	out := make([]string, 0, len(list))
	for i, p := range list {
		switch {
		case i == most:
			return append(out, fmt.Sprintf("and %d more", len(list)-most))
		case p == "":
			p = "any"
		}
		out = append(out, p)
	}
	return out
}

// showGateway prints a mapping or routing gateway. It decodes both kinds as client.RoutingGateway, because that type
// has the counters of both.
func (a *app) showGateway(t target) error {
	type G = client.RoutingGateway
	_, err := showObject(a, t, []render.Column[G]{
		cli.Col("ROLE", func(G) any { return strings.TrimSuffix(t.Name(), " gateway") }),
		cli.Col("PASSWORD", func(g G) any { return g.HasPassword }),
		cli.Col("CALLS", func(g G) any { return g.Live }),
		cli.Col("CALLS EVER", func(g G) any { return g.CallsTotal }),
		cli.Col("REGISTERED", func(g G) any { return cmp.Or(g.Registration.String(), g.Binding.String()) }),
		cli.Col("OUT UNTIL", func(g G) any { return g.OutUntil }),
		cli.Col("OUT BECAUSE", func(g G) any { return g.OutReason }),
	})
	return err
}

func (a *app) disableGateway(disabled bool) func(context.Context, *client.Client, *pflag.FlagSet, target) error {
	return func(ctx context.Context, c *client.Client, _ *pflag.FlagSet, t target) error {
		named, err := t.Fields().Import(client.Patch{"disabled": disabled})
		if err = cmp.Or(t.missing, err); err != nil {
			return err
		}
		return a.save(ctx, c, t, named, nil)
	}
}

func checkRole(role string, optional bool) error {
	if role == roleMapping || role == roleRouting || optional && role == "" {
		return nil
	}
	return cli.BadUsage("invalid --role %q: use mapping (an inbound trunk, from a customer) or routing (an outbound trunk, to a carrier)", role)
}
