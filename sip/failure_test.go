package sip_test

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"tandem/chaos/contain"
	"tandem/sip"
)

func TestPanicDropsOnlyItsMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		var panics atomic.Int32
		b := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.Logger = contain.Logger(slog.New(slog.DiscardHandler), func(*contain.Panic) { panics.Add(1) })
			c.Gate = func(_ netip.AddrPort, raw []byte) bool {
				if bytes.Contains(raw, []byte("reader")) {
					panic("planted")
				}
				return true
			}
		})
		b.request = func(req *sip.Request, tx *sip.ServerTx) {
			if req.CallID == "handler" {
				panic("planted")
			}
			tx.Respond(req.Response(200, "t"))
		}
		peer := n.packet("192.0.2.9:5060")
		for _, id := range []string{"reader", "handler", "good"} {
			n.send(peer.addr, b.addr, message(options, "Call-ID: "+id, "Via: SIP/2.0/UDP 192.0.2.9;branch=z9hG4bK"+id))
		}
		if got := peer.recv(); !strings.Contains(got, "Call-ID: good") || panics.Load() != 2 {
			t.Errorf("%d panics, and the response %q", panics.Load(), got)
		}
	})
}
