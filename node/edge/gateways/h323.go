package gateways

import (
	"net/netip"

	"tandem/fsm/directory"
	"tandem/sip/h323"
)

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
func (d *Directory) HasH323() bool { return d.tables.h323.Any() }

// H323Options returns the options of the mapping gateway (if incoming is true) or routing gateway at an address. It
// returns the default options if there is no such gateway. The options are needed before the called number is known, so
// gateways that share an address all use the options of the gateway whose ID sorts first.
func (d *Directory) H323Options(peer netip.AddrPort, incoming bool) (options h323.Options) {
	if incoming {
		options, _ = d.tables.h323From.Lookup(peer.Addr())
	} else {
		options, _ = d.tables.h323To.First(peer)
	}
	return options
}
