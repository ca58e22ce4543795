package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/lab/internal/game"
	"tandem/cmd/tandem/lab/local"
	"tandem/node/client"
	"tandem/node/host/faults"
)

// stagingOptions holds the flags for injecting faults into an existing cluster that this command did not start.
type stagingOptions struct {
	on               bool
	reason           string
	from, carrier    string
	callee           string
	certificate, key string
	port             uint16
}

func (o *stagingOptions) bind(f *pflag.FlagSet) {
	f.BoolVar(&o.on, "staging", false, "inject the faults into the cluster at --addr, which must allow it")
	f.StringVar(&o.reason, "reason", "", "with --staging: reason to show to other operators")
	f.StringVar(&o.from, "from", "", "with --staging: place calls from this address of a mapping gateway (default: no calls)")
	f.StringVar(&o.carrier, "carrier", "", "with --staging: answer calls at this address of a routing gateway")
	f.StringVar(&o.callee, "callee", "8613", "with --staging: prefix of the called numbers")
	f.Uint16Var(&o.port, "sip-port", 0, "with --staging: SIP port of the nodes (default: 5060, or 5061 for TLS)")
	f.StringVar(&o.certificate, "sip-certificate", "", "with --staging: PEM file with the TLS certificate of the test callers and the test carrier")
	f.StringVar(&o.key, "sip-key", "", "with --staging: PEM file with the key of --sip-certificate")
}

// staging checks that the cluster at --addr allows fault injection, and returns the configuration for a run against
// that cluster. It returns nil without --staging, in which case the run starts its own cluster.
func (a commands) staging(ctx context.Context, o stagingOptions) (*game.Staging, error) {
	if !o.on {
		return nil, nil
	}
	if o.reason == "" {
		return nil, cli.BadUsage("--staging needs a --reason, which tells other operators why there are faults")
	}
	s := &game.Staging{Reason: o.reason, Callee: o.callee, Certificate: o.certificate, Key: o.key}
	for _, at := range []struct {
		flag, text string
		to         *netip.AddrPort
	}{{"--from", o.from, &s.Customer}, {"--carrier", o.carrier, &s.Carrier}} {
		if at.text == "" {
			continue
		}
		var err error
		if *at.to, err = netip.ParseAddrPort(at.text); err != nil {
			return nil, cli.BadUsage("%s: %v", at.flag, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	members, err := a.strikable(ctx, o.port)
	if err != nil {
		return nil, err
	}
	if !a.Flags.Yes {
		var names []string
		for _, m := range members {
			names = append(names, m.Name)
		}
		return nil, cli.Refused("break "+strings.Join(names, ", ")+" on purpose", "calls on this cluster may be disrupted")
	}
	via, err := a.Transport()
	if err != nil {
		return nil, err
	}
	s.Cluster = local.Attach(members, a.Flags.Token, via)
	return s, nil
}

// strikable returns the nodes at the --addr addresses, sorted by name. It checks that each node allows fault injection
// by sending it an empty list of faults. It returns an error unless the addresses cover every node of the cluster.
func (a commands) strikable(ctx context.Context, port uint16) ([]local.Member, error) {
	var members []local.Member
	var homes client.List[client.ServiceAddress]
	var all client.List[client.Node]
	for _, addr := range a.Flags.Addrs {
		c, err := a.ClientOf([]string{addr}, a.Flags.Token)
		if err != nil {
			return nil, err
		}
		status, _, err := c.Status(ctx)
		if err == nil {
			_, _, err = c.PlayGame(ctx, client.GameRequest{Faults: []string{}})
		}
		if err == nil && len(members) == 0 {
			homes, err = c.Cluster().ServiceAddresses(ctx)
		}
		if err == nil && len(members) == 0 {
			all, err = c.Cluster().Nodes(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("no faults injected: %w", err)
		}
		m := local.Member{Name: status.Node, API: addr}
		for _, h := range homes.Items {
			if ip, err := netip.ParseAddr(cmp.Or(h.Public, h.IP)); err == nil && h.Home == m.Name {
				m.SIP = netip.AddrPortFrom(ip, port)
			}
		}
		members = append(members, m)
	}
	for _, n := range all.Items {
		if !slices.ContainsFunc(members, func(m local.Member) bool { return m.Name == n.Node }) {
			return nil, cli.BadUsage("no --addr for %s: list every node, because each node receives its faults directly", n.Node)
		}
	}
	slices.SortFunc(members, func(a, b local.Member) int { return strings.Compare(a.Name, b.Name) })
	return members, nil
}

// healStaging undoes all injected faults on the nodes at --addr.
func (a commands) healStaging(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	var failed error
	for _, addr := range a.Flags.Addrs {
		c, err := a.ClientOf([]string{addr}, a.Flags.Token)
		if err == nil {
			_, _, err = c.PlayGame(ctx, client.GameRequest{Faults: []string{}})
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("faults on %s not undone: %w", addr, err))
		}
	}
	if failed != nil {
		return failed
	}
	return a.Say("healed %d nodes\n", len(a.Flags.Addrs))
}

// chaosFreezeCommand returns the hidden command that a node runs to freeze itself. A separate process is needed because
// a stopped process cannot resume itself.
func (a commands) chaosFreezeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "freeze PID FOR", Args: cobra.ExactArgs(2), Hidden: true, Short: "Pause a process for the given time",
		RunE: func(_ *cobra.Command, args []string) error {
			pid, err := strconv.Atoi(args[0])
			if err != nil {
				return cli.BadUsage("%v", err)
			}
			length, err := time.ParseDuration(args[1])
			if err != nil {
				return cli.BadUsage("%v", err)
			}
			return faults.Freeze(pid, length)
		},
	}
}
