package call

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/sip"
)

// sendRaw sends an INVITE from the caller's address with exactly the given header lines. The first line may be the
// request line.
func (w *world) sendRaw(lines ...string) {
	w.t.Helper()
	body, start := w.caller.sdp, "INVITE sip:4420@"+nodeAddr+" SIP/2.0"
	if strings.HasPrefix(lines[0], "INVITE ") {
		start, lines = lines[0], lines[1:]
	}
	raw := start + "\r\nVia: SIP/2.0/UDP " + callerAddr + ";branch=z9hG4bKraw\r\n" +
		"Max-Forwards: 70\r\nTo: <sip:4420@" + nodeAddr + ">\r\nCall-ID: raw\r\nCSeq: 1 INVITE\r\n" +
		"Contact: <sip:caller@" + callerAddr + ">\r\n" + strings.Join(lines, "\r\n") +
		fmt.Sprintf("\r\nContent-Type: application/sdp\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	w.net.mu.Lock()
	conn := w.net.conns[w.caller.addr]
	w.net.mu.Unlock()
	if _, err := conn.WriteTo([]byte(raw), net.UDPAddrFromAddrPort(netip.MustParseAddrPort(nodeAddr))); err != nil {
		w.t.Fatal(err)
	}
	settle()
}

// wire is the INVITE that the first gateway got, as text.
func (w *world) wire() string {
	w.t.Helper()
	req, _ := w.one.last(sip.INVITE)
	var b strings.Builder
	fmt.Fprintf(&b, "%s\nFrom: %s\nTo: %s\n", req.URI, req.From, req.To)
	for _, h := range req.Headers {
		fmt.Fprintf(&b, "%s: %s\n", h.Name, h.Value)
	}
	b.Write(req.Body)
	return b.String()
}

const fromCaller = "From: <sip:4930123@10.1.0.1>;tag=f"

// TestNothingLeaks checks that the caller's identifying headers do not reach the callee, in any spelling or folding.
func TestNothingLeaks(t *testing.T) {
	const secret = "secret"
	lines := []string{
		"P-Asserted-Identity: <sip:secret@10.1.0.1>", "p-asserted-identity: <sip:secret@10.1.0.1>",
		"P-ASSERTED-IDENTITY:<sip:secret@10.1.0.1>", "P-Asserted-Identity : <sip:secret@10.1.0.1>",
		"P-Asserted-Identity:\r\n <sip:secret@10.1.0.1>", "P-Asserted-Identity: <sip:1@x>\r\nP-Asserted-Identity: <sip:secret@x>",
		"P-Asserted-Identity: <sip:1@x>, <tel:secret>", "P-Asserted-Identity: \"secret\" <sip:1@x>",
		"P-asserted-Identity:\t<sip:secret@10.1.0.1>", "P-Preferred-Identity: <sip:secret@10.1.0.1>",
		"p-preferred-identity:\r\n\t<sip:secret@10.1.0.1>", "Remote-Party-ID: \"secret\" <sip:secret@10.1.0.1>;privacy=full",
		"REMOTE-PARTY-ID:\r\n  <sip:secret@x>", "Diversion: <sip:secret@10.1.0.1>;reason=unconditional", "diversion:\r\n <sip:secret@x>",
		"History-Info: <sip:secret@10.1.0.1>;index=1", "history-info: <sip:x@y>;index=1,\r\n <sip:secret@z>;index=1.1",
		"Contact: <sip:secret@10.1.0.1>", "m: <sip:secret@10.1.0.1>",
		"Record-Route: <sip:secret.example;lr>", "record-route:\r\n <sip:secret.example;lr>",
		"User-Agent: secret", "Server: secret", "Organization: secret", "o: secret", "Call-Info: <http://secret/>", "Alert-Info: <http://secret/>",
		"X-Secret: secret", "X-Internal-Account:\r\n secret", "P-Charging-Vector: icid-value=secret", "p-charging-vector: icid-value=secret",
		"P-Access-Network-Info: secret", "P-Visited-Network-ID: secret", "Authorization: Digest username=\"secret\"",
		"Proxy-Authorization: Digest username=\"secret\"", "In-Reply-To: secret", "Referred-By: <sip:secret@example.com>",
		"Referred-By: <sip:secret@x>", "b: <sip:secret@x>", "Warning: 399 secret \"x\"", "Geolocation: <cid:secret@x>",
		"User-to-User: secret", "Via: SIP/2.0/UDP secret.example;branch=z9hG4bKother", "v: SIP/2.0/UDP secret.example;branch=z9hG4bKother",
	}
	for _, line := range lines {
		bubble(t, line, "10", func(t *testing.T, w *world) {
			w.sendRaw(fromCaller, line)
			if w.one.count(sip.INVITE) == 1 { // otherwise the INVITE was rejected
				if text := w.wire(); strings.Contains(strings.ToLower(text), secret) {
					t.Errorf("it is in:\n%s", text)
				}
				w.one.says(486, false)
			}
			w.over()
		})
	}
	if len(lines) < 30 {
		t.Error("fewer than thirty spellings")
	}
}

// TestIdentity: which caller identity a gateway gets.
func TestIdentity(t *testing.T) {
	const (
		pai       = "P-Asserted-Identity: \"Alice\" <sip:4930999@core.example>, <tel:+4930999>"
		anonymous = `From: "Anonymous" <sip:anonymous@anonymous.invalid>;tag=f`
		signed    = "Identity: abc.def.ghi;info=<https://cert.example/a.pem>;alg=ES256;ppt=shaken"
		date      = "Date: Sun, 22 Nov 2026 02:22:54 GMT"
	)
	trust := func(p *directory.Profile) { p.Trusted = true }
	both := func(change func(*directory.Profile)) func(*world) {
		return func(w *world) {
			w.ledger.profile(w.t, "", trust)
			w.ledger.profile(w.t, "gw1", func(p *directory.Profile) {
				p.Trusted = true
				if change != nil {
					change(p)
				}
			})
		}
	}
	out := func(change func(*directory.Profile)) func(*world) {
		return func(w *world) { w.ledger.profile(w.t, "gw1", change) }
	}
	in := func(change func(*directory.Profile)) func(*world) {
		return func(w *world) { w.ledger.profile(w.t, "", change) }
	}
	for name, tc := range map[string]struct {
		rule       func(*world)
		lines      []string
		want, miss []string
	}{
		"untrusted": {nil, []string{fromCaller, pai}, []string{"From: <sip:4930123@10.0.0.1>"}, []string{"P-Asserted", "4930999", "Alice"}},
		"trusted": {both(nil), []string{fromCaller, pai},
			[]string{`P-Asserted-Identity: "Alice" <sip:4930999@10.0.0.1>`, "P-Asserted-Identity: <tel:+4930999>"}, []string{"core.example"}},
		"names between the trusted": {both(nil), []string{`From: "Front, \"Desk\"" <sip:4930123@10.1.0.1>;tag=f`},
			[]string{`From: "Front, \"Desk\"" <sip:4930123@10.0.0.1>`}, nil},
		"a name without quotes": {both(nil), []string{"From: Müller & Co <sip:4930123@10.1.0.1>;tag=f"},
			[]string{`From: "Müller & Co" <sip:4930123@10.0.0.1>`}, nil},
		"no names": {both(func(p *directory.Profile) { p.CallerName = directory.NameNone }), []string{`From: "Desk" <sip:4930123@10.1.0.1>;tag=f`, pai},
			[]string{"From: <sip:4930123@10.0.0.1>", "P-Asserted-Identity: <sip:4930999@10.0.0.1>"}, []string{"Alice", "Desk"}},
		"names for the untrusted": {out(func(p *directory.Profile) { p.CallerName = directory.NamePass }), []string{`From: "Desk" <sip:4930123@10.1.0.1>;tag=f`},
			[]string{`From: "Desk" <sip:4930123@10.0.0.1>`}, nil},
		"no name of who is private": {out(func(p *directory.Profile) { p.CallerName = directory.NamePass }),
			[]string{`From: "Desk" <sip:4930123@10.1.0.1>;tag=f`, "Privacy: id"}, []string{"From: \"Anonymous\""}, []string{"Desk"}},
		// RFC 3325 section 9.1: if there are two identities, one must be a sip URI and the other a tel URI.
		"two sip identities": {both(nil), []string{fromCaller, "P-Asserted-Identity: <sip:4930999@x>, <sip:4930888@x>, <tel:+4930777>"},
			[]string{"P-Asserted-Identity: <sip:4930999@10.0.0.1>", "P-Asserted-Identity: <tel:+4930777>"}, []string{"4930888"}},
		"disguised numbers": {both(nil), []string{"From: <sip:4930123p1@10.1.0.1>;tag=f", "P-Asserted-Identity: <sip:4930999a@x>"},
			[]string{"From: \"Anonymous\""}, []string{"4930123", "4930999"}},
		"identity local to a country": {both(nil), []string{fromCaller, "P-Asserted-Identity: <tel:30999;phone-context=+49>"},
			[]string{"P-Asserted-Identity: <tel:+4930999>"}, nil},
		"caller local to a country": {nil, []string{"From: <sip:030-123;phone-context=+49@pbx.example;user=phone>;tag=f"},
			[]string{"From: <sip:49030123@10.0.0.1>"}, nil},
		"context behind the host": {nil, []string{"From: <sip:030-123@pbx.example;user=phone;phone-context=+49>;tag=f"},
			[]string{"From: <sip:49030123@10.0.0.1>"}, nil},
		"caller local to nowhere": {nil, []string{"From: <sip:4930123;phone-context=pbx.example@10.1.0.1>;tag=f"},
			[]string{"From: \"Anonymous\""}, []string{"4930123"}},
		"trusted out, not in": {out(trust), []string{fromCaller, pai}, nil, []string{"P-Asserted"}},
		"asserted by the untrusted": {out(func(p *directory.Profile) {
			p.Trusted, p.Asserted, p.Preferred, p.RemoteParty = true, directory.IdentityPass, directory.IdentityPass, directory.IdentityPass
		}), []string{fromCaller, pai, "Remote-Party-ID: <sip:4930888@x>", "P-Preferred-Identity: <sip:4930777@x>"},
			[]string{"P-Preferred-Identity: <sip:4930777@10.0.0.1>"}, []string{"P-Asserted", "Remote-Party"}},
		"never": {both(func(p *directory.Profile) { p.Asserted = directory.IdentityNone }), []string{fromCaller, pai}, nil, []string{"P-Asserted"}},
		"the number that is sent": {out(func(p *directory.Profile) {
			p.Asserted, p.Preferred, p.RemoteParty = directory.IdentityCaller, directory.IdentityCaller, directory.IdentityCaller
		}), []string{fromCaller},
			[]string{"P-Asserted-Identity: <sip:4930123@10.0.0.1>", "P-Preferred-Identity: <sip:4930123@10.0.0.1>",
				"Remote-Party-ID: <sip:4930123@10.0.0.1>;party=calling;screen=yes;privacy=off"}, nil},
		"anonymous to the untrusted": {in(trust), []string{anonymous, pai, "Privacy: id"},
			[]string{"From: \"Anonymous\" <sip:anonymous@anonymous.invalid>", "Privacy: id"}, []string{"4930999"}},
		"anonymous between the trusted": {both(nil), []string{anonymous, pai, "Privacy: id"},
			[]string{"From: \"Anonymous\"", `P-Asserted-Identity: "Alice" <sip:4930999@10.0.0.1>`, "Privacy: id"}, nil},
		"asked for in other words": {nil, []string{fromCaller, "privacy:user; ID"}, []string{"From: \"Anonymous\""}, []string{"4930123"}},
		"by Remote-Party-ID":       {nil, []string{fromCaller, "Remote-Party-ID: <sip:1@x>;privacy=full"}, []string{"From: \"Anonymous\""}, []string{"4930123"}},
		"privacy none":             {nil, []string{fromCaller, "Privacy: none"}, []string{"From: <sip:4930123@"}, []string{"Privacy"}},
		"privacy always":           {out(func(p *directory.Profile) { p.Privacy = directory.PrivacyID }), []string{fromCaller}, []string{"From: \"Anonymous\"", "Privacy: id"}, []string{"4930123"}},
		"privacy never":            {out(func(p *directory.Profile) { p.Privacy = directory.PrivacyNone }), []string{fromCaller, "Privacy: id"}, []string{"From: <sip:4930123@"}, []string{"Privacy"}},
		"diversion": {both(func(p *directory.Profile) { p.Diversion = true }),
			[]string{fromCaller, `Diversion: "B" <sip:4930777@core.example>;reason=user-busy;counter=1;x=y`},
			[]string{"Diversion: <sip:4930777@10.0.0.1>;reason=user-busy;counter=1"}, []string{"core.example", "x=y"}},
		"diversion by history": {both(func(p *directory.Profile) { p.Diversion = true }),
			[]string{fromCaller, "History-Info: <sip:4930777@core.example>;index=1,\r\n <sip:4420@x;cause=302>;index=1.1;mp=1"},
			[]string{"Diversion: <sip:4930777@10.0.0.1>;reason=unconditional"}, []string{"core.example", "History"}},
		"diversion with quotes": {both(func(p *directory.Profile) { p.Diversion = true }),
			[]string{fromCaller, `Diversion: <tel:+4930777>;reason="no-answer";counter="2";privacy=full;screen=yes`},
			[]string{"Diversion: <sip:+4930777@10.0.0.1>;reason=no-answer;counter=2;privacy=full;screen=yes"}, nil},
		"diversion of who is private": {func(w *world) {
			w.ledger.profile(w.t, "", trust)
			w.ledger.profile(w.t, "gw1", func(p *directory.Profile) { p.Diversion = true })
		}, []string{fromCaller, "Diversion: <sip:4930777@x>;reason=no-answer;privacy=full"},
			[]string{"Diversion: <sip:anonymous@anonymous.invalid>;reason=no-answer;privacy=full"}, []string{"4930777"}},
		"diversion by the reason in a history": {both(func(p *directory.Profile) { p.Diversion = true }),
			[]string{fromCaller, "History-Info: <sip:+4930777@a?Reason=SIP%3Bcause%3D486%3Btext%3D%22Busy%22&Privacy=history>;index=1, <sip:4420@b>;index=1.1"},
			[]string{"Diversion: <sip:+4930777@10.0.0.1>;reason=user-busy;privacy=full"}, nil},
		"a history of one number": {both(func(p *directory.Profile) { p.Diversion = true }), // another gateway was tried
			[]string{fromCaller, "History-Info: <sip:4420@a?Reason=SIP%3Bcause%3D503>;index=1, <sip:+4420@b>;index=1.1"}, nil, []string{"Diversion"}},
		"diversion not asked for": {both(nil), []string{fromCaller, "Diversion: <sip:4930777@x>"}, nil, []string{"4930777"}},
		"charging vector":         {both(nil), []string{fromCaller, "P-Charging-Vector: icid-value=1"}, []string{"P-Charging-Vector: icid-value=1"}, nil},
		"ported": {func(w *world) {
			w.ledger.must(w.t, &core.SetParameter{Name: "CALL_ROUTING_NUMBER", Value: "1"})
		}, []string{"INVITE sip:+4420;npdi;rn=+44-77@10.0.0.1;user=phone SIP/2.0", fromCaller}, []string{"sip:4420;npdi;rn=+4477@10.2.0.1:5060;user=phone\n"}, nil},
		"ported, not told": {func(w *world) {
			w.ledger.must(w.t, &core.SetParameter{Name: "CALL_ROUTING_NUMBER", Value: "1"})
			w.ledger.profile(w.t, "gw1", func(p *directory.Profile) { p.Porting = directory.SwitchOff })
		}, []string{"INVITE sip:+4420;npdi;rn=+4477@10.0.0.1 SIP/2.0", fromCaller}, []string{"sip:4420@10.2.0.1:5060\n"}, nil},
		"signed":          {nil, []string{fromCaller, signed, date}, []string{signed, date}, nil},
		"not a signature": {nil, []string{fromCaller, "Identity: x"}, nil, []string{"Identity: x"}},
		"signed for another callee": {in(func(p *directory.Profile) { p.CalleeFrom = directory.CalleeDiversion }),
			[]string{fromCaller, signed, date, "Diversion: <sip:4421@x>"}, []string{"sip:4421@", "To: <sip:4420@", signed, date}, nil},
		"signed for another caller": {in(func(p *directory.Profile) { p.CallerFrom = directory.CallerAsserted }),
			[]string{fromCaller, signed, date, pai}, []string{"From: <sip:4930999@", signed}, nil},
		"signed and private": {out(func(p *directory.Profile) { p.Signatures = directory.SignaturesPass }),
			[]string{fromCaller, signed, date, "Privacy: id"}, []string{signed}, []string{"4930123"}},
		"signed, private and not disclosed": {nil, []string{fromCaller, signed, date, "Privacy: id"}, nil, []string{"abc.def"}},
		"caller from the display name": {in(func(p *directory.Profile) { p.CallerFrom = directory.CallerDisplay }),
			[]string{`From: "4930555" <sip:pbx@10.1.0.1>;tag=f`}, []string{"From: <sip:4930555@"}, []string{"pbx"}},
		"caller from Remote-Party-ID": {in(func(p *directory.Profile) { p.CallerFrom = directory.CallerRemoteParty }),
			[]string{fromCaller, "Remote-Party-ID: <sip:4930666@x>;party=calling"}, []string{"From: <sip:4930666@"}, []string{"4930123"}},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			if tc.rule != nil {
				tc.rule(w)
			}
			w.sendRaw(tc.lines...)
			text := w.wire()
			for _, part := range tc.want {
				if !strings.Contains(text, part) {
					t.Errorf("%q is missing in:\n%s", part, text)
				}
			}
			for _, part := range tc.miss {
				if strings.Contains(text, part) {
					t.Errorf("%q is in:\n%s", part, text)
				}
			}
			w.one.says(486, false)
			w.over()
		})
	}
}

// TestCDRNamesTheChosenNumbers: the CDR has the numbers that the ingress chose.
func TestCDRNamesTheChosenNumbers(t *testing.T) {
	bubble(t, "asserted", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "", func(p *directory.Profile) { p.CallerFrom = directory.CallerAsserted })
		w.sendRaw(fromCaller, "P-Asserted-Identity: <sip:+49-30-999@x>")
		w.one.says(486, false)
		settle()
		if cdr := w.ledger.lastCDR(t); cdr.RawCaller != "+49-30-999" || cdr.Caller != "4930999" {
			t.Errorf("caller %q, raw %q", cdr.Caller, cdr.RawCaller)
		}
		w.over()
	})
}

// TestOurName checks that a trunk that knows us by a host name gets that name in Contact and From of all our messages,
// while the SDP has an IP address.
func TestOurName(t *testing.T) {
	bubble(t, "routing_gateway and mapping_gateway", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.OurName = "sbc.example.com" })
		w.ledger.profile(t, "", func(p *directory.Profile) { p.OurName = "voice.example.com" })
		w.connect()
		invite, _ := w.one.last(sip.INVITE)
		contains(t, invite.Headers.Get("Contact"), "@sbc.example.com:5060>")
		contains(t, invite.From, "@sbc.example.com>")
		contains(t, string(invite.Body), "c=IN IP4 10.0.0.1")
		contains(t, w.caller.final().Headers.Get("Contact"), "@voice.example.com:5060>")
		w.caller.sendBye()
		settle()
		if w.one.count(sip.BYE) != 1 {
			t.Error("the callee got no BYE")
		}
		w.over()
	})
}

// TestCallerWithLetters checks that a caller with a name instead of a number is not treated as anonymous.
func TestCallerWithLetters(t *testing.T) {
	bubble(t, "passed on", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.From = "<sip:room-12b@" + callerAddr + ">" })
		settle()
		invite, _ := w.one.last(sip.INVITE)
		contains(t, invite.From, "<sip:room-12b@10.0.0.1>")
		w.one.says(486, false)
		w.over()
	})
}
