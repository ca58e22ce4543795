package sipbody

import (
	"tandem/media"
	"tandem/sip"
)

// ReadDigit reads the key press in the body of an INFO (see [sip.ReadDTMF]).
func ReadDigit(contentType, body string) (d media.Digit, ok bool) {
	d.Key, d.Duration, ok = sip.ReadDTMF(contentType, body)
	return d, ok
}
