package setup

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"

	"tandem/fsm/members"
	"tandem/node/host/config"
)

// FileBIRD is the name of BIRD's configuration in the directory of a node that announces its addresses by BGP.
const FileBIRD = "bird.conf"

// Move says how service addresses move between hosts. Nodes that join a cluster inherit Kind, Hook and Region.
type Move struct {
	Kind   string // a value of the setting address.move; empty means "netlink"
	Hook   string // the program for the kind "hook"
	Region string // the region for the kind "aws"
	AS     uint32 // the AS number of all nodes, for the kind "bgp"
}

// Router is a BGP neighbour of a node.
type Router struct {
	IP netip.Addr
	AS uint32
}

// settleMove completes cfg.Move from the existing nodes, and validates it.
func (cfg *Config) settleMove(existing []Node) error {
	m := &cfg.Move
	for _, n := range existing {
		if n.Service.IsValid() {
			m.Kind, m.Hook, m.Region = cmp.Or(m.Kind, n.move.Kind), cmp.Or(m.Hook, n.move.Hook), cmp.Or(m.Region, n.move.Region)
			if m.Kind != n.move.Kind {
				return fmt.Errorf("node %s has move = %q, so it could not take over an address with %q: leave out --move", n.Name, n.move.Kind, m.Kind)
			}
		}
	}
	m.Kind = cmp.Or(m.Kind, members.MoveNetlink)
	for _, n := range cfg.Nodes {
		bgp := m.Kind == members.MoveBGP
		switch {
		case !n.Service.IsValid():
		case (m.Kind == members.MoveHook) != (m.Hook != ""):
			return errors.New("--move hook and --hook must be used together")
		case (m.Kind == members.MoveAWS) != (m.Region != ""):
			return errors.New("--move aws and --aws-region must be used together")
		case bgp != (m.AS != 0), !bgp && len(n.Routers) > 0:
			return errors.New("--move bgp, --bgp-as and --bgp-router must be used together")
		case bgp && !slices.ContainsFunc(n.Routers, func(r Router) bool { return r.IP.Is4() == n.Service.Is4() }):
			return fmt.Errorf("node %s has no router of the same IP version as %s: add one with --bgp-router", n.Name, n.Service)
		}
	}
	return nil
}

// birdText returns the configuration of BIRD 2 for a node. Package bgp relies on the names in it.
func (cfg *Config) birdText(n Node) []byte {
	id := n.IP.String()
	if n.Host != "" {
		id = fmt.Sprint(max(1, crc32.ChecksumIEEE([]byte(n.Host))))
	} else if n.IP.Is6() {
		id = fmt.Sprint(max(1, crc32.ChecksumIEEE(n.IP.AsSlice())))
	}
	text := fmt.Appendf(nil, birdHead, n.Name, id, cfg.Move.AS, config.BGPTable)
	for _, version := range []int{4, 6} {
		text = fmt.Appendf(text, birdTable, version, config.BGPTable)
		for i, r := range n.Routers {
			if r.IP.Is4() == (version == 4) {
				text = fmt.Appendf(text, birdSession, version, i+1, r.IP, r.AS)
			}
		}
	}
	return text
}

const birdHead = `# Configuration of BIRD 2 for the Tandem node %[1]s; see "tandem help bgp". Keep the names that start with "tandem".
# If the host already runs BIRD, remove the next four lines and include this file in the existing configuration.
router id %[2]s;
log syslog all;
protocol device {}
protocol bfd { interface "*" { interval 300 ms; multiplier 3; }; }

define tandem_as = %[3]d;

# Tandem lowers the metric with every change of owner, so that routers prefer the newest owner.
filter tandem_announce {
	if source != RTS_INHERIT then reject;
	bgp_med = krt_metric;
	bgp_large_community.add((tandem_as, %[4]d, krt_metric));
	accept;
}

# The routes that a router sends back show Tandem which node the router prefers. They never enter the kernel.
filter tandem_observe {
	if bgp_large_community ~ [(tandem_as, %[4]d, *)] then accept;
	reject;
}
`

const birdTable = `
ipv%[1]d table tandem%[1]d;

protocol kernel tandem%[1]d_addresses {
	kernel table %[2]d;
	learn;
	ipv%[1]d { table tandem%[1]d; import filter { preference = 200; accept; }; export none; };
}
`

const birdSession = `
protocol bgp tandem%[1]d_router%[2]d {
	local as tandem_as;
	neighbor %[3]s as %[4]d;
	direct;
	allow local as;
	bfd on;
	graceful restart off;
	hold time 9;
	connect delay time 1;
	connect retry time 5;
	error wait time 1, 10;
	ipv%[1]d { table tandem%[1]d; next hop self; import filter tandem_observe; export filter tandem_announce; };
}
`
