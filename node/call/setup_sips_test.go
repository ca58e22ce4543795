package call

import (
	"strings"
	"testing"

	"tandem/sip"
)

// TestSIPS checks that a call to a sips URI uses TLS on every hop or fails (RFC 3261 section 26.2.2).
func TestSIPS(t *testing.T) {
	call := func(w *world) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.URI = "sips:4420@" + nodeAddr })
		settle()
	}
	bubble(t, "kept", "10", func(t *testing.T, w *world) {
		w.public[gwOneAddr] = true // the next gateway gets the call
		call(w)
		req, _ := w.two.last(sip.INVITE)
		if w.one.count(sip.INVITE) != 0 || req == nil || !strings.HasPrefix(req.URI, "sips:4420@") || !strings.HasPrefix(req.Headers.Get("Contact"), "<sips:") {
			t.Errorf("%d INVITEs without TLS; with it %+v", w.one.count(sip.INVITE), req)
		}
		w.two.says(486, false)
		w.over()
	})
	bubble(t, "refused", "10", func(t *testing.T, w *world) {
		w.public[callerAddr] = true
		call(w)
		w.caller.want(480)
		contains(t, w.caller.final().Headers.Get("Warning"), "380 10.0.0.1 ")
		if w.one.count(sip.INVITE) != 0 {
			t.Error("it was sent on")
		}
		w.over()
	})
}
