package call

import (
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// mixed builds a multipart body. Each part is given with its headers and its body.
func mixed(parts ...string) (contentType, body string) {
	for i := 0; i < len(parts); i += 2 {
		body += "--b1\r\n" + parts[i] + "\r\n\r\n" + parts[i+1] + "\r\n"
	}
	return `multipart/mixed; boundary="b1"`, body + "--b1--\r\n"
}

const (
	isup     = "Content-Type: application/ISUP;version=itu-t92+\r\nContent-Disposition: signal;handling=optional"
	required = "Content-Type: application/ISUP\r\nContent-Disposition: signal; Handling=REQUIRED"
	inParts  = "content-type: Application/SDP"
)

// TestBodiesOfCarriers: the SDP is found in a multipart body of any message, and no other part is forwarded. An
// unreadable body is rejected with a list of the accepted types.
func TestBodiesOfCarriers(t *testing.T) {
	packed := func(text string) (string, []byte) {
		kind, body := mixed(isup, "\x01secret", inParts, text)
		return kind, []byte(body)
	}
	bubble(t, "isup beside the sdp", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.ContentType, s.Body = packed(w.caller.sdp) })
		settle()
		if text := w.wire(); !strings.Contains(text, "\nContent-Type: application/sdp\n") || !strings.Contains(text, "m=audio") || strings.Contains(text, "secret") {
			t.Errorf("the gateway got:\n%s", text)
		}
		w.one.says(200, false, func(res *sip.Response) { res.SetBody(packed(w.one.sdp)) })
		settle()
		w.caller.want(100, 200)
		if res := w.caller.final(); !sipbody.IsSDP(res.Headers, res.Body) || strings.Contains(string(res.Body), "secret") {
			t.Errorf("the caller got %v, %s", res.Headers, res.Body)
		}
		w.caller.sendBye()
		w.over()
	})
	for name, change := range map[string]func(*sip.InviteSpec){
		"another type": func(s *sip.InviteSpec) { s.ContentType = "text/plain" },
		"packed":       func(s *sip.InviteSpec) { s.Pass = sip.Headers{{Name: "Content-Encoding", Value: "gzip"}} },
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.caller.call("4420", change)
			settle()
			w.caller.want(415)
			if h := w.caller.final().Headers; h.Get("Accept") != sipbody.AcceptedTypes || h.Get("Accept-Encoding") != "identity" {
				t.Errorf("headers: %v", h)
			}
			w.over()
		})
	}
	bubble(t, "within a call", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.gotten = nil
		req := w.caller.dialog.Request(sip.INVITE)
		req.SetBody("text/plain", []byte("hello"))
		_, err := w.caller.Endpoint.Request(req, sip.Options{}, w.caller.response)
		w.check(err)
		settle()
		w.caller.want(415)
		if w.one.count(sip.INVITE) != 1 {
			t.Error("it has reached the gateway")
		}
		w.caller.sendBye()
		w.over()
		if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndNormal {
			t.Errorf("cdr: %+v", cdr)
		}
	})
}
