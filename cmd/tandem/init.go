package main

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/members"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
)

func (a *app) initCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "init", Args: cobra.NoArgs, Short: "Create a cluster's keys, certificates and configuration files",
		Long: "Creates a data directory with a configuration file for each node, and prints the administrator's token once.\n" +
			"DIR/cluster holds the CA's key: keep it safe, and do not copy it to the nodes. To add nodes later, run the command\n" +
			"again with the same --dir. Without flags, it creates a single node on this machine for trying things out.\n\n" +
			"--service gives each node a floating IP address for calls. If a node fails, another node on the same Ethernet takes\n" +
			"over its address. Without --service, calls use the hosts' own addresses and move to another node by re-INVITE.\n" +
			"Without a shared Ethernet, --move selects BGP, a cloud's API or your own program; see tandem help network.",
		Example: "  tandem init --nodes n1=10.0.0.11,n2=10.0.0.12,n3=10.0.0.13 --service n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23 \\\n" +
			"    --dir sg-prod --data-dir /var/lib/tandem\n" +
			"  tandem init --nodes n4=10.0.0.14 --service n4=10.0.0.24 --dir sg-prod --data-dir /var/lib/tandem\n" +
			"  tandem init --nodes n4=10.0.0.14 --replace n2 --dir sg-prod --data-dir /var/lib/tandem\n" +
			"  tandem init --nodes n1=10.0.0.11,n2=10.0.0.12 --witness w1=10.0.0.13 --dir small",
	}
	var o initOptions
	f := cmd.Flags()
	f.StringSliceVar(&o.nodes, "nodes", []string{"n1=127.0.0.1"}, "NAME=HOST of each node, where HOST is the host's own IP address or DNS name")
	f.StringSliceVar(&o.service, "service", nil, "NAME=IP: a floating address for each node's calls; no host may have it as its own address")
	f.StringSliceVar(&o.public, "public", nil, "NAME=IP: the public address of a node that is behind a NAT")
	f.StringSliceVar(&o.witnesses, "witness", nil, "NAME=HOST of each witness, a node that votes but handles no calls; two full nodes need one witness")
	f.StringSliceVar(&o.zones, "zone", nil, "NAME=ZONE: the room, rack or availability zone of a node; voters are spread over the zones")
	f.StringVar(&o.Interface, "interface", "", "network interface for the --service addresses (default: the interface whose network contains them)")
	f.StringVar(&o.Move.Kind, "move", "", "how the --service addresses move: "+strings.Join(config.MovingKinds(), ", ")+" (default: as on the existing nodes, or netlink)")
	f.StringVar(&o.Move.Hook, "hook", "", "program that moves an address, for --move hook")
	f.StringVar(&o.Move.Region, "aws-region", "", "region of the Elastic IPs, for --move aws")
	f.Uint32Var(&o.Move.AS, "bgp-as", 0, "AS number of all nodes, for --move bgp")
	f.StringSliceVar(&o.routers, "bgp-router", nil, "IP@AS of a router of all nodes, or NAME=IP@AS of a router of one node, for --move bgp")
	f.StringVar(&o.Replace, "replace", "", "dead node whose service address the new node takes over; see tandem help replace")
	f.StringVar(&o.Dir, "dir", "tandem-data", "directory in which to create the nodes' directories")
	f.StringVar(&o.DataDir, "data-dir", "", "path that each node's directory will have on its own machine (default: where it is created)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if len(o.witnesses) > 0 && !cmd.Flags().Changed("nodes") {
			o.nodes = nil // a witness is being added to an existing cluster
		}
		if err := o.read(); err != nil {
			return err
		}
		made, err := setup.Run(o.Config, time.Now())
		var file *config.Error
		switch {
		case errors.As(err, &file):
			return &cli.Failure{Code: cli.ExitFailed, What: "nothing was created: " + file.Key + ": " + file.Problem, Next: "correct --nodes or --service"}
		case err != nil:
			return fmt.Errorf("nothing was created: %w", err)
		}
		return a.initialized(o.Dir, made)
	}
	return cmd
}

// initOptions are the flags of init.
type initOptions struct {
	setup.Config
	nodes, service, public, witnesses, zones, routers []string
}

// read builds the list of nodes from the flags.
func (o *initOptions) read() error {
	for _, list := range []struct {
		flag  string
		texts []string
	}{{"--nodes", o.nodes}, {"--witness", o.witnesses}} {
		for _, text := range list.texts {
			name, host, _ := strings.Cut(text, "=")
			n := setup.Node{Name: name, Witness: list.flag == "--witness"}
			var err error
			if n.IP, err = netip.ParseAddr(host); err != nil {
				n.Host = host
			}
			if name == "" || err != nil && !config.IsName(host) {
				return cli.BadUsage("%s %q must have the form NAME=IP or NAME=DNS-NAME", list.flag, text)
			}
			o.Nodes = append(o.Nodes, n)
		}
	}
	for _, text := range o.service {
		n, ip, err := o.ofNode("--service", text)
		if err != nil {
			return err
		}
		n.Service = ip
	}
	for _, text := range o.public {
		n, ip, err := o.ofNode("--public", text)
		if err != nil {
			return err
		}
		n.Public = ip
	}
	for _, text := range o.zones {
		name, zone, _ := strings.Cut(text, "=")
		i := slices.IndexFunc(o.Nodes, func(n setup.Node) bool { return n.Name == name })
		if zone == "" {
			return cli.BadUsage("--zone %q must have the form NAME=ZONE, such as n1=rack-a", text)
		} else if i < 0 {
			return cli.BadUsage("--zone: node %q is not listed in --nodes or --witness", name)
		}
		o.Nodes[i].Zone = zone
	}
	if o.Interface != "" && len(o.service) == 0 && o.Replace == "" {
		return cli.BadUsage("--interface applies only to floating addresses: add --service")
	}
	return o.readMove()
}

// readMove validates --move, and gives the nodes their BGP routers.
func (o *initOptions) readMove() error {
	if (o.Move != setup.Move{} || len(o.routers) > 0) && len(o.service) == 0 && o.Replace == "" {
		return cli.BadUsage("--move and its settings apply only to floating addresses: add --service")
	}
	if kinds := config.MovingKinds(); o.Move.Kind != "" && !slices.Contains(kinds, o.Move.Kind) {
		return cli.BadUsage("--move %q must be one of %s", o.Move.Kind, strings.Join(kinds, ", "))
	}
	for _, text := range o.routers {
		name, router, named := strings.Cut(text, "=")
		if !named {
			router = text
		} else if !slices.ContainsFunc(o.Nodes, func(n setup.Node) bool { return n.Name == name }) {
			return cli.BadUsage("--bgp-router %s: no node %s in --nodes", text, name)
		}
		host, number, _ := strings.Cut(router, "@")
		ip, badIP := netip.ParseAddr(host)
		as, badAS := strconv.ParseUint(number, 10, 32)
		if badIP != nil || badAS != nil || as == 0 || ip.Zone() != "" {
			return cli.BadUsage("--bgp-router %q must have the form IP@AS or NAME=IP@AS, such as n1=10.0.0.1@65000", text)
		}
		for i := range o.Nodes {
			if n := &o.Nodes[i]; !named || n.Name == name {
				n.Routers = append(n.Routers, setup.Router{IP: ip, AS: uint32(as)})
			}
		}
	}
	return nil
}

// ofNode parses a flag value of the form NAME=IP, where NAME must be one of the nodes being created.
func (o *initOptions) ofNode(flag, text string) (*setup.Node, netip.Addr, error) {
	name, host, _ := strings.Cut(text, "=")
	ip, err := netip.ParseAddr(host)
	if err != nil || name == "" {
		return nil, ip, cli.BadUsage("%s %q must have the form NAME=IP", flag, text)
	}
	i := slices.IndexFunc(o.Nodes, func(n setup.Node) bool { return n.Name == name })
	if i < 0 {
		return nil, ip, cli.BadUsage("%s %s: no node %s in --nodes", flag, text, name)
	}
	return &o.Nodes[i], ip, nil
}

// initialized prints what init has created and what to do next. The token is printed even with --quiet, because it is
// not stored anywhere else.
func (a *app) initialized(dir string, made setup.Made) error {
	if a.Flags.Quiet {
		if made.Token == "" {
			return nil
		}
		_, err := fmt.Fprintln(a.Out, made.Token)
		return err
	}
	var b strings.Builder
	what := "cluster " + made.ClusterID + " created"
	if made.Token == "" {
		what = "nodes created for the existing cluster " + made.ClusterID
	}
	fmt.Fprintf(&b, "%s; %s holds the CA's key, so do not copy it to the nodes\n", what, filepath.Join(dir, "cluster"))
	for _, n := range made.Nodes {
		fmt.Fprintf(&b, "  %s  tandem serve --config %s\n", n.Name, settings.Quote(n.File))
	}
	b.WriteString(outlive(made.Nodes))
	if made.Token == "" {
		fmt.Fprintf(&b, "next: copy the directories to their machines and start the nodes, which join automatically\n")
	} else {
		fmt.Fprintf(&b, "administrator's token, shown only once:\n  export TANDEM_TOKEN=%s TANDEM_ADDR=%s", made.Token, apis(made.Nodes))
		scheme := "http"
		if !(config.HTTP{Listen: made.Nodes[0].API}).Loopback() {
			scheme = "https"
			fmt.Fprintf(&b, " TANDEM_CA=%s", settings.Quote(filepath.Join(dir, "cluster", datadir.FileCA)))
		}
		fmt.Fprintf(&b, "\nconsole: %s://%s/ user admin, password %s\n", scheme, made.Nodes[0].API, made.Password)
		fmt.Fprintf(&b, "next: start the nodes, then: tandem status\n")
	}
	_, err := fmt.Fprint(a.Out, b.String())
	return err
}

// outlive returns text that explains how calls survive a node failure, and what must be set up outside Tandem for that.
func outlive(nodes []setup.MadeNode) string {
	var calls []string
	move := ""
	for _, n := range nodes {
		if n.Calls != "" {
			calls, move = append(calls, n.Calls), n.Move
		}
	}
	all := strings.Join(calls, ", ")
	switch {
	case len(nodes) == 1 && !nodes[0].Joined:
		return "" // a single node has no failover
	case len(nodes) == 2 && !nodes[0].Joined:
		return "calls come to " + all + ". Two nodes survive NO failure, because one node is not a majority. Add a third node or a witness:\n" +
			"  tandem init --witness w1=IP, with the same --dir\n"
	case slices.Contains(config.MovingKinds(), move):
		return "calls come to " + all + ". Give these addresses to customers and carriers. If a node fails, another node takes over its address.\n" +
			preparation(move)
	case move == members.MoveReinvite:
		return "calls come to " + all + ". These addresses cannot move. If a node fails, another node re-INVITEs both parties of each call.\n" +
			"  Trunks must allow SIP and RTP from all nodes, and accept a re-INVITE from a different node.\n" +
			"  Phones behind a NAT would lose their calls. They need floating addresses: see --service.\n"
	}
	return ""
}

// preparation returns what the operator has to set up on each host for a kind of move.
func preparation(move string) string {
	step, ok := map[string]string{
		members.MoveBGP:     "Install BIRD 2 on each host, with the file " + setup.FileBIRD + " from the node's directory",
		members.MoveAWS:     "Give each instance an IAM role, and one secondary private address for each Elastic IP",
		members.MoveHetzner: "Put an API token on each server",
	}[move]
	if !ok {
		return ""
	}
	return "  " + step + ".\n  Then run tandem config check there; see tandem help " + move + ".\n"
}

func apis(nodes []setup.MadeNode) string {
	addrs := make([]string, len(nodes))
	for i, n := range nodes {
		addrs[i] = n.API
	}
	return strings.Join(addrs, ",")
}
