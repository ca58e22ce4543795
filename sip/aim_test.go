package sip_test

import (
	"net/netip"
	"testing"

	"tandem/sip"
)

// TestAim checks where a BYE goes for a peer that sends from a public address and has a private Contact.
func TestAim(t *testing.T) {
	for aim, want := range map[sip.Aim]string{
		sip.AimAuto: "203.0.113.7:4000", sip.AimSource: "203.0.113.7:4000", sip.AimPort: "203.0.113.7:5070", sip.AimHop: "10.0.0.5:5070",
	} {
		stored, err := sip.Dialog{Aim: aim, RemoteTarget: "sip:a@10.0.0.5:5070", Peer: netip.MustParseAddrPort("203.0.113.7:4000")}.MarshalBinary()
		var d sip.Dialog
		if err != nil || d.UnmarshalBinary(stored) != nil {
			t.Fatalf("aim %d cannot be stored: %v", aim, err)
		}
		if got := d.Request(sip.BYE).Dest.Addr.String(); got != want {
			t.Errorf("aim %d: %s, want %s", aim, got, want)
		}
		if d.RemoteTarget = "sip:a@198.51.100.1"; (d.Request(sip.BYE).Dest.Addr == d.Peer) != (aim == sip.AimSource) {
			t.Errorf("aim %d: a BYE to a public Contact goes to %s", aim, d.Request(sip.BYE).Dest)
		}
	}
}

// TestDialogStaysOnItsPort checks that a UDP dialog keeps an additional port, but does not mistake the connection of a
// large message for a port.
func TestDialogStaysOnItsPort(t *testing.T) {
	for conn, want := range map[sip.Conn]uint16{sip.PortConn(5080): 5080, 5080: 0, 0: 0} {
		d := sip.Dialog{RemoteTarget: "sip:a@203.0.113.7", Conn: conn}
		if got := d.Request(sip.BYE).FlowConn.Port(sip.UDP); got != want {
			t.Errorf("conn %d: port %d, want %d", conn, got, want)
		}
	}
}
