package call

import (
	"net/netip"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call/carry"
	"tandem/node/host/topology"
	"tandem/node/notify/alarm"
	"tandem/sip"
	"tandem/sip/auth"
)

// Host is the node on which call control runs. Its methods must not block.
type Host interface {
	// Serving reports whether the node may take new calls: it holds its lease and its disk works.
	Serving() bool
	// ServedFor returns how long the node has held its lease without interruption, or 0 if it has no lease.
	ServedFor() time.Duration
	// Confirm asks the cluster whether the local replica is up to date. It calls done(true) once the replica is up to
	// date, or done(false) if that cannot be determined. The callback may run in any goroutine.
	Confirm(done func(ok bool))
	// StandIn is for service addresses that cannot move between nodes (RULES.md, rule 16). It returns the address of
	// this node that takes over the calls of ip, or false if there is none.
	StandIn(ip netip.Addr) (netip.Addr, bool)
	// Addresses returns the group of a service address of any node.
	Addresses(ip netip.Addr) topology.Group
}

// Gateways provides this node's information about gateways and their addresses. Its methods must not block.
type Gateways interface {
	// Params returns the system parameters, which must not be changed.
	Params() *core.Params
	// PeerDown reports whether a single address of a gateway does not respond to this node.
	PeerDown(addr netip.AddrPort, via string) bool
	// Resolve returns the cached addresses of a gateway's host name. The same seed gives the same order.
	Resolve(host, via string, seed uint64) []netip.AddrPort
	// Find returns the cached IP addresses for a host name that a peer sent. If the DNS lookup is still pending, the
	// callback (which may be nil) is called from another goroutine when the lookup finishes.
	Find(host, via string, done func()) (addrs []netip.AddrPort, pending bool)
	// Belongs reports whether ip is an address of the named gateway. For a mapping gateway, pass ingress = true.
	Belongs(gateway string, ingress bool, ip netip.Addr) bool
	// Leaves returns the service address from which to call a routing gateway, or the zero value if any may be used.
	Leaves(gateway string) netip.Addr
	// LoginAt returns the routing gateway whose password is meant for a peer, or "". The second argument is the mapping
	// gateway through which the peer has called, or "".
	LoginAt(peer netip.AddrPort, mappingGateway string) string
	// Login returns our credentials for a routing gateway. It returns false if there are none.
	Login(gateway string) (auth.Credentials, bool)
	// Backoff is called when a gateway's response has a Retry-After header, which asks us to wait for the given time.
	Backoff(gateway string, wait time.Duration)
}

// Policy decides how peers and calls are treated. Its methods must not block.
type Policy interface {
	carry.Directory
	// Reaches reports whether we may send SIP to an address that a gateway named, for example in a Contact header.
	Reaches(gateway string, ingress bool, to netip.Addr) bool
	// Answers reports whether to send a rejection of size bytes or to drop the request silently. It is used for senders
	// that are not part of any call, because their IP address may be forged.
	Answers(req *sip.Request, size int) bool
	// Encrypted reports whether the signalling with a peer is encrypted.
	Encrypted(peer sip.Peer) bool
	// WebSocket reports whether a peer is connected over a WebSocket, and so is presumed to be a browser.
	WebSocket(peer sip.Peer) bool
	// Bindings returns the current contacts of a phone or, if phone is empty, of a mapping gateway (ingress) or routing gateway.
	Bindings(gateway, phone string, ingress bool) []directory.Binding
	// ReaperDryRun reports whether calls without a sign of life are only counted instead of ended.
	ReaperDryRun() bool
}

// Observer receives events that operators need to know about. Its methods must not block.
type Observer interface {
	// Alarm reports a problem of this node.
	Alarm(kind alarm.Kind, text string)
	// Unacknowledged reports a call that ended because its caller never acknowledged the answer.
	Unacknowledged(mappingGateway string)
	// Refused reports calls that this node rejected without asking the state machine.
	Refused(r calls.Refused)
}
