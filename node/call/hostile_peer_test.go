package call

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/media"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// fork sends a 200 with the given To-tag and Contact, bypassing the INVITE's server transaction.
func (w *world) fork(from *phone, tag, contact string) { w.final(from, tag, contact, "") }

// answers is like fork, but the 200 has an SDP.
func (w *world) answers(from *phone, tag, contact string) {
	w.final(from, tag, contact+"Content-Type: application/sdp\r\n", from.sdp)
}

func (w *world) final(from *phone, tag, headers, body string) {
	w.t.Helper()
	req, _ := from.last(sip.INVITE)
	raw := fmt.Sprintf("SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP %s;branch=%s\r\nFrom: %s\r\nTo: %s;tag=%s\r\nCall-ID: %s\r\nCSeq: %d INVITE\r\n%sContent-Length: %d\r\n\r\n%s",
		nodeAddr, req.Branch, req.From, req.To, tag, req.CallID, req.CSeq, headers, len(body), body)
	w.net.mu.Lock()
	conn := w.net.conns[from.addr]
	w.net.mu.Unlock()
	if _, err := conn.WriteTo([]byte(raw), net.UDPAddrFromAddrPort(netip.MustParseAddrPort(nodeAddr))); err != nil {
		w.t.Error(err)
	}
}

// sent counts the messages that the node has sent to an address.
func (w *world) sent(to string) (n int) {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	for _, line := range w.net.lines {
		if strings.Contains(line, ">"+to+" ") {
			n++
		}
	}
	return n
}

// A gateway sends a thousand 200s from different forks, with a Contact of its choice. The number of requests that we
// send to that Contact must be limited.
func TestAnswersWithoutEnd(t *testing.T) {
	const victim = "198.51.100.9"
	for _, ended := range []bool{false, true} {
		bubble(t, fmt.Sprintf("call ended: %t", ended), "10", func(t *testing.T, w *world) {
			w.connect()
			if ended {
				w.caller.sendBye()
				pause(40 * time.Second)
			}
			for i := range 3000 {
				w.fork(w.one, fmt.Sprint("f", i), "Contact: <sip:x@"+victim+":5060>\r\n")
			}
			pause(31 * time.Second)
			bound := 12 * maxSurplus
			if ended {
				bound = 12 * maxUnmatched
			}
			if n := w.sent(victim); n == 0 || n > bound {
				t.Errorf("%d messages to the address, want some, at most %d", n, bound)
			}
			w.caller.hangUp()
			pause(time.Minute)
			w.over()
		})
	}
}

// A 200 means that the callee has picked up and its carrier has begun to charge. If the Contact is unusable, the
// requests of the call go to the source address of the 200.
func TestAnswerWithoutContact(t *testing.T) {
	for name, contact := range map[string]string{
		"none":                   "",
		"empty":                  "Contact:\r\n",
		"a space in its user":    "Contact: <sip:gw 7@" + gwOneAddr + ">\r\n",
		"nowhere that one goes":  "Contact: <sip:x@127.0.0.1:7946>\r\n",
		"a private one, not his": "Contact: <sip:x@10.9.9.9:5060>\r\n",
	} {
		own := func(cfg *Config) { fakeOf(cfg).reaches = func(string, bool, netip.Addr) bool { return false } }
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.caller.call("4420")
			settle()
			w.answers(w.one, "callee", contact)
			settle()
			w.caller.want(100, 200)
			w.caller.hangUp()
			settle()
			if acks, byes := w.one.count(sip.ACK), w.one.count(sip.BYE); acks != 1 || byes != 1 || w.two.count(sip.INVITE) != 0 {
				t.Errorf("%d ACK and %d BYE to who answered, want one each, and nobody else called", acks, byes)
			}
			w.over()
		}, own)
	}
}

// A call is not charged if its route set is too long to be stored, or if its answer has no media.
func TestAnswersThatCannotBeServed(t *testing.T) {
	bubble(t, "a route of 6 kB", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		route := "Record-Route: <sip:" + strings.Repeat("r", 6000) + "@10.9.9.9;lr>\r\n"
		w.fork(w.one, "callee", "Contact: <sip:x@10.9.9.9:5060>\r\n"+route)
		settle()
		w.caller.want(100, 502)
		w.over()
	})
	bubble(t, "no sdp at all", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(200, false)
		settle()
		w.caller.want(100, 488)
		if w.one.count(sip.ACK) != 1 || w.one.count(sip.BYE) != 1 {
			t.Errorf("%d ACK and %d BYE to who answered, want one each", w.one.count(sip.ACK), w.one.count(sip.BYE))
		}
		w.over()
	})
}

// If both parties keep changing their media, at most one commit per second is made, and the last change is committed.
func TestUpdatesWithoutEnd(t *testing.T) {
	bubble(t, "100 re-INVITEs in 2 s", "1000", func(t *testing.T, w *world) {
		w.connect()
		w.one.invite = func(req *sip.Request, tx *sip.ServerTx) {
			res := w.one.state(req).response(200)
			res.SetBody(sipbody.SDP, []byte(w.one.sdp))
			w.one.reply(tx, res)
		}
		before := w.commits(core.KindExtendCall)
		for i := range 100 {
			w.caller.asks(sip.INVITE, sdpAt(callerAddr, 40000+2*i, 2+i))
			pause(20 * time.Millisecond)
		}
		if n := len(w.caller.answers()); n != 100 {
			t.Errorf("%d re-INVITEs were answered", n)
		}
		pause(2 * time.Second)
		if n := w.commits(core.KindExtendCall) - before; n < 2 || n > 4 {
			t.Errorf("%d commits", n)
		}
		var state media.State
		w.check(state.UnmarshalBinary(w.ledger.live()[0].Media))
		if got := state.Remote[media.A].RTP.Port(); got != 40198 {
			t.Errorf("the record has port %d, not the last one", got)
		}
		w.caller.sendBye()
		w.over()
	})
}

func (w *world) commits(kind core.Kind) (n int) {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for _, k := range w.ledger.bodies {
		if k == kind {
			n++
		}
	}
	return n
}

// A request that we could not send says nothing about the other leg, so the call continues.
func TestRequestThatCannotBeSent(t *testing.T) {
	bubble(t, "INFO too large", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INFO, strings.Repeat("x", 32<<10))
		settle()
		w.one.asks(sip.INFO, "")
		settle()
		if len(w.one.answers()) != 1 || w.one.count(sip.BYE) != 0 {
			t.Errorf("answers %v, BYEs %d", w.one.answers(), w.one.count(sip.BYE))
		}
		w.caller.sendBye()
		w.over()
	})
	for err, want := range map[error]int{sip.ErrTimeout: 408, sip.ErrTransport: 503, sip.ErrBusy: 503, sip.ErrMessage: 503} {
		if got := (&reply{err: fmt.Errorf("%w: why", err)}).status(); got != want {
			t.Errorf("%v counts as %d", err, got)
		}
	}
}

// RTP source validation also applies to callers whose INVITE has no offer.
func TestLateOfferKeepsTheSourceRule(t *testing.T) {
	bubble(t, "strict", "10", func(t *testing.T, w *world) {
		prefix, err := core.ParsePrefix("10.1.0.0/16")
		w.check(err)
		w.ledger.must(t, &fsm.Put{Record: &directory.MappingGateway{
			ID: "in", Account: "c1", Addrs: []core.Prefix{prefix}, Source: directory.SourceStrict,
		}})
		w.caller.ackBody = w.caller.sdp
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Body = nil })
		settle()
		w.one.says(200, true)
		settle()
		w.caller.asks(sip.INVITE, sdpAt(callerAddr, 40002, 2))
		settle()
		w.one.says(200, true)
		settle()
		pause(2 * time.Second)
		var state media.State
		w.check(state.UnmarshalBinary(w.ledger.live()[0].Media))
		if got := state.Remote[media.A].Source; got != media.SourceStrict {
			t.Errorf("source rule %v", got)
		}
		w.caller.sendBye()
		w.over()
	})
}

// A call that this node owns but cannot serve is ended, because no other node would ever release its money.
func TestUnservableCallIsReaped(t *testing.T) {
	bubble(t, "record is unreadable", "10", func(t *testing.T, w *world) {
		w.connect()
		pause(10 * time.Second)
		w.node.stop()
		w.ledger.must(t, &members.NodeUp{Node: "n1", Incarnation: 2, Level: fsm.Level})
		w.start()
		for _, rec := range w.ledger.live() {
			rec.Invite = rec.Invite[:20]
			w.node.control.Adopt(rec, logTime())
		}
		settle()
		cdr := w.ledger.lastCDR(t)
		if cdr.Reason != core.EndReaped || !cdr.Estimated {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
}

// When an account is nearly out of money, its calls do not all request more talk time whenever one call releases money.
func TestPoorCallsAskSeldom(t *testing.T) {
	const calls, ends = 300, 100
	bubble(t, "300 calls, a few ending early", "90", func(t *testing.T, w *world) {
		w.ledger.must(t, &core.SetParameter{Name: "CALL_LIVENESS_CHECK", Value: core.None}) // these phones know one dialog each
		w.one.invite = func(req *sip.Request, tx *sip.ServerTx) {
			res := w.one.state(req).response(200)
			res.SetBody(sipbody.SDP, []byte(w.one.sdp))
			w.one.reply(tx, res)
		}
		var dialogs []sip.Dialog
		for range calls {
			w.caller.call("4420")
			settle()
			dialogs = append(dialogs, w.caller.dialog)
		}
		pause(time.Second)
		before := w.commits(core.KindExtendCall)
		for i := range ends {
			_, err := w.caller.Endpoint.Request(dialogs[calls-1-i].Request(sip.BYE), sip.Options{}, nil)
			w.check(err)
			pause(30 * time.Millisecond)
		}
		if n := w.commits(core.KindExtendCall) - before; n > 5*calls {
			t.Errorf("%d commits in 3 s for %d calls of which %d ended", n, calls, ends)
		}
		pause(20 * time.Minute)
		if left := w.ledger.account(t, "c1").Balance.Funds; left != 0 {
			t.Errorf("%s is left", left)
		}
		w.over()
	})
}

// An ACK for an unknown dialog gets no response, because an ACK has no transaction. One example is the ACK for a
// rejection that the endpoint sent.
func TestUnmatchedAck(t *testing.T) {
	bubble(t, "to a tag that is not ours", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.URI = "http:4420" })
		settle()
		w.caller.want(416)
		for _, tag := range []string{"x", w.node.control.names.ToTag(core.CallID{1})} {
			w.caller.send(&sip.Request{
				Method: sip.ACK, URI: "sip:x@" + nodeAddr, From: "<sip:1@x>;tag=1", To: "<sip:2@x>;tag=" + tag,
				CallID: "nobody", CSeq: 1, MaxForwards: 70, Dest: sip.Peer{Addr: netip.MustParseAddrPort(nodeAddr)},
			})
		}
		settle()
		w.caller.call("4420")
		settle()
		w.one.says(486, false)
		settle()
		w.caller.want(416, 100, 486)
		w.over()
	})
}

// TestLongOffers checks that offers of up to 10 kB, as browsers send them, are accepted. Unrealistically long offers
// are rejected, because the whole offer must be replicated for node failover.
func TestLongOffers(t *testing.T) {
	for size, want := range map[int]int{12 << 10: 200, 20 << 10: 413} {
		bubble(t, fmt.Sprint(size), "10", func(t *testing.T, w *world) {
			for len(w.caller.sdp) < size {
				w.caller.sdp += "a=x-carrier:" + strings.Repeat("z", 60) + "\r\n"
			}
			w.caller.call("4420")
			settle()
			if want == 200 {
				w.one.says(200, true)
				settle()
			}
			if got := w.caller.final().Status; got != want {
				t.Errorf("%d bytes got %d", size, got)
			}
			if want == 200 {
				w.caller.sendBye()
			}
			w.over()
		})
	}
}

// TestPrackWithoutDialog checks that a PRACK for an unknown dialog is treated like any other request for one.
func TestPrackWithoutDialog(t *testing.T) {
	bubble(t, "481", "10", func(t *testing.T, w *world) {
		status := 0
		_, err := w.caller.Endpoint.Request(&sip.Request{
			Method: sip.PRACK, URI: "sip:x@" + nodeAddr, From: "<sip:a@" + callerAddr + ">;tag=a", FromTag: "a", To: "<sip:x@" + nodeAddr + ">",
			CallID: "none", CSeq: 2, MaxForwards: 70, Dest: sip.Peer{Addr: netip.MustParseAddrPort(nodeAddr)},
		}, sip.Options{}, func(res *sip.Response, _ error) { status = res.Status })
		w.check(err)
		settle()
		if status != 481 {
			t.Errorf("got %d", status)
		}
	})
}

// TestAnswerOfEndedDialog checks that a 2xx does not answer the call if either side has ended its dialog with a BYE.
func TestAnswerOfEndedDialog(t *testing.T) {
	for name, end := range map[string]func(*world, *sip.Request){
		"by the callee": func(w *world, req *sip.Request) {
			state := req.Invite("callee")
			var err error
			w.one.dialog, err = state.Dialog(w.one.Contact("callee", sip.UDP))
			w.check(err)
			w.one.sendBye()
		},
		"by us, for a 2xx of another transaction": func(w *world, req *sip.Request) {
			res := w.one.state(req).response(200)
			res.Source = sip.Peer{Addr: w.one.addr}
			w.node.control.listener(netipAddr(nodeAddr).Addr()).UnmatchedResponse(res)
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.caller.call("4420")
			settle()
			w.one.says(180, false)
			settle()
			req, _ := w.one.last(sip.INVITE)
			end(w, req)
			settle()
			w.one.says(200, true)
			settle()
			w.caller.want(100, 180)
			w.two.says(486, false)
			w.over()
		})
	}
}
