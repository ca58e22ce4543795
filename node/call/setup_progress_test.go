package call

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// reliably makes a 18x of a phone reliable.
func reliably(rseq string) func(*sip.Response) {
	return func(res *sip.Response) {
		res.Headers.Add("Require", "100rel")
		res.Headers.Add("RSeq", rseq)
	}
}

// prack makes the caller acknowledge the newest 18x.
func (p *phone) prack(rseq string, answer ...string) *sip.Response {
	p.t.Helper()
	last := p.final()
	d, err := sip.NewClientDialog(p.out, last)
	if err != nil {
		p.t.Fatal(err)
	}
	p.mu.Lock()
	if p.dialog.CallID != "" {
		d.LocalSeq = p.dialog.LocalSeq
	}
	req := d.Request(sip.PRACK)
	p.dialog = d
	p.mu.Unlock()
	req.Headers.Add("RAck", rseq+" 1 INVITE")
	for _, body := range answer {
		req.SetBody(sipbody.SDP, []byte(body))
	}
	var got atomic.Pointer[sip.Response]
	if _, err := p.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, _ error) { got.Store(res) }); err != nil {
		p.t.Fatal(err)
	}
	settle()
	return got.Load()
}

func TestPrackToCallee(t *testing.T) {
	bubble(t, "acknowledged once, passed on", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		out, _ := w.one.last(sip.INVITE)
		if !out.Headers.HasTag("Supported", "100rel") || out.Headers.HasTag("Require", "100rel") {
			t.Errorf("callee is offered %v", out.Headers)
		}
		w.one.says(183, true, reliably("7"))
		settle()
		w.one.says(183, true, reliably("7")) // repeated
		settle()
		w.one.says(180, false, reliably("9")) // RSeq 8 is missing
		settle()
		prack, _ := w.one.last(sip.PRACK)
		if w.one.count(sip.PRACK) != 1 || prack.Headers.Get("RAck") != "7 1 INVITE" || prack.CSeq != 2 {
			t.Errorf("%d PRACKs: CSeq %d, %q", w.one.count(sip.PRACK), prack.CSeq, prack.Headers.Get("RAck"))
		}
		w.one.says(180, false, reliably("8"))
		settle()
		w.one.says(200, true)
		settle()
		w.caller.want(100, 183, 180, 200)
		w.caller.sendBye()
		settle()
		if bye, _ := w.one.last(sip.BYE); bye.CSeq != 4 {
			t.Errorf("CSeq of the BYE is %d, below a PRACK's", bye.CSeq)
		}
		w.over()
	})
}

func TestPrackOfCaller(t *testing.T) {
	demand := inviteHeader("Require", "100rel")
	bubble(t, "demanded: repeated until it comes, one at a time", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", demand)
		settle()
		w.one.says(183, true)
		w.one.says(180, false)
		settle()
		pause(1600 * time.Millisecond) // 0.5 s, 1 s
		got := w.caller.statuses()
		if !slices.Equal(got, []int{100, 183, 183, 183}) {
			t.Fatalf("caller got %v", got)
		}
		if h := w.caller.final().Headers; h.Get("RSeq") != "1" || !h.HasTag("Require", "100rel") {
			t.Errorf("headers %v", h)
		}
		if res := w.caller.prack("9"); res == nil || res.Status != 481 {
			t.Errorf("wrong PRACK: %+v", res)
		}
		if res := w.caller.prack("1"); res == nil || res.Status != 200 {
			t.Errorf("PRACK: %+v", res)
		}
		last := w.caller.final()
		if last.Status != 180 || last.Headers.Get("RSeq") != "2" {
			t.Fatalf("after the PRACK: %d with RSeq %q", last.Status, last.Headers.Get("RSeq"))
		}
		if res := w.caller.prack("2"); res == nil || res.Status != 200 {
			t.Errorf("PRACK: %+v", res)
		}
		w.one.says(200, true)
		settle()
		if w.caller.final().Status != 200 {
			t.Errorf("got %v", w.caller.statuses())
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "the 200 waits for the PRACK of its SDP", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", demand)
		settle()
		w.one.says(183, true)
		settle()
		w.one.says(200, true)
		settle()
		w.caller.want(100, 183)
		if w.one.count(sip.ACK) != 1 {
			t.Error("the callee waits as well")
		}
		if res := w.caller.prack("1"); res == nil || res.Status != 200 {
			t.Errorf("PRACK: %+v", res)
		}
		w.caller.want(100, 183, 200)
		w.caller.sendBye()
		w.over()
	})
	for name, end := range map[string]func(*world){
		"the callee hangs up": func(w *world) { w.one.sendBye() },
		"an operator ends it": (*world).endByOperator,
		"the caller gives up": func(w *world) { w.noError(w.caller.tx.Cancel()) },
	} {
		bubble(t, "the 200 waits, and "+name, "10", func(t *testing.T, w *world) {
			w.caller.call("4420", demand)
			settle()
			w.one.says(183, true)
			settle()
			w.one.says(200, true)
			settle()
			end(w)
			settle()
			if w.caller.final().Status != 200 {
				t.Errorf("the caller got %v", w.caller.statuses())
			}
			w.caller.hangUp() // unless the caller got a BYE
			w.over()
		})
	}
	bubble(t, "the 200 waits for ever", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", demand)
		settle()
		w.one.says(183, true)
		settle()
		w.one.says(200, true)
		pause(40 * time.Second)
		if w.caller.final().Status != 504 || w.one.byes != 1 {
			t.Errorf("caller got %v, callee %d BYEs", w.caller.statuses(), w.one.byes)
		}
		if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || cdr.SIPStatus != 504 {
			t.Errorf("charged for an answer that the caller never received: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "to a new owner", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", demand)
		settle()
		w.one.says(183, true)
		settle()
		w.restart(time.Second)
		if res := w.caller.prack("1"); res == nil || res.Status != 200 { // a 481 would end the call
			t.Errorf("PRACK: %+v", res)
		}
		w.one.says(200, true)
		settle()
		w.caller.want(100, 183, 200)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "never acknowledged", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", demand)
		settle()
		w.one.says(180, false)
		pause(40 * time.Second)
		if w.caller.final().Status != 504 || w.one.count(sip.CANCEL) != 1 {
			t.Errorf("caller got %v, callee %d CANCELs", w.caller.statuses(), w.one.count(sip.CANCEL))
		}
		if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || cdr.Reason != core.EndTimeout {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "not asked for: not used", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", inviteHeader("Supported", "100rel"))
		settle()
		w.one.says(180, false)
		pause(3 * time.Second)
		w.caller.want(100, 180)
		if w.caller.final().Headers.Get("RSeq") != "" {
			t.Error("a reliable response without need")
		}
		w.one.says(486, false)
		w.over()
	})
}

func TestUnknownExtension(t *testing.T) {
	bubble(t, "demanded by the caller", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", inviteHeader("Require", "precondition"))
		settle()
		w.caller.want(420)
		w.over()
	})
}

func TestEarlyUpdate(t *testing.T) {
	bubble(t, "through, where both sides have agreed", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", inviteHeader("Require", "100rel"))
		settle()
		w.one.says(183, true, reliably("1"))
		settle()
		if res := w.caller.prack("1"); res == nil || res.Status != 200 {
			t.Fatalf("PRACK: %+v", res)
		}
		w.caller.asks(sip.UPDATE, sdpAt(callerAddr, 40002, 2))
		settle()
		update, tx := w.one.last(sip.UPDATE)
		contains(t, string(update.Body), "c=IN IP4 10.0.0.1")
		res := update.Response(200, "")
		res.Headers.Add("Contact", "<"+w.one.Contact("callee", sip.UDP)+">")
		res.SetBody(sipbody.SDP, []byte(sdpAt(gwOneAddr, 40000, 2)))
		w.one.reply(tx, res)
		settle()
		if got := w.caller.answers(); len(got) != 1 || got[0].Status != 200 || len(got[0].Body) == 0 {
			t.Errorf("UPDATE is answered with %+v", got)
		}
		w.one.says(200, false)
		settle()
		w.caller.want(100, 183, 200)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "not before", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(183, true)
		settle()
		d, err := sip.NewClientDialog(w.caller.out, w.caller.final())
		w.check(err)
		w.caller.dialog = d
		w.caller.asks(sip.UPDATE, sdpAt(callerAddr, 40002, 2))
		w.caller.asks(sip.UPDATE, "")
		w.caller.asks(sip.INVITE, sdpAt(callerAddr, 40002, 2))
		settle()
		got := w.caller.answers()
		if len(got) != 3 || got[0].Status != 491 || got[1].Status != 200 || got[2].Status != 500 {
			t.Errorf("answers: %+v", got)
		}
		if got[2].Headers.Get("Retry-After") == "" || w.one.count(sip.UPDATE) != 0 {
			t.Error("no Retry-After, or something passed on")
		}
		w.one.says(486, false)
		w.over()
	})
}

// TestUpdateBecomesReinvite checks that a peer without UPDATE support gets a re-INVITE instead.
func TestUpdateBecomesReinvite(t *testing.T) {
	bubble(t, "established", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(200, true, func(res *sip.Response) {
			res.Headers = slices.DeleteFunc(res.Headers, func(h sip.Header) bool { return h.Name == "Allow" })
		})
		settle()
		w.caller.asks(sip.UPDATE, sdpAt(callerAddr, 40002, 2))
		settle()
		if w.one.count(sip.INVITE) != 2 {
			t.Fatal("not passed on as a re-INVITE")
		}
		again, tx := w.one.last(sip.INVITE)
		res := again.Response(200, "")
		res.Headers.Add("Contact", "<"+w.one.Contact("callee", sip.UDP)+">")
		res.SetBody(sipbody.SDP, []byte(sdpAt(gwOneAddr, 40000, 2)))
		w.one.reply(tx, res)
		settle()
		if got := w.caller.answers(); len(got) != 1 || got[0].Status != 200 || w.one.count(sip.ACK) != 2 {
			t.Errorf("answers: %+v, %d ACKs", got, w.one.count(sip.ACK))
		}
		w.caller.sendBye()
		w.over()
	})
}

// TestPrackOfForks checks that each early dialog of a forking gateway has its own sequence numbers.
func TestPrackOfForks(t *testing.T) {
	bubble(t, "two tags", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		req, tx := w.one.last(sip.INVITE)
		say := func(tag string, status int, change ...func(*sip.Response)) {
			res := callee{req.Invite(tag), w.one}.response(status)
			res.SetBody(sipbody.SDP, []byte(w.one.sdp))
			for _, f := range change {
				f(res)
			}
			w.one.reply(tx, res)
			settle()
		}
		say("x", 183, reliably("11"))
		say("y", 183, reliably("5"))
		say("x", 183, reliably("12"))
		var got []string
		for _, r := range w.one.requests {
			if r.Method == sip.PRACK {
				got = append(got, r.ToTag+" "+r.Headers.Get("RAck"))
			}
		}
		if want := []string{"x 11 1 INVITE", "y 5 1 INVITE", "x 12 1 INVITE"}; !slices.Equal(got, want) {
			t.Errorf("PRACKs %v, want %v", got, want)
		}
		say("x", 200)
		w.caller.want(100, 183, 183, 183, 200)
		w.caller.sendBye()
		settle()
		if bye, _ := w.one.last(sip.BYE); bye.ToTag != "x" || bye.CSeq != 4 {
			t.Errorf("BYE to %q with CSeq %d", bye.ToTag, bye.CSeq)
		}
		w.copyOf(callee{req.Invite("y"), w.one}.response(200), w.one)() // both have answered
		settle()
		if bye, _ := w.one.last(sip.BYE); bye.ToTag != "y" || bye.CSeq <= 2 {
			t.Errorf("BYE to %q with CSeq %d, which the PRACK had", bye.ToTag, bye.CSeq)
		}
		w.over()
	})
	bubble(t, "of a former owner", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.ledger.setDeaf(true) // the ringing is never committed
		w.one.says(183, true, reliably("11"))
		settle()
		w.node.stop()
		w.ledger.forget()
		w.start()
		t.Cleanup(w.node.stop)
		w.adoptAll()
		settle()
		w.one.says(200, true)
		settle()
		w.caller.sendBye()
		settle()
		if bye, _ := w.one.last(sip.BYE); bye.CSeq < sip.CSeqJump {
			t.Errorf("BYE with CSeq %d", bye.CSeq)
		}
		w.over()
	})
	bubble(t, "not with a late offer", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Body, s.ContentType = nil, "" })
		settle()
		if out, _ := w.one.last(sip.INVITE); out.Headers.HasTag("Supported", "100rel") {
			t.Error("the answer to a reliable offer would have to be in the PRACK")
		}
		w.one.says(486, false)
		w.over()
	})
}

// TestExtensionsByProfile checks that a gateway's profile can turn SIP extensions off, and that a gateway that rejects
// an extension counts as failed.
func TestExtensionsByProfile(t *testing.T) {
	bubble(t, "off, and required", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Reliable, p.Timer = directory.SupportRequired, directory.SupportRequired })
		w.ledger.profile(t, "gw2", func(p *directory.Profile) { p.Reliable, p.Timer = directory.SupportOff, directory.SupportOff })
		w.caller.call("4420")
		settle()
		second, _ := w.two.last(sip.INVITE)
		for _, name := range []string{"Supported", "Require", "Session-Expires", "Min-SE"} {
			if got := second.Headers.Get(name); got != "" {
				t.Errorf("off: %s: %s", name, got)
			}
		}
		w.two.says(500, false)
		settle()
		w.caller.want(100, 500)
		if cdr := w.ledger.lastCDR(t); cdr.Attempts[0].Status != 420 { // sent by the gateway's SIP stack
			t.Errorf("required of who cannot: %+v", cdr.Attempts)
		}
		w.over()
	})
}

// TestLateOfferReliably: a caller that sends no SDP and requires reliable responses gets the callee's offer in the
// first reliable response, and answers it in the PRACK (RFC 3262 section 5).
func TestLateOfferReliably(t *testing.T) {
	bubble(t, "offer, answer, no third one", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", inviteHeader("Require", "100rel"), func(s *sip.InviteSpec) { s.Body = nil })
		settle()
		if out, _ := w.one.last(sip.INVITE); !out.Headers.HasTag("Supported", "100rel") || len(out.Body) != 0 {
			t.Fatalf("callee is invited with %v", out.Headers)
		}
		w.one.says(183, true, reliably("1"))
		settle()
		offer := string(w.caller.final().Body)
		contains(t, offer, "c=IN IP4 10.0.0.1")
		if w.one.count(sip.PRACK) != 0 {
			t.Error("acknowledged before there was an answer")
		}
		if res := w.caller.prack("1", sdpAt(callerAddr, 40000, 1)); res == nil || res.Status != 200 {
			t.Fatalf("PRACK: %+v", res)
		}
		prack, _ := w.one.last(sip.PRACK)
		contains(t, string(prack.Body), "c=IN IP4 10.0.0.1")
		w.one.says(200, false)
		settle()
		w.caller.want(100, 183, 200)
		if ack, _ := w.one.last(sip.ACK); len(w.caller.final().Body) != 0 || len(ack.Body) != 0 {
			t.Error("SDP once more in the 200 or its ACK")
		}
		w.caller.sendBye()
		w.over()
	})
}

// TestUpdateOfCalleeBeforeTheAnswer: carriers move their media from an announcement to the callee. A caller that cannot
// be sent a new offer before its 200 notices no difference.
func TestUpdateOfCalleeBeforeTheAnswer(t *testing.T) {
	bubble(t, "accepted here", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(183, true, reliably("1"))
		settle()
		req, _ := w.one.last(sip.INVITE)
		state := req.Invite("callee")
		d, err := state.Dialog(w.one.Contact("callee", sip.UDP))
		w.check(err)
		w.one.dialog = d
		w.one.asks(sip.UPDATE, sdpAt(gwOneAddr, 40010, 2))
		settle()
		got := w.one.answers()
		if len(got) != 1 || got[0].Status != 200 {
			t.Fatalf("UPDATE is answered with %+v", got)
		}
		contains(t, string(got[0].Body), "c=IN IP4 10.0.0.1")
		w.one.says(200, false)
		settle()
		w.caller.want(100, 183, 200)
		w.caller.sendBye()
		w.over()
	})
}
