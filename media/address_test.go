package media

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"

	"tandem/media/sdp"
)

// TestGroupSharesItsPorts checks that the relays of grouped addresses never give out the same port.
func TestGroupSharesItsPorts(t *testing.T) {
	ips := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}
	var relays [2]*Relay
	for i, ip := range ips {
		r, err := New(Config{
			IP: ip, Others: []netip.Addr{ips[1-i]}, Shares: relays[0], Ports: PortRange{First: 20000, Last: 20015},
			Listen: func(netip.AddrPort) (net.PacketConn, error) { return nil, errors.ErrUnsupported },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		relays[i] = r
	}
	taken := map[uint16]bool{}
	for i := range 4 {
		ports, err := relays[i%2].Reserve()
		if err != nil || taken[ports[A]] || taken[ports[B]] {
			t.Fatalf("reservation %d: ports %v, %v", i, ports, err)
		}
		taken[ports[A]], taken[ports[B]] = true, true
	}
	if _, err := relays[0].Reserve(); !errors.Is(err, ErrNoPorts) {
		t.Errorf("a fifth reservation: %v", err)
	}
	if n := relays[0].Totals().PortsInUse + relays[1].Totals().PortsInUse; n != 16 {
		t.Errorf("%d ports are reported, want 16", n)
	}
}

func TestHoldHasTheVersionOfTheReceiver(t *testing.T) {
	for _, c := range []struct{ hold, local, want string }{
		{"IP4 0.0.0.0", "[2001:db8::1]:20000", "c=IN IP6 ::\r\n"},
		{"IP6 ::", "192.0.2.1:20000", "c=IN IP4 0.0.0.0\r\n"},
	} {
		body := "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN " + c.hold + "\r\nt=0 0\r\nm=audio 4000 RTP/AVP 8\r\n"
		got, err := parsed(t, []byte(body)).Rewrite(sdp.Rewriting{Local: netip.MustParseAddrPort(c.local)})
		if err != nil || !strings.Contains(string(got), c.want) {
			t.Errorf("%s: %q, %v", c.hold, got, err)
		}
	}
}
