package media

import (
	"fmt"
	"net/netip"
)

// minPort is the lowest port that media may use. Lower ports belong to other services, and a hostile SDP must not be
// able to direct the relay's packets at them.
const minPort = 1024

// checkDestination implements [Relay.Check]. It stops a hostile SDP from using the relay as an amplifier or a scanner.
func (r *Relay) checkDestination(addr netip.AddrPort) error {
	ip, port := addr.Addr().Unmap(), addr.Port()
	own := r.localFor(r.cfg.IP, ip)
	deny := func(why string) error {
		return fmt.Errorf("%s: %s: %w", addr, why, ErrDestination)
	}
	switch {
	case !ip.IsValid():
		return deny("no address")
	case ip.IsUnspecified():
		return nil
	case r.bound(ip).IsValid():
		if r.InRange(port) {
			return nil // one of our own relay ports: the call was routed back to us (see ring.go)
		}
		return deny("a service address of this cluster, and no media port")
	case port < minPort:
		return deny(fmt.Sprintf("port below %d", minPort))
	case !own.IsValid():
		return deny("other address family than the service address")
	case ip.IsMulticast():
		return deny("multicast")
	case ip == netip.AddrFrom4([4]byte{255, 255, 255, 255}) || ip.Is4() && ip.As4()[0] == 0:
		return deny("broadcast")
	case ip.IsLoopback() && !own.IsLoopback():
		return deny("loopback")
	case ip.IsLinkLocalUnicast():
		return deny("link-local")
	case r.denies(ip):
		return deny("denied network")
	}
	return nil
}

// minDynamicPort is the lowest port that Linux gives to a client, such as a browser.
const minDynamicPort = 32768

// reachesBrowser reports whether media may go to an address from which a valid ICE check has come. Unlike the address in an
// SDP, it may be a client's port on a node's own host. The ports of the node's services lie below those.
func (r *Relay) reachesBrowser(src netip.AddrPort) bool {
	return r.Check(src) == nil || src.Port() >= minDynamicPort && r.bound(src.Addr()).IsValid()
}

// fallbackFor returns the IP address of a party's signalling, if its RTP may come from there instead of the public address
// in its SDP. Otherwise it returns the zero address.
func (r *Relay) fallbackFor(remote Remote, l *latch) netip.Addr {
	ip := remote.Signalling
	if l.rule != SourceAuto || ip == l.allow || ip.Is4() != l.allow.Is4() || r.bound(ip).IsValid() ||
		r.Check(netip.AddrPortFrom(ip, minPort)) != nil {
		return netip.Addr{}
	}
	return ip
}

// denies reports whether [Config.Denied] forbids ip. Service addresses are never denied.
func (r *Relay) denies(ip netip.Addr) bool {
	return r.cfg.Denied != nil && r.cfg.Denied(ip) && !r.bound(ip).IsValid()
}
