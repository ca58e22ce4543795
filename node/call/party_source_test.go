package call

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/sip"
)

// roamingAddr is where the caller's device appears after it has changed its network.
const roamingAddr = "203.0.113.9:5060"

// bindCaller makes the caller a device that has registered from an address.
func (w *world) bindCaller(from string) { w.bind(newBinding("sip:pbx@"+from, from)) }

func (w *world) bind(all ...directory.Binding) { fakeOf(&w.node.control.cfg).bindings.Store(&all) }

func newBinding(id, from string) directory.Binding {
	flow := directory.Flow{ServiceAddr: "10.0.0.1", Peer: fsmAddr(netipAddr(from))}
	return directory.Binding{Number: "gateway:pbx", ID: id, Flow: flow, Since: logTime(), Renewed: logTime()}
}

// heardFrom reports whether the caller has audio in both directions at the IP address of a SIP address.
func (w *world) heardFrom(address string) bool {
	w.t.Helper()
	at := netip.AddrPortFrom(netipAddr(address).Addr(), 50000)
	ports := map[*packetConn]netip.AddrPort{}
	for from, body := range map[netip.AddrPort][]byte{at: w.caller.final().Body, netipAddr("10.2.0.1:40000"): w.one.offered()} {
		conn, err := w.net.listen(from)
		w.check(err)
		defer conn.Close()
		ports[conn.(*packetConn)] = w.mediaOf(body)
	}
	for n := range 40 {
		for conn, to := range ports {
			_, err := conn.WriteTo(append([]byte{0x80, 8, 0, byte(n), 0, 0, 0, 0, 0, 0, 0, 7}, make([]byte, 160)...), udpAddr(to))
			w.check(err)
		}
		settle()
	}
	for conn := range ports {
		if len(conn.in) < 20 {
			return false
		}
	}
	return true
}

func TestPartyChangesItsAddress(t *testing.T) {
	for name, named := range map[string]string{"private SDP": "192.0.0.4", "public SDP": "198.51.100.99"} {
		story := func(what string, change func(w *world, roaming *phone), moves bool) {
			bubble(t, name+"/"+what, "10", func(t *testing.T, w *world) {
				w.caller.sdp = strings.ReplaceAll(w.caller.sdp, "10.1.0.1", named)
				w.bindCaller(callerAddr)
				w.node.control.listener(netipAddr(nodeAddr).Addr()).Authenticate = func(req *sip.Request, _ *sip.ServerTx) (string, bool) {
					req.Credential = map[sip.Method]string{sip.OPTIONS: "web"}[req.Method]
					return map[sip.Method]string{sip.UPDATE: "gateway:pbx", sip.OPTIONS: "gateway:pbx", sip.INFO: "gateway:other"}[req.Method], true
				}
				if w.connect(); !w.heardFrom(callerAddr) {
					t.Fatal("no audio at the first address")
				}
				pause(3 * time.Second)
				if change(w, w.phone(roamingAddr)); w.heardFrom(roamingAddr) != moves {
					t.Errorf("audio at the new address: want %v", moves)
				}
				pause(3 * time.Second)
				if w.failOver(); w.heardFrom(roamingAddr) != moves {
					t.Errorf("after a takeover, audio at the new address: want %v", moves)
				}
			})
		}
		story("an old registration of another device", func(w *world, _ *phone) {
			w.bindCaller(roamingAddr)
			(*fakeOf(&w.node.control.cfg).bindings.Load())[0].Since = 1
		}, false)
		story("RTP alone", func(*world, *phone) {}, false)
		story("a new registration", func(w *world, _ *phone) { w.bindCaller(roamingAddr) }, true)
		story("a new registration with another call's credential", func(w *world, _ *phone) {
			b := newBinding("sip:pbx@"+callerAddr, roamingAddr)
			b.Flow.Credential = "web"
			w.bind(b)
		}, false)
		story("the digest of another call's credential", func(w *world, p *phone) { w.asIf(w.caller, p, sip.OPTIONS, "") }, false)
		story("a registration after a takeover", func(w *world, _ *phone) {
			w.failOver()
			pause(2 * time.Second) // the new owner counts the silence from the takeover
			w.bindCaller(roamingAddr)
		}, true)
		story("a digest", func(w *world, p *phone) { w.asIf(w.caller, p, sip.UPDATE, w.caller.sdp) }, true)
		story("the digest of another device", func(w *world, p *phone) { w.asIf(w.caller, p, sip.INFO, "") }, false)
		story("an offer from the Contact's host", func(w *world, p *phone) {
			w.caller.mu.Lock()
			w.caller.dialog.Contact = "sip:pbx@" + roamingAddr
			w.caller.mu.Unlock()
			w.caller.asks(sip.UPDATE, "")
			settle()
			w.asIf(w.caller, p, sip.INVITE, strings.Replace(w.caller.sdp, "40000", "40002", 1))
			w.one.says(200, true)
			settle()
		}, false)
	}
}

func TestSecondDeviceDoesNotTakeTheStream(t *testing.T) {
	const desk, instance = "sip:pbx@" + callerAddr, "<urn:uuid:1>;1"
	story := func(name, first, second string, silence time.Duration, moves bool) {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.caller.sdp = strings.ReplaceAll(w.caller.sdp, "10.1.0.1", "192.0.0.4")
			calling := newBinding(first, callerAddr)
			w.bind(calling)
			if w.connect(); !w.heardFrom(callerAddr) {
				t.Fatal("no audio at the first address")
			}
			pause(silence)
			if w.bind(calling, newBinding(second, roamingAddr)); first == second {
				w.bind(newBinding(second, roamingAddr))
			}
			if w.heardFrom(roamingAddr) != moves {
				t.Errorf("audio at the new address: want %v", moves)
			}
			if want := first != second; w.heardFrom(callerAddr) != want {
				t.Errorf("audio at the first address, when it sends again: want %v", want)
			}
			if pause(3 * time.Second); moves && first != second && w.heardFrom(roamingAddr) {
				t.Error("the second device has taken the stream again")
			}
		})
	}
	story("another contact user", desk, "sip:app@"+roamingAddr, 3*time.Second, false)
	story("another instance", instance, "<urn:uuid:2>;1", 3*time.Second, false)
	story("no instance", instance, "sip:pbx@"+roamingAddr, 3*time.Second, false)
	story("the same instance", instance, instance, 3*time.Second, true)
	story("the same contact user in a short pause", desk, "sip:pbx@"+roamingAddr, 500*time.Millisecond, false)
	story("the same contact user in a long pause", desk, "sip:pbx@"+roamingAddr, 3*time.Second, true)
}

func TestOurTagInUpperCase(t *testing.T) {
	bubble(t, "BYE", "10", func(t *testing.T, w *world) {
		w.connect()
		d := &w.caller.dialog
		d.Remote, d.RemoteTag = strings.Replace(d.Remote, d.RemoteTag, strings.ToUpper(d.RemoteTag), 1), strings.ToUpper(d.RemoteTag)
		w.caller.sendBye()
		if w.over(); w.caller.byeStatus() != 200 {
			t.Errorf("the BYE got %d", w.caller.byeStatus())
		}
	})
}

func TestRegisteredCodecNames(t *testing.T) {
	for name, mode := range map[string]directory.MediaMode{"relayed": directory.MediaOn, "direct": directory.MediaOff} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			g, _ := w.ledger.state.Directory.RoutingGateway("gw1")
			g.Media = mode
			w.ledger.must(t, &fsm.Put{Record: &g})
			for _, p := range []*phone{w.caller, w.one} {
				p.sdp = strings.Replace(p.sdp, "AVP 8", "AVP 18", 1) + "a=rtpmap:18 G729a/8000\r\n"
			}
			w.connect()
			contains(t, string(w.one.offered()), "a=rtpmap:18 G729/8000")
			contains(t, string(w.caller.final().Body), "a=rtpmap:18 G729/8000")
		})
	}
}
