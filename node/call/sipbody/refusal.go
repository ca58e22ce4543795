package sipbody

import (
	"errors"

	"tandem/media"
	"tandem/media/sdp"
)

// Status returns the SIP status for an unusable SDP (see "tandem help signalling").
func Status(err error) int {
	if errors.Is(err, sdp.ErrMalformed) {
		return 400
	}
	return 488
}

// Detail describes an SDP error for the CDR.
func Detail(who string, err error) string {
	switch {
	case errors.Is(err, sdp.ErrMalformed):
		return "the SDP of the " + who + " is malformed: " + err.Error()
	case errors.Is(err, media.ErrDestination):
		return "the SDP of the " + who + " has a media address that is not allowed: " + err.Error()
	case errors.Is(err, sdp.ErrNoAudio):
		return "the SDP of the " + who + " has no audio stream that can be relayed: " + err.Error()
	}
	return "the SDP of the " + who + " cannot be used: " + err.Error()
}
