package sip

import "testing"

func TestSameURI(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"sip:1@pbx.example", "SIP:%31@PBX.example:5060", true},
		{"sip:pbx.example", "sip:pbx.example:5061;transport=tls", true},
		{"sip:1@pbx.example", "sip:1@pbx.example;user=phone", true},
		{"sip:pbx.example;line=a", "sip:pbx.example;LINE=%41", true},
		{"sip:pbx.example:5060", "sip:pbx.example:5080", false},
		{"sip:1@pbx.example", "sip:2@pbx.example", false},
		{"sip:1@pbx.example", "sip:1@other.example", false},
		{"sip:1@pbx.example", "sip:1@pbx.example;phone-context=+53", false},
		{"sip:1@pbx.example", "sip:1@pbx.example;rn=+53", false},
	} {
		if SameURI(c.a, c.b) != c.same || SameURI(c.b, c.a) != c.same {
			t.Errorf("%s and %s: want %v", c.a, c.b, c.same)
		}
	}
}
