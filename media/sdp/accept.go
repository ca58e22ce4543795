package sdp

import (
	"bytes"
	"slices"
	"strings"
)

// Accept answers an SDP offer on behalf of a party. The second argument is an earlier SDP from that party. The answer
// has the codecs that both SDPs contain, and reverses the offer's direction attribute (RFC 3264 section 6). Accept
// returns ErrNoAudio if there is no common codec.
func Accept(offer, known []byte) ([]byte, error) {
	codecs, err := codecsOf(known)
	if err != nil {
		return nil, err
	}
	return Answer(offer, Restriction{Codecs: codecs})
}

// Answer builds an SDP answer from an offer, keeping only the codecs and streams that r allows. The result still has
// the offer's addresses and keys, which the caller must replace.
func Answer(offer []byte, r Restriction) ([]byte, error) {
	answer, err := Restrict(offer, r)
	if err != nil {
		return nil, err
	}
	lines, err := splitSDP(string(answer))
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	out.Grow(len(answer))
	for _, l := range lines {
		switch {
		case l.kind == 'a' && l.value() == "sendonly":
			out.WriteString("a=recvonly\r\n")
		case l.kind == 'a' && l.value() == "recvonly":
			out.WriteString("a=sendonly\r\n")
		default:
			out.WriteString(l.raw)
		}
	}
	return out.Bytes(), nil
}

// codecsOf returns the encoding names of an SDP's audio stream, in the order in which they are listed.
func codecsOf(body []byte) (names []string, err error) {
	d, err := Parse(body)
	if err != nil {
		return nil, err
	}
	lines, err := splitSDP(d.text)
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
				if mapped, ok := strings.CutPrefix(l.value(), "rtpmap:"+format+" "); ok && l.kind == 'a' {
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
