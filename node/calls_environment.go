package node

import (
	"net/netip"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/node/data/replica"
	"tandem/node/edge/admission"
	"tandem/node/host/topology"
	"tandem/node/monitor/checks"
	"tandem/node/notify/alarm"
	"tandem/sip"
)

// callEnvironment gives call control access to the node. It implements call.Host, call.Policy and call.Observer.
type callEnvironment struct{ *Node }

// Serving reports whether the node accepts new calls. It also returns false while a disk write hangs, which
// [Node.Serving] does not check.
func (n callEnvironment) Serving() bool { return n.failover.TakesCalls() }

// ServedFor returns how long the node has held its lease without interruption.
func (n callEnvironment) ServedFor() time.Duration { return n.cluster.LeaseHeld() }

// Confirm calls done when the local replica is known to be up to date.
func (n callEnvironment) Confirm(done func(ok bool)) { n.confirmer.Confirm(done) }

// StandIn is used when another node's service address ip cannot move between hosts. It returns the address of this node
// on which the calls of that address continue after a node failover.
func (n callEnvironment) StandIn(ip netip.Addr) (netip.Addr, bool) { return n.failover.StandIn(ip) }

// Reaches reports whether SIP requests may be sent to an address that a peer has named.
func (n callEnvironment) Reaches(gateway string, ingress bool, to netip.Addr) bool {
	return n.reach.Reaches(gateway, ingress, to)
}

// Encrypted reports whether a peer is connected over TLS or a secure WebSocket.
func (callEnvironment) Encrypted(p sip.Peer) bool {
	return p.Transport == sip.TLS || p.Transport == sip.WSS
}

// WebSocket reports whether a peer is connected over a WebSocket.
func (callEnvironment) WebSocket(p sip.Peer) bool {
	return p.Transport == sip.WS || p.Transport == sip.WSS
}

// Unacknowledged records that a caller on the given mapping gateway never sent an ACK for our 200 OK.
func (n callEnvironment) Unacknowledged(mappingGateway string) { n.unacked.Add(mappingGateway) }

// Addresses returns the group of a service address of any node.
func (n callEnvironment) Addresses(ip netip.Addr) (g topology.Group) {
	n.replica.View(func(s *fsm.State) { g = topology.GroupOf(s.Members, ip) })
	return g
}

// Answers reports whether we may send a rejection of the given size, in bytes, for a request that matches no call on
// this node.
func (n callEnvironment) Answers(req *sip.Request, size int) bool {
	if src := req.Source.Addr.Addr(); !n.phoned.Load() && !n.admission.Known(src) && !n.admission.Trusted(src) {
		return false // the request passed admission control only because it has a dialog tag
	}
	return n.phones.Answers(req, size)
}

// Bindings returns the contacts of a phone or gateway.
func (n callEnvironment) Bindings(gateway, phone string, ingress bool) (known []directory.Binding) {
	name := phone
	if name == "" {
		name = n.gateways.Subscriber(gateway, ingress)
	}
	if name != "" {
		n.replica.View(func(s *fsm.State) { known = s.Directory.Bindings(name) })
	}
	return known
}

// Sender returns the settings of the mapping gateway or phone that has sent a rejected call.
func (n callEnvironment) Sender(refused *calls.StartCall) (sender calls.Plan) {
	n.replica.View(func(s *fsm.State) { sender = s.Calls.Sender(refused) })
	return sender
}

// Emergency reports whether a call would be an emergency call.
func (n callEnvironment) Emergency(start *calls.StartCall) (emergency bool) {
	n.replica.View(func(s *fsm.State) { emergency = s.Calls.Emergency(start, s.At()) })
	return emergency
}

// AnyPassList reports whether any routing gateway or phone has a list of headers or bodies to pass.
func (n callEnvironment) AnyPassList() (listing bool) {
	n.replica.View(func(s *fsm.State) { listing = s.Directory.AnyPassList() })
	return listing
}

// ReaperDryRun reports whether calls that seem dead are only counted instead of ended (REAPER_DRY_RUN).
func (n callEnvironment) ReaperDryRun() (dry bool) {
	n.replica.View(func(s *fsm.State) { dry = s.Params().ReaperDryRun })
	return dry
}

// Refused records a call that this node rejected on its own. The call is included in the node's next report of rejected
// calls.
func (n callEnvironment) Refused(r calls.Refused) {
	n.admission.Refused(time.Now(), admission.Refusal{
		Source: replica.AddrPort(r.Source), Protocol: r.Protocol, Reason: r.Reason,
		Caller: r.Caller, Callee: r.Callee, Status: r.Status, Detail: r.Detail,
	})
}

// Alarm raises an alarm about this node on behalf of the call control code.
func (n callEnvironment) Alarm(kind alarm.Kind, text string) {
	n.alarms.Raise(alarm.Alarm{Kind: kind, Subject: string(n.id), Text: text, For: checks.CallAlarmFor})
}
