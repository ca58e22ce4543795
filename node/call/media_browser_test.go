package call

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/media/webrtc"
	"tandem/sip"
)

// A node dies after a part of a handshake, or after all of it but before the keys are committed.
func TestBrowserRepeatsALostHandshake(t *testing.T) {
	for name, cell := range map[string]matrixCell{"caller": {"direct", "a-browser"}, "callee": {"direct", "b-browser"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMatrixCall(t, cell)
				m.lose(func(_, to netip.AddrPort, raw []byte) bool { // the browser's second flight
					return to.Addr() == m.address.Addr() && webrtc.IsDTLS(raw) && !webrtc.StartsHandshake(raw)
				})
				m.join()
				m.node.stop()
				m.lose(func(_, _ netip.AddrPort, _ []byte) bool { return false })
				m.startAt(m.address.String(), m.configure)
				m.adoptAll()
				m.await("the browser gets no keys", func() bool { return m.a.media.Handshakes()+m.b.media.Handshakes() == 1 })
				m.converse()

				m.matrixCell = append(m.matrixCell, "takeover") // the new keys are committed
				m.takeOver(m.converse)
			})
		})
	}
}

func TestContactsBesideABrowserUseTheRelay(t *testing.T) {
	for name, q := range map[string]uint16{"the browser first": 900, "the browser last": 100} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			fakeOf(&w.node.control.cfg).browsers = []netip.Addr{w.two.addr.Addr()}
			in, _ := w.ledger.state.Directory.MappingGateway("in")
			in.Media = directory.MediaOff
			w.ledger.must(t, &fsm.Put{Record: &in})
			w.ledger.must(t, &fsm.Put{Record: &directory.Phone{Number: "4420", Account: "c1", Media: directory.MediaOff}})
			w.register(w.one, 500)
			w.register(w.two, q)
			w.caller.call("4420")
			settle()
			w.one.says(200, true)
			settle()
			relay := netipAddr(nodeAddr).Addr()
			if toPhone, toCaller := w.mediaOf(w.one.offered()), w.mediaOf(w.caller.final().Body); toPhone.Addr() != relay || toCaller.Addr() != relay {
				t.Errorf("the phone sends to %s, and the caller to %s", toPhone, toCaller)
			}
		})
	}
}

func TestCredentialCannotRedirect(t *testing.T) {
	for credential, want := range map[string]int{"": 1, "web": 0} {
		bubble(t, "credential "+credential, "10", func(t *testing.T, w *world) {
			w.ledger.must(t, &fsm.Put{Record: &directory.Phone{Number: "4420", Account: "c1", Profile: directory.Profile{Redirect: directory.RedirectRecurse}}})
			w.ledger.must(t, &directory.SetCredential{Phone: "4420", ID: "web", For: time.Hour, MaxLength: time.Minute})
			page := w.phone(thirdAddr)
			w.registerWith(credential, page, 1000)
			w.caller.call("4420")
			settle()
			page.says(302, false, func(res *sip.Response) { res.Headers = sip.Headers{{Name: "Contact", Value: "<sip:4421@10.2.0.3>"}} })
			if settle(); w.one.count(sip.INVITE) != want {
				t.Errorf("the carrier got %d INVITEs", w.one.count(sip.INVITE))
			}
		})
	}
}
