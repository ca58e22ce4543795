package call

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/lists"
	"tandem/sip"
)

// iam calls the number 4420 from the international number 4930123, whose presentation is allowed.
const iam = "\x01\x00\x20\x01\x0a\x03\x02\x06\x04\x02\x10\x44\x02\x0a\x06\x84\x13\x94\x03\x21\x03\x00"

// withParts adds body parts to the caller's SDP. Each part is given with its headers and its body.
func withParts(w *world, parts ...string) func(*sip.InviteSpec) {
	return func(s *sip.InviteSpec) {
		kind, body := mixed(append([]string{inParts, w.caller.sdp}, parts...)...)
		s.ContentType, s.Body = kind, []byte(body)
	}
}

func isupPart(message string) []sip.Part {
	return []sip.Part{{Headers: headersOf("Content-Type: application/ISUP;version=itu-t92+"), Body: []byte(message)}}
}

// The rules check the caller numbers in SIP, so an ISUP part must not carry any other calling number.
func TestCallingNumberInISUP(t *testing.T) {
	const own, other = "\x94\x03\x21", "\x94\x99\x99" // the first six digits of 4930123 and 4999993
	forged := strings.Replace(iam, own, other, 1)
	national := strings.Replace(iam, "\x06\x84\x13"+own+"\x03", "\x06\x03\x13\x03\x21\x43\x65", 1)
	for name, tc := range map[string]struct{ from, header, iam, want string }{
		"another number":    {"4930123", "Subject: x", forged, iam},
		"additional number": {"4930123", "Subject: x", iam[:len(iam)-1] + "\xc0\x07\x06\x84\x13" + other + "\x03\x00", iam},
		"anonymous":         {"anonymous", "Subject: x", forged, "!" + other},
		"asserted":          {"anonymous", "P-Asserted-Identity: <tel:+4999993>", forged, other},
		"national format":   {"4930123456", "Subject: x", national, national},
		"another country":   {"4930123456", "Subject: x", strings.Replace(national, "\x03\x13", "\x04\x13", 1), own},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.configure("in", "isup=pass", "trusted=true")
			w.configure("gw1", "isup=pass", "trusted=true")
			from := func(spec *sip.InviteSpec) { spec.From = "<sip:" + tc.from + "@a.example>" }
			w.caller.call("4420", from, sending(tc.header), withParts(w, required, tc.iam))
			settle()
			expect(t, w.one.text(sip.INVITE), "ISUP", tc.want)
		})
	}
	bubble(t, "later message", "10", func(t *testing.T, w *world) {
		w.configure("in", "isup=pass")
		w.configure("gw1", "isup=pass")
		w.connect()
		w.caller.requestWith(sip.INFO, isupPart("\x04\x03\x00\x01\x0a\x06\x84\x13"+own+"\x03\x0a\x06\x84\x13"+other+"\x03\x00"), "")
		expect(t, w.one.text(sip.INFO), own, "!"+other)
	})
}

func TestSIPI(t *testing.T) {
	restricted := strings.Replace(iam, "\x84\x13", "\x84\x17", 1)
	for name, tc := range map[string]struct {
		out, headers []string
		iam          string
		want         []string
	}{
		"dropped for plain SIP":     {[]string{"isup=drop"}, nil, iam, []string{"Content-Type: application/sdp", "!ISUP"}},
		"unchanged":                 {nil, nil, iam, []string{iam, "Handling=REQUIRED"}},
		"dial plan":                 {[]string{"callee_plan=44:0044"}, nil, iam, []string{"INVITE sip:004420@", "\x05\x02\x10\x00\x44\x02\x0a"}},
		"another called number":     {nil, nil, strings.Replace(iam, "\x10\x44\x02", "\x10\x44\x09", 1), []string{iam}},
		"routing number":            {nil, nil, iam[:len(iam)-1] + "\x84\x03\x11\x44\x09\x00", []string{iam}},
		"privacy in SIP":            {[]string{"trusted=true"}, []string{"Privacy: id"}, iam, []string{restricted}},
		"privacy in ISUP":           {[]string{"trusted=true"}, nil, restricted, []string{restricted, "Privacy: id", "Anonymous"}},
		"privacy, untrusted":        {nil, nil, restricted, []string{"ISUP", "!\x94\x03\x21", "!4930123"}},
		"privacy, although no ISUP": {[]string{"isup=drop"}, nil, restricted, []string{"!4930123"}},
		"malformed":                 {nil, nil, iam[:10], []string{"m=audio", "!ISUP"}},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.configure("in", "isup=pass", "trusted=true")
			w.configure("gw1", append([]string{"isup=pass"}, tc.out...)...)
			w.caller.call("4420", sending(tc.headers...), withParts(w, required, tc.iam))
			settle()
			expect(t, w.one.text(sip.INVITE), tc.want...)
		})
	}
	bubble(t, "a whole call", "10", func(t *testing.T, w *world) {
		const acm, rel = "\x06\x16\x14\x00", "\x0c\x02\x00\x02\x80\x90"
		w.configure("in", "isup=pass")
		w.configure("gw1", "isup=pass")
		w.caller.call("4420", withParts(w, required, iam))
		settle()
		w.one.says(180, false, func(res *sip.Response) { res.Parts = isupPart(acm) })
		settle()
		expect(t, w.caller.gotten[1].Text(), "Content-Type: application/ISUP", acm, "!multipart")
		w.one.says(200, true)
		settle()
		w.caller.requestWith(sip.BYE, isupPart(rel), "")
		expect(t, w.one.text(sip.BYE), rel)
		w.over()
	})
	for name, message := range map[string]string{"IAM": iam, "encoded IAM": "AQAgAQoDAgUDAxAC"} {
		bubble(t, "an untrusted customer cannot choose the numbers in an "+name, "10", func(t *testing.T, w *world) {
			w.configure("in", "isup=pass")
			w.configure("gw1", "isup=pass")
			w.caller.call("4477", withParts(w, required, strings.Replace(message, "\x94\x03\x21", "\x99\x99\x99", 1)))
			settle()
			if got := w.one.text(sip.INVITE); message == iam {
				expect(t, got, "\x10\x44\x77", "\x94\x03\x21", "!\x99\x99")
			} else {
				expect(t, got, "!ISUP")
			}
		})
	}
	bubble(t, "no withheld number in a later message", "10", func(t *testing.T, w *world) {
		w.configure("in", "isup=pass")
		w.configure("gw1", "isup=pass")
		w.caller.call("4420", sending("Privacy: id"))
		settle()
		w.one.says(200, true)
		settle()
		w.caller.requestWith(sip.INFO, isupPart("\x04\x03\x00\x01\x0a\x06\x84\x13\x94\x03\x21\x03\x00"), "")
		expect(t, w.one.text(sip.INFO), "ISUP", "!\x94\x03\x21")
	})
	bubble(t, "rejected ISUP in an INFO", "10", func(t *testing.T, w *world) {
		w.configure("in", "isup=reject")
		w.connect()
		parts := isupPart(iam)
		parts[0].Headers.Add("Content-Disposition", "signal;handling=required")
		if w.caller.requestWith(sip.INFO, parts, ""); w.one.count(sip.INFO) != 0 {
			t.Error("the INFO was forwarded")
		}
	})
	bubble(t, "no ISUP in an INFO to plain SIP", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.requestWith(sip.INFO, isupPart("\x0d\x00\x00"), "")
		expect(t, w.one.text(sip.INFO), "!ISUP", "Content-Length: 0")
	})
}

func TestRequiredParts(t *testing.T) {
	const unknown = "Content-Type: application/x-thing\r\nContent-Disposition: render;handling=required"
	for name, tc := range map[string]struct {
		setting, part string
		status        int
	}{
		"unknown":       {"isup=drop", unknown, 415},
		"listed":        {"pass_bodies=application/x-*", unknown, 100},
		"ISUP rejected": {"isup=reject", required, 415},
		"ISUP optional": {"isup=reject", isup, 100},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.configure("in", tc.setting)
			w.caller.call("4420", withParts(w, tc.part, iam))
			settle()
			w.caller.want(tc.status)
		})
	}
}

func TestEmergencyCalls(t *testing.T) {
	const pidf = "Content-Type: application/pidf+xml\r\nContent-ID: <desk@a.example>\r\nContent-Disposition: render;handling=required"
	located := sending("Geolocation: <cid:desk@a.example>", "Resource-Priority: esnet.1", "Require: resource-priority")
	emergency := func(name string, body func(t *testing.T, w *world)) {
		bubble(t, name, "0", func(t *testing.T, w *world) {
			w.ledger.must(t, &fsm.Put{Record: &lists.NumberList{Name: lists.EmergencyList, Numbers: []string{"110", "112"}}})
			w.configure("gw1", "prefixes=11")
			body(t, w)
		})
	}
	urn := func(service string) func(*sip.InviteSpec) {
		return func(s *sip.InviteSpec) { s.URI, s.To = "urn:service:"+service, "<urn:service:"+service+">" }
	}
	emergency("against every rule and limit", func(t *testing.T, w *world) {
		w.configure("no", "direction=incoming", "action=reject")
		w.configure("away", "direction=incoming", "action=set", "header=Request-URI", "part=user", "value=4420")
		w.configure("skip", "direction=outgoing", "action=reject")
		w.configure("strip", "direction=outgoing", "action=remove", "header=*")
		w.configure("in", "header_rules=no,away", "callee_plan=0112:112", "block_headers=*", "isup=reject")
		w.configure("gw1", "header_rules=skip,strip")
		place := "<room>" + strings.Repeat("4", 20<<10) + "</room>"
		long := "Diversion: <sip:1@x>;x=" + strings.Repeat("x", 4000)
		w.caller.call("0112", located, sending("Session-Expires: 5", long, long, long, "Privacy: id"),
			withParts(w, pidf, place, required, iam, "Content-Type: a/b\r\nContent-Disposition: x;handling=required", "?"))
		settle()
		expect(t, w.one.text(sip.INVITE), "INVITE sip:112@", "Geolocation: <cid:desk@a.example>", "Resource-Priority: esnet.1", place,
			"Content-ID: <desk@a.example>", "handling=optional", "P-Asserted-Identity: <sip:4930123@", "Anonymous")
	})
	emergency("fixed headers do not replace the location", func(t *testing.T, w *world) {
		w.configure("gw1", "add_header=Geolocation: <https://office.example>,Priority: emergency")
		w.caller.call("112", sending("Geolocation: <https://lis.example/here>"))
		settle()
		expect(t, w.one.text(sip.INVITE), "lis.example/here", "Priority: emergency", "!office")
		w.one.says(200, true)
		settle()
		w.caller.requestWith(sip.INVITE, nil, w.caller.sdp, "Geolocation: <https://lis.example/moved>")
		expect(t, w.one.text(sip.INVITE), "lis.example/moved", "!office")
	})
	emergency("a rule finds the number", func(t *testing.T, w *world) {
		w.configure("dialled", "direction=incoming", "action=set", "header=Request-URI", "part=user", "value={header.X-Dialled}")
		w.configure("strip", "direction=incoming", "action=remove", "header=Geo*")
		w.configure("in", "header_rules=strip,dialled")
		w.caller.call("pilot", sending("X-Dialled: 112", "Geolocation: <https://lis.example/here>"))
		settle()
		expect(t, w.one.text(sip.INVITE), "INVITE sip:112@", "lis.example/here")
	})
	for fixed, want := range map[string]string{"X-A: 1": "<sip:4930123@", "P-Asserted-Identity: <sip:pilot@x>": "<tel:+4930123>"} {
		emergency("the caller's number is replaced, with "+fixed, func(t *testing.T, w *world) {
			w.configure("login", "direction=outgoing", "action=set", "header=From", "part=user", "value=login")
			w.configure("gw1", "header_rules=login", "add_header="+fixed)
			w.caller.call("112")
			settle()
			expect(t, w.one.text(sip.INVITE), "From: <sip:login@", fixed, "P-Asserted-Identity: "+want)
		})
	}
	emergency("a gateway that cannot read the location", func(t *testing.T, w *world) {
		w.caller.call("112", located, withParts(w, pidf, "<room/>"))
		settle()
		w.one.says(415, false)
		settle()
		expect(t, w.one.text(sip.INVITE), "Content-Type: application/sdp", "Resource-Priority", "!<room/>", "!Geolocation")
		w.one.says(200, true)
		settle()
		w.caller.want(100, 200)
		w.caller.requestWith(sip.INVITE, nil, w.caller.sdp, "Geolocation: <https://lis.example/moved>")
		expect(t, w.one.text(sip.INVITE), "lis.example/moved")
	})
	for service, want := range map[string]string{"sos": "112", "SOS.Police.Rural": "110", "sos.fire": "112"} {
		emergency(service, func(t *testing.T, w *world) {
			w.configure("in", "sos_numbers=sos.police=110", "tech_prefix=7001")
			w.caller.call("", urn(service))
			settle()
			expect(t, w.one.text(sip.INVITE), "INVITE sip:"+want+"@")
		})
	}
	emergency("the URN for the carrier", func(t *testing.T, w *world) {
		w.configure("gw1", "sos_urn=true")
		w.caller.call("", urn("sos.fire"))
		settle()
		expect(t, w.one.text(sip.INVITE), "INVITE urn:service:sos.fire ", "Route: <sip:10.2.0.1:5060;lr>")
		w.one.says(200, true)
		settle()
		w.caller.sendBye()
		w.over()
	})
	emergency("another service", func(t *testing.T, w *world) {
		w.caller.call("", urn("sosa"))
		settle()
		w.caller.want(416)
	})
}
