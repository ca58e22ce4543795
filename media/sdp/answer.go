package sdp

import (
	"bytes"
	"slices"
	"strings"
)

// Repair checks an answer against its offer. It returns nil if the answer has as many m= sections as the offer, in the
// same order (RFC 3264 section 6), and otherwise an answer that has. A section gets port 0 if the answer omits it or
// answers it invalidly: the stream was not offered, is of another kind, or has no encoding in common with the offer.
func Repair(offer, answer Description) []byte {
	offered, answered := offer.parts, answer.parts
	if fits(offered, answered) {
		return nil
	}
	var out bytes.Buffer
	out.Grow(len(answer.text) + 64*len(offered))
	writeLines(&out, answered[0].lines)
	terminate(&out)
	host := slices.IndexFunc(answered[0].lines, isConnection) >= 0
	used := make([]bool, len(answered))
	for i := 1; i < len(offered); i++ {
		o := &offered[i]
		if at := o.answeredBy(answered, used, i, offered[i+1:]); at > 0 {
			used[at] = true
			if o.admits(&answered[at]) {
				writeLines(&out, answered[at].lines)
				terminate(&out)
				continue
			}
		}
		o.writeMedia(&out, 0)
		out.WriteString("\r\n")
		if at := slices.IndexFunc(answered[len(answered)-1].lines, isConnection); !host && at >= 0 {
			writeLines(&out, answered[len(answered)-1].lines[at:at+1]) // RFC 8866 section 5.7 requires a c= line
			terminate(&out)
		}
	}
	return out.Bytes()
}

// Answers reports whether an answer matches its offer and has a usable audio or fax stream.
func Answers(offer, answer []byte) bool {
	offered, errOffer := Parse(offer)
	answered, errAnswer := Parse(answer)
	if errOffer != nil || errAnswer != nil {
		return false
	}
	if repaired := Repair(offered, answered); repaired != nil {
		answer = repaired
	}
	_, err := MainStream(answer)
	return err == nil
}

// sectionsOf splits a description into its parts. The first part holds the session-level lines.
func sectionsOf(body []byte) ([]part, error) {
	d, err := Parse(body)
	return d.parts, err
}

// fits reports whether the media sections of an SDP answer match those of the offer, so that the answer can be used
// without corrections. This is nearly always the case.
func fits(offered, answered []part) bool {
	if len(offered) != len(answered) {
		return false
	}
	for i := 1; i < len(offered); i++ {
		if answered[i].open() && !offered[i].admits(&answered[i]) || !strings.EqualFold(offered[i].fields[0], answered[i].fields[0]) {
			return false
		}
	}
	return true
}

// open reports whether the stream is enabled, meaning that its port is not 0.
func (p *part) open() bool {
	port, _, _ := strings.Cut(p.fields[1], "/")
	return strings.TrimLeft(port, "0") != ""
}

// answeredBy finds the m= section of the SDP answer that corresponds to p, which is section i of the offer. It returns
// the index of that section, or 0 if there is none.
//
// It picks section i of the answer if the media type and profile match. Otherwise it picks the first unused section
// with the same media type. It skips a section with a different profile if a later section of the offer matches it
// exactly.
func (p *part) answeredBy(answered []part, used []bool, i int, behind []part) int {
	kind := func(o, a *part) bool { return strings.EqualFold(o.fields[0], a.fields[0]) }
	same := func(o, a *part) bool { return kind(o, a) && strings.EqualFold(o.fields[2], a.fields[2]) }
	if i < len(answered) && !used[i] && same(p, &answered[i]) {
		return i
	}
	for at := 1; at < len(answered); at++ {
		a := &answered[at]
		if !used[at] && (same(p, a) || kind(p, a) && !slices.ContainsFunc(behind, func(o part) bool { return same(&o, a) })) {
			return at
		}
	}
	return 0
}

// admits reports whether a is a valid answer to the offered stream p. RTP/AVP and RTP/AVPF may answer each other, but
// the answer must not add or remove encryption (RFC 4568 section 7.1.2).
func (p *part) admits(a *part) bool {
	profile := func(p *part) string { return strings.TrimSuffix(strings.ToUpper(p.fields[2]), "F") }
	if !p.open() || !strings.EqualFold(p.fields[0], a.fields[0]) || profile(p) != profile(a) {
		return false
	}
	if !strings.Contains(profile(p), "RTP/") || !a.open() {
		return true
	}
	ours, theirs := encodings(p.fields[3:], p.lines), encodings(a.fields[3:], a.lines)
	for _, format := range a.fields[3:] {
		e := theirs[format]
		if isCompanion(e.name) {
			continue
		}
		for same, o := range ours {
			if e.name != "" && SameCodec(e.name, o.name) || e.name == "" && same == format {
				return true
			}
		}
	}
	return false
}

func isConnection(l sdpLine) bool { return l.kind == 'c' }
