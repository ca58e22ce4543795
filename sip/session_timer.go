package sip

import (
	"strconv"
	"strings"
	"time"
)

// maxInterval caps the session interval that a peer may request, so that our arithmetic cannot overflow.
const maxInterval = 24 * time.Hour

// SessionExpires reads the Session-Expires header (RFC 4028 section 4). The interval is 0 if there is none, and the
// refresher is "uac", "uas" or "".
func SessionExpires(headers Headers) (interval time.Duration, refresher string) {
	text, params, _ := strings.Cut(headers.Get("Session-Expires"), ";")
	interval = deltaSeconds(text)
	for param := range strings.SplitSeq(params, ";") {
		if key, value, _ := strings.Cut(strings.TrimSpace(param), "="); strings.EqualFold(key, "refresher") {
			refresher = strings.ToLower(strings.TrimSpace(value))
		}
	}
	return interval, refresher
}

// MinSE reads the Min-SE header (RFC 4028 section 5). It returns 0 if there is none.
func MinSE(headers Headers) time.Duration {
	text, _, _ := strings.Cut(headers.Get("Min-SE"), ";")
	return deltaSeconds(text)
}

// deltaSeconds parses a number of seconds. It returns 0 if text is not a number.
func deltaSeconds(text string) time.Duration {
	if text == "" { // the header is usually absent, and an error would be allocated
		return 0
	}
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return 0
	}
	return min(time.Duration(n)*time.Second, maxInterval)
}
