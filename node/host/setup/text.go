package setup

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Default ports, used where Config.Ports has a zero value.
const (
	clusterPort = 7946
	sipPort     = 5060
	httpPort    = 8443
	mediaPorts  = "20000-39999"
)

// text returns the contents of a node's configuration file. The argument "old" lists the addresses of the existing
// nodes, which the node will join. If the list is empty, the cluster is new and its nodes wait for each other.
func (cfg *Config) text(n Node, dir string, old []string) []byte {
	port := cmp.Or(cfg.Ports.Cluster, clusterPort)
	join, expect := old, 0
	if len(old) == 0 {
		expect = len(cfg.Nodes)
	}
	for _, peer := range cfg.Nodes {
		if peer.Name != n.Name {
			join = append(join[:len(join):len(join)], peer.at(port))
		}
	}
	role, service := "", cfg.serviceText(n)
	if n.Witness {
		role, service = "role     = \"witness\"           # only votes and stores data; takes no calls\n", ""
	}
	if n.Zone != "" {
		role += fmt.Sprintf("zone     = %q\n", n.Zone)
	}
	if n.IP.IsLoopback() {
		role += "trust_clock = true            # all nodes run on this machine\n"
	}
	quoted := make([]string, len(join))
	for i, j := range join {
		quoted[i] = strconv.Quote(j)
	}
	return fmt.Appendf(nil, `# Configuration of the Tandem node %[1]s. "tandem config docs" lists all keys and their defaults.
# Accounts, gateways, rates and parameters are stored in the cluster, not in this file.

[node]
name     = %[2]q
data_dir = %[3]q
%[10]s
[cluster]                     # TCP and UDP between the nodes
bind   = "%[4]s"
port   = %[5]d
join   = [%[6]s]
expect = %[7]d                    # number of nodes that form a new cluster; 0 joins an existing cluster
%[8]s
[http]                        # API and metrics; uses TLS, except on a loopback address
listen = "%[9]s"
%[11]s`, n.Name, n.Name, cmp.Or(cfg.DataDir, dir), n.host(), port, strings.Join(quoted, ", "), expect,
		service, n.at(cmp.Or(cfg.Ports.HTTP, httpPort)), role, cfg.chaosText())
}

// chaosText returns the configuration section that enables fault injection, or "" if Chaos is not set.
func (cfg *Config) chaosText() string {
	if !cfg.Chaos {
		return ""
	}
	return "\n[chaos]                       # fault injection; never enable in production\nenabled = true\n"
}

// serviceText returns the configuration sections that set where a node receives calls and how the calls move on node
// failover.
func (cfg *Config) serviceText(n Node) string {
	lines := []string{fmt.Sprintf("ip = %q", n.host())}
	switch {
	case n.Service.IsValid():
		lines[0] = fmt.Sprintf("ip = %q", n.Service)
		lines = append(lines, fmt.Sprintf("move = %-22q # another node takes over this address if this node fails", cfg.Move.Kind))
		if cfg.Move.Hook != "" {
			lines = append(lines, fmt.Sprintf("hook = %q", cfg.Move.Hook))
		}
		if cfg.Interface != "" {
			lines = append(lines, fmt.Sprintf("interface = %q", cfg.Interface))
		}
	case !n.IP.IsLoopback():
		lines = append(lines, `move = "reinvite"             # if this node fails, another node re-INVITEs its calls to its own address`)
	}
	if n.Public.IsValid() {
		lines = append(lines, fmt.Sprintf("public = %q", n.Public))
	}
	if cfg.Move.Region != "" {
		lines = append(lines, "", "[aws]", fmt.Sprintf("region = %q", cfg.Move.Region))
	}
	return fmt.Sprintf(`
[[address]]                   # where customers and carriers find the node
%s

[sip]
port       = %d
transports = ["udp", "tcp"]

[media]
ports = %q
`, strings.Join(lines, "\n"), cmp.Or(cfg.Ports.SIP, sipPort), cmp.Or(cfg.Ports.Media, mediaPorts))
}
