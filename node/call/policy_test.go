package call

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/callerid"
	"tandem/sip"
	"tandem/sip/auth"
)

func TestMediaTimeout(t *testing.T) {
	bubble(t, "voice stops", "10", func(t *testing.T, w *world) {
		w.connect()
		stop := w.talk()
		pause(30 * time.Second)
		stop()
		pause(15 * time.Second)
		if w.one.count(sip.BYE) != 1 || w.caller.count(sip.BYE) != 1 {
			t.Errorf("BYEs: %d and %d", w.one.count(sip.BYE), w.caller.count(sip.BYE))
		}
		if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndMediaTimeout || w.stat(MediaTimeouts) != 1 {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	}, func(c *Config) { c.Media = media.Timeout{End: 10 * time.Second} })
	bubble(t, "off by default", "10", func(t *testing.T, w *world) {
		w.connect()
		pause(10 * time.Minute)
		if w.node.control.Live() != 1 {
			t.Error("a silent call was ended")
		}
		w.caller.sendBye()
		w.over()
	})
}

// TestMediaOff: the SDP of each side reaches the other one as it is.
func TestMediaOff(t *testing.T) {
	bubble(t, "bypass", "10", func(t *testing.T, w *world) {
		prefix, err := core.ParsePrefix("10.1.0.0/16")
		w.check(err)
		w.ledger.must(t, &fsm.Put{Record: &directory.MappingGateway{
			ID: "in", Account: "c1", Addrs: []core.Prefix{prefix}, Media: directory.MediaOff,
		}})
		w.connect()
		offer, _ := w.one.last(sip.INVITE)
		if string(offer.Body) != w.caller.sdp || string(w.caller.final().Body) != w.one.sdp {
			t.Error("the SDP was touched")
		}
		w.caller.sendBye()
		w.over()
	})
}

// TestTrying checks that the caller gets no 100 Trying before the commit.
func TestTrying(t *testing.T) {
	for _, transport := range []sip.Transport{sip.UDP, sip.TCP} {
		b := newBench(t)
		b.invite.Source.Transport = transport
		if got := b.happen("invite"); got != "submit StartCall" {
			t.Errorf("%s: %s", transport, got)
		}
	}
}

func TestWhoCalls(t *testing.T) {
	for _, tc := range []struct{ from, pai, uri, caller, callee string }{
		{"<sip:4930@x>;tag=1", "", "sip:4420@y", "4930", "4420"},
		{`"4" <sip:+4930@x>`, "<sip:1@x>", "sip:+4420;rn=1@y;user=phone", "+4930", "+4420;rn=1"},
		{"<sip:anonymous@anonymous.invalid>", "<sip:4931@x>", "tel:4420", "4931", "4420"},
		{"<sip:anonymous@anonymous.invalid>", "", "sip:y", "anonymous", ""},
		{"<sip:x.y>", "<tel:4932>", "sip:%%@", "4932", ""},
		{"nonsense", "", "nonsense", "", ""},
	} {
		req := &sip.Request{From: tc.from, URI: tc.uri}
		if tc.pai != "" {
			req.Headers.Add("P-Asserted-Identity", tc.pai)
		}
		if caller, callee := callerid.CallerOf(req), callerid.CalleeOf(req); caller != tc.caller || callee != tc.callee {
			t.Errorf("%+v: %q calls %q", tc, caller, callee)
		}
	}
}

// TestResolve: candidates with a name need an address from the cache.
func TestResolve(t *testing.T) {
	resolve := func(c *Config) {
		fakeOf(c).resolve = func(host, _ string, _ uint64) []netip.AddrPort {
			if host != "gw.example" {
				return nil
			}
			return []netip.AddrPort{netip.MustParseAddrPort(gwOneAddr), netip.MustParseAddrPort(gwTwoAddr)}
		}
	}
	named := func(w *world, host string) {
		for _, id := range []string{"gw1", "gw2"} {
			w.ledger.must(w.t, &fsm.Delete{Entity: core.SubjectRouting, ID: id})
		}
		w.ledger.must(w.t, &fsm.Put{Record: &directory.RoutingGateway{
			ID: "named", Account: "v1", Prefixes: []string{"44"}, Host: host,
		}})
	}
	bubble(t, "addresses in order", "10", func(t *testing.T, w *world) {
		named(w, "gw.example")
		w.mute(gwOneAddr)
		w.caller.call("4420")
		pause(4100 * time.Millisecond)
		if req, _ := w.two.last(sip.INVITE); req.URI != "sip:4420@gw.example" || req.To != "<sip:4420@gw.example>" {
			t.Errorf("the gateway is called %s, %s", req.URI, req.To)
		}
		w.two.says(200, true)
		settle()
		w.caller.want(100, 200)
		w.caller.sendBye()
		settle()
		if cdr := w.ledger.lastCDR(t); cdr.RoutingGateway != "named" || len(cdr.Attempts) != 2 {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	}, resolve)
	at := func(addr string) func(*Config) {
		return func(c *Config) {
			fakeOf(c).resolve = func(string, string, uint64) []netip.AddrPort { return []netip.AddrPort{netip.MustParseAddrPort(addr)} }
		}
	}
	bubble(t, "another address for a new owner", "10", func(t *testing.T, w *world) {
		named(w, "gw.example")
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
		w.restart(time.Second, at(gwTwoAddr))
		w.noError(w.caller.tx.Cancel())
		settle()
		if w.one.count(sip.CANCEL) != 1 || w.two.count(sip.INVITE) != 0 {
			t.Errorf("%d CANCELs to who rings, %d INVITEs to another", w.one.count(sip.CANCEL), w.two.count(sip.INVITE))
		}
		w.over()
	}, at(gwOneAddr))
	bubble(t, "an account there", "10", func(t *testing.T, w *world) {
		named(w, "gw.example")
		w.ledger.profile(t, "named", func(p *directory.Profile) { p.Asserted = directory.IdentityCaller })
		w.caller.call("4420")
		settle()
		if req, _ := w.one.last(sip.INVITE); !strings.HasPrefix(req.From, "<sip:4930123@gw.example>;tag=") || req.Headers.Get("P-Asserted-Identity") != "<sip:4930123@gw.example>" {
			t.Errorf("the caller is %s, %v", req.From, req.Headers)
		}
		w.one.says(486, false)
		w.over()
	}, resolve, func(c *Config) {
		fakeOf(c).login = func(gateway string) (auth.Credentials, bool) {
			return auth.Credentials{User: "u", Password: "p"}, gateway == "named"
		}
	})
	bubble(t, "unknown name", "10", func(t *testing.T, w *world) {
		named(w, "other.example")
		w.caller.call("4420")
		settle()
		w.caller.want(100, 503)
		if cdr := w.ledger.lastCDR(t); len(cdr.Attempts) != 1 || cdr.Attempts[0].Skipped != "unresolved" {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	}, resolve)
}

func TestHostOf(t *testing.T) {
	for ip, want := range map[string]string{"192.0.2.1": "192.0.2.1", "2001:db8::1": "[2001:db8::1]", "fe80::1%eth0": "[fe80::1]"} {
		if got := hostOf(netip.MustParseAddr(ip)); got != want {
			t.Errorf("%s is %s in a URI", ip, got)
		}
	}
}

// TestMaxCalls checks that a full node rejects calls with Retry-After.
func TestMaxCalls(t *testing.T) {
	bubble(t, "full", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.gotten = nil
		w.caller.call("4421")
		settle()
		if res := w.caller.final(); res.Status != 503 || res.Headers.Get("Retry-After") != "5" {
			t.Errorf("got %d, %v", res.Status, res.Headers)
		}
		w.caller.sendBye()
		w.over()
	}, func(c *Config) { c.MaxCalls = 1 })
}
