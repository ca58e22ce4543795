package media

import (
	"bytes"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Rewriting says what replaces the sender's addresses.
type Rewriting struct {
	Local     netip.AddrPort // our RTP address towards the receiver, Session.Local
	SessionID uint64         // o=: fixed for each leg
	Version   uint64         // o=: raised by one with each change
	// Ports has our RTP port for each m= section, 0 for one that is refused. If it is
	// nil, the audio stream alone is relayed, at the port of Local.
	Ports []uint16
}

// Rewrite returns the description as the other leg gets it: o=, s=, c=, the
// relayed streams' ports and a=rtcp are ours, ICE lines and those that name the sender
// are gone, streams that are not relayed get port 0 (RFC 3264 section 6) and lose their
// keys, and all else is kept byte for byte.
// A c= of 0.0.0.0 (hold) stays. Errors wrap ErrSDP, ErrHostName or ErrNoAudio.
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
	audio    int    // section of the audio stream
	sections int    // m= lines so far
	port     uint16 // ours for the present section; 0: it is refused, or none has begun
	out      bytes.Buffer
}

func (w *rewriter) line(l sdpLine) {
	host := w.Local.Addr()
	switch l.kind {
	case 'o':
		// The user name may tell who the caller is or what made the call.
		w.replace(l, fmt.Sprintf("o=- %d %d IN %s %s", w.SessionID, w.Version, family(host), host))
	case 's':
		w.replace(l, "s=-")
	case 'u', 'e', 'p': // where to find and reach who has made the call (RFC 8866 sections 5.5 and 5.6)
	case 'c':
		if old, err := parseConnection(l); err == nil && old.IsUnspecified() {
			w.out.Write(l.raw)
			return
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
		// Elsewhere than in a relayed stream it would only show the sender's
		// address.
		if w.port != 0 {
			w.replace(l, "a=rtcp:"+strconv.Itoa(int(w.port)+1))
		}
	case name == "crypto" && w.port == 0:
	case name == "group" && strings.HasPrefix(value, "BUNDLE"): // each stream has its own port here
	case isICE(name):
	default:
		w.out.Write(l.raw)
	}
}

// isICE names the attributes of RFC 8839: candidates would lead the media past
// the relay.
func isICE(name string) bool {
	switch name {
	case "candidate", "remote-candidates", "end-of-candidates":
		return true
	}
	return strings.HasPrefix(name, "ice-")
}

// replace writes text with the line's own end.
func (w *rewriter) replace(l sdpLine, text string) {
	w.out.WriteString(text)
	w.out.Write(bytes.TrimLeft(l.raw[2+len(l.value):], " \t"))
}

// withPort replaces the second field of an m= value. A port count goes too: we
// relay one pair.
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
