package call

import (
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// speaks makes a phone's SDP list only the given codecs.
func (p *phone) speaks(ids ...codec.ID) {
	var formats sdp.Formats
	for _, id := range ids {
		formats.Add(sdp.DefaultFormat(id))
	}
	body, err := sdp.WithFormats([]byte(p.sdp), formats)
	if err != nil {
		p.t.Fatal(err)
	}
	p.sdp = string(body)
}

// wantCodecs checks the known codecs of an SDP, such as "PCMA G729".
func (w *world) wantCodecs(body []byte, want string) {
	w.t.Helper()
	audio, err := sdp.MainStream(body)
	w.check(err)
	var names []string
	for _, f := range audio.Known[:audio.Known.Len()] {
		names = append(names, f.Codec.String())
	}
	if got := strings.Join(names, " "); got != want {
		w.t.Errorf("the SDP has the codecs %q, want %q", got, want)
	}
}

func (p *phone) offered() []byte {
	req, _ := p.last(sip.INVITE)
	return req.Body
}

// plays sends a tone from one phone for 600 ms in the codec of its SDP, and checks that it reaches the other phone in
// that phone's codec. The argument ours is an SDP that the sending phone has received.
func (w *world) plays(hz float64, from *phone, ours []byte, to *phone) {
	w.t.Helper()
	sender, _ := sdp.MainStream([]byte(from.sdp))
	receiver, _ := sdp.MainStream([]byte(to.sdp))
	out, err := w.net.listen(sender.RTP)
	w.check(err)
	defer out.Close()
	in, err := w.net.listen(receiver.RTP)
	w.check(err)
	defer in.Close()
	encoder, pcm := sender.Known[0].Codec.NewEncoder(codec.NarrowRate, 20*time.Millisecond), make([]int16, 160)
	for n := range 30 {
		for i := range pcm {
			pcm[i] = int16(8000 * math.Sin(2*math.Pi*hz*float64(n*160+i)/codec.NarrowRate))
		}
		stamp := uint32(n) * sender.ClockRate / 50
		header := []byte{0x80, sender.Known[0].Payload, 0, byte(n), 0, 0, byte(stamp >> 8), byte(stamp), 0, 0, 0, 7}
		_, err = out.WriteTo(encoder.Encode(header, pcm), udpAddr(w.relayAt(ours, 0)))
		w.check(err)
		time.Sleep(20 * time.Millisecond)
	}
	decoder, loud, b := receiver.Known[0].Codec.NewDecoder(codec.NarrowRate), 0, make([]byte, 2000)
	defer time.AfterFunc(time.Second, func() { in.Close() }).Stop()
	for n, _, err := in.ReadFrom(b); err == nil; n, _, err = in.ReadFrom(b) {
		pcm, _ = decoder.Decode(pcm[:0], b[12:n])
		for _, sample := range pcm {
			if sample > 2000 && b[1]&0x7f == receiver.Known[0].Payload {
				loud++
			}
		}
	}
	if loud < 1000 {
		w.t.Errorf("%s hears only %d loud samples from %s", to.addr, loud, from.addr)
	}
}

// hearEachOther checks the audio in both directions.
func (w *world) hearEachOther() {
	w.t.Helper()
	w.plays(450, w.caller, w.caller.final().Body, w.one)
	w.plays(450, w.one, w.one.offered(), w.caller)
}

// connectTranscoded connects a G.729 caller to a gateway that rejects G.729 and then accepts PCMA.
func (w *world) connectTranscoded(between ...func()) {
	w.t.Helper()
	w.caller.speaks(codec.G729)
	w.caller.call("4420")
	settle()
	w.wantCodecs(w.one.offered(), "G729")
	w.one.says(488, false)
	settle()
	w.wantCodecs(w.one.offered(), "PCMA PCMU G722 opus GSM iLBC")
	w.one.says(180, false)
	settle()
	for _, f := range between {
		f()
	}
	w.one.says(200, true)
	settle()
	w.wantCodecs(w.caller.final().Body, "G729")
}

func TestTranscoding(t *testing.T) {
	bubble(t, "after a 488, and through node failovers", "10", func(t *testing.T, w *world) {
		w.connectTranscoded(w.failOver)
		w.hearEachOther()
		w.failOver()
		w.hearEachOther()
		w.caller.sendBye()
		w.over()
		if cdr := w.ledger.lastCDR(t); cdr.CallerCodec != "G729" || cdr.Codec != "PCMA" {
			t.Errorf("the CDR has the codecs %q and %q", cdr.CallerCodec, cdr.Codec)
		}
	})
	bubble(t, "at once if the gateway's codecs are known", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Codecs = "G729,PCMU" })
		w.caller.speaks(codec.Opus, codec.G722)
		w.one.speaks(codec.G729)
		w.connect()
		w.wantCodecs(w.one.offered(), "G729 PCMU")
		w.wantCodecs(w.caller.final().Body, "opus")
		w.hearEachOther()
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "not if a codec is shared", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Codecs = "PCMU,PCMA" })
		w.caller.speaks(codec.G729, codec.PCMA)
		w.connect()
		w.wantCodecs(w.one.offered(), "PCMA")
		w.bothWays(w.caller.final().Body, w.one.offered(), 0, 40000)
		w.caller.sendBye()
		w.over()
		if cdr := w.ledger.lastCDR(t); cdr.CallerCodec != "" || w.budget.Used() != 0 {
			t.Errorf("transcoded from %q at a cost of %v", cdr.CallerCodec, w.budget.Used())
		}
	})
	bubble(t, "for the callee's offer", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "", func(p *directory.Profile) { p.Codecs = "G729" })
		w.caller.speaks(codec.G729)
		w.caller.ackBody = w.caller.sdp
		w.caller.call("4420", func(s *sip.InviteSpec) { s.ContentType, s.Body = "", nil })
		settle()
		w.one.says(200, true)
		settle()
		ack, _ := w.one.last(sip.ACK)
		w.wantCodecs(w.caller.final().Body, "G729")
		w.wantCodecs(ack.Body, "PCMA")
		w.plays(450, w.one, ack.Body, w.caller)
		w.caller.sendBye()
		w.over()
	})
}

func TestTranscodingBudget(t *testing.T) {
	bubble(t, "the next route takes the call, or else it gets 503", "10", func(t *testing.T, w *world) {
		w.budget.Limit = 0
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Codecs = "G729" })
		w.caller.call("4420")
		settle()
		w.two.says(503, false)
		settle()
		w.caller.want(100, 503)
		w.over()
		cdr := w.ledger.lastCDR(t)
		if w.one.count(sip.INVITE) != 0 || cdr.Attempts[0].Skipped != "no CPU for transcoding" || !strings.Contains(cdr.Detail, "CPU budget") {
			t.Errorf("cdr: %+v", cdr)
		}
	})
}

func TestTranscodedOffers(t *testing.T) {
	bubble(t, "hold keeps the codecs, and a shared codec ends the transcoding", "10", func(t *testing.T, w *world) {
		w.connectTranscoded()
		res := w.reinvite(strings.Replace(w.caller.sdp, "sendrecv", "sendonly", 1), strings.Replace(w.one.sdp, "sendrecv", "recvonly", 1))
		w.wantCodecs(w.one.offered(), "PCMA")
		w.wantCodecs(res.Body, "G729")
		contains(t, string(w.one.offered())+string(res.Body), "a=recvonly")
		w.caller.speaks(codec.G729, codec.PCMA)
		w.wantCodecs(w.reinvite(w.caller.sdp, w.one.sdp).Body, "PCMA")
		if w.budget.Used() != 0 {
			t.Error("the call is still transcoded")
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "a fax tone changes the call to G.711", "10", func(t *testing.T, w *world) {
		w.connectTranscoded()
		w.plays(2100, w.one, w.one.offered(), w.caller)
		req, tx := w.caller.last(sip.INVITE)
		w.wantCodecs(req.Body, "PCMA PCMU")
		w.caller.speaks(codec.PCMA)
		res := req.Response(200, "")
		res.SetBody(sipbody.SDP, []byte(w.caller.sdp))
		w.caller.reply(tx, res)
		settle()
		w.failOver()
		w.bothWays(req.Body, w.one.offered(), 0, 40000)
		if w.budget.Used() != 0 || w.one.count(sip.INVITE) != 2 {
			t.Errorf("the call still costs %v, and the callee got %d INVITEs", w.budget.Used(), w.one.count(sip.INVITE))
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "T.38 passes", "10", func(t *testing.T, w *world) {
		w.connectTranscoded()
		contains(t, string(w.reinvite(faxSDP(callerAddr, "2"), faxSDP(gwOneAddr, "2")).Body), "udptl t38")
		w.wantCodecs(w.reinvite(w.caller.sdp, w.one.sdp).Body, "G729")
		w.hearEachOther()
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "the call moves to another address", "10", func(t *testing.T, w *world) {
		w.connectTranscoded()
		w.displace()
		var offers [2][]byte
		for i, p := range []*phone{w.caller, w.one} {
			req, tx := p.last(sip.INVITE)
			res := req.Response(200, "")
			res.SetBody(sipbody.SDP, []byte(p.sdp))
			p.reply(tx, res)
			offers[i] = req.Body
		}
		settle()
		if at := w.relayAt(offers[0], 0); at.Addr() == netip.MustParseAddrPort(nodeAddr).Addr() {
			t.Errorf("the caller is still told to send to %s", at)
		}
		w.plays(450, w.caller, offers[0], w.one)
		w.plays(450, w.one, offers[1], w.caller)
		w.endByOperator()
		w.over()
	})
}

func TestInbandGateway(t *testing.T) {
	bubble(t, "only the other side gets telephone events", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.DTMF = directory.DTMFInband })
		w.one.sdp = strings.NewReplacer(" 101\r\n", "\r\n", "a=rtpmap:101 telephone-event/8000\r\n", "").Replace(w.one.sdp)
		w.connect()
		contains(t, string(w.caller.final().Body), "telephone-event")
		w.failOver()
		if w.hearEachOther(); strings.Contains(string(w.one.offered()), "telephone-event") || w.budget.Calls() != 1 {
			t.Errorf("%d calls are decoded, and the gateway was offered:\n%s", w.budget.Calls(), w.one.offered())
		}
		w.caller.sendBye()
		w.over()
	})
}

func TestTranscodingIsNotForced(t *testing.T) {
	bubble(t, "by an offer in a response", "10", func(t *testing.T, w *world) {
		w.budget.Limit = 0
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.NoTranscoding = true })
		w.connect()
		w.caller.speaks(codec.Opus)
		w.one.speaks(codec.Opus)
		w.caller.ackBody = w.caller.sdp
		w.wantCodecs(w.reinvite("", w.one.sdp).Body, "opus")
		if w.budget.Used() != 0 {
			t.Errorf("the call costs %v", w.budget.Used())
		}
		w.caller.sendBye()
		w.over()
	})
}

func TestBudgetIsReleased(t *testing.T) {
	bubble(t, "if the media of the next route bypasses the relay", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Codecs = "G729" })
		w.ledger.must(t, &fsm.Put{Record: &directory.RoutingGateway{
			ID: "gw2", Account: "v1", Priority: 100, Prefixes: []string{"44"}, Addrs: []core.Addr{fsmAddr(netipAddr(gwTwoAddr))}, Media: directory.MediaOff,
		}})
		w.caller.call("4420")
		settle()
		w.one.says(503, false)
		settle()
		w.two.says(200, true)
		settle()
		if w.budget.Used() != 0 {
			t.Errorf("the call costs %v", w.budget.Used())
		}
		w.caller.sendBye()
		w.over()
	})
}

func TestEarlyUpdateOfTranscodedCall(t *testing.T) {
	bubble(t, "the callee keeps its codec", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Codecs = "PCMA" })
		w.caller.speaks(codec.G729)
		w.caller.call("4420")
		settle()
		w.one.says(183, true, reliably("1"))
		settle()
		req, _ := w.one.last(sip.INVITE)
		state := req.Invite("callee")
		d, err := state.Dialog(w.one.Contact("callee", sip.UDP))
		w.check(err)
		w.one.dialog, w.one.sdp = d, sdpAt(gwOneAddr, 40002, 2)
		w.one.asks(sip.UPDATE, w.one.sdp)
		settle()
		if got := w.one.answers(); len(got) != 1 || got[0].Status != 200 {
			t.Errorf("the UPDATE is answered with %+v", got)
		}
		w.one.says(200, false)
		settle()
		w.plays(450, w.caller, w.caller.final().Body, w.one)
		w.caller.sendBye()
		w.over()
	})
}

func TestHoldMusicRespectsTheBudget(t *testing.T) {
	bubble(t, "no music in an expensive codec", "10", func(t *testing.T, w *world) {
		w.budget.Limit = -2 // not even an idle node has free CPU time
		w.ledger.profile(t, "", func(p *directory.Profile) { p.HoldMusic = "hold-music" })
		w.caller.speaks(codec.Opus)
		w.one.speaks(codec.Opus)
		w.connect()
		w.reinvite(strings.Replace(w.caller.sdp, "sendrecv", "sendonly", 1), strings.Replace(w.one.sdp, "sendrecv", "recvonly", 1))
		if time.Sleep(3 * time.Second); w.budget.Used() != 0 {
			t.Errorf("the call costs %v", w.budget.Used())
		}
		w.caller.sendBye()
		w.over()
	})
}

// The parties have no codec in common, so the new owner must know the codecs from before the fax.
func TestTranscodingResumesAfterAFaxAndATakeover(t *testing.T) {
	for _, cell := range []string{
		"direct g722 a-faxes takeover", "direct a-changes-alone b-faxes displaced", "callback g722 b-faxes displaced", "menu g722 a-faxes takeover",
	} {
		t.Run(cell, func(t *testing.T) { inCell(t, cell, (*matrixCall).run) })
	}
}
