package node

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/media"
	"tandem/node/call"
	"tandem/node/edge/admission"
	"tandem/node/edge/ingress"
	"tandem/node/edge/reach"
	"tandem/node/failover"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/host/datadir"
	"tandem/node/notify/alarm"
	"tandem/node/open"
	"tandem/sip"
	"tandem/sip/h323/ras"
)

// newFailover creates the failover.Agent, which tracks which node owns each service address and call.
func (n *Node) newFailover() *failover.Agent {
	self := members.NodeUp{Node: n.id, Level: n.opts.Features.Newest(), Version: n.opts.Version, Witness: n.opts.Witness, Zone: n.opts.Zone}
	for _, a := range n.opts.Addresses {
		if a.Name == "" && a.Public.IsValid() {
			a.Name = a.Public.String()
		}
		self.Addresses = append(self.Addresses, members.ServiceAddress{
			IP: a.IP.String(), Public: a.Name, Move: a.Move, Networks: strings.Join(slices.Sorted(slices.Values(a.Networks)), " "),
		})
	}
	return failover.New(failover.Config{
		Self: self, State: n, CommitWait: n.opts.SIP.CommitWait, Opened: n.refreshTrunks, LeaveAll: n.rest, Link: n.uplinks.State,
		Logger: n.log, Replaced: func() bool { return n.branches.Uncommitted() != nil },
		Commit: func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
			return n.proposer.Commit(ctx, class, key, body) // n.proposer is not set yet when this closure is created
		},
		Announced: func() { n.replica.Changes.Lost() },
	}, n.listeners)
}

// Failover returns the node's failover agent, which also drains the node.
func (n *Node) Failover() *failover.Agent { return n.failover }

// Ready returns nil if the node accepts calls, or else the reason why it does not.
func (n *Node) Ready() error {
	if err := n.failover.Ready(); err != nil || !n.cluster.AwaitsClock() {
		return err
	}
	return errClock
}

// Serving reports whether the node may serve calls: it has announced itself to the cluster and its lease is valid.
func (n *Node) Serving() bool { return n.failover.Serving() }

func (n *Node) announced() bool { return n.failover.Announced() }
func (n *Node) leased() bool    { return n.cluster.Lease() }

func (n *Node) listenerConfig() listener.Config {
	return listener.Config{
		Network: n.opts.Network, Port: n.opts.SIP.Port, Ports: n.gateways.LocalPorts, Reserved: n.reservedPorts(), TCP: n.opts.SIP.TCP, Calls: n.calls, Movers: n.makeMovers(),
		Media: media.Config{
			Ports: n.opts.Media, Budget: n.opts.Transcoding, Kernel: n.opts.Kernel, Ours: n.reach.BoundAt, Denied: n.reach.DeniesMedia, Logger: n.log,
			CopyRTCP: func(r media.RTCP) { n.sinks.CaptureRTCP(r) }, // the sinks are created later
		},
		H323: listener.H323Config{
			Port: n.h323Port(), Enabled: n.gateways.HasH323, Options: n.gateways.H323Options, Admit: n.gatekeeper.Admit, Trace: n.recordH323,
			LeaseHeld: n.cluster.LeaseHeld, Limited: func(peer netip.Addr) { n.admission.Limits.Note(admission.LimitH323, peer.String()) },
		},
		Endpoint: n.newEndpoint, Failed: n.failover.MoveFailed, Arrived: n.failover.Arrived,
		Leased: n.leased, Serving: n.Serving, MayReject: n.awake.MayReject, ResetTCP: n.resetsTCP, Logger: n.log,
	}
}

// newReach creates the policy for destinations that peers name.
func (n *Node) newReach() *reach.Policy {
	loopback := slices.ContainsFunc(n.opts.Addresses, func(a open.Address) bool { return a.IP.IsLoopback() })
	p := &reach.Policy{Gateways: n.gateways, Loopback: loopback}
	p.SetMembers(n.opts.Denied)
	return p
}

// membersEvery is how often a node looks for new addresses of the cluster's members.
const membersEvery = time.Second

func (n *Node) followMembers(context.Context) {
	n.reach.SetMembers(n.opened.Hosts(n.cluster.Status()))
}

// reservedPorts returns the UDP ports that the gatekeeper and the cluster need, and that no local_port may take.
func (n *Node) reservedPorts() []uint16 {
	_, port, _ := net.SplitHostPort(n.opts.Cluster.Advertise)
	cluster, _ := strconv.ParseUint(port, 10, 16) // 0 reserves nothing
	return []uint16{ras.Port, uint16(cluster)}
}

// h323Port returns the TCP port for H.323 calls.
func (n *Node) h323Port() uint16 { return cmp.Or(n.opts.H323Port, directory.H323Port) }

// newEndpoint creates the SIP endpoint of a listener, with admission control in front of call control.
func (n *Node) newEndpoint(l *listener.Listener, cfg sip.Config) (*sip.Endpoint, error) {
	filter := &ingress.Filter{
		State: n.replica, Admission: n.admission, Throttle: &n.throttle, Calls: n.calls, Phones: n.phones, Gateways: n.gateways,
		Open: &n.phoned, Roaming: &n.roaming, MaxCPS: n.opts.SIP.MaxCPS, Serving: n.Serving, Logger: n.log,
		CommitDelay: n.cluster.CommitDelay, WriteDelay: n.cluster.WriteDelay,
	}
	if err := filter.Attach(l, &cfg); err != nil {
		return nil, err
	}
	cfg.Supported, cfg.ReplyTo, cfg.MaxConns = call.Extensions(), n.gateways.ReplyTo, n.opts.SIP.MaxConns
	cfg.Permit = func(status int, hangup bool) bool { return l.CanSend() && n.permit(status, hangup) }
	cfg.Relay = sip.Relay{Key: datadir.Derive(n.opts.Secret, "flows"), Ours: n.reach.Ours, Cipher: n.secrets.Vault}
	cfg.Trace, cfg.NoTrying, cfg.Logger = n.record(netip.AddrPortFrom(l.IP, n.opts.SIP.Port)), true, n.log
	n.secure.Listen(l, &cfg)
	return sip.New(cfg)
}

// conflictLasts is how long the alarm stays raised after another host has claimed one of our service addresses. If the
// conflict continues, the alarm is renewed before it expires.
const conflictLasts = time.Minute

// makeMovers returns a function that looks up an address.Mover by its kind. Each kind is one method of moving a service
// address between hosts.
func (n *Node) makeMovers() func(kind string) (address.Mover, error) {
	cfg := n.opts.Moving
	cfg.Leased, cfg.Moving, cfg.Logger = n.leased, n.listeners.Moving, n.log
	cfg.Alarm = func(ip netip.Addr, text string) {
		n.conflicts.Add(1)
		n.alarms.Raise(alarm.Alarm{Kind: alarm.Address, Subject: ip.String(), Text: "is in conflict: " + text, For: conflictLasts})
	}
	return address.New(cfg)
}

// watchLinks monitors the network interfaces that carry the node's service addresses, until ctx ends. On a simulated
// network it only waits for ctx to end.
func (n *Node) watchLinks(ctx context.Context) error {
	if _, system := n.opts.Network.(listener.SystemNetwork); system {
		if err := n.uplinks.Run(ctx, n.opts.Moving, n.failover.Wake); err != nil {
			n.log.Warn("cannot monitor the network links of the service addresses", "err", err)
		}
	}
	<-ctx.Done()
	return nil
}

// leaseKernel runs the in-kernel RTP relay until ctx ends. The relay forwards packets only while this node holds its
// cluster lease.
func (n *Node) leaseKernel(ctx context.Context) error {
	if n.opts.Kernel != nil {
		return n.opts.Kernel.Run(ctx, n.cluster.LeaseLeft)
	}
	<-ctx.Done()
	return nil
}

// resetsTCP returns the system parameter SS_TCP_CLOSE_RESET, which says whether TCP connections are closed with a
// reset.
func (n *Node) resetsTCP() bool { return n.gateways.Params().ResetTCP }

// permit reports whether this node may send a SIP message with the given status (0 for a request).
//
// A node holds a lease while a majority of the voters keeps answering it. Without the lease, another node may be about
// to take over its calls (RULES.md, rule 17). This node may then send only 503, a party's forwarded BYE, and the 200 to
// a BYE. A hang-up is safe because it is valid whichever node owns the call. If the process has just resumed from a
// suspension, even these messages are blocked, because the requests in its sockets may be stale.
func (n *Node) permit(status int, hangup bool) bool {
	if !n.leased() {
		rejection := status == 503 && !plant.On(plant.MinorityWaits)
		return rejection && n.awake.MayReject() || hangup && (status == 0 || status == 200) && n.awake.Fresh()
	}
	return true
}
