package h323

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"tandem/sip/h323/pdu"
)

const (
	sdpType = "application/sdp"
	// usualMilliseconds is the packet time if the SDP states none (RFC 3551 section 4.2), and g723Milliseconds is the
	// length of one G.723.1 frame.
	usualMilliseconds, g723Milliseconds = 20, 30
	// usualEvents is the payload type that we offer for telephone events.
	usualEvents = 101
)

// encoding is a static RTP payload type (RFC 3551 section 6).
type encoding struct {
	payload, name string
	codecs        []pdu.Codec // the H.245 capabilities that use it, in our order of preference
}

// encodings lists the audio codecs in the order in which we offer them for a device whose codecs are not known yet.
var encodings = []encoding{
	{"8", "PCMA", []pdu.Codec{pdu.PCMA}},
	{"0", "PCMU", []pdu.Codec{pdu.PCMU}},
	{"18", "G729", []pdu.Codec{pdu.G729AB, pdu.G729B, pdu.G729A, pdu.G729}},
	{"9", "G722", []pdu.Codec{pdu.G722}},
	{"3", "GSM", []pdu.Codec{pdu.GSM}},
	{"4", "G723", []pdu.Codec{pdu.G723}},
}

// encodingOf returns the encoding of a codec, or the zero value if the codec is not audio.
func encodingOf(codec pdu.Codec) encoding {
	for _, e := range encodings {
		if slices.Contains(e.codecs, codec) {
			return e
		}
	}
	return encoding{}
}

func isAudio(codec pdu.Codec) bool { return encodingOf(codec).payload != "" }

func hasAnnexB(codec pdu.Codec) bool { return codec == pdu.G729B || codec == pdu.G729AB }

// compatible reports whether two formats use the same RTP payload type, or are both fax.
func compatible(a, b pdu.Format) bool {
	return a.Codec == b.Codec || isAudio(a.Codec) && encodingOf(a.Codec).payload == encodingOf(b.Codec).payload
}

// sessionOf returns the H.245 session that carries a format.
func sessionOf(f pdu.Format) uint8 {
	if f.Codec == pdu.T38 {
		return 3
	}
	return 1
}

// formatOf returns a codec with the given packet time, rounded to what the codec allows.
func formatOf(codec pdu.Codec, milliseconds uint16) pdu.Format {
	if codec == pdu.G723 {
		return pdu.Format{Codec: codec, Milliseconds: max(milliseconds/g723Milliseconds, 1) * g723Milliseconds}
	}
	return pdu.Format{Codec: codec, Milliseconds: max(milliseconds/usualMilliseconds, 1) * usualMilliseconds}
}

// allFormats returns every audio format that we can negotiate, except the variants of G.729 with Annex B.
func allFormats() (all []pdu.Format) {
	for _, e := range encodings {
		for _, codec := range e.codecs {
			if !hasAnnexB(codec) {
				all = append(all, formatOf(codec, 0))
			}
		}
	}
	return all
}

// session is an SDP from the switch's SIP call logic, reduced to the one stream that an H.323 call carries.
type session struct {
	rtp, rtcp netip.AddrPort
	formats   []pdu.Format
	events    uint8    // the payload type of telephone events; 0 if there is none
	direction string   // the direction attribute; empty for sendrecv
	sections  []string // m= lines that reject the other streams; an empty entry marks our stream
}

func (s *session) valid() bool { return len(s.formats) > 0 }
func (s *session) isFax() bool { return s.valid() && s.formats[0].Codec == pdu.T38 }

func (s *session) supports(f pdu.Format) bool {
	return slices.ContainsFunc(s.formats, func(own pdu.Format) bool { return compatible(own, f) })
}

// parseSDP reads the first stream of an SDP that is unencrypted audio or T.38, and has a codec that H.245 supports. It
// returns false if there is no such stream. The switch has already validated the syntax.
func parseSDP(body []byte) (s session, ok bool) {
	head, rest, _ := strings.Cut(strings.ReplaceAll(string(body), "\r", ""), "\nm=")
	var sections []string
	for section := range strings.SplitSeq(rest, "\nm=") {
		line, attributes, _ := strings.Cut(section, "\n")
		fields := strings.Fields(line)
		if len(fields) < 4 {
			return session{}, false
		}
		rejection := "m=" + fields[0] + " 0 " + fields[2] + " " + fields[3] + "\r\n"
		if !s.valid() {
			if s = parseStream(fields, head+"\n"+attributes); s.valid() {
				rejection = ""
			}
		}
		sections = append(sections, rejection)
	}
	s.sections = sections
	return s, s.valid()
}

// parseStream reads one stream from the fields of its m= line and the other lines that apply to it.
func parseStream(fields []string, lines string) (s session) {
	var host netip.Addr
	attributes := map[string]string{} // in lower case; the name of an fmtp attribute includes the payload type
	for line := range strings.SplitSeq(strings.ToLower(lines), "\n") {
		name, value, _ := strings.Cut(line, ":")
		payload, parameters, _ := strings.Cut(value, " ")
		switch {
		case strings.HasPrefix(line, "c="):
			host, _ = netip.ParseAddr(line[strings.LastIndexByte(line, ' ')+1:])
		case name == "a=sendonly", name == "a=recvonly", name == "a=inactive", name == "a=sendrecv":
			s.direction = strings.TrimPrefix(name[2:], "sendrecv")
		case name == "a=rtpmap" && parameters == "telephone-event/8000":
			s.events = uint8(number(payload, 127))
		case name == "a=fmtp":
			attributes["a=fmtp:"+payload] = strings.ReplaceAll(parameters, " ", "")
		default:
			attributes[name] = payload
		}
	}
	port := uint16(number(fields[1], 65534))
	if port == 0 || !host.IsValid() {
		return session{}
	}
	s.rtp = netip.AddrPortFrom(host, port)
	s.rtcp = netip.AddrPortFrom(host, cmp.Or(uint16(number(attributes["a=rtcp"], 65535)), port+1))
	switch fields[0] + " " + strings.ToLower(fields[2]) {
	case "audio rtp/avp":
		s.formats = audioFormats(fields[3:], attributes)
	case "image udptl":
		s.formats = []pdu.Format{{Codec: pdu.T38, Fax: pdu.Fax{
			Version:     uint8(number(attributes["a=t38faxversion"], 255)),
			MaxBitRate:  cmp.Or(number(attributes["a=t38maxbitrate"], 1<<20), 14400),
			MaxBuffer:   number(attributes["a=t38faxmaxbuffer"], 1<<20),
			MaxDatagram: number(attributes["a=t38faxmaxdatagram"], 1<<20),
			LocalTCF:    attributes["a=t38faxratemanagement"] == "localtcf",
			FEC:         attributes["a=t38faxudpec"] == "t38udpfec",
		}}}
	}
	return s
}

// audioFormats converts the payload types of an m= line. G.729 Annex B and G.723.1 Annex A are enabled unless an fmtp
// attribute disables them (RFC 4856).
func audioFormats(payloads []string, attributes map[string]string) (formats []pdu.Format) {
	for _, payload := range payloads {
		i := slices.IndexFunc(encodings, func(e encoding) bool { return e.payload == payload })
		if i < 0 {
			continue
		}
		parameters := attributes["a=fmtp:"+payload]
		for _, codec := range encodings[i].codecs {
			f := formatOf(codec, uint16(number(attributes["a=ptime"], 240)))
			f.SilenceSuppression = codec == pdu.G723 && !strings.Contains(parameters, "annexa=no")
			if !slices.Contains(formats, f) && !(hasAnnexB(codec) && strings.Contains(parameters, "annexb=no")) {
				formats = append(formats, f)
			}
		}
	}
	return formats
}

// number parses a decimal number. It returns 0 if the text is not a number from 0 to limit.
func number(text string, limit uint32) uint32 {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n > uint64(limit) {
		return 0
	}
	return uint32(n)
}

// stream holds the device's media parameters for our SDP. A new SDP is needed only if this value changes.
type stream struct {
	rtp, rtcp netip.AddrPort
	format    pdu.Format // the zero value while the codec is not chosen yet
	events    uint8
	held      bool
}

// sdp encodes the device's media. If no codec is chosen yet, it lists the given formats.
func (s stream) sdp(version int, formats []pdu.Format, direction string, sections []string) []byte {
	family := "IP4"
	if s.rtp.Addr().Is6() {
		family = "IP6"
	}
	b := fmt.Appendf(nil, "v=0\r\no=- 1 %d IN %s %s\r\ns=-\r\nc=IN %[2]s %[3]s\r\nt=0 0\r\n", version, family, s.rtp.Addr())
	if s.format.Codec != pdu.UnknownCodec {
		formats = []pdu.Format{s.format}
	}
	if s.held {
		direction = "inactive"
	}
	ours := max(slices.Index(sections, ""), 0)
	b = append(b, strings.Join(sections[:ours], "")...)
	if s.format.Codec == pdu.T38 {
		b = s.appendFax(b)
	} else {
		b = s.appendAudio(b, formats)
	}
	return append(b, "a="+cmp.Or(direction, "sendrecv")+"\r\n"+strings.Join(sections[ours:], "")...)
}

func (s stream) appendAudio(b []byte, formats []pdu.Format) []byte {
	var payloads []string
	var attributes []byte
	for _, f := range formats {
		e := encodingOf(f.Codec)
		if e.payload == "" || slices.Contains(payloads, e.payload) {
			continue
		}
		payloads = append(payloads, e.payload)
		attributes = fmt.Appendf(attributes, "a=rtpmap:%s %s/8000\r\n", e.payload, e.name)
		switch {
		case e.name == "G729" && !hasAnnexB(f.Codec):
			attributes = append(attributes, "a=fmtp:18 annexb=no\r\n"...)
		case f.Codec == pdu.G723 && !f.SilenceSuppression:
			attributes = append(attributes, "a=fmtp:4 annexa=no\r\n"...)
		}
	}
	if s.events != 0 {
		payloads = append(payloads, strconv.Itoa(int(s.events)))
		attributes = fmt.Appendf(attributes, "a=rtpmap:%d telephone-event/8000\r\na=fmtp:%[1]d 0-15\r\n", s.events)
	}
	if s.rtcp.IsValid() && s.rtcp.Port() != s.rtp.Port()+1 {
		attributes = fmt.Appendf(attributes, "a=rtcp:%d\r\n", s.rtcp.Port())
	}
	return fmt.Appendf(b, "m=audio %d RTP/AVP %s\r\n%s", s.rtp.Port(), strings.Join(payloads, " "), attributes)
}

// appendFax encodes a T.38 stream (T.38 Annex D).
func (s stream) appendFax(b []byte) []byte {
	fax, management, correction := s.format.Fax, "transferredTCF", "t38UDPRedundancy"
	if fax.LocalTCF {
		management = "localTCF"
	}
	if fax.FEC {
		correction = "t38UDPFEC"
	}
	b = fmt.Appendf(b, "m=image %d udptl t38\r\na=T38FaxVersion:%d\r\na=T38MaxBitRate:%d\r\na=T38FaxRateManagement:%s\r\na=T38FaxUdpEC:%s\r\n",
		s.rtp.Port(), fax.Version, fax.MaxBitRate, management, correction)
	if fax.MaxBuffer != 0 {
		b = fmt.Appendf(b, "a=T38FaxMaxBuffer:%d\r\n", fax.MaxBuffer)
	}
	if fax.MaxDatagram != 0 {
		b = fmt.Appendf(b, "a=T38FaxMaxDatagram:%d\r\n", fax.MaxDatagram)
	}
	return b
}
