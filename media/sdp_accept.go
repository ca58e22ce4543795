package media

import (
	"bytes"
	"slices"
	"strings"
)

// Accept answers an offer in place of a side whose own description is known: with the
// codecs that both have, and the other side of its direction (RFC 3264 section 6). It
// returns ErrNoAudio when nothing is left, and for SRTP, whose keys only the two sides have.
func Accept(offer, known []byte) ([]byte, error) {
	codecs, err := codecsOf(known)
	if err != nil {
		return nil, err
	}
	if HasSRTP(offer) {
		return nil, ErrNoAudio
	}
	return Answer(offer, Restriction{Codecs: codecs})
}

// Answer turns an offer into its answer, as far as a restriction allows. Addresses and keys are
// still the offer's, and have to be replaced.
func Answer(offer []byte, r Restriction) ([]byte, error) {
	answer, err := Restrict(offer, r)
	if err != nil {
		return nil, err
	}
	lines, err := splitSDP(answer)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	out.Grow(len(answer))
	for _, l := range lines {
		switch {
		case l.kind == 'a' && l.value == "sendonly":
			out.WriteString("a=recvonly\r\n")
		case l.kind == 'a' && l.value == "recvonly":
			out.WriteString("a=sendonly\r\n")
		default:
			out.Write(l.raw)
		}
	}
	return out.Bytes(), nil
}

// codecsOf are the encoding names of a description's audio, in its order.
func codecsOf(body []byte) (names []string, err error) {
	d, err := Parse(body)
	if err != nil {
		return nil, err
	}
	lines, err := splitSDP(body)
	if err != nil {
		return nil, err
	}
	for _, m := range d.Media {
		if m.Type != "audio" {
			continue
		}
		for _, format := range m.Formats {
			name, _ := staticCodec(format)
			for _, l := range lines {
				if mapped, ok := strings.CutPrefix(l.value, "rtpmap:"+format+" "); ok && l.kind == 'a' {
					name, _, _ = strings.Cut(mapped, "/")
				}
			}
			if name != "" && !isCompanion(name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return nil, ErrNoAudio
	}
	return names, nil
}
