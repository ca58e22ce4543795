package sdp

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Rewriting holds our address, ports and o= values, which replace the sender's values when we forward an SDP.
type Rewriting struct {
	Local     netip.AddrPort // our RTP address for the receiver of the SDP; see Session.Local
	SessionID uint64         // o= session ID, fixed for each leg
	Version   uint64         // o= version, incremented with each change
	// Previous is the last SDP sent on the leg, or nil. Its o= address is kept even if our address has changed (RFC 3264
	// section 8).
	Previous []byte
	// Ports has our RTP port for each m= section, or 0 for a rejected section. If Ports is nil, only the audio stream
	// is relayed, at the port of Local.
	Ports []uint16
}

// Rewrite returns the description for the other leg. It replaces o=, s=, c=, a=rtcp and the ports of relayed streams
// with our values, and removes ICE lines and lines that identify the sender. Streams that are not relayed get port 0
// (RFC 3264 section 6) and lose their keys. Everything else is kept byte for byte, including a c= of 0.0.0.0 (hold),
// which changes only to match the IP version of our address. Errors wrap ErrMalformed, ErrHostName or ErrNoAudio.
func Rewrite(body []byte, rw Rewriting) ([]byte, error) {
	lines, err := splitSDP(body)
	if err != nil {
		return nil, err
	}
	d, err := parseLines(lines)
	if err != nil {
		return nil, err
	}
	audio, err := d.Audio()
	if err != nil {
		return nil, err
	}
	w := rewriter{Rewriting: rw, audio: audio.Section}
	w.out.Grow(len(body) + 128)
	for _, line := range lines {
		w.line(line)
	}
	return w.out.Bytes(), nil
}

// rewriter writes a body line by line.
type rewriter struct {
	Rewriting
	audio    int    // index of the audio stream's section
	sections int    // number of m= lines so far
	port     uint16 // our port for the current section; 0: rejected, or before the first m=
	out      bytes.Buffer
}

func (w *rewriter) line(l sdpLine) {
	host := w.Local.Addr()
	switch l.kind {
	case 'o':
		// Replace the o= line, because its user name may reveal the caller or the caller's software.
		host = cmp.Or(w.previousOrigin(), host)
		w.replace(l, fmt.Sprintf("o=- %d %d IN %s %s", w.SessionID, w.Version, family(host), host))
	case 's':
		w.replace(l, "s=-")
	case 'u', 'e', 'p': // the sender's URI, email and phone number (RFC 8866 sections 5.5 and 5.6)
	case 'c':
		if old, err := parseConnection(l); err == nil && old.IsUnspecified() {
			if old.Is4() == host.Is4() {
				w.out.Write(l.raw)
				return
			}
			if host = netip.IPv6Unspecified(); !old.Is4() {
				host = netip.IPv4Unspecified()
			}
		}
		w.replace(l, fmt.Sprintf("c=IN %s %s", family(host), host))
	case 'm':
		w.port = w.portOf(w.sections)
		w.sections++
		w.replace(l, "m="+withPort(l.value, w.port))
	case 'k': // RFC 8866 section 5.12: a key in the clear, which must be discarded
	case 'a':
		w.attribute(l)
	default:
		w.out.Write(l.raw)
	}
}

// previousOrigin returns the o= address of the previous SDP, if that SDP was written by Rewrite too.
func (w *rewriter) previousOrigin() (host netip.Addr) {
	if w.Previous == nil {
		return host
	}
	_, rest, _ := bytes.Cut(w.Previous, fmt.Appendf(nil, "\no=- %d ", w.SessionID))
	line, _, _ := bytes.Cut(rest, []byte{'\n'})
	host, _ = netip.ParseAddr(string(bytes.TrimSpace(line[bytes.LastIndexByte(line, ' ')+1:])))
	return host
}

func (w *rewriter) portOf(section int) uint16 {
	switch {
	case section < len(w.Ports):
		return w.Ports[section]
	case section == w.audio:
		return w.Local.Port()
	}
	return 0
}

func (w *rewriter) attribute(l sdpLine) {
	name, value := l.attribute()
	switch {
	case name == "rtcp":
		// Keep the a=rtcp line only in a stream that we relay. Elsewhere it would only reveal the sender's address.
		if w.port != 0 {
			w.replace(l, "a=rtcp:"+strconv.Itoa(int(w.port)+1))
		}
	case name == "crypto" && w.port == 0:
	case name == "group" && strings.HasPrefix(value, "BUNDLE"): // we do not bundle: each stream has its own port
	case isICE(name):
	default:
		w.out.Write(l.raw)
	}
}

// isICE reports whether name is an ICE attribute (RFC 8839). ICE candidates would let the media bypass the relay.
func isICE(name string) bool {
	switch name {
	case "candidate", "remote-candidates", "end-of-candidates":
		return true
	}
	return strings.HasPrefix(name, "ice-")
}

// replace writes text in place of a line, keeping the line ending.
func (w *rewriter) replace(l sdpLine, text string) {
	w.out.WriteString(text)
	w.out.Write(bytes.TrimLeft(l.raw[2+len(l.value):], " \t"))
}

// withPort replaces the port in an m= value. It drops any port count, because we relay only one pair.
func withPort(value string, port uint16) string {
	fields := strings.Fields(value)
	fields[1] = strconv.Itoa(int(port))
	return strings.Join(fields, " ")
}

// family returns the address type of RFC 8866 section 5.7.
func family(host netip.Addr) string {
	if host.Is4() {
		return "IP4"
	}
	return "IP6"
}
