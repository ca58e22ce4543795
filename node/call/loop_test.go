package call

import (
	"testing"
	"time"

	"tandem/media/sdp"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// TestLoop: our own INVITE that comes back from the call's original source is rejected with 482. With another number,
// or from another source, it is a new call.
func TestLoop(t *testing.T) {
	for name, tc := range map[string]struct {
		callee, from string
		want         int
	}{
		"the same":       {"4420", "10.1.0.1:5070", 482},
		"another number": {"4421", "10.1.0.1:5070", 100},
		"from elsewhere": {"4420", "10.1.0.9:5060", 100},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.caller.call("4420")
			settle()
			out, _ := w.one.last(sip.INVITE)
			back := w.phone(tc.from)
			back.call(tc.callee, func(s *sip.InviteSpec) { s.CallID, s.FromTag = out.CallID, out.FromTag })
			settle()
			back.want(tc.want)
			w.caller.tx.Cancel()
			back.tx.Cancel()
			settle()
			w.over()
		})
	}
}

// TestComesBack checks a gateway that does not relay media and routes a call back to us with our own relay port in the
// SDP. The relays of the two calls then forward to each other.
func TestComesBack(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		out, _ := w.one.last(sip.INVITE)
		proxy := w.phone("10.1.0.9:5060")
		proxy.sdp = string(out.Body)
		proxy.call("4421")
		settle()
		w.one.says(200, true)
		settle()
		proxy.want(100, 200)
		w.one.mu.Lock() // the gateway answers the first call with the SDP that it got in the second
		for i, req := range w.one.requests {
			if req.CallID == out.CallID && req.Method == sip.INVITE {
				res := req.Response(200, "proxy")
				res.Headers.Add("Contact", "<"+w.one.Contact("proxy", sip.UDP)+">")
				res.SetBody(sipbody.SDP, proxy.gotten[len(proxy.gotten)-1].Body)
				w.one.reply(w.one.txs[i], res)
			}
		}
		w.one.mu.Unlock()
		settle()
		w.caller.want(100, 200)
		d, err := sdp.Parse(w.caller.final().Body)
		w.check(err)
		from, err := w.net.listen(netipAddr("10.1.0.1:40000"))
		w.check(err)
		to, err := w.net.listen(netipAddr("10.2.0.1:40000"))
		w.check(err)
		packet := make([]byte, 172)
		packet[0], packet[1] = 0x80, 8
		_, err = from.WriteTo(packet, udpAddr(d.Media[0].RTP))
		w.check(err)
		settle()
		w.check(to.SetReadDeadline(time.Now().Add(time.Second)))
		if n, _, err := to.ReadFrom(make([]byte, 200)); err != nil || n != len(packet) {
			t.Errorf("the callee hears %d bytes, %v", n, err)
		}
		w.check(from.Close())
		w.check(to.Close())
		w.caller.sendBye()
		proxy.sendBye()
		w.over()
	})
}
