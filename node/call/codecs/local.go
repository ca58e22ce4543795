package codecs

import (
	"net/netip"

	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/media/sdp"
)

// LocalOffer returns the SDP offer of a call that the switch answers itself, for a caller whose INVITE had no offer. It
// lists all codecs that we can encode and that the caller's profile allows.
func LocalOffer(host netip.Addr, caller *directory.Profile) ([]byte, error) {
	return Path{To: caller}.Replace(sdp.PlayableOffer(host), Allowed(allFormats(), caller))
}

// LocalAnswer returns the SDP answer of a call that the switch answers itself. The answer has only the given format.
func LocalAnswer(offer []byte, format sdp.Format, caller *directory.Profile) ([]byte, error) {
	answer, err := sdp.Answer(offer, sdp.Restriction{NoFax: true})
	if err != nil {
		return nil, err
	}
	return Path{To: caller}.Replace(answer, sdp.Formats{format})
}

// EarlyOffer returns the SDP offer for a callee that needs one, although the caller has made none. It prefers the codecs
// that the caller's profile allows too.
func (p Path) EarlyOffer(host netip.Addr) ([]byte, error) {
	formats := Allowed(Allowed(allFormats(), p.From), p.To)
	if p.MayTranscode() {
		for _, f := range Allowed(allFormats(), p.To) {
			formats.Add(f)
		}
	}
	return p.Replace(sdp.PlayableOffer(host), formats)
}

func allFormats() (all sdp.Formats) {
	for id := codec.PCMA; id < codec.End; id++ {
		all.Add(sdp.DefaultFormat(id))
	}
	return all
}
