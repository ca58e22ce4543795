package trace

import (
	"strings"
	"testing"
)

// A key in an INFO may be a digit of a PIN.
func TestMaskHidesKeys(t *testing.T) {
	for _, message := range []string{
		"INFO sip:a SIP/2.0\r\nContent-Type: application/dtmf-relay\r\n\r\nSignal= 7\r\nDuration=160\r\n",
		"INFO sip:a SIP/2.0\r\nContent-Type: application/dtmf\r\nContent-Length: 1\r\n\r\n7",
		"INFO sip:a SIP/2.0\r\nContent-Length: 1\r\nc: application/dtmf\r\n\r\n7",
	} {
		if got := string(Mask([]Message{{Raw: []byte(message)}})[0].Raw); got != strings.Replace(message, "7", "*", 1) {
			t.Errorf("got %q", got)
		}
	}
}
