package sdp

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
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
// which changes only to match the IP version of our address. Errors wrap ErrNoAudio.
func (d Description) Rewrite(rw Rewriting) ([]byte, error) {
	audio, err := d.Audio()
	if err != nil {
		return nil, err
	}
	w := rewriter{Rewriting: rw}
	w.out.Grow(len(d.text) + 64)
	for i, p := range d.parts {
		if i > 0 {
			w.port = w.portOf(i-1, audio.Section)
			p.writeMedia(&w.out, w.port)
			w.endLine(p.lines[0])
		}
		for _, l := range p.lines {
			w.line(l)
		}
	}
	return w.out.Bytes(), nil
}

// rewriter writes a body line by line.
type rewriter struct {
	Rewriting
	port uint16 // our port for the current section; 0: rejected, or before the first m=
	out  bytes.Buffer
}

func (w *rewriter) line(l sdpLine) {
	host := w.Local.Addr()
	switch l.kind {
	case 'o':
		// Replace the o= line, because its user name may reveal the caller or the caller's software.
		writeNumber(&w.out, "o=- ", w.SessionID)
		writeNumber(&w.out, " ", w.Version)
		w.address(" ", cmp.Or(w.previousOrigin(), host))
		w.endLine(l)
	case 's':
		w.out.WriteString("s=-")
		w.endLine(l)
	case 'u', 'e', 'p': // the sender's URI, email and phone number (RFC 8866 sections 5.5 and 5.6)
	case 'c':
		if old, err := parseConnection(l); err == nil && old.IsUnspecified() {
			if old.Is4() == host.Is4() {
				w.out.WriteString(l.raw)
				return
			}
			if host = netip.IPv6Unspecified(); !old.Is4() {
				host = netip.IPv4Unspecified()
			}
		}
		w.address("c=", host)
		w.endLine(l)
	case 'm': // Rewrite has written it
	case 'k': // RFC 8866 section 5.12: a key in the clear, which must be discarded
	case 'a':
		w.attribute(l)
	default:
		w.out.WriteString(l.raw)
	}
}

// address writes a prefix, and then a text such as "IN IP4 192.0.2.1".
func (w *rewriter) address(prefix string, host netip.Addr) {
	w.out.WriteString(prefix + "IN " + family(host) + " ")
	w.out.Write(host.AppendTo(w.out.AvailableBuffer()))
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

func (w *rewriter) portOf(section, audio int) uint16 {
	switch {
	case section < len(w.Ports):
		return w.Ports[section]
	case section == audio:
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
			writeNumber(&w.out, "a=rtcp:", uint64(w.port)+1)
			w.endLine(l)
		}
	case name == "crypto" && w.port == 0:
	case name == "group" && strings.HasPrefix(value, "BUNDLE"): // we do not bundle: each stream has its own port
	case isICE(name):
	default:
		w.out.WriteString(l.raw)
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

// endLine ends a line that replaces l with the line ending of l.
func (w *rewriter) endLine(l sdpLine) { w.out.WriteString(strings.TrimLeft(l.ending(), " \t")) }

// family returns the address type of RFC 8866 section 5.7.
func family(host netip.Addr) string {
	if host.Is4() {
		return "IP4"
	}
	return "IP6"
}
