package call

import (
	"encoding/hex"
	"net/netip"

	"tandem/fsm/core"
)

// fsmAddr converts an address to the state machine's type. netAddr does the reverse.
func fsmAddr(a netip.AddrPort) core.Addr {
	if !a.IsValid() {
		return core.Addr{}
	}
	return core.Addr{IP: a.Addr().As16(), Port: a.Port()}
}

func netAddr(a core.Addr) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.IP).Unmap(), a.Port)
}

func idText(id core.CallID) string { return hex.EncodeToString(id[:]) }
