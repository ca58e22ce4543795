package gateways

import (
	"net/netip"

	"github.com/gaissmai/bart"

	"tandem/fsm/directory"
	"tandem/node/data/replica"
	"tandem/sip/h323"
)

// h323Gateways finds the options of H.323 gateways by address alone, because the options are needed before the called
// number is known. If several gateways share an address, they all use the options of the gateway whose ID sorts first.
type h323Gateways struct {
	exist    bool
	mappings bart.Table[h323.Options]
	routings map[netip.AddrPort]h323.Options
}

func (x *h323Gateways) addMapping(g *directory.MappingGateway) {
	if g.Protocol != directory.H323 {
		return
	}
	x.exist = true
	for _, p := range g.Networks() {
		if _, taken := x.mappings.Get(replica.Prefix(p)); !taken {
			x.mappings.Insert(replica.Prefix(p), optionsOf(g.H323, g.Profile.DTMF))
		}
	}
}

func (x *h323Gateways) addRouting(g *directory.RoutingGateway, addrs []netip.AddrPort) {
	if g.Protocol != directory.H323 {
		return
	}
	x.exist = true
	for _, addr := range addrs {
		if _, taken := x.routings[addr]; !taken {
			x.routings[addr] = optionsOf(g.H323, g.Profile.DTMF)
		}
	}
}

func optionsOf(o directory.H323Options, dtmf directory.DTMFMode) h323.Options {
	methods := map[directory.DTMFMode]h323.DTMF{
		directory.DTMFRTP: h323.DTMFEvents, directory.DTMFSignal: h323.DTMFSignal,
		directory.DTMFAlphanumeric: h323.DTMFAlphanumeric, directory.DTMFKeypad: h323.DTMFKeypad,
	}
	return h323.Options{
		SlowStart: o.SlowStart, NoTunnelling: o.NoTunnelling, DTMF: methods[dtmf],
		NoG729: o.G729 == directory.G729AnnexA, NoG729A: o.G729 == directory.G729Plain,
	}
}

// HasH323 reports whether any mapping or routing gateway uses H.323.
func (d *Directory) HasH323() bool { return d.owners.Load().h323.exist }

// H323Options returns the options of the mapping gateway (if incoming is true) or routing gateway at an address. It
// returns the default options if there is no such gateway.
func (d *Directory) H323Options(peer netip.AddrPort, incoming bool) h323.Options {
	x := &d.owners.Load().h323
	if incoming {
		options, _ := x.mappings.Lookup(peer.Addr())
		return options
	}
	return x.routings[peer]
}
