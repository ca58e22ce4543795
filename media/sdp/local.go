package sdp

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// This file builds the SDP for calls in which the switch itself is the caller or the callee. Rewrite later fills in the
// relay's address and ports.

// sessionLines returns the session-level lines of an SDP that we generate.
func sessionLines(host netip.Addr) []byte {
	return fmt.Appendf(nil, "v=0\r\no=- 0 0 IN %[1]s %[2]s\r\ns=-\r\nc=IN %[1]s %[2]s\r\nt=0 0\r\n", family(host), host)
}

// PlayableOffer returns the SDP offer for a call that we place ourselves. It has the two G.711 codecs.
func PlayableOffer(host netip.Addr) []byte {
	return append(sessionLines(host), "m=audio 9 RTP/AVP 8 0 101\r\na=rtpmap:8 PCMA/8000\r\na=rtpmap:0 PCMU/8000\r\n"+
		"a=rtpmap:101 telephone-event/8000\r\na=fmtp:101 0-15\r\na=ptime:20\r\na=sendrecv\r\n"...)
}

// AgreedOffer returns an offer with only the codec that a party is using, including its parameters and payload types.
// The argument own is the SDP that the party sent to us. The argument ours is the SDP that we sent to the party. The
// preferred codec is used if both SDPs contain it, and otherwise their first common codec. AgreedOffer returns
// ErrNoAudio if there is no common codec, as during a fax.
func AgreedOffer(host netip.Addr, own, ours []byte, preferred string) ([]byte, error) {
	codecs, err := codecsOf(ours)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(codecs, func(c string) bool { return strings.EqualFold(c, preferred) }) {
		codecs = slices.Insert(codecs, 0, preferred)
	}
	parts, err := sectionsOf(own)
	if err != nil {
		return nil, err
	}
	for _, codec := range codecs {
		for _, p := range parts[1:] {
			formats := Restriction{Codecs: []string{codec}}.formats(p.fields[3:], p.lines)
			if !p.open() || len(formats) == 0 {
				continue
			}
			offer := fmt.Appendf(sessionLines(host), "m=audio 9 RTP/AVP %s\r\n", strings.Join(formats, " "))
			for _, l := range p.lines {
				name, _ := l.attribute()
				if format, _ := formatOf(l); l.kind == 'a' && name != "rtcp-fb" && (name == "ptime" || slices.Contains(formats, format)) {
					offer = fmt.Appendf(offer, "a=%s\r\n", l.value())
				}
			}
			return append(offer, "a=sendrecv\r\n"...), nil
		}
	}
	return nil, ErrNoAudio
}

// Resume returns an SDP that is no longer on hold. It undoes both ways of signalling hold in RFC 3264 section 8.4: the
// direction attribute and the address 0.0.0.0. It returns a malformed body unchanged.
func Resume(body []byte, host netip.Addr) []byte {
	lines, err := splitSDP(string(body))
	if err != nil {
		return body
	}
	var out bytes.Buffer
	for _, l := range lines {
		switch {
		case l.kind == 'a' && (l.value() == "sendonly" || l.value() == "recvonly" || l.value() == "inactive"):
			out.WriteString("a=sendrecv\r\n")
		case l.kind == 'c':
			fmt.Fprintf(&out, "c=IN %s %s\r\n", family(host), host)
		default:
			out.WriteString(l.raw)
		}
	}
	return out.Bytes()
}

// WithDirection sets the direction of a description's audio stream, and replaces the hold address 0.0.0.0 with host. It
// returns a malformed body unchanged.
func WithDirection(body []byte, d Direction, host netip.Addr) []byte {
	edited, err := editAudio(body, func(out *bytes.Buffer, p part) error {
		for _, l := range p.lines {
			if l.kind != 'a' || !slices.Contains([]string{"sendrecv", "sendonly", "recvonly", "inactive"}, l.value()) {
				out.WriteString(l.raw)
			}
		}
		terminate(out)
		fmt.Fprintf(out, "a=%s\r\n", d)
		return nil
	})
	if err != nil {
		return body
	}
	return bytes.ReplaceAll(edited, []byte("c=IN IP4 0.0.0.0"), fmt.Appendf(nil, "c=IN %s %s", family(host), host))
}

// Decline answers an offer by refusing all its streams (RFC 3264 section 6). Errors wrap ErrMalformed.
func Decline(offer []byte) ([]byte, error) {
	parts, err := sectionsOf(offer)
	if err != nil {
		return nil, err
	}
	answer := bytes.NewBuffer(sessionLines(netip.IPv4Unspecified()))
	for _, p := range parts[1:] {
		p.writeMedia(answer, 0)
		answer.WriteString("\r\n")
	}
	return answer.Bytes(), nil
}
