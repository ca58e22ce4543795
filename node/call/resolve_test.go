package call

import (
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/sip"
)

// slowNames is a Config.Find whose first answer about a name takes a second.
func slowNames(zone map[string]string) func(*Config) {
	var known sync.Map
	return func(c *Config) {
		fakeOf(c).find = func(host, _ string, done func()) ([]netip.AddrPort, bool) {
			if _, ok := known.Load(host); !ok && done != nil {
				time.AfterFunc(time.Second, func() { known.Store(host, true); done() })
				return nil, true
			} else if !ok || zone[host] == "" {
				return nil, false
			}
			return []netip.AddrPort{netipAddr(zone[host])}, false
		}
	}
}

func TestHostNames(t *testing.T) {
	zone := map[string]string{"media.example:0": "198.51.100.7:0", "core.example": gwTwoAddr}
	for name, at := range map[string]string{"Media.example": "198.51.100.7:40000", "nowhere.example": "10.1.0.1:40000"} {
		bubble(t, "in the offer: "+name, "10", func(t *testing.T, w *world) {
			w.caller.sdp = strings.Replace(w.caller.sdp, "c=IN IP4 10.1.0.1", "c=IN IP4 "+name, 1)
			w.caller.call("4420")
			pause(2 * time.Second)
			w.one.says(200, true)
			settle()
			offer, _ := w.one.last(sip.INVITE)
			w.passes("10.2.0.1:40000", w.relayAt(offer.Body, 0), at)
			w.caller.sendBye()
			w.over()
		}, slowNames(zone))
	}
	bubble(t, "a later request does not overtake one that waits", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, strings.Replace(w.caller.sdp, "c=IN IP4 10.1.0.1", "c=IN IP4 media.example", 1))
		w.caller.asks(sip.INFO, "")
		pause(3 * time.Second)
		if w.one.count(sip.INVITE) != 2 || w.one.count(sip.INFO) != 1 {
			t.Errorf("one of them was refused for its CSeq:\n%s", w.net.transcript())
		}
		w.caller.sendBye()
		w.over()
	}, slowNames(zone))
	bubble(t, "in the route set, also for an owner without name servers", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(200, true, func(res *sip.Response) {
			res.Headers.Add("Record-Route", "<sip:far.example;lr>, <sip:core.example;lr>")
		})
		pause(2 * time.Second)
		w.failOver()
		w.caller.sendBye()
		settle()
		if w.two.count(sip.ACK) == 0 || w.two.count(sip.BYE) != 1 || w.one.count(sip.ACK)+w.one.count(sip.BYE) > 0 {
			t.Errorf("ACK and BYE belong to the proxy:\n%s", w.net.transcript())
		}
		w.over()
	}, slowNames(zone))
}

func TestAddressesNeedNoLookup(t *testing.T) {
	s, body := &shard{}, []byte(sdpAt(callerAddr, 40000, 1))
	it := item{ev: invite{req: &sip.Request{Method: sip.INVITE, Body: body, Headers: sip.Headers{{Name: "Contact", Value: "<sip:a@10.1.0.1:5060;transport=tcp>"}}}}}
	if n := testing.AllocsPerRun(10, func() { s.park(it) }); n > 0 {
		t.Errorf("a message without names costs %v allocations", n)
	}
}

// A carrier's server that we have never dialled is recognised because its messages carry our tag.
func TestOurTagsAreRecognised(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.connect()
		req, _ := w.one.last(sip.INVITE)
		for tag, want := range map[string]bool{req.FromTag: true, req.FromTag[1:] + "a": false, "": false} {
			bye := "BYE sip:x SIP/2.0\r\nFrom: <sip:a@b>;tag=1\r\nTo: <sip:c@d>;tag=" + tag + "\r\n\r\n"
			if w.node.control.InDialog([]byte(bye)) != want {
				t.Errorf("tag %q: want %v", tag, want)
			}
		}
		w.caller.sendBye()
		w.over()
	})
}
