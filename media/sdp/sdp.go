// Package sdp reads and writes session descriptions (RFC 8866), and implements the rules of offer and answer (RFC 3264)
// and of SRTP keys in SDP (RFC 4568).
//
// Its functions have no state. They keep every line that they need not change, so that attributes unknown to the switch
// still reach the other party. The steps that every call needs take a parsed [Description], and the others take bytes.
package sdp

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/media/codec"
)

// Errors of this package. Test for them with errors.Is.
var (
	// ErrMalformed says that a session description is malformed (SIP 400).
	ErrMalformed = errors.New("malformed sdp")
	// ErrHostName says that an SDP contains a host name that ReplaceHosts has not replaced with an address (SIP 488).
	ErrHostName = errors.New("host name instead of an ip address in sdp")
	// ErrNoAudio says that a description has no audio stream that can be
	// relayed (SIP 488).
	ErrNoAudio = errors.New("sdp has no audio stream to relay")
	// ErrDTLS is the ErrNoAudio of a description that needs DTLS-SRTP (RFC 5764), in a cluster that does not allow it yet.
	ErrDTLS = fmt.Errorf("browser phones (WebRTC) need feature level 2, so finish the upgrade of the cluster: %w", ErrNoAudio)
)

// DefaultClock is the RTP clock rate in Hz of a format that states none.
const DefaultClock = 8000

// Limits of a session description. No telephone call needs more.
const (
	maxBody     = 64 << 10
	maxLine     = 8 << 10
	maxSections = 16
	maxFormats  = 64
)

// Direction is the SDP direction attribute of a stream, such as sendonly, from the point of view of the party that sent
// the SDP.
type Direction uint8

// The directions (RFC 8866 section 6.7).
const (
	SendRecv Direction = iota
	SendOnly
	RecvOnly
	Inactive
)

// String returns the attribute's name.
func (d Direction) String() string {
	names := [...]string{"sendrecv", "sendonly", "recvonly", "inactive"}
	if int(d) >= len(names) {
		return "unknown"
	}
	return names[d]
}

// Description is a parsed SDP. It is never changed, so it can be kept and shared instead of parsing the SDP again.
type Description struct {
	SessionID string // o= session id
	Version   string // o= session version, which changes when the SDP changes
	Media     []Media

	text  string
	parts []part // the session-level lines, and then one part for each element of Media
}

// Media is one m= section.
type Media struct {
	Type      string         // "audio", "video", ...
	Proto     string         // "RTP/AVP", ...
	Formats   []string       // payload types as written
	RTP       netip.AddrPort // from c= and m=; port 0 means rejected, an unspecified address means hold
	RTCP      netip.AddrPort // from a=rtcp; zero means the RTP port plus one
	Mux       bool           // a=rtcp-mux
	Direction Direction
	Ptime     time.Duration // a=ptime, 0 if absent
	Codec     string        // encoding name of the first format, such as "PCMA"
	ClockRate uint32        // clock rate of the first format in Hz
	Events    uint8         // payload type of telephone-event at the same clock rate; 0 if none
	Known     Formats       // the formats whose codecs we can encode and decode
	Line      int           // line number of the m= line, starting at 1
	Section   int           // index among the m= sections, starting at 0
}

// Parse parses an SDP. Errors wrap ErrMalformed or ErrHostName and name the line.
func Parse(body []byte) (Description, error) {
	text := string(body) // all strings of the result share this copy
	lines, err := splitSDP(text)
	if err != nil {
		return Description{}, err
	}
	p := parser{d: Description{text: text, parts: make([]part, 0, 2)}}
	for len(lines) > 0 {
		end := 1
		for end < len(lines) && lines[end].kind != 'm' {
			end++
		}
		if err := p.part(lines[:end:end]); err != nil {
			return Description{}, err
		}
		lines = lines[end:]
	}
	if !p.origin {
		return Description{}, fmt.Errorf("no o= line: %w", ErrMalformed)
	}
	return p.d, nil
}

// Is reports whether d is the result of parsing body.
func (d Description) Is(body []byte) bool { return d.text != "" && d.text == string(body) }

// Audio returns the call's main stream: the first enabled RTP audio stream or, if there is none, the first UDPTL fax
// stream, or else the first audio stream with DTLS. It returns ErrNoAudio if there is none of these.
func (d Description) Audio() (Media, error) {
	for _, m := range d.Media {
		if m.Relayable() && strings.EqualFold(m.Type, "audio") {
			return m, nil
		}
	}
	for _, m := range d.Media {
		if m.Fax() && m.RTP.Port() != 0 {
			return m, nil
		}
	}
	for _, m := range d.Media {
		if m.DTLS() && m.RTP.Port() != 0 && strings.EqualFold(m.Type, "audio") {
			return m, nil
		}
	}
	return Media{}, ErrNoAudio
}

// MainStream parses an SDP and returns the result of [Description.Audio].
func MainStream(body []byte) (Media, error) {
	d, err := Parse(body)
	if err != nil {
		return Media{}, err
	}
	return d.Audio()
}

// Fax reports whether m is a T.38 stream over UDPTL (ITU-T T.38 annex D). The relay forwards it without parsing.
func (m Media) Fax() bool { return isFax(m.Type, m.Proto) }

// Relayable reports whether m is an enabled stream that the relay can carry: RTP, SRTP with keys in the SDP, or fax.
// A DTLS stream is carried only as the main stream.
func (m Media) Relayable() bool {
	switch strings.ToUpper(m.Proto) {
	case "RTP/AVP", "RTP/AVPF", "RTP/SAVP", "RTP/SAVPF":
		return m.RTP.Port() != 0
	}
	return m.Fax() && m.RTP.Port() != 0
}

// SeveralStreams reports whether a description has more than one m= section, without parsing it.
func SeveralStreams(body []byte) bool { return bytes.Count(body, []byte("\nm=")) > 1 }

// parser builds a Description part by part.
type parser struct {
	d       Description
	origin  bool    // an o= line has been read
	session section // the lines before the first m=, which set the host and the direction for all sections
}

// section is a Media that is still being parsed.
type section struct {
	Media
	host netip.Addr
	port uint16
	rtcp string // value of a=rtcp, which is parsed once the host is known

	codecs     [maxFormats]codec.ID // indexed like Formats
	events     [maxFormats]event
	eventCount int
	mode20     bool // iLBC has the parameter mode=20
}

// part reads the session-level lines, or the lines of one m= section.
func (p *parser) part(lines []sdpLine) error {
	m := lines[0]
	if m.kind != 'm' {
		p.d.parts = append(p.d.parts, part{lines: lines})
		return p.read(&p.session, lines)
	}
	if len(p.d.Media) == maxSections {
		return m.errorf("more than %d media sections", maxSections)
	}
	s := section{Media: Media{Direction: p.session.Direction, Section: len(p.d.Media)}, host: p.session.host}
	fields := strings.Fields(m.value())
	if err := s.readMedia(m, fields); err != nil {
		return err
	}
	if err := p.read(&s, lines); err != nil {
		return err
	}
	if err := s.finish(m); err != nil {
		return err
	}
	p.d.Media, p.d.parts = append(p.d.Media, s.Media), append(p.d.parts, part{lines, fields})
	return nil
}

func (p *parser) read(s *section, lines []sdpLine) (err error) {
	for _, l := range lines {
		switch l.kind {
		case 'o':
			err = p.readOrigin(l, s)
		case 'c':
			s.host, err = parseConnection(l)
		case 'a':
			err = s.readAttribute(l)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readOrigin reads o=: username, session id, version, network, family, address.
func (p *parser) readOrigin(l sdpLine, in *section) error {
	fields := appendFields(make([]string, 0, 6), l.value())
	switch {
	case p.origin || in != &p.session:
		return l.errorf("misplaced o=")
	case len(fields) < 5: // some devices leave the user name empty
		return l.errorf("o= has %d fields, not 6", len(fields))
	}
	p.origin = true
	// Count the fields from the end, because some user names contain spaces.
	p.d.SessionID, p.d.Version = fields[len(fields)-5], fields[len(fields)-4]
	return nil
}

func (s *section) readAttribute(l sdpLine) error {
	name, value := l.attribute()
	for d := SendRecv; d <= Inactive; d++ {
		if name == d.String() {
			s.Direction = d
			return nil
		}
	}
	switch name {
	case "rtcp":
		s.rtcp = value
	case "rtcp-mux":
		s.Mux = true
	case "ptime":
		// Some devices send "20.0". An invalid ptime is harmless, so it is ignored.
		if ms, err := strconv.ParseFloat(value, 64); err == nil && ms > 0 && ms <= 1000 {
			s.Ptime = time.Duration(ms * float64(time.Millisecond))
		}
	case "rtpmap":
		return s.readMap(l, value)
	case "fmtp":
		s.mode20 = s.mode20 || strings.Contains(value, "mode=20")
	}
	return nil
}

// readMap reads an a=rtpmap line. It records the codec of the section's first format, and the payload types of
// telephone events.
func (s *section) readMap(l sdpLine, value string) error {
	format, encoding, found := strings.Cut(value, " ")
	if !found {
		return nil
	}
	name, rest, _ := strings.Cut(strings.TrimSpace(encoding), "/")
	clock, _, _ := strings.Cut(rest, "/")
	rate, err := strconv.ParseUint(clock, 10, 32)
	if i := slices.Index(s.Formats, format); i >= 0 {
		if s.codecs[i] = codec.ByName(name); rest != "" && uint32(rate) != s.codecs[i].Clock() && s.codecs[i] != codec.G722 {
			s.codecs[i] = codec.None
		}
	}
	switch {
	case len(s.Formats) == 0, rest == "" && s.Codec != "": // a static format needs no clock rate
	case format == s.Formats[0]:
		if err != nil || rate == 0 {
			return l.errorf("clock rate %.20q", clock)
		}
		s.Codec, s.ClockRate = name, uint32(rate)
	case strings.EqualFold(name, "telephone-event") && err == nil:
		if n, err := strconv.ParseUint(format, 10, 7); err == nil && s.eventCount < len(s.events) {
			s.events[s.eventCount] = event{uint8(n), uint32(rate)}
			s.eventCount++
		}
	}
	return nil
}

// event is a telephone-event format. An SDP may have one for each clock rate.
type event struct {
	payload uint8
	clock   uint32
}

// finish runs the checks that need the whole section. The argument is its m= line.
func (s *section) finish(m sdpLine) error {
	if s.port != 0 && !s.host.IsValid() {
		return m.errorf("no c= line for this stream")
	}
	if s.DTLS() && s.host.IsUnspecified() {
		s.host = dummyHost()
	}
	s.RTP = netip.AddrPortFrom(s.host, s.port)
	if s.rtcp != "" && s.port != 0 {
		addr, err := parseRTCP(s.rtcp, s.host)
		if err != nil {
			return m.errorf("a=rtcp: %v", err)
		}
		if addr.Port() != 0 && !addr.Addr().IsUnspecified() { // skip placeholders (RFC 8829 section 5.2.1)
			s.RTCP = addr
		}
	}
	for _, e := range s.events[:s.eventCount] {
		if e.clock == s.ClockRate && s.Events == 0 {
			s.Events = e.payload
		}
	}
	s.Known = s.known()
	return nil
}

// readMedia reads the fields of m=: media, port, transport, formats (RFC 8866 section 5.14).
func (s *section) readMedia(l sdpLine, fields []string) error {
	if refused := len(fields) == 3 && fields[1] == "0"; len(fields) < 4 && !refused {
		return l.errorf("m= has %d fields, at least 4 are needed", len(fields))
	}
	if len(fields)-3 > maxFormats {
		return l.errorf("more than %d formats", maxFormats)
	}
	text, _, _ := strings.Cut(fields[1], "/")
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return l.errorf("port %.20q", fields[1])
	}
	s.Type, s.port, s.Proto, s.Formats = fields[0], uint16(port), fields[2], fields[3:]
	s.ClockRate, s.Line = DefaultClock, int(l.number)
	if len(s.Formats) > 0 {
		s.Codec, s.ClockRate = staticCodec(s.Formats[0])
	}
	for i, format := range s.Formats {
		if name, _ := staticCodec(format); name != "" {
			s.codecs[i] = codec.ByName(name)
		}
	}
	return nil
}

// staticCodec returns the codec of a static payload type, which needs no a=rtpmap (RFC 3551 table 4).
func staticCodec(format string) (name string, clock uint32) {
	switch format {
	case "0":
		return "PCMU", DefaultClock
	case "3":
		return "GSM", DefaultClock
	case "4":
		return "G723", DefaultClock
	case "8":
		return "PCMA", DefaultClock
	case "9":
		return "G722", DefaultClock // the RTP clock is 8000 Hz because of a historical error
	case "13":
		return "CN", DefaultClock
	case "15":
		return "G728", DefaultClock
	case "18":
		return "G729", DefaultClock
	}
	return "", DefaultClock
}

// parseConnection parses a line such as "c=IN IP4 192.0.2.1", with or without a multicast suffix.
func parseConnection(l sdpLine) (netip.Addr, error) {
	fields := appendFields(make([]string, 0, 3), l.value())
	if len(fields) != 3 || fields[0] != "IN" {
		return netip.Addr{}, l.errorf("c= is not of the form IN IP4 address")
	}
	host, err := parseHost(fields[1], fields[2])
	if errors.Is(err, ErrHostName) {
		return netip.Addr{}, fmt.Errorf("line %d: c=: %w", l.number, err)
	}
	if err != nil {
		return netip.Addr{}, l.errorf("c=: %v", err)
	}
	return host, nil
}

// parseRTCP reads a=rtcp:port [IN IP4 address] (RFC 3605).
func parseRTCP(value string, host netip.Addr) (netip.AddrPort, error) {
	fields := appendFields(make([]string, 0, 4), value)
	if len(fields) != 1 && (len(fields) != 4 || fields[1] != "IN") {
		return netip.AddrPort{}, fmt.Errorf("%.40q", value)
	}
	port, err := strconv.ParseUint(fields[0], 10, 16)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("port %.20q", fields[0])
	}
	if len(fields) == 4 {
		if host, err = parseHost(fields[2], fields[3]); err != nil {
			return netip.AddrPort{}, err
		}
	}
	return netip.AddrPortFrom(host, uint16(port)), nil
}

// parseHost parses an IP address of the given family. It rejects host names, which ReplaceHosts must replace first.
func parseHost(family, text string) (netip.Addr, error) {
	text, _, _ = strings.Cut(text, "/")
	host, err := netip.ParseAddr(text)
	if err != nil && isHostName(text) {
		return netip.Addr{}, fmt.Errorf("%.60q: %w", text, ErrHostName)
	}
	if err != nil || host.Zone() != "" {
		return netip.Addr{}, fmt.Errorf("%.60q is not an IP address", text)
	}
	if family != "IP4" && family != "IP6" || host.Is4() != (family == "IP4") {
		return netip.Addr{}, fmt.Errorf("%s is not of family %.10q", host, family)
	}
	return host, nil
}

// isHostName reports whether text is a host name (RFC 8866 section 9): labels of letters, digits and hyphens, of which
// the last does not start with a digit.
func isHostName(text string) bool {
	last := text[strings.LastIndexByte(strings.TrimSuffix(text, "."), '.')+1:]
	return last != "" && (last[0] < '0' || last[0] > '9') && !strings.ContainsFunc(text, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '.')
	})
}
