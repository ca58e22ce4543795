package call

import (
	"strings"
	"testing"

	"tandem/node/call/sipbody"
	"tandem/sip"
)

// TestAnswerWithoutSDP: a 200 without SDP uses the SDP from its own early dialog.
func TestAnswerWithoutSDP(t *testing.T) {
	bubble(t, "of a fork that was not heard last", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		offer, _ := w.one.last(sip.INVITE)
		w.one.says(183, true)
		w.one.says(183, false, func(res *sip.Response) {
			res.To, res.ToTag = res.To+"2", res.ToTag+"2"
			res.SetBody(sipbody.SDP, []byte(sdpAt(gwOneAddr, 41000, 1)))
		})
		w.one.says(200, false)
		settle()
		w.passes("10.1.0.1:40000", w.relayAt(w.caller.final().Body, 0), "10.2.0.1:40000")
		w.passes("10.2.0.1:40000", w.relayAt(offer.Body, 0), "10.1.0.1:40000")
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "of a gateway that has never sent any", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(183, true)
		w.one.says(503, false)
		settle()
		w.two.says(200, false)
		settle()
		w.caller.want(100, 183, 488)
		w.over()
	})
}

func TestDigitsBeforeTheAnswer(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(183, true)
		settle()
		var err error
		w.caller.dialog, err = sip.NewClientDialog(w.caller.out, w.caller.final())
		w.check(err)
		w.caller.asks(sip.INFO, "")
		settle()
		if got := w.caller.answers(); w.one.count(sip.INFO) != 1 || len(got) != 1 || got[0].Status != 200 {
			t.Errorf("the INFO is answered with %v", got)
		}
		w.one.says(486, false)
		w.over()
	})
}

// TestAnswerOvertakesPrack checks a callee that sends its offer in an unreliable response and answers immediately.
func TestAnswerOvertakesPrack(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", inviteHeader("Require", "100rel"), func(s *sip.InviteSpec) { s.Body = nil })
		settle()
		w.one.says(180, false)
		w.one.says(183, true)
		w.one.says(200, true)
		settle()
		offer := w.caller.final()
		w.caller.prack("1", w.caller.sdp)
		w.caller.want(100, 180, 183, 200)
		ack, _ := w.one.last(sip.ACK)
		w.bothWays(offer.Body, ack.Body, 0, 40000)
		w.caller.sendBye()
		w.over()
	})
}

func TestReinviteToForbiddenAddress(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, strings.ReplaceAll(w.caller.sdp, "10.1.0.1", "224.0.0.1"))
		settle()
		if got := w.caller.answers(); len(got) != 1 || got[0].Status != 488 {
			t.Errorf("the re-INVITE is answered with %v", got)
		}
		w.caller.sendBye()
		w.over()
	})
}

func TestSurplusLateOfferIsAnswered(t *testing.T) {
	bubble(t, "a 200 that crosses the CANCEL", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", func(spec *sip.InviteSpec) { spec.Body, spec.ContentType = nil, "" })
		settle()
		w.one.says(180, false)
		settle()
		w.loseOnce(gwOneAddr, "CANCEL")
		w.check(w.caller.tx.Cancel())
		settle()
		w.one.says(200, true)
		settle()
		ack, _ := w.one.last(sip.ACK)
		contains(t, string(ack.Body), "m=audio 0 RTP/AVP")
		w.over()
	})
}
