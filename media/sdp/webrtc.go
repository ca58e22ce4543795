package sdp

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// webProfile is the transport of a browser's audio (RFC 8829 section 5.1.2).
const webProfile = "UDP/TLS/RTP/SAVPF"

// Limits of the attributes of a browser. They let each value be stored with a length of one byte.
const (
	maxCredential = 255
	maxMid        = 14
)

// WebRTC holds the attributes with which a party describes its end of an ICE and DTLS-SRTP connection.
type WebRTC struct {
	Ufrag, Password string // the ICE credentials (RFC 8839 section 5.4)
	Fingerprint     Fingerprint
	Mids            string // the a=mid of each m= section, separated by spaces; empty for a section without one
	Bundle          bool   // the audio is in a BUNDLE group (RFC 9143)
}

// Fingerprint is the hash of a DTLS certificate. Its length identifies the function: SHA-256, SHA-384 or SHA-512.
type Fingerprint string

// String returns the value of an a=fingerprint line (RFC 8122 section 5).
func (f Fingerprint) String() string {
	return fmt.Sprintf("sha-%d %s", 8*len(f), strings.ReplaceAll(fmt.Sprintf("% X", string(f)), " ", ":"))
}

// Valid reports whether f has the length of a supported hash.
func (f Fingerprint) Valid() bool { return len(f) == 32 || len(f) == 48 || len(f) == 64 }

// parseFingerprint returns "" if the value is malformed or its hash function is not supported.
func parseFingerprint(value string) Fingerprint {
	name, digits, _ := strings.Cut(value, " ")
	hash, err := hex.DecodeString(strings.ReplaceAll(strings.TrimSpace(digits), ":", ""))
	if f := Fingerprint(hash); err == nil && f.Valid() && strings.EqualFold(name, "sha-"+strconv.Itoa(8*len(f))) {
		return f
	}
	return ""
}

// DTLS reports whether m is RTP with keys from a DTLS handshake (RFC 5764 section 8).
func (m Media) DTLS() bool {
	return strings.EqualFold(m.Proto, webProfile) || strings.EqualFold(m.Proto, webProfile[:len(webProfile)-1])
}

// IsWebRTC reports whether the main stream of an SDP uses DTLS-SRTP. It does not allocate for an SDP without DTLS.
func IsWebRTC(body []byte) bool {
	if !bytes.Contains(body, []byte("UDP/TLS/")) && !bytes.Contains(body, []byte("udp/tls/")) {
		return false
	}
	audio, err := MainStream(body)
	return err == nil && audio.DTLS()
}

// dummyHost stands for the address of a browser that names none (RFC 7600). With ICE, the address 0.0.0.0 does not
// mean hold (RFC 8840 section 4.1.1).
func dummyHost() netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 0, 8}) }

// WebRTC returns the attributes of a party's DTLS stream. It returns an error that wraps ErrNoAudio if the relay cannot
// connect to the party: the relay only answers ICE checks and DTLS handshakes, and has one port for RTP and RTCP.
func (d Description) WebRTC(m Media) (WebRTC, error) {
	w, setup, lite := d.webAttributes(m)
	var fault string
	switch {
	case !isToken(w.Ufrag, 4, maxCredential) || !isToken(w.Password, 22, maxCredential):
		fault = "has no valid ICE credentials"
	case lite:
		fault = "uses ICE-lite, as the switch does"
	case w.Fingerprint == "":
		fault = "has no SHA-256, SHA-384 or SHA-512 fingerprint"
	case setup != "actpass" && setup != "active":
		fault = "does not start the DTLS handshake (a=setup)"
	case !m.Mux:
		fault = "lacks a=rtcp-mux"
	case slices.ContainsFunc(strings.Split(w.Mids, " "), func(mid string) bool { return !isToken(mid, 0, maxMid) }):
		fault = "has an invalid a=mid"
	default:
		return w, nil
	}
	return WebRTC{}, fmt.Errorf("the WebRTC stream %s: %w", fault, ErrNoAudio)
}

// OwnWebRTC returns the attributes in a result of [Description.ForBrowser], and the zero value for any other SDP.
func (d Description) OwnWebRTC() (w WebRTC, local netip.AddrPort) {
	if audio, err := d.Audio(); err == nil && audio.DTLS() {
		w, _, _ = d.webAttributes(audio)
		local = audio.RTP
	}
	return w, local
}

// webAttributes reads the attributes of a stream, which override those at the session level.
func (d Description) webAttributes(m Media) (w WebRTC, setup string, lite bool) {
	mids := make([]string, len(d.Media))
	for i, p := range d.parts[1:] {
		for _, l := range p.lines {
			if name, value := l.attribute(); l.kind == 'a' && name == "mid" {
				mids[i] = strings.ReplaceAll(value, " ", "\t") // a space is invalid, and must not separate two values
			}
		}
	}
	w.Mids, setup = strings.Clone(strings.Join(mids, " ")), "active" // the default of RFC 4145 section 4.1
	for _, l := range slices.Concat(d.parts[0].lines, d.parts[m.Section+1].lines) {
		switch name, value := l.attribute(); {
		case l.kind != 'a':
		case name == "ice-ufrag":
			w.Ufrag = strings.Clone(value)
		case name == "ice-pwd":
			w.Password = strings.Clone(value)
		case name == "ice-lite":
			lite = true
		case name == "setup":
			setup = value
		case name == "fingerprint":
			w.Fingerprint = cmp.Or(parseFingerprint(value), w.Fingerprint)
		case name == "group" && strings.HasPrefix(value, "BUNDLE "):
			w.Bundle = w.Bundle || slices.Contains(strings.Fields(value)[1:], mids[m.Section])
		}
	}
	return w, setup, lite
}

// isToken reports whether s has a length within the limits, and only visible ASCII characters other than the colon.
func isToken(s string, shortest, longest int) bool {
	return len(s) >= shortest && len(s) <= longest && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == ':' })
}

// WithoutWebRTC returns the SDP that a plain RTP device at the address would send. Only the codecs and the direction of
// the main stream remain, and all other streams are rejected. Errors wrap ErrNoAudio.
func (d Description) WithoutWebRTC(host netip.Addr) ([]byte, error) {
	audio, err := d.Audio()
	if err != nil {
		return nil, err
	}
	out := bytes.NewBuffer(sessionLines(host))
	for i, p := range d.parts[1:] {
		if i != audio.Section {
			p.writeRejected(out, "RTP/AVP")
			continue
		}
		p.writeCodecs(out, 9, "RTP/AVP")
		fmt.Fprintf(out, "a=%s\r\n", audio.Direction)
	}
	return out.Bytes(), nil
}

// ForBrowser is like [Description.Rewrite], for a receiver that uses WebRTC. The result has one candidate, and rejects
// all streams but the main audio stream. It is valid as an offer and as an answer, because it leaves the start of the
// DTLS handshake to the receiver in both cases (RFC 8842 section 5.3). A section without a value in w.Mids gets a new one.
func (d Description) ForBrowser(rw Rewriting, w WebRTC) ([]byte, error) {
	audio, err := d.Audio()
	if err != nil {
		return nil, err
	}
	if audio.Fax() {
		return nil, fmt.Errorf("a browser cannot use T.38: %w", ErrNoAudio)
	}
	direction := audio.Direction
	if audio.RTP.Addr().IsUnspecified() { // a browser knows only the newer form of hold (RFC 3264 section 8.4)
		direction = [...]Direction{SendRecv: SendOnly, SendOnly: SendOnly, RecvOnly: Inactive, Inactive: Inactive}[direction]
	}
	r, host, mids := rewriter{Rewriting: rw}, rw.Local.Addr(), completeMids(w.Mids, len(d.Media))
	fmt.Fprintf(&r.out, "v=0\r\no=- %d %d", rw.SessionID, rw.Version)
	r.address(" ", cmp.Or(r.previousOrigin(), host))
	r.address("\r\ns=-\r\nc=", host)
	r.out.WriteString("\r\nt=0 0\r\na=ice-lite\r\n")
	if w.Bundle {
		fmt.Fprintf(&r.out, "a=group:BUNDLE %s\r\n", mids[audio.Section])
	}
	for i, p := range d.parts[1:] {
		if i != audio.Section {
			p.writeRejected(&r.out, webProfile)
			fmt.Fprintf(&r.out, "a=mid:%s\r\n", mids[i])
			continue
		}
		p.writeCodecs(&r.out, rw.Local.Port(), webProfile)
		fmt.Fprintf(&r.out, "a=%s\r\na=mid:%s\r\na=msid:call voice\r\na=rtcp-mux\r\na=setup:passive\r\n", direction, mids[i])
		fmt.Fprintf(&r.out, "a=fingerprint:%s\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\n", w.Fingerprint, w.Ufrag, w.Password)
		// A host candidate for RTP has this priority (RFC 8445 section 5.1.2.1).
		fmt.Fprintf(&r.out, "a=candidate:1 1 udp 2130706431 %s %d typ host\r\na=end-of-candidates\r\n", host, rw.Local.Port())
	}
	return r.out.Bytes(), nil
}

// completeMids returns a distinct a=mid for each of n sections. It keeps the known values.
func completeMids(known string, n int) []string {
	mids := append(strings.Split(known, " "), make([]string, n)...)
	for i := range n {
		for next := i; mids[i] == ""; next++ {
			if mid := strconv.Itoa(next); !slices.Contains(mids, mid) {
				mids[i] = mid
			}
		}
	}
	return mids
}

// writeCodecs writes the m= line of an audio section and the attributes of its codecs. It leaves out redundant audio (RFC
// 2198), which the relay could neither record nor transcode.
func (p *part) writeCodecs(out *bytes.Buffer, port uint16, profile string) {
	codecs := encodings(p.fields[3:], p.lines)
	formats := slices.DeleteFunc(slices.Clone(p.fields[3:]), func(f string) bool { return strings.EqualFold(codecs[f].name, "red") })
	if len(formats) == 0 {
		formats = p.fields[3:]
	}
	fmt.Fprintf(out, "m=audio %d %s %s\r\n", port, profile, strings.Join(formats, " "))
	for _, l := range p.lines[1:] {
		name, _ := l.attribute()
		if format, of := formatOf(l); of && name != "rtcp-fb" && slices.Contains(formats, format) || l.kind == 'a' && (name == "ptime" || name == "maxptime") {
			fmt.Fprintf(out, "a=%s\r\n", l.value())
		}
	}
}

// writeRejected writes the m= line of a section with port 0 and one format. An RTP stream gets the given profile.
func (p *part) writeRejected(out *bytes.Buffer, profile string) {
	format := "0"
	if len(p.fields) > 3 {
		format = p.fields[3]
	}
	if !strings.Contains(strings.ToUpper(p.fields[2]), "RTP/") {
		profile = p.fields[2]
	}
	fmt.Fprintf(out, "m=%s 0 %s %s\r\n", p.fields[0], profile, format)
}
