package node

import (
	"context"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/media"
	"tandem/node/call"
	"tandem/node/edge/ingress"
	"tandem/node/failover"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/host/datadir"
	"tandem/node/notify/alarm"
	"tandem/sip"
)

// newFailover creates the agent that tracks the ownership of service addresses and calls.
func (n *Node) newFailover() *failover.Agent {
	self := members.NodeUp{Node: n.id, Level: n.opts.Features.Newest(), Version: n.opts.Version, Witness: n.opts.Witness}
	for _, a := range n.opts.Addresses {
		if a.Name == "" && a.Public.IsValid() {
			a.Name = a.Public.String()
		}
		self.Addresses = append(self.Addresses, members.ServiceAddress{IP: a.IP.String(), Public: a.Name, Move: a.Move})
	}
	return failover.New(failover.Config{
		Self: self, State: n, CommitWait: n.opts.SIP.CommitWait, Opened: n.refreshTrunks, LeaveAll: n.rest, Logger: n.log,
		Commit: func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
			return n.proposer.commit(ctx, class, key, body) // n.proposer is not set yet when this closure is created
		},
		Announced: func(ctx context.Context) {
			n.replica.Changes.Lost()
			n.firstToken(ctx)
		},
	}, n.listeners)
}

// Failover returns the node's failover agent, which also drains the node.
func (n *Node) Failover() *failover.Agent { return n.failover }

// Ready returns nil if the node accepts calls, or else the reason why it does not.
func (n *Node) Ready() error { return n.failover.Ready() }

// Serving reports whether the node is announced and holds its lease.
func (n *Node) Serving() bool { return n.failover.Serving() }

func (n *Node) announced() bool { return n.failover.Announced() }
func (n *Node) leased() bool    { return n.cluster.Lease() }

func (n *Node) listenerConfig() listener.Config {
	return listener.Config{
		Network: n.opts.Network, Port: n.opts.SIP.Port, TCP: n.opts.SIP.TCP, Calls: n.calls, Movers: n.makeMovers(),
		Media:    media.Config{Ports: n.opts.Media, Ours: n.boundAt, Denied: n.deniesMedia, Logger: n.log},
		Endpoint: n.newEndpoint, Leased: n.leased, ResetTCP: n.resetsTCP, Logger: n.log,
	}
}

// newEndpoint creates the SIP endpoint of a listener, with admission control in front of call control.
func (n *Node) newEndpoint(l *listener.Listener, cfg sip.Config) (*sip.Endpoint, error) {
	filter := &ingress.Filter{
		State: n.replica, Admission: n.admission, Throttle: &n.throttle, Calls: n.calls, Phones: n.phones, Gateways: n.gateways,
		Open: &n.phoned, MaxCPS: n.opts.SIP.MaxCPS, Serving: n.Serving, CommitDelay: n.cluster.CommitDelay, Logger: n.log,
	}
	if err := filter.Attach(l, &cfg); err != nil {
		return nil, err
	}
	cfg.Supported = call.Extensions()
	cfg.Permit = func(status int) bool { return l.CanSend() && n.permit(status) }
	cfg.Relay = sip.Relay{Key: datadir.Derive(n.opts.Secret, "flows"), Ours: n.serviceAddress, Cipher: n.vault}
	cfg.Trace, cfg.NoTrying, cfg.Logger = n.record(netip.AddrPortFrom(l.IP, n.opts.SIP.Port)), true, n.log
	n.listenSecure(l, &cfg)
	return sip.New(cfg)
}

// conflictLasts is how long an alarm stays raised after another host has claimed a service address. A continuing
// conflict renews the alarm before it expires.
const conflictLasts = time.Minute

// makeMovers returns a function that provides the mover for each kind of service address.
func (n *Node) makeMovers() func(kind string) (address.Mover, error) {
	cfg := n.opts.Moving
	cfg.Leased, cfg.Moving, cfg.Logger = n.leased, n.listeners.Moving, n.log
	cfg.Alarm = func(ip netip.Addr, text string) {
		n.conflicts.Add(1)
		n.alarms.Raise(alarm.Alarm{Kind: alarm.Address, Subject: ip.String(), Text: "is in conflict: " + text, For: conflictLasts})
	}
	if n.opts.Movers != nil {
		return n.opts.Movers(cfg)
	}
	return address.New(cfg)
}

// resetsTCP returns the value of SS_TCP_CLOSE_RESET.
func (n *Node) resetsTCP() bool { return n.gateways.Params().ResetTCP }

// permit reports whether a SIP message with the given status may be sent.
//
// Without a lease, only 503 is allowed, because another node may be about to take over (RULES.md, rule 17). Even 503 is
// not allowed for requests that may have arrived while the process was suspended.
//
// Without a leader and a majority, 100 Trying is not allowed. It stops the caller from retransmitting its INVITE, so
// the request would be lost if this node died now. Over UDP this affects only changes to a call, because a new call
// gets its 100 after the commit.
func (n *Node) permit(status int) bool {
	if !n.leased() {
		return status == 503 && n.awake.fresh()
	}
	return status != 100 || !n.leaderless.Load() && n.cluster.LeaseLeft() > leaseIfHeard
}

// leaseIfHeard is the minimum remaining lease of a node that a majority has answered within the last 200 ms. That is
// the delay after which the endpoint sends 100 Trying automatically. A node with a shorter lease may have been cut off.
const leaseIfHeard = 600 * time.Millisecond
