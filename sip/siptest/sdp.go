package siptest

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

const (
	eventsName = "telephone-event"
	suite      = "AES_CM_128_HMAC_SHA1_80"
)

// Format is one RTP payload format.
type Format struct {
	Type  uint8  // payload type
	Name  string // encoding name in lower case, such as "pcma" or "telephone-event"
	Clock uint32 // in Hz
}

func (f Format) sameEncoding(g Format) bool { return f.Name == g.Name && f.Clock == g.Clock }
func (f Format) isAudio() bool              { return f.Name != eventsName }

// section is one media description, from its m= line to the next.
type section struct {
	kind, protocol  string
	addr            netip.AddrPort // port 0 means that the stream is rejected
	formats         []Format
	sends, receives bool
	tag, key        string // of the crypto attribute with our suite; the key is in base64
	mid, setup      string
	end             End
}

func (s section) active() bool { return s.addr.Port() != 0 }

// description is a session description (RFC 4566).
type description struct {
	text     string
	origin   string // the o= line without the version
	version  uint64
	sections []section
}

// parse reads the parts of a session description that an Agent uses.
func parse(text string) (d description, err error) {
	d.text = text
	session := section{sends: true, receives: true}
	s := &session
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch f := strings.Fields(value); {
		case key == "o" && len(f) == 6:
			d.version, err = strconv.ParseUint(f[2], 10, 64)
			d.origin = strings.Join(slices.Delete(f, 2, 3), " ")
		case key == "c" && len(f) == 3:
			var ip netip.Addr
			ip, err = netip.ParseAddr(f[2])
			s.addr = netip.AddrPortFrom(ip, s.addr.Port())
		case key == "m" && len(f) >= 4:
			d.sections = append(d.sections, session)
			s = &d.sections[len(d.sections)-1]
			err = s.parseMedia(f)
		case key == "a" && len(f) > 0:
			err = s.parseAttribute(f)
		case key == "o", key == "c", key == "m":
			err = errors.New("wrong number of fields")
		}
		if err != nil {
			return d, fmt.Errorf("invalid SDP line %q: %w", line, err)
		}
	}
	if d.origin == "" || len(d.sections) == 0 {
		return d, errors.New("the SDP is missing, or lacks an o= or m= line")
	}
	return d, nil
}

func (s *section) parseMedia(fields []string) error {
	port, err := strconv.ParseUint(fields[1], 10, 16)
	s.kind, s.protocol, s.addr = fields[0], fields[2], netip.AddrPortFrom(s.addr.Addr(), uint16(port))
	if err != nil || s.kind != "audio" {
		return err
	}
	static := map[uint64]string{0: "pcmu", 3: "gsm", 8: "pcma", 9: "g722", 18: "g729"}
	for _, field := range fields[3:] {
		n, err := strconv.ParseUint(field, 10, 7)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(s.formats, func(f Format) bool { return f.Type == uint8(n) }) {
			return fmt.Errorf("payload type %d is listed twice", n)
		}
		s.formats = append(s.formats, Format{uint8(n), static[n], 8000})
	}
	return nil
}

func (s *section) parseAttribute(fields []string) error {
	switch name, value, _ := strings.Cut(fields[0], ":"); name {
	case "sendrecv", "sendonly", "recvonly", "inactive":
		s.sends, s.receives = strings.Contains(name, "send"), strings.Contains(name, "recv")
	case "crypto":
		if len(fields) >= 3 && fields[1] == suite && s.key == "" {
			s.tag = value
			s.key, _, _ = strings.Cut(strings.TrimPrefix(fields[2], "inline:"), "|")
		}
	case "mid":
		s.mid = value
	case "setup":
		s.setup = value
	case "ice-ufrag":
		s.end.Ufrag = value
	case "ice-pwd":
		s.end.Password = value
	case "fingerprint":
		s.end.Fingerprint = value + " " + strings.Join(fields[1:], " ")
	case "rtpmap":
		var f Format
		text := strings.ToLower(strings.ReplaceAll(strings.Join(fields, " "), "/", " "))
		if _, err := fmt.Sscanf(text, "rtpmap:%d %s %d", &f.Type, &f.Name, &f.Clock); err != nil {
			return err
		}
		if i := slices.IndexFunc(s.formats, func(g Format) bool { return g.Type == f.Type }); i >= 0 {
			s.formats[i] = f
		}
	}
	return nil
}

// String returns the lines of the media description.
func (s section) String() string {
	var types, attributes string
	for _, f := range s.formats {
		types += fmt.Sprint(" ", f.Type)
		name, channels := strings.ToUpper(f.Name), ""
		switch f.Name {
		case "opus":
			name, channels = f.Name, "/2"
		case eventsName:
			name = f.Name
		}
		attributes += fmt.Sprintf("a=rtpmap:%d %s/%d%s\r\n", f.Type, name, f.Clock, channels)
	}
	if s.kind == "image" {
		types, attributes = " t38", "a=T38FaxVersion:0\r\na=T38MaxBitRate:9600\r\na=T38FaxRateManagement:transferredTCF\r\n"
	}
	line := fmt.Sprintf("m=%s %d %s%s\r\n", s.kind, s.addr.Port(), s.protocol, cmp.Or(types, " 0"))
	if !s.active() {
		return line
	}
	if s.key != "" {
		attributes += fmt.Sprintf("a=crypto:%s %s inline:%s\r\n", s.tag, suite, s.key)
	}
	if s.protocol == webProtocol {
		attributes += s.webAttributes()
	}
	return line + attributes + "a=" + s.direction() + "\r\n"
}

func (s section) direction() string {
	switch {
	case s.sends && s.receives:
		return "sendrecv"
	case s.sends:
		return "sendonly"
	case s.receives:
		return "recvonly"
	}
	return "inactive"
}

// checkSuccessor checks a peer's description against its previous description (RFC 3264 section 8). The version may
// grow by more than one, because a node that takes over a call cannot know the last version that was sent.
func (d description) checkSuccessor(next description) error {
	switch {
	case d.text == "" || d.text == next.text:
		return nil
	case d.origin != next.origin:
		return fmt.Errorf("the SDP origin has changed from %q to %q", d.origin, next.origin)
	case next.version <= d.version:
		return fmt.Errorf("the SDP has changed, but version %d follows version %d", next.version, d.version)
	case len(next.sections) < len(d.sections):
		return errors.New("an m= line was removed from the SDP")
	}
	for i, s := range d.sections {
		for _, f := range s.formats {
			for _, g := range next.sections[i].formats {
				if s.active() && next.sections[i].active() && f.Type == g.Type && f.Type >= 96 && !f.sameEncoding(g) {
					return fmt.Errorf("payload type %d has changed from %s/%d to %s/%d", f.Type, f.Name, f.Clock, g.Name, g.Clock)
				}
			}
		}
	}
	return nil
}

// checkAnswer checks an answer against its offer (RFC 3264 section 6 and RFC 4568 section 5.1.2).
func checkAnswer(offer, answer []section) error {
	if len(offer) != len(answer) {
		return fmt.Errorf("the answer has %d m= lines, but the offer has %d", len(answer), len(offer))
	}
	for i, a := range answer {
		switch o := offer[i]; {
		case a.kind != o.kind:
			return fmt.Errorf("%s was answered with %s", o.kind, a.kind)
		case !a.active():
		case !o.active():
			return errors.New("the answer accepts a disabled stream")
		case !strings.EqualFold(a.protocol, o.protocol):
			return fmt.Errorf("%s was answered with %s", o.protocol, a.protocol)
		case a.sends && !o.receives, a.receives && !o.sends:
			return fmt.Errorf("%s was answered with %s", o.direction(), a.direction())
		case a.mid != o.mid:
			return fmt.Errorf("mid %q was answered with %q", o.mid, a.mid)
		case a.setup == "actpass":
			return errors.New("the answer chooses no DTLS role")
		case a.tag != o.tag:
			return fmt.Errorf("crypto tag %q was answered with %q", o.tag, a.tag)
		case a.kind == "audio" && !slices.ContainsFunc(common(a.formats, o.formats), Format.isAudio):
			return errors.New("the answer has none of the offered codecs")
		}
	}
	if !slices.ContainsFunc(answer, section.active) {
		return errors.New("the answer rejects every stream")
	}
	return nil
}

// common returns the formats of a list whose encodings are also in the other list.
func common(list, other []Format) []Format {
	return slices.DeleteFunc(slices.Clone(list), func(f Format) bool { return !slices.ContainsFunc(other, f.sameEncoding) })
}
