package call

import (
	"net/netip"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/notify/alarm"
	"tandem/sip"
	"tandem/sip/auth"
)

// Host is the node on which call control runs. Its methods must not block.
type Host interface {
	// Serving reports whether the node may take new calls: it holds its lease and its disk works.
	Serving() bool
	// Confirm asks the cluster whether the local replica is up to date. It calls done from any goroutine, with true
	// once the replica is up to date and with false if that cannot be known.
	Confirm(done func(ok bool))
	// StandIn returns this node's service address that continues the calls of ip, an address that cannot move
	// (RULES.md, rule 16). It returns false if there is none.
	StandIn(ip netip.Addr) (netip.Addr, bool)
	// PublicHost returns the host by which peers know a service address of any node.
	PublicHost(ip netip.Addr) string
}

// Gateways is what the node knows about gateways and their addresses. Its methods must not block.
type Gateways interface {
	// Params returns the system parameters, which must not be changed.
	Params() *core.Params
	// PeerDown reports whether one of a gateway's several addresses does not answer this node.
	PeerDown(addr netip.AddrPort, via string) bool
	// Resolve returns the cached addresses of a gateway's host name. The same seed gives the same order.
	Resolve(host, via string, seed uint64) []netip.AddrPort
	// Find returns the cached addresses of a host name in a peer's message. If the lookup is pending, Find calls done
	// from another goroutine when it has finished. done may be nil.
	Find(host, via string, done func()) (addrs []netip.AddrPort, pending bool)
	// Belongs reports whether ip is an address of a mapping gateway (ingress) or of a routing gateway.
	Belongs(gateway string, ingress bool, ip netip.Addr) bool
	// Leaves returns the service address from which a routing gateway is called, or the zero address if any will do.
	Leaves(gateway string) netip.Addr
	// Login returns our credentials for a routing gateway. It returns false if there are none.
	Login(gateway string) (auth.Credentials, bool)
	// Backoff reports that a gateway has responded with Retry-After.
	Backoff(gateway string, wait time.Duration)
}

// Policy decides how peers and calls are treated. Its methods must not block.
type Policy interface {
	// Reaches reports whether signalling may go to an address that a gateway has named but does not send from.
	Reaches(gateway string, ingress bool, to netip.Addr) bool
	// Answers reports whether a source that is no peer of a call gets a rejection of size bytes. The source address
	// may be forged.
	Answers(req *sip.Request, size int) bool
	// Encrypted reports whether the signalling with a peer is encrypted.
	Encrypted(peer sip.Peer) bool
	// Bindings returns the current contacts of a phone.
	Bindings(number string) []directory.Binding
	// Causes returns the mapping of failure causes for the source of a call that the state machine has rejected. See
	// [directory.ParseCauses].
	Causes(refused *calls.StartCall) string
	// ReaperDryRun reports whether calls without a sign of life are only counted instead of ended.
	ReaperDryRun() bool
}

// Observer is notified of what operators need to know. Its methods must not block.
type Observer interface {
	// Alarm reports a problem of this node.
	Alarm(kind alarm.Kind, text string)
	// Unacknowledged reports a call that ended because its caller never acknowledged the answer.
	Unacknowledged(ingress string)
	// Refused reports calls that this node rejected without asking the state machine.
	Refused(r calls.Refused)
}
