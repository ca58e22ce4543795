package sip

import (
	"net/netip"
	"slices"
	"testing"
)

func TestRecipients(t *testing.T) {
	at := netip.MustParseAddrPort
	node, carrier, other := at("192.0.2.2:5060"), at("198.51.100.1:5060"), at("203.0.113.1:5060")
	e := new(Endpoint)
	e.cfg.Relay.Key = []byte("0123456789abcdef0123456789abcdef")
	e.cfg.Relay.Ours = func(ip netip.Addr) bool { return ip == node.Addr() }
	token := "<sip:" + e.cfg.Relay.name(way{peer: Peer{UDP, carrier}}) + "@" + node.String() + ";lr>"
	for name, c := range map[string]struct {
		dest, flow netip.AddrPort
		route      string
		want       []netip.AddrPort
		relayed    bool
	}{
		"direct":                        {dest: carrier, route: "<sip:p@" + carrier.String() + ";lr>", want: []netip.AddrPort{carrier}},
		"over another connection":       {dest: carrier, flow: other, want: []netip.AddrPort{other, carrier}},
		"through a service address":     {dest: node, route: token, want: []netip.AddrPort{carrier}, relayed: true},
		"a third party repeats a token": {dest: other, route: token, want: []netip.AddrPort{other}},
	} {
		req := &Request{Dest: Peer{UDP, c.dest}, Flow: c.flow}
		if c.route != "" {
			req.Headers.Add("Route", c.route)
		}
		if got, relayed := e.Recipients(req); !slices.Equal(got, c.want) || relayed != c.relayed {
			t.Errorf("%s: got %v, relayed %v", name, got, relayed)
		}
	}
}
