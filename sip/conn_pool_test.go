package sip_test

import (
	"fmt"
	"io"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"tandem/sip"
)

// A known host that opens connections without end takes neither another host's share nor the connection of a registered phone.
func TestKnownHostsKeepTheirConnections(t *testing.T) {
	const limit = 20
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		var reported atomic.Int32
		b := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.MaxConns = limit
			c.Limited = func(l sip.Limit, peer netip.Addr) {
				if reported.Add(1); l != sip.LimitConnections || peer.String() != "192.0.2.9" {
					t.Errorf("limit %s has affected %s", l, peer)
				}
			}
		})
		b.request = func(req *sip.Request, tx *sip.ServerTx) { tx.Respond(req.Response(200, "tag")) }
		var phones, trunks, others atomic.Int32
		greedy, modest := n.dialer("192.0.2.9"), n.dialer("192.0.2.10")
		for i := range 3*limit + 6 {
			dial, open := greedy, &others
			if i == 0 {
				open = &phones
			} else if i > 3*limit {
				dial, open = modest, &trunks
			}
			nc, err := dial(t.Context(), "tcp", b.addr.String())
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			open.Add(1)
			go func() { io.Copy(io.Discard, nc); open.Add(-1) }()
			if i == 0 {
				fmt.Fprint(nc, "REGISTER sip:x SIP/2.0\r\nVia: SIP/2.0/TCP h;branch=z9hG4bK1\r\nFrom: <sip:a@x>;tag=a\r\nTo: <sip:a@x>\r\n"+
					"Call-ID: 1\r\nCSeq: 1 REGISTER\r\nContent-Length: 0\r\n\r\n")
			}
			synctest.Wait()
		}
		if phones.Load() != 1 || trunks.Load() != 5 || others.Load() != limit-6 || reported.Load() != 2*limit+6 {
			t.Errorf("open: %d, %d and %d; reported: %d", phones.Load(), trunks.Load(), others.Load(), reported.Load())
		}
	})
}
