package node

import (
	"cmp"
	"net/netip"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/fsm/number"
	"tandem/node/data/replica"
	"tandem/node/edge/admission"
	"tandem/node/monitor/checks"
	"tandem/node/notify/alarm"
	"tandem/sip"
)

// callEnvironment is the node as call control sees it. It implements call.Host, call.Policy and call.Observer.
type callEnvironment struct{ *Node }

// Serving reports whether the node takes new calls. Unlike [Node.Serving], it is false while the disk hangs.
func (n callEnvironment) Serving() bool { return n.failover.TakesCalls() }

// Confirm calls done when the local replica is known to be up to date.
func (n callEnvironment) Confirm(done func(ok bool)) { n.confirmer.Confirm(done) }

// StandIn returns the service address that continues the calls of an address that cannot move.
func (n callEnvironment) StandIn(ip netip.Addr) (netip.Addr, bool) { return n.failover.StandIn(ip) }

// Encrypted reports whether a peer is connected over TLS or a secure WebSocket.
func (callEnvironment) Encrypted(p sip.Peer) bool {
	return p.Transport == sip.TLS || p.Transport == sip.WSS
}

// Unacknowledged counts a call whose caller never acknowledged the answer.
func (n callEnvironment) Unacknowledged(ingress string) { n.unacked.Add(ingress) }

// PublicHost returns the host by which peers know a service address.
func (n callEnvironment) PublicHost(ip netip.Addr) string {
	var a members.Address
	n.replica.View(func(s *fsm.State) { a, _ = s.Members.Address(ip.String()) })
	return cmp.Or(a.Public, ip.String())
}

// Answers reports whether a rejection of size bytes may be sent to a source that is not a peer of any call.
func (n callEnvironment) Answers(req *sip.Request, size int) bool {
	if src := req.Source.Addr.Addr(); !n.phoned.Load() && !n.admission.Known(src) && !n.admission.Trusted(src) {
		return false // the request passed admission control only because it has a dialog tag
	}
	return n.phones.Answers(req, size)
}

// Bindings returns the contacts of a phone.
func (n callEnvironment) Bindings(number string) (known []directory.Binding) {
	n.replica.View(func(s *fsm.State) { known = s.Directory.Bindings(number) })
	return known
}

// Causes returns the failure cause mapping of the mapping gateway that a rejected call came from.
func (n callEnvironment) Causes(refused *calls.StartCall) (causes string) {
	callee, _ := number.Normalise(refused.Callee) // if invalid, the gateway is found by address alone
	n.replica.View(func(s *fsm.State) {
		g, ok := s.Directory.MappingGateway(refused.Ingress)
		if !ok && refused.Phone == "" {
			g, _ = s.Directory.Ingress(refused.Source, callee.Digits)
		}
		causes = g.Profile.Causes
	})
	return causes
}

// ReaperDryRun reports whether the reaper only counts dead calls instead of ending them (REAPER_DRY_RUN).
func (n callEnvironment) ReaperDryRun() (dry bool) {
	n.replica.View(func(s *fsm.State) { dry = s.Params().ReaperDryRun })
	return dry
}

// Refused adds a call that call control rejected locally to the next report of rejections.
func (n callEnvironment) Refused(r calls.Refused) {
	n.admission.Refused(time.Now(), admission.Refusal{
		Source: replica.AddrPort(r.Source), Reason: r.Reason,
		Caller: r.Caller, Callee: r.Callee, Status: r.Status, Detail: r.Detail,
	})
}

// Alarm raises an alarm for call control.
func (n callEnvironment) Alarm(kind alarm.Kind, text string) {
	n.alarms.Raise(alarm.Alarm{Kind: kind, Subject: string(n.id), Text: text, For: checks.CallAlarmFor})
}
