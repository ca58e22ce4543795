package admission

import (
	"strings"
	"testing"
)

func TestNumbersOfDroppedInvite(t *testing.T) {
	for packet, want := range map[string][2]string{
		"INVITE sip:9011972@192.0.2.1 SIP/2.0\r\nVia: x\r\nFrom: \"a:b\" <sip:100@h>;tag=1\r\n\r\n": {"100", "9011972"},
		"INVITE tel:+4930;x=1 SIP/2.0\r\nf : sip:bob:secret@h\r\n\r\n":                              {"bob", "+4930"},
		"INVITE sip:192.0.2.1 SIP/2.0\r\nFrom: <sip:\x1b[2J@h>\r\n":                                 {},
		"INVITE sip:" + strings.Repeat("9", 300) + "@h SIP/2.0\r\n":                                 {},
		"INVITE ": {},
	} {
		if caller, callee := numbersIn([]byte(packet)); [2]string{caller, callee} != want {
			t.Errorf("%q: caller %q, callee %q, want %q", packet, caller, callee, want)
		}
	}
}
