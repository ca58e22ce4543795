package call

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"tandem/media/webrtc"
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
