package directory

import (
	"fmt"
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
	maxResend = 10 // retransmissions
	maxCauses = 64
	maxCodecs = 32
)

// split splits a list at commas and spaces, and drops empty parts.
func split(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

// ParseResend parses the intervals between retransmissions of a request over UDP, such as "500, 1000, 2000". There may
// be up to 10 intervals of 100 to 32000 milliseconds. After the last retransmission, the transaction waits for its
// timeout. An empty text selects the intervals of RFC 3261.
func ParseResend(text string) ([]time.Duration, error) {
	var pauses []time.Duration
	for _, part := range split(text) {
		n, err := strconv.ParseUint(part, 10, 16)
		if err != nil || n < 100 || n > 32_000 {
			return nil, fmt.Errorf("pause %q: 100 to 32000 ms are possible", part)
		}
		pauses = append(pauses, time.Duration(n)*time.Millisecond)
	}
	if len(pauses) > maxResend {
		return nil, fmt.Errorf("%d pauses, at most %d are possible", len(pauses), maxResend)
	}
	return pauses, nil
}

// Cause is one rule in a mapping of failure causes. Status and Q850 select the failure, and a zero value matches
// anything. ToStatus and ToQ850 are sent instead, and a zero value changes nothing.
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
			return nil, fmt.Errorf("cause %q: STATUS=STATUS, STATUS;Q850=STATUS;Q850 and parts of it are possible, 400 to 699 and 1 to 127", part)
		}
		causes = append(causes, c)
	}
	if len(causes) > maxCauses {
		return nil, fmt.Errorf("%d causes, at most %d are possible", len(causes), maxCauses)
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
			return 0, 0, fmt.Errorf("cause %q", second)
		}
		cause = uint8(n)
	}
	return status, cause, nil
}

// parseFailure parses a SIP status code from 400 to 699.
func parseFailure(text string) (uint16, error) {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n < 400 || n > 699 {
		return 0, fmt.Errorf("status %q: 400 to 699 are possible", text)
	}
	return uint16(n), nil
}

// ParseCodecs parses a list of encoding names (RFC 4855), such as "PCMA, G729, opus". Telephone events and comfort
// noise accompany the codecs and are not listed. An empty list allows all codecs.
func ParseCodecs(text string) ([]string, error) {
	codecs := split(text)
	for _, name := range codecs {
		if strings.ContainsFunc(name, func(r rune) bool {
			return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '.' || r == '_')
		}) {
			return nil, fmt.Errorf("codec %q: an encoding name such as PCMA is possible", name)
		}
	}
	if len(codecs) > maxCodecs {
		return nil, fmt.Errorf("%d codecs, at most %d are possible", len(codecs), maxCodecs)
	}
	return codecs, nil
}

// ParseErrorCodes parses a list of final status codes, such as "404, -503". The result on holds the codes after which
// the next route is tried. The result stop holds the codes with a minus sign, which stop route failover.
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
		return nil, nil, fmt.Errorf("%d codes, at most %d are possible", len(on)+len(stop), maxCauses)
	}
	return on, stop, nil
}

func validErrorCodes(text string) error {
	_, _, err := ParseErrorCodes(text)
	return err
}

func validHostName(s string) error {
	if !IsHostName(s) {
		return fmt.Errorf("%q: a host name such as sbc.example.com is possible, without a port", s)
	}
	return nil
}
