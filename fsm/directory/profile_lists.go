package directory

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// IsHostName reports whether s is a host name that is valid in a SIP URI (RFC 3261 section 25.1). An IP address is not
// a host name.
func IsHostName(s string) bool {
	labels := strings.Split(s, ".")
	for _, l := range labels {
		if l == "" || len(l) > 63 || strings.Trim(l, "-") != l || strings.ContainsFunc(l, func(r rune) bool {
			return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-')
		}) {
			return false
		}
	}
	top := labels[len(labels)-1]
	return len(s) <= 253 && (top[0] < '0' || top[0] > '9')
}

// Limits on the lists in a profile.
const (
	maxResend = 10 // maximum number of retransmissions
	maxCauses = 64
	maxCodecs = 32
)

// split splits a list at commas and spaces, and drops empty parts.
func split(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

// ParseResend parses a list of retransmission intervals, such as "500, 1000, 2000", for requests that are sent over
// UDP. There may be up to 10 intervals of 100 to 32000 milliseconds. After the last retransmission, the transaction
// waits for its timeout. An empty text selects the intervals of RFC 3261.
func ParseResend(text string) ([]time.Duration, error) {
	var pauses []time.Duration
	for _, part := range split(text) {
		n, err := strconv.ParseUint(part, 10, 16)
		if err != nil || n < 100 || n > 32_000 {
			return nil, fmt.Errorf("invalid interval %q: use 100 to 32000 ms", part)
		}
		pauses = append(pauses, time.Duration(n)*time.Millisecond)
	}
	if len(pauses) > maxResend {
		return nil, fmt.Errorf("too many intervals: %d, but the limit is %d", len(pauses), maxResend)
	}
	return pauses, nil
}

// Cause is one rule in a mapping of failure causes. Status and Q850 select the failures to which the rule applies; zero
// matches any value. ToStatus and ToQ850 are the replacements; zero keeps the original value.
type Cause struct {
	Status, ToStatus uint16 // SIP status codes
	Q850, ToQ850     uint8
}

// ParseCauses parses a mapping of failure causes. For example, "503=480, 486=486;17, ;34=503" turns a 503 into a 480,
// gives a 486 the Q.850 cause 17, and turns any failure with cause 34 into a 503. The first matching rule applies.
func ParseCauses(text string) ([]Cause, error) {
	var causes []Cause
	for _, part := range split(text) {
		from, to, ok := strings.Cut(part, "=")
		var c Cause
		var err error
		if c.Status, c.Q850, err = parseCause(from); err == nil && ok {
			c.ToStatus, c.ToQ850, err = parseCause(to)
		}
		if err != nil || !ok || c.Status|uint16(c.Q850) == 0 || c.ToStatus|uint16(c.ToQ850) == 0 {
			return nil, fmt.Errorf("invalid cause mapping %q: write it like 404=503 (STATUS=STATUS) or 404;1=503;34 (STATUS;CAUSE=STATUS;CAUSE), "+
				"with SIP statuses from 400 to 699 and Q.850 causes from 1 to 127", part)
		}
		causes = append(causes, c)
	}
	if len(causes) > maxCauses {
		return nil, fmt.Errorf("too many cause mappings: %d, but the limit is %d", len(causes), maxCauses)
	}
	return causes, nil
}

func parseCause(text string) (status uint16, cause uint8, err error) {
	first, second, _ := strings.Cut(text, ";")
	if first != "" {
		if status, err = parseFailure(first); err != nil {
			return 0, 0, err
		}
	}
	if second != "" {
		n, err := strconv.ParseUint(second, 10, 7)
		if err != nil || n == 0 {
			return 0, 0, fmt.Errorf("invalid Q.850 cause %q", second)
		}
		cause = uint8(n)
	}
	return status, cause, nil
}

// parseFailure parses a SIP status code from 400 to 699.
func parseFailure(text string) (uint16, error) {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n < 400 || n > 699 {
		return 0, fmt.Errorf("invalid SIP status %q: use 400 to 699", text)
	}
	return uint16(n), nil
}

// knownCodecs are the encoding names of the audio, video and text formats that SIP devices offer: those in the IANA
// registry of RTP payload formats, and a few that are common without being registered.
var knownCodecs = strings.Fields(`PCMA PCMU PCMA-WB PCMU-WB UEMCLIP G719 G722 G7221 G723 G726-16 G726-24 G726-32 G726-40
	AAL2-G726-16 AAL2-G726-24 AAL2-G726-32 AAL2-G726-40 G728 G729 G729A G729B G729D G729E G7291 GSM GSM-EFR GSM-HR-08
	AMR AMR-WB AMR-WB+ EVS EVRC EVRC0 EVRCB EVRCB0 EVRCWB EVRCNW QCELP iLBC iSAC opus speex SILK CODEC2 BV16 BV32 DVI4
	LPC L8 L16 L24 MPA MP4A-LATM mpeg4-generic CLEARMODE red rtx ulpfec flexfec t140
	H261 H263 H263-1998 H263-2000 H264 H264-SVC H265 H266 MP4V-ES VP8 VP9 AV1 JPEG`)

// ParseCodecs parses a list of encoding names (RFC 4855), such as "PCMA, G729, opus". Telephone events and comfort
// noise accompany the codecs and are not listed. An empty list allows all codecs. An unknown name is an error,
// because it would match no offer.
func ParseCodecs(text string) ([]string, error) {
	codecs := split(text)
	for _, name := range codecs {
		if !slices.ContainsFunc(knownCodecs, func(known string) bool { return strings.EqualFold(known, name) }) {
			return nil, fmt.Errorf("unknown codec %q: use the name in the SDP, such as PCMA (G.711 A-law), "+
				"PCMU (G.711 u-law), G729, G722, opus or H264; DTMF events are always allowed", name)
		}
	}
	if len(codecs) > maxCodecs {
		return nil, fmt.Errorf("too many codecs: %d, but the limit is %d", len(codecs), maxCodecs)
	}
	return codecs, nil
}

// ParseErrorCodes parses a list of final status codes, such as "404, -503". The first result holds the codes after
// which the next route is tried. The second result holds the codes with a minus sign, which stop route failover.
func ParseErrorCodes(text string) (on, stop []uint16, err error) {
	for _, part := range split(text) {
		number, minus := strings.CutPrefix(part, "-")
		n, err := parseFailure(number)
		if err != nil {
			return nil, nil, err
		}
		if minus {
			stop = append(stop, n)
		} else {
			on = append(on, n)
		}
	}
	if len(on)+len(stop) > maxCauses {
		return nil, nil, fmt.Errorf("too many status codes: %d, but the limit is %d", len(on)+len(stop), maxCauses)
	}
	return on, stop, nil
}

func validErrorCodes(text string) error {
	_, _, err := ParseErrorCodes(text)
	return err
}

func validHostName(s string) error {
	if !IsHostName(s) {
		return fmt.Errorf("%q is not a host name: write it like sbc.example.com, without a port", s)
	}
	return nil
}
