package sip

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// DTMFType is the content type of an INFO that carries one DTMF digit.
const DTMFType = "application/dtmf-relay"

// SetDTMF sets the body of an INFO to one key press.
func (r *Request) SetDTMF(key byte, duration time.Duration) {
	r.SetBody(DTMFType, fmt.Appendf(nil, "Signal=%c\r\nDuration=%d\r\n", key, duration.Milliseconds()))
}

// ReadDTMF reads one key press from the bodies application/dtmf-relay ("Signal=5", "Duration=160") and application/dtmf
// ("5"). The duration is 0 if the body does not state it.
func ReadDTMF(contentType, body string) (key byte, duration time.Duration, ok bool) {
	kind, _, _ := strings.Cut(contentType, ";")
	text := ""
	switch strings.ToLower(strings.TrimSpace(kind)) {
	case "application/dtmf":
		text = strings.TrimSpace(body)
	case DTMFType:
		for line := range strings.Lines(body) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			value = strings.TrimSpace(value)
			switch strings.ToLower(strings.TrimSpace(name)) {
			case "signal":
				text = value
			case "duration":
				if ms, err := strconv.ParseUint(value, 10, 16); err == nil {
					duration = time.Duration(ms) * time.Millisecond
				}
			}
		}
	}
	switch text { // some peers send the event codes of RFC 4733 section 3.2
	case "10":
		text = "*"
	case "11":
		text = "#"
	}
	if len(text) != 1 {
		return 0, 0, false
	}
	return strings.ToUpper(text)[0], duration, true
}
