package siptest

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"

	"tandem/media/codec"
)

// session is the offer/answer state of a call (RFC 3264).
type session struct {
	device  Device
	key     string // our SRTP master key and salt in base64; empty without SRTP
	holding bool
	types   []Format // every payload type that we have used; a number never changes its meaning
	version int
	sent    string      // the media descriptions of our last SDP
	remote  description // the peer's last SDP
	local   []section   // our side of the last completed exchange
	stream  Stream

	certificate *tls.Certificate // nil without WebRTC
	restarts    int              // of ICE
}

// FormatOf returns the format of a codec with its usual payload type.
func FormatOf(id codec.ID) Format {
	return Format{id.Payload(), strings.ToLower(id.String()), id.Clock()}
}

// Events returns the format of RFC 4733 events.
func Events(payloadType uint8, clock uint32) Format { return Format{payloadType, eventsName, clock} }

// supported returns the device's formats in order of preference.
func (s *session) supported() (formats []Format) {
	for _, id := range s.device.Codecs {
		formats = append(formats, FormatOf(id))
	}
	for _, id := range s.device.Codecs {
		if f := Events(101, id.Clock()); s.device.DTMF == RFC4733 && !slices.Contains(formats, f) {
			formats = append(formats, f)
		}
	}
	return formats
}

// number assigns our own dynamic payload types to formats.
func (s *session) number(formats []Format) []Format {
	for i, f := range formats {
		if known := slices.IndexFunc(s.types, f.sameEncoding); known >= 0 {
			formats[i] = s.types[known]
		} else if f.Type >= 96 {
			f.Type = cmp.Or(s.device.FirstDynamic, 101)
			for slices.ContainsFunc(s.types, func(g Format) bool { return g.Type == f.Type }) {
				f.Type++
			}
			formats[i] = f
			s.types = append(s.types, f)
		}
	}
	return formats
}

func (s *session) audioProtocol() string {
	if s.device.WebRTC {
		return webProtocol
	}
	if s.device.SRTP {
		return "RTP/SAVP"
	}
	return "RTP/AVP"
}

// offer returns an offer in which audio or T.38 replaces the active stream.
func (s *session) offer(fax bool) []section {
	o := section{kind: "image", protocol: "udptl", addr: s.device.RTP, sends: true, receives: !s.holding}
	if !fax {
		o.kind, o.protocol, o.formats = "audio", s.audioProtocol(), s.number(s.supported())
		if s.device.SRTP {
			o.tag, o.key = "1", s.key
		}
		if s.device.WebRTC {
			o.mid, o.setup, o.end = "voice", "actpass", s.ownEnd(End{})
		}
	}
	offer := slices.Clone(s.local)
	if i := slices.IndexFunc(offer, section.active); i >= 0 {
		o.mid = offer[i].mid
		offer[i] = o
		return offer
	}
	return append(offer, o)
}

// answer accepts the first usable stream of an offer with one codec. It returns false if no stream is usable.
func (s *session) answer(offer []section) (answer []section, ok bool) {
	for _, o := range offer {
		a := section{kind: o.kind, protocol: o.protocol, sends: o.receives, receives: o.sends && !s.holding}
		shared := common(s.supported(), o.formats)
		switch {
		case ok || !o.active():
		case o.kind == "image":
			a.addr = s.device.RTP
		case o.protocol == s.audioProtocol() && (o.key != "" || !s.device.SRTP) && slices.ContainsFunc(shared, Format.isAudio):
			a.addr, a.formats = s.device.RTP, common(o.formats, common(shared, []Format{shared[0], Events(0, shared[0].Clock)}))
			if s.device.Renumbers {
				a.formats = s.number(a.formats)
			} else {
				s.types = slices.Concat(a.formats, s.types, o.formats)
			}
			if s.device.SRTP {
				a.tag, a.key = o.tag, s.key
			}
			if s.device.WebRTC {
				a.mid, a.setup, a.end = o.mid, "active", s.ownEnd(o.end)
			}
		}
		ok = ok || a.active()
		answer = append(answer, a)
	}
	return answer, ok
}

// write returns our next SDP.
func (s *session) write(sections []section) []byte {
	text := ""
	for _, section := range sections {
		text += section.String()
	}
	if text != s.sent {
		s.sent = text
		s.version++
	}
	return fmt.Appendf(nil, "v=0\r\no=- 7 %d IN IP4 %s\r\ns=-\r\nc=IN IP4 %[2]s\r\nt=0 0\r\n%s", s.version, s.device.RTP.Addr(), text)
}

// read parses and checks the peer's next SDP.
func (s *session) read(body []byte) ([]section, error) {
	d, err := parse(string(body))
	if err != nil {
		return nil, err
	}
	err = s.remote.checkSuccessor(d)
	s.remote = d
	return d.sections, err
}

// complete applies a valid exchange. Each side sends with the payload types of the other side's SDP.
func (s *session) complete(local, remote []section) {
	s.local = local
	for i, l := range local {
		if r := remote[i]; l.active() && r.active() {
			s.stream = Stream{
				Remote: r.addr, Paused: !l.sends || !r.receives, Fax: l.kind == "image",
				Send: common(r.formats, l.formats), Receive: common(l.formats, r.formats), LocalKey: l.key, RemoteKey: r.key,
				WebRTC: Connection{l.end, r.end, s.certificate},
			}
		}
	}
}
