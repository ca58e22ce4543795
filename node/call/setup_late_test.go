package call

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/billing/talk"
	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/sip"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

func withoutOffer(s *sip.InviteSpec) { s.ContentType, s.Body = "", nil }

func TestEarlyOffer(t *testing.T) {
	for failover := range 4 {
		for _, id := range []codec.ID{codec.PCMA, codec.G729} {
			bubble(t, fmt.Sprint(id, "/failover ", failover), "10", func(t *testing.T, w *world) {
				w.caller.speaks(id)
				w.caller.ackBody = w.caller.sdp
				w.caller.call("4420", withoutOffer)
				settle()
				w.one.says(488, false)
				settle()
				for step, next := range []func(){
					func() { w.one.says(180, false) },
					func() {
						w.loseOnce(callerAddr, "SIP/2.0 200")
						w.one.says(200, true)
					},
					func() { pause(2 * time.Second) },
				} {
					next()
					settle()
					if step == failover {
						w.failOver()
					}
				}
				w.hearEachOther()
				if ack, _ := w.one.last(sip.ACK); len(ack.Body) > 0 {
					t.Errorf("the callee has answered our offer, but its ACK has an SDP:\n%s", ack.Body)
				}
				w.caller.sendBye()
				w.over()
			})
		}
	}
}

// TestCallWithoutMediaIsWaived covers each way in which an answered call can fail to get media.
func TestCallWithoutMediaIsWaived(t *testing.T) {
	late := func(answer string, statuses ...int) func(*world) {
		return func(w *world) {
			w.caller.ackBody = answer
			w.caller.call("4420", withoutOffer)
			w.loseOnce(nodeAddr, "ACK")
			for _, status := range statuses {
				settle()
				w.one.says(status, status == 200)
			}
		}
	}
	g723 := strings.NewReplacer(" 8 101", " 4 101", "8 PCMA", "4 G723").Replace(sdpAt(callerAddr, 40000, 1))
	for name, story := range map[string]func(*world){
		"no answer in the ACK":         late("", 200),
		"a codec that was not offered": late(g723, 200),
		"the same after our own offer": late(g723, 488, 200),
		"H.323 without a common codec": func(w *world) {
			w.ledger.profile(w.t, "gw1", func(p *directory.Profile) { p.NoTranscoding = true })
			w.one.rejectsReinvites()
			w.place(h323test.Device{SlowStart: true, Codecs: []pdu.Codec{pdu.G729}}, "4420")
			w.one.says(200, true)
		},
	} {
		for _, budget := range []string{"10", "0"} {
			bubble(t, name+"/budget "+budget, "10", func(t *testing.T, w *world) {
				w.set("BILLING_WAIVER_BUDGET", budget)
				story(w)
				w.over()
				r := w.ledger.lastCDR(t)
				if len(r.Waivers) != 1 || r.Waivers[0].Reason != talk.WaivedUnconnected || (r.Fee > 0) != (budget == "0") || r.Cost == 0 || r.Detail == "" {
					t.Errorf("fee %s, cost %s, waivers %+v, detail %q", r.Fee, r.Cost, r.Waivers, r.Detail)
				}
			})
		}
	}
}

// With direct media, the parties can talk although the caller never answers the offer.
func TestDirectMediaIsNotWaived(t *testing.T) {
	bubble(t, "no answer in the ACK", "10", func(t *testing.T, w *world) {
		g, _ := w.ledger.state.Directory.RoutingGateway("gw1")
		g.Media = directory.MediaOff
		w.ledger.must(t, &fsm.Put{Record: &g})
		w.caller.call("4420", withoutOffer)
		settle()
		w.mute(callerAddr)
		w.one.says(200, true)
		pause(3 * time.Second)
		w.mute("")
		w.over()
		if r := w.ledger.lastCDR(t); r.Fee == 0 {
			t.Errorf("the call was free: %+v", r.Waivers)
		}
	})
}

func TestBrowserRejectionSaysWhy(t *testing.T) {
	bubble(t, "DTLS", "10", func(t *testing.T, w *world) {
		w.caller.sdp = strings.Replace(w.caller.sdp, "RTP/AVP", "UDP/TLS/RTP/SAVPF", 1)
		w.caller.call("4420")
		settle()
		w.caller.want(488)
		contains(t, w.caller.final().Headers.Get("Warning"), "feature level 2")
	}, func(c *Config) { c.Records = &deltaWatch{books: c.Records.(*books), level1: true} })
}
