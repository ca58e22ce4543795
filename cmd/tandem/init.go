package main

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/settings"
	"tandem/node/failover/address"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
)

func (a clusterCommands) initCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "init", Args: cobra.NoArgs, Short: "Make a cluster's keys, certificates and configuration files",
		Long: "Makes DIR/cluster (the CA's key: keep it away from the nodes) and a directory for each node:\n" +
			"its data directory, with a configuration file in it. The administrator's token is printed once.\n" +
			"Run again on the same DIR with other nodes, it adds them to the cluster.\n\n" +
			"--service gives each node an address for calls that no host has: when a node dies, another one on the same Ethernet\n" +
			"takes it. Without, calls come to the hosts' own addresses, and go on from that of another node by re-INVITE. Clouds\n" +
			"and routers with NAT: tandem config docs --example cloud, or nat.",
		Example: "  tandem init --nodes n1=10.0.0.11,n2=10.0.0.12,n3=10.0.0.13 --service n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23 \\\n" +
			"    --dir sg-prod --data-dir /var/lib/tandem\n" +
			"  tandem init --nodes n4=10.0.0.14 --service n4=10.0.0.24 --dir sg-prod --data-dir /var/lib/tandem\n" +
			"  tandem init --nodes n1=10.0.0.11,n2=10.0.0.12 --witness w1=10.0.0.13 --dir small",
	}
	var o initOptions
	f := cmd.Flags()
	f.StringSliceVar(&o.nodes, "nodes", []string{"n1=127.0.0.1"}, "NAME=IP of each node: the host's own address")
	f.StringSliceVar(&o.service, "service", nil, "NAME=IP for the calls of each node: addresses that no host has, in a network of all hosts")
	f.StringSliceVar(&o.public, "public", nil, "NAME=IP that leads to the calls of a node from outside, through a NAT")
	f.StringSliceVar(&o.witnesses, "witness", nil, "NAME=IP of each node that only votes and stores: two full nodes need one")
	f.StringVar(&o.Interface, "interface", "", "where --service addresses go; default: on each host the interface in whose network they lie")
	f.StringVar(&o.Dir, "dir", "tandem-data", "where to make the directories")
	f.StringVar(&o.DataDir, "data-dir", "", "where the node's directory will lie on its machine; default: where it is made")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if len(o.witnesses) > 0 && !cmd.Flags().Changed("nodes") {
			o.nodes = nil // a witness is added to a cluster that is there
		}
		if err := o.read(); err != nil {
			return err
		}
		made, err := setup.Run(o.Config, time.Now())
		var file *config.Error
		switch {
		case errors.As(err, &file):
			return &cli.Failure{Code: cli.ExitFailed, What: "nothing was made: " + file.Key + ": " + file.Problem, Next: "give other --nodes or --service"}
		case err != nil:
			return fmt.Errorf("nothing was made: %w", err)
		}
		return a.initialized(o.Dir, made)
	}
	return cmd
}

// initOptions are the flags of init.
type initOptions struct {
	setup.Config
	nodes, service, public, witnesses []string
}

// read makes nodes of the flags.
func (o *initOptions) read() error {
	for _, list := range []struct {
		flag  string
		texts []string
	}{{"--nodes", o.nodes}, {"--witness", o.witnesses}} {
		for _, text := range list.texts {
			name, ip, err := namedAddress(list.flag, text)
			if err != nil {
				return err
			}
			o.Nodes = append(o.Nodes, setup.Node{Name: name, IP: ip, Witness: list.flag == "--witness"})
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
	if o.Interface != "" && len(o.service) == 0 {
		return cli.BadUsage("--interface is for addresses that move: want --service too")
	}
	return nil
}

// ofNode reads NAME=IP for a node that is being made.
func (o *initOptions) ofNode(flag, text string) (*setup.Node, netip.Addr, error) {
	name, ip, err := namedAddress(flag, text)
	if err != nil {
		return nil, ip, err
	}
	i := slices.IndexFunc(o.Nodes, func(n setup.Node) bool { return n.Name == name })
	if i < 0 {
		return nil, ip, cli.BadUsage("%s %s: no node %s in --nodes", flag, text, name)
	}
	return &o.Nodes[i], ip, nil
}

// namedAddress reads NAME=IP.
func namedAddress(flag, text string) (string, netip.Addr, error) {
	name, ip, _ := strings.Cut(text, "=")
	addr, err := netip.ParseAddr(ip)
	if err != nil || name == "" {
		return "", addr, cli.BadUsage("%s %q: want NAME=IP", flag, text)
	}
	return name, addr, nil
}

// initialized says what was made and what to do next. The token is printed even
// with --quiet: it is nowhere else.
func (a clusterCommands) initialized(dir string, made setup.Made) error {
	if a.Flags.Quiet {
		if made.Token == "" {
			return nil
		}
		_, err := fmt.Fprintln(a.Out, made.Token)
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "cluster %s: %s holds the CA's key, keep it away from the nodes\n", made.ClusterID, filepath.Join(dir, "cluster"))
	for _, n := range made.Nodes {
		fmt.Fprintf(&b, "  %s  tandem serve --config %s\n", n.Name, settings.Quote(n.File))
	}
	b.WriteString(outlive(made.Nodes))
	if made.Token == "" {
		fmt.Fprintf(&b, "next: copy the directories to their machines and start the nodes, they join by themselves\n")
	} else {
		fmt.Fprintf(&b, "administrator's token, shown this once:\n  export TANDEM_TOKEN=%s TANDEM_ADDR=%s", made.Token, apis(made.Nodes))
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

// outlive says how calls go on when a node dies, and what others have to do for that.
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
		return "" // nobody else could go on with its calls
	case len(nodes) == 2 && !nodes[0].Joined:
		return "calls come to " + all + ". Two nodes survive NO failure, since one alone is no majority: add a third, or one that only votes\n" +
			"  tandem init --witness w1=IP, with the same --dir\n"
	case move == address.Netlink:
		return "calls come to " + all + ": customers and carriers need these, and when a node dies, another one has its address\n"
	case move == address.Reinvite:
		return "calls come to " + all + ". These cannot move: when a node dies, another one invites both sides of its calls to its own\n" +
			"  trunks have to allow the addresses of all nodes, for SIP and RTP, and a re-INVITE that comes from another one of them\n" +
			"  phones behind a NAT would lose their calls; they need addresses that move: --service\n"
	}
	return ""
}

func apis(nodes []setup.MadeNode) string {
	addrs := make([]string, len(nodes))
	for i, n := range nodes {
		addrs[i] = n.API
	}
	return strings.Join(addrs, ",")
}
