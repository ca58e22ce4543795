package call

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/fsm/members"
	"tandem/fsm/schema"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// configure changes settings, each written as "name=value", of the mapping gateway "in" or of a routing gateway. Any
// other ID names a header rule, which is created or replaced.
func (w *world) configure(id string, settings ...string) {
	w.t.Helper()
	var r core.Record = &headers.Rule{ID: id}
	w.ledger.mu.Lock()
	if g, ok := w.ledger.state.Directory.MappingGateway(id); ok {
		r = &g
	} else if g, ok := w.ledger.state.Directory.RoutingGateway(id); ok {
		r = &g
	}
	w.ledger.mu.Unlock()
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		w.check(schema.Of(r).Named(name).Parse(value))
	}
	w.ledger.must(w.t, &fsm.Put{Record: r})
}

func headersOf(lines ...string) (list sip.Headers) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		list.Add(name, value)
	}
	return list
}

func sending(lines ...string) func(*sip.InviteSpec) {
	return func(s *sip.InviteSpec) { s.Pass = append(s.Pass, headersOf(lines...)...) }
}

func saying(lines ...string) func(*sip.Response) {
	return func(res *sip.Response) { res.Headers = append(res.Headers, headersOf(lines...)...) }
}

// randomID matches the tags, Call-IDs and Contact users that the switch generates. They can contain any short word.
var randomID = regexp.MustCompile(`\b[a-z2-7]{40}\b`)

// expect fails the test unless text contains each part. A part that starts with "!" must be missing instead. Random
// identifiers in text are ignored.
func expect(t *testing.T, text string, parts ...string) {
	t.Helper()
	text = randomID.ReplaceAllString(text, "ID")
	for _, part := range parts {
		if part, missing := strings.CutPrefix(part, "!"); strings.Contains(text, part) == missing {
			t.Errorf("%q: present is %v in:\n%s", part, missing, text)
		}
	}
}

// text returns the newest request with the given method that the phone has received.
func (p *phone) text(m sip.Method) string {
	p.t.Helper()
	req, _ := p.last(m)
	return req.Text("")
}

// requestWith sends a request in the phone's dialog.
func (p *phone) requestWith(m sip.Method, parts []sip.Part, body string, lines ...string) {
	p.t.Helper()
	p.mu.Lock()
	req := p.dialog.Request(m)
	p.mu.Unlock()
	if req.Headers, req.Parts = append(req.Headers, headersOf(lines...)...), parts; body != "" {
		req.SetBody(sipbody.SDP, []byte(body))
	}
	if _, err := p.Endpoint.Request(req, sip.Options{}, func(*sip.Response, error) {}); err != nil {
		p.t.Fatal(err)
	}
	settle()
}

const analytics = `SIP;cause=603;text="v=analytics1;url=https://example.com;id=12345";location=LN`

func blocked(res *sip.Response) {
	res.Reason = "Network Blocked"
	res.Headers.Add("Reason", analytics)
}

// TestFailureIsRepeated checks that the phrase and the Reason of a gateway's failure response reach the caller.
func TestFailureIsRepeated(t *testing.T) {
	fail := func(w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
		w.one.says(603, false, blocked)
		settle()
	}
	unchanged := func(t *testing.T, w *world) {
		if res := w.caller.final(); res.Reason != "Network Blocked" || !slices.Equal(res.Headers.All("Reason"), []string{analytics}) {
			t.Errorf("the caller got %d %s with %v", res.Status, res.Reason, res.Headers)
		}
	}
	bubble(t, "a 608 keeps its redress address", "10", func(t *testing.T, w *world) {
		const card = "<https://redress.example/card.jws>;purpose=jwscard"
		w.caller.call("4420")
		settle()
		w.one.says(608, false, func(res *sip.Response) {
			res.Headers.Add("Call-Info", card)
			res.Headers.Add("Call-Info", "<https://carrier.example>;purpose=info")
		})
		settle()
		if got := w.caller.final().Headers.All("Call-Info"); !slices.Equal(got, []string{card}) {
			t.Errorf("the caller got the Call-Info %q", got)
		}
		w.over()
	})
	bubble(t, "unchanged", "10", func(t *testing.T, w *world) {
		fail(w)
		unchanged(t, w)
		w.over()
	})
	bubble(t, "by the next owner", "10", func(t *testing.T, w *world) {
		w.lose(func(_, _ netAddrPort, raw []byte) bool {
			return hasPrefix(raw, "SIP/2.0 603") && strings.Contains(string(raw), "tag=caller")
		})
		fail(w)
		w.node.stop()
		w.lose(nil)
		w.start()
		t.Cleanup(w.node.stop)
		next := w.ledger.incarnation() + 1
		w.ledger.must(t, &members.NodeUp{Node: "n1", Incarnation: next, Level: fsm.Level})
		for _, o := range w.ledger.state.Calls.Orphans("n1", next) {
			w.node.control.Orphan(o, logTime())
		}
		settle()
		unchanged(t, w)
	})
	bubble(t, "not after a cause mapping", "10", func(t *testing.T, w *world) {
		w.configure("in", "causes=603=480;20")
		fail(w)
		expect(t, w.caller.final().Text(), "480 Temporarily Unavailable", "cause=20", "!analytics", "!Blocked")
	})
}

// TestPassLists follows a header through every kind of message.
func TestPassLists(t *testing.T) {
	never := []string{
		"Authorization: secret", "Proxy-Authorization: secret", "Path: <sip:secret>", "P-Visited-Network-ID: secret", "User-Agent: secret",
		"History-Info: <sip:1@secret>", "Warning: 399 secret \"x\"", "Service-Route: <sip:secret>", "X-Internal-Cost: secret",
	}
	setUp := func(w *world) {
		w.configure("in", "pass_headers=*")
		w.configure("gw1", "pass_headers=*", "block_headers=X-Internal-*", "add_header=X-Token: one, two")
		w.configure("gw2", "add_header=X-Token: other")
		w.caller.call("4420", sending("X-A: 1", "x-a: 2", "X-Token: forged", "Attestation-Info: forged"), sending(never...))
		settle()
		expect(w.t, w.one.text(sip.INVITE), "X-A: 1\r\nx-a: 2", "X-Token: one, two", "!forged", "!secret")
		w.one.says(180, false, saying("X-B: ringing", "Server: carrier", "X-Internal-Cost: carrier"))
		settle()
		expect(w.t, w.caller.gotten[1].Text(), "X-B: ringing", "!carrier", "!X-Token")
	}
	bubble(t, "answered", "10", func(t *testing.T, w *world) {
		setUp(w)
		w.one.says(200, true, saying("X-B: answer"))
		settle()
		expect(t, w.caller.final().Text(), "X-B: answer")
		expect(t, w.one.text(sip.ACK), "X-Token: one")
		w.caller.requestWith(sip.INFO, nil, "", "X-A: info")
		expect(t, w.one.text(sip.INFO), "X-A: info", "X-Token: one")
		w.restart(time.Second)
		w.caller.requestWith(sip.BYE, nil, "", append(never, "X-A: bye")...)
		expect(t, w.one.text(sip.BYE), "X-A: bye", "X-Token: one", "!secret")
		w.over()
	})
	bubble(t, "cancelled", "10", func(t *testing.T, w *world) {
		setUp(w)
		var cancel string
		w.lose(func(_, to netAddrPort, raw []byte) bool {
			if to.String() == gwOneAddr && hasPrefix(raw, "CANCEL") {
				cancel = string(raw)
			}
			return false
		})
		w.caller.tx.Cancel(headersOf("X-A: cancel", "Reason: Q.850;cause=31", "Path: <sip:secret>")...)
		settle()
		expect(t, cancel, "X-A: cancel", "cause=31", "X-Token: one", "!secret")
		w.over()
	})
	bubble(t, "the next route has its own list", "10", func(t *testing.T, w *world) {
		setUp(w)
		w.one.says(503, false)
		settle()
		expect(t, w.two.text(sip.INVITE), "X-Token: other", "!X-A", "!one, two")
		w.two.says(486, false, saying("X-B: busy"))
		settle()
		expect(t, w.caller.final().Text(), "X-B: busy")
		w.over()
	})
	bubble(t, "more than fits", "10", func(t *testing.T, w *world) {
		w.configure("gw1", "pass_headers=*")
		var many []string
		for i := range 100 {
			many = append(many, fmt.Sprintf("X-%d: %s", i, strings.Repeat("x", 200)))
		}
		w.caller.call("4420", sending(many...), sending("Subject: last"))
		settle()
		if expect(t, w.one.text(sip.INVITE), "Subject: last", "X-0:", "!X-99:"); w.stat(NotCarried) == 0 {
			t.Error("the dropped headers are not counted")
		}
	})
}

// TestTrustedItems checks what crosses without a pass list.
func TestTrustedItems(t *testing.T) {
	legal := []string{"Attestation-Info: A", "Origination-Id: 1", "Resource-Priority: ets.0", "Call-Info: <https://a.example/logo>;purpose=icon"}
	for name, tc := range map[string]struct {
		in, out, sent, want []string
	}{
		"trusted":   {[]string{"trusted=true"}, []string{"trusted=true"}, nil, append([]string{"4930123;cpc=payphone@", "!isub", "!answer-after"}, legal...)},
		"untrusted": {[]string{"trusted=true"}, nil, nil, []string{"!Attestation", "!Resource-Priority", "!Call-Info", "!cpc"}},
		"listed":    {nil, []string{"pass_params=*"}, nil, []string{"INVITE sip:4420;isub=7@", "!maddr", "!cic", "!cpc"}},
		"withheld": {[]string{"trusted=true"}, []string{"pass_headers=*", "pass_params=*"}, []string{"Privacy: id"},
			[]string{"Attestation-Info", "!Call-Info", "!4930123", "!isub"}},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.configure("in", tc.in...)
			w.configure("gw1", tc.out...)
			w.caller.call("4420", sending(legal...), sending(tc.sent...), sending("Call-Info: <sip:a>;purpose=icon;answer-after=0"), func(s *sip.InviteSpec) {
				s.From, s.URI = "<sip:4930123;cpc=payphone@10.1.0.1>", "sip:4420;isub=7;cic=+1234@10.0.0.1;maddr=10.9.9.9"
			})
			settle()
			expect(t, w.one.text(sip.INVITE), tc.want...)
		})
	}
}

func TestTrunkGroup(t *testing.T) {
	bubble(t, "in both places", "10", func(t *testing.T, w *world) {
		w.configure("gw1", "trunk_group=tg-1", "trunk_context=+44", "trunk_group_in=both", "user_phone=true", "e164_plus=true")
		w.connect()
		expect(t, w.one.text(sip.INVITE), "INVITE sip:4420;tgrp=tg-1;trunk-context=+44@10.2.0.1:5060;user=phone ", ";tgrp=tg-1;trunk-context=+44@10.0.0.1")
		w.one.sendBye()
		w.over()
	})
}

func TestHeaderRules(t *testing.T) {
	bubble(t, "incoming rules decide the route, and the dialog keeps its addresses", "10", func(t *testing.T, w *world) {
		w.configure("callee", "direction=incoming", "action=set", "header=Request-URI", "part=user", "value={header.X-Dialled}")
		w.configure("caller", "direction=incoming", "action=replace", "header=From", "part=user", "match=^49(.*)", "value=33{1}")
		w.configure("agent", "direction=incoming", "action=store", "header=X-Agent", "store_as=agent", "messages=responses", "statuses=2xx")
		w.configure("why", "direction=incoming", "action=store", "header=Reason", "part=header-param", "param=cause", "store_as=why", "messages=requests", "methods=BYE")
		w.configure("in", "header_rules=callee,caller,why")
		w.configure("gw1", "header_rules=agent")
		w.caller.call("pilot", sending("X-Dialled: 4477"))
		settle()
		expect(t, w.one.text(sip.INVITE), "INVITE sip:4477@", "From: <sip:3330123@")
		w.one.says(200, true, saying("X-Agent: 12"))
		settle()
		expect(t, w.caller.final().Text(), "From: <sip:4930123@")
		w.restart(time.Second)
		w.caller.requestWith(sip.BYE, nil, "", "Reason: Q.850;cause=16")
		w.over()
		if cdr := w.ledger.lastCDR(t); cdr.Stored != "agent=12\nwhy=16" || cdr.Callee != "4477" {
			t.Errorf("CDR: %+v", cdr)
		}
	})
	bubble(t, "reject", "10", func(t *testing.T, w *world) {
		w.configure("needs", "direction=incoming", "action=reject", "when={header.X-Account}", "when_not=true", "status=484")
		w.configure("skip", "direction=outgoing", "action=reject", "when={callee}", "when_matches=^44")
		w.configure("in", "header_rules=needs")
		w.configure("gw1", "header_rules=skip")
		w.caller.call("4420")
		settle()
		w.caller.want(484)
		w.caller.call("4420", sending("X-Account: 1"))
		settle()
		w.two.says(486, false)
		w.over()
		if cdr := w.ledger.lastCDR(t); w.one.count(sip.INVITE) != 0 || cdr.Attempts[0].Skipped != "rejected by header rule skip" || w.stat(RulesRejected) != 2 {
			t.Errorf("CDR: %+v", cdr)
		}
	})
	bubble(t, "a rule cannot move the call to another mapping gateway", "10", func(t *testing.T, w *world) {
		other, _ := w.ledger.state.Directory.MappingGateway("in")
		other.ID, other.TechPrefix = "other", "7001"
		w.ledger.must(t, &fsm.Put{Record: &other})
		w.configure("callee", "direction=incoming", "action=set", "header=Request-URI", "part=user", "value={header.X-Dialled}")
		w.configure("needs", "direction=incoming", "action=reject", "when={header.X-Account}", "when_not=true")
		w.configure("in", "header_rules=callee")
		w.configure("other", "header_rules=needs")
		w.caller.call("pilot", sending("X-Dialled: 70014420"))
		settle()
		w.caller.want(403)
	})
	bubble(t, "no withheld number for an untrusted gateway", "10", func(t *testing.T, w *world) {
		w.configure("who", "direction=outgoing", "action=set", "header=X-Who", "value={caller}", "messages=all")
		w.configure("gw1", "header_rules=who")
		w.caller.call("4420", sending("Privacy: id"))
		settle()
		w.one.says(200, true)
		settle()
		w.restart(time.Second)
		w.caller.sendBye()
		settle()
		expect(t, w.one.text(sip.INVITE)+w.one.text(sip.BYE), "!4930123")
	})
}

// TestSameBytesAfterTakeover edits every rule while the node is down.
func TestSameBytesAfterTakeover(t *testing.T) {
	configure := func(w *world, version string) {
		w.configure("keep", "direction=incoming", "action=store", "header=X-Ticket", "store_as=ticket", "value={value}"+version)
		w.configure("name", "direction=incoming", "action=set", "header=From", "part=display", "value="+version)
		w.configure("user", "direction=outgoing", "action=set", "header=From", "part=user", "value=trunk"+version)
		w.configure("tag", "direction=outgoing", "action=add", "header=X-Tag", "value={stored.ticket} {account} "+version, "messages=all")
		w.configure("in", "header_rules=keep,name,tag", "pass_headers=X-Agent", "isup=pass", "trusted=true")
		w.configure("gw1", "header_rules=user,tag", "pass_headers=X-*", "isup=pass", "trusted=true", "from_domain="+version+".example")
	}
	// resent loses the messages that start with the given text, and returns the first of them after a takeover.
	resent := func(w *world, to, start string, cause func()) string {
		var sent []string
		w.lose(func(_, dest netAddrPort, raw []byte) bool {
			lost := dest.String() == to && hasPrefix(raw, start)
			if lost {
				sent = append(sent, string(raw))
			}
			return lost
		})
		cause()
		settle()
		configure(w, "v2")
		w.restart(100 * time.Millisecond)
		w.lose(nil)
		lines := func(text string) []string { return slices.Sorted(strings.SplitSeq(text, "\r\n")) }
		if len(sent) != 2 || sent[0] != sent[1] && (start == "INVITE" || !slices.Equal(lines(sent[0]), lines(sent[1]))) {
			w.t.Fatalf("sent:\n%s", strings.Join(sent, "\n----\n"))
		}
		return sent[1]
	}
	call := func(w *world) { w.caller.call("4420", sending("X-Ticket: 4711"), withParts(w, isup, iam)) }
	bubble(t, "INVITE", "10", func(t *testing.T, w *world) {
		configure(w, "v1")
		expect(t, resent(w, gwOneAddr, "INVITE", func() { call(w) }), `From: "v1" <sip:trunkv1@v1.example>`, "X-Tag: 4711v1 c1 v1", "X-Ticket: 4711", iam)
	})
	bubble(t, "200", "10", func(t *testing.T, w *world) {
		configure(w, "v1")
		call(w)
		settle()
		expect(t, resent(w, callerAddr, "SIP/2.0 200", func() {
			w.one.says(200, true, saying("X-Agent: 12"), func(res *sip.Response) { res.Parts = isupPart("\x09\x00") })
		}), "X-Agent: 12", "X-Tag: 4711v1 c1 v1", "\x09\x00")
	})
}
