package rewrite

import (
	"slices"
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/fsm/schema"
	"tandem/sip"
)

// apply runs one rule on an INVITE. The rule's settings are separated by " & ". It returns nil if the rule is invalid.
func apply(t *testing.T, settings, hostile string) (*sip.Request, Outcome) {
	r := &headers.Rule{ID: "r", Direction: headers.Incoming}
	fields := schema.Of(r)
	for setting := range strings.SplitSeq(settings, " & ") {
		name, value, _ := strings.Cut(setting, "=")
		if f := fields.Named(name); f == nil || f.Parse(value) != nil {
			return nil, Skipped
		}
	}
	if fields.Check() != nil || r.Check().Code != core.OK {
		return nil, Skipped
	}
	program, err := Compile(headers.Pin("r", func(string) *headers.Rule { return r }))
	if err != nil {
		t.Fatal(err)
	}
	m := Message{
		Method: sip.INVITE, First: true, Line: "sip:4420;npdi@[2001:db8::1]:5060;user=phone", From: `"A" <sip:030@a.example>;tag=1`, To: "sip:4420@b.example",
		Headers: sip.Headers{
			{Name: "Contact", Value: "<sip:a@192.0.2.1>"}, {Name: "Authorization", Value: "secret"}, {Name: "Reason", Value: `Q.850;cause=17;text="a;b"`},
			{Name: "Diversion", Value: `"x,y" <sip:1@a>;reason=away, <tel:+2>`}, {Name: "X-A", Value: "1"}, {Name: "x-a", Value: "2"},
		},
	}
	var outcome Outcome
	program.Run(r.Direction, &m, &Facts{Callee: "4420", Account: hostile}, func(_ *headers.Rule, o Outcome) { outcome = o })
	return &sip.Request{Method: m.Method, URI: m.Line, From: m.From, To: m.To, CallID: "1", CSeq: 1, Headers: m.Headers}, outcome
}

const via = "SIP/2.0/UDP a.example;branch=z9hG4bK1"

func TestRules(t *testing.T) {
	const hostile = "a\r\nVia: \"x>;tag=2@b"
	for _, tc := range []struct {
		settings, want string
		outcome        Outcome
	}{
		{"action=add & header=X-A & value=3", "X-A: 1\r\nx-a: 2\r\nX-A: 3\r\n", Applied},
		{"action=set & header=X-B & value={header.x-a}{{}", "X-B: 1{}\r\n", Applied},
		{"action=set & header=X-A & value=a{stored.none}", "X-A: 1\r\n", Unneeded},
		{"action=replace & header=X-B & value=1", "x-a: 2\r\nContent-Length", Unneeded},
		{"action=remove & header=X-* & match=1", "<tel:+2>\r\nx-a: 2\r\n", Applied},
		{"action=remove & header=*", "Contact: <sip:a@192.0.2.1>\r\nAuthorization: secret\r\nContent-Length", Applied},
		{`action=replace & header=From & part=user & match=^0(\d+) & value=+49{1}`, `From: "A" <sip:+4930@a.example>;tag=1`, Applied},
		{"action=set & header=From & value=<tel:+1>;tag=other", "From: <tel:+1>;tag=1\r\n", Applied},
		{"action=set & header=From & value=nobody", `From: "A"`, Failed},
		{"action=set & header=To & part=uri-param & param=user & value=phone", "To: <sip:4420@b.example;user=phone>\r\n", Applied},
		{"action=add & header=Request-URI & part=uri-param & param=user & value=ip", ";user=phone SIP", Unneeded},
		{"action=remove & header=Request-URI & part=user-param & param=NPDI", "sip:4420@[2001:db8::1]:5060;user=phone", Applied},
		{"action=set & header=Request-URI & part=port & value=70000", ":5060;", Failed},
		{"action=set & header=Diversion & part=header-param & param=counter & value=1", `"x,y" <sip:1@a>;reason=away;counter=1, <tel:+2>;counter=1`, Applied},
		{"action=remove & header=Reason & part=header-param & param=text", "Reason: Q.850;cause=17\r\n", Applied},
		{"action=add & header=X-B & value=1 & when={callee} & when_matches=^49", "x-a: 2\r\nContent-Length", Skipped},
		{"action=add & header=X-B & value=1 & messages=responses", "x-a: 2\r\nContent-Length", Skipped},
		{"action=reject & header=Auth*", "", Unneeded},
		{"action=add & header=X-B & value={account}", "X-B: aVia: ", Applied},
		{"action=set & header=From & part=user & value={account}", "<sip:aVia%3A%20%22x%3E%3Btag=2%40b@a.example>;tag=1", Applied},
		{"action=set & header=From & part=display & value={account}", `"aVia: \"x>;tag=2@b" <sip:030@a.example>;tag=1`, Applied},
		{"action=set & header=From & part=host & value={account}", "@a.example>", Failed},
	} {
		req, outcome := apply(t, tc.settings, hostile)
		if req == nil {
			t.Errorf("%s is invalid", tc.settings)
		} else if text := req.Text(via); outcome != tc.outcome || !strings.Contains(text, tc.want) {
			t.Errorf("%s: outcome %d, want %d and %q in:\n%s", tc.settings, outcome, tc.outcome, tc.want, text)
		}
	}
}

func TestLongResults(t *testing.T) {
	for settings, size := range map[string]int{"action=add & header=X-B": maxValue, "action=set & header=From & part=user": maxStructural} {
		if _, outcome := apply(t, settings+" & value={account}", strings.Repeat("x", size+1)); outcome != Failed {
			t.Errorf("%s: outcome %d", settings, outcome)
		}
	}
}

// A peer chooses how many values a header has, so the work must not grow with the square of that number.
func TestManyValues(t *testing.T) {
	r := &headers.Rule{ID: "r", Direction: headers.Incoming, Action: headers.Replace, Header: "Diversion", Part: headers.User, Value: "{user.Diversion}"}
	program, err := Compile(headers.Pin("r", func(string) *headers.Rule { return r }))
	if err != nil {
		t.Fatal(err)
	}
	work := func(lines int) float64 {
		list := slices.Repeat(sip.Headers{{Name: "Diversion", Value: "<tel:1>,<tel:2>"}}, lines)
		return testing.AllocsPerRun(1, func() {
			program.Run(r.Direction, &Message{First: true, Headers: list}, &Facts{}, func(*headers.Rule, Outcome) {})
		})
	}
	if few, many := work(20), work(200); many > 15*few {
		t.Errorf("%v allocations for 20 headers, and %v for 200", few, many)
	}
}

// FuzzRules checks that no valid rule, with any value, makes a message malformed or changes its dialog.
func FuzzRules(f *testing.F) {
	for _, target := range []string{"From", "To", "Request-URI", "Diversion", "From & part=header-param & param=a", "To & part=user"} {
		for _, value := range []string{"<sip:a@b>;tag=2", "sip:a@b\r\n\r\n", `<sip:a@b>;x="`, `<sip:a@b>;x=";tag=3"`, "urn:x", "%"} {
			f.Add("action=set & value={account} & header="+target, value)
		}
	}
	f.Fuzz(func(t *testing.T, settings, value string) {
		req, _ := apply(t, settings, value)
		if req == nil {
			return
		}
		got, _, err := sip.Parse([]byte(req.Text(via)))
		if err != nil || got.FromTag != "1" || got.ToTag != "" || len(got.Headers) != len(req.Headers) || got.Headers.Get("Contact") != "<sip:a@192.0.2.1>" {
			t.Errorf("%v:\n%s", err, req.Text(via))
		}
	})
}
