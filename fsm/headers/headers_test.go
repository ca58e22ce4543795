package headers

import (
	"fmt"
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Topology and credentials do not cross under the most generous settings, even if a pass list names them.
func TestNeverCrosses(t *testing.T) {
	for name := range strings.FieldsSeq("Via Contact Route record-route Call-ID Path Service-Route AUTHORIZATION Proxy-Authorization " +
		"WWW-Authenticate Security-Client P-Charging-Function-Addresses Replaces Refer-To Content-Length") {
		for in := range Response + 1 {
			if Header(name, "").Crosses(name, in, &Path{FromTrusted: true, ToTrusted: true, Emergency: true}, "*\n"+name) {
				t.Errorf("%s crosses in message %d", name, in)
			}
		}
	}
}

func TestNoNameHasTwoRows(t *testing.T) {
	for _, rows := range [][]Row{headerRows, bodyRows, paramRows} {
		seen := map[string]bool{}
		for _, r := range rows {
			for name := range strings.FieldsSeq(strings.ToLower(r.Names)) {
				if seen[name] {
					t.Errorf("%s has two rows", name)
				}
				seen[name] = true
			}
		}
	}
}

func TestLookupAllocatesNothing(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() { _, _ = Header("User-Agent", ""), Header("X-Other", "") }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// problem returns why a record with the given settings is invalid, or "".
func problem(r schema.Record, settings string) string {
	fields := schema.Of(r)
	for setting := range strings.SplitSeq(settings, " ") {
		name, value, _ := strings.Cut(setting, "=")
		if err := fields.Named(name).Parse(value); err != nil {
			return err.Error()
		}
	}
	if err := fields.Check(); err != nil {
		return err.Error()
	}
	if rule, ok := r.(*Rule); ok && rule.Check().Code != core.OK {
		return rule.Check().Detail
	}
	return ""
}

func TestInvalidRules(t *testing.T) {
	for settings, want := range map[string]string{
		"action=set header=X-A value={caller}{{{stored.a}{user.From}":             "",
		"action=set header=via value=x":                                           "cannot be changed",
		"action=remove header=Identity":                                           "cannot be changed",
		"action=set header=v value=x":                                             "compact name",
		"action=store header=Authorization store_as=a":                            "credentials",
		"action=set header=X-A value={header.proxy-authorization}":                "credentials",
		"action=set header=X-A value=a\r\nVia:x":                                  "control character",
		"action=set header=X-A: value=a":                                          "not a name",
		"action=set header=X-* value=a":                                           "asterisk",
		"action=set header=X-A value={price}":                                     "unknown variable",
		"action=set header=X-A value={caller":                                     "closing brace",
		"action=set header=X-A match=(a) value={2}":                               "group",
		"action=set header=X-A match=( value=a":                                   "missing closing )",
		"action=set header=X-A match=(a|bc){400} value=a":                         "too complex",
		"action=set header=X-A":                                                   "new value",
		"action=remove header=From":                                               "exactly one",
		"action=set header=From part=user value=1 messages=all":                   "first INVITE",
		"action=set header=To part=header-param param=TAG value=1":                "tag",
		"action=set header=Request-URI part=user value=1":                         "dial plan",
		"action=set header=request-uri part=user-param param=rn value=1":          "dial plan",
		"action=set header=From part=uri-param value=1":                           "parameter name",
		"action=store header=X-A":                                                 "enter the name",
		"action=reject messages=all":                                              "first INVITE",
		"action=reject status=200":                                                "out of range",
		"action=reject status=407":                                                "repeat the request",
		"action=reject when_matches=a":                                            "text to test",
		"action=remove header=X-A statuses=4xx":                                   "responses",
		"action=set header=Reason-Phrase value=x messages=responses statuses=7xx": "not a status code",
	} {
		if got := problem(&Rule{Direction: Outgoing}, settings); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", settings, got, want)
		}
	}
}

type sipSettings struct{ Settings }

func (s *sipSettings) Describe(d *schema.Description) { s.Settings.Describe(d, "h323") }

func TestSettings(t *testing.T) {
	for _, settings := range []string{
		"add_header=Via:x", "add_header=From:x", "add_header=X-A", "add_header=X-A:1\nVia:2", "add_header=" + strings.Repeat("X-A:1,", maxFixed+1),
		"pass_headers=X-*-A", "pass_headers=" + strings.Repeat("a,", maxPatterns) + "a", "pass_bodies=xml", "from_domain=a>b", "trunk_group=a;b",
		"sos_numbers=police=110", "sos_numbers=sos=x",
	} {
		if problem(new(sipSettings), settings) == "" {
			t.Errorf("%q is accepted", settings)
		}
	}
	var s sipSettings
	if got := problem(&s, "add_header=X-A:1,sip:2,X-B:3"); got != "" || s.AddHeaders != "X-A: 1,sip:2\nX-B: 3" {
		t.Errorf("%q: %s", s.AddHeaders, got)
	}
}

func TestValuesAreLimited(t *testing.T) {
	var v Values
	for i := range maxValues + 1 {
		var ok bool
		if v, ok = v.With(fmt.Sprint(i), "a=b"); ok != (i < maxValues) {
			t.Errorf("value %d: %v", i, ok)
		}
	}
	if v, ok := v.With("0", "new"); !ok || v.Map()["0"] != "new" || v.Map()["1"] != "a=b" {
		t.Errorf("%q", v)
	}
}
