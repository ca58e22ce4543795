package gateways

import (
	"log/slog"
	"net/netip"
	"testing"

	"tandem/fsm/directory"
	"tandem/fsm/schema"
	"tandem/sip/h323"
)

func configured[G any, P interface {
	*G
	schema.Record
}](t *testing.T, settings map[string]string) (g G) {
	for name, text := range settings {
		if err := schema.Of(P(&g)).Named(name).Parse(text); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

func TestH323Options(t *testing.T) {
	d, err := New(Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	type settings = map[string]string
	mapping := func(id string, s settings) { d.SetMapping(id, new(configured[directory.MappingGateway](t, s))) }
	if mapping("sip", settings{"addrs": "192.0.2.7", "no_tunnelling": "true"}); d.HasH323() {
		t.Error("a SIP gateway enables H.323")
	}
	mapping("network", settings{"protocol": "h323", "addrs": "192.0.2.0/24", "no_fast_connect": "true", "dtmf": "rtp"})
	mapping("host", settings{"protocol": "h323", "addrs": "192.0.2.8", "g729_names": "g729a"})
	routing := configured[directory.RoutingGateway](t, settings{
		"protocol": "h323", "addrs": "192.0.2.7:1721", "no_tunnelling": "true", "dtmf": "q931-keypad", "g729_names": "g729",
	})
	if d.SetRouting("out", &routing); !d.HasH323() {
		t.Error("H.323 is not enabled")
	}
	for _, c := range []struct {
		peer     string
		incoming bool
		want     h323.Options
	}{
		{"192.0.2.7:1721", true, h323.Options{SlowStart: true, DTMF: h323.DTMFEvents}},
		{"192.0.2.8:40000", true, h323.Options{NoG729: true}},
		{"198.51.100.1:40000", true, h323.Options{}},
		{"192.0.2.7:1721", false, h323.Options{NoTunnelling: true, DTMF: h323.DTMFKeypad, NoG729A: true}},
		{"192.0.2.7:1720", false, h323.Options{}},
	} {
		if got := d.H323Options(netip.MustParseAddrPort(c.peer), c.incoming); got != c.want {
			t.Errorf("%s, incoming %t: got %+v, want %+v", c.peer, c.incoming, got, c.want)
		}
	}
}
