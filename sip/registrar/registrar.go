// Package registrar reads and answers REGISTER (RFC 3261 section 10, RFC 3327, RFC 5626):
// which contacts a phone asks for, for how long, and what the reply says.
//
// It never stores or commits anything. The caller decides who may register and where bindings are kept.
//
//	reg, refusal := registrar.Parse(req, registrar.Limits{})
//	if refusal != nil { tx.Respond(refusal.Response(req, tag)); return }
//	... // commit reg
//	tx.Respond(registrar.Answer(req, tag, bindings))
package registrar

import (
	"cmp"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"tandem/sip"
)

// Limits restricts the expiry and the contacts of a registration. The zero value selects the defaults.
type Limits struct {
	Default  time.Duration // expiry if the phone requests none; 0 means Longest
	Shortest time.Duration // shorter expiries get 423 (RFC 3261 section 10.3, step 7); 0: 60 s
	Longest  time.Duration // longer expiries are reduced to this; 0: 1 h
	// Contacts is the maximum number of contacts in a REGISTER. 0 means 10.
	Contacts int
	// Own lists our service address and its public address. A contact at one of these addresses is rejected, because
	// calls to that contact would loop back to us.
	Own []netip.Addr
}

const (
	defaultShortest = time.Minute
	defaultLongest  = time.Hour
	defaultContacts = 10
	// maxText is the maximum length of each string that is stored from a REGISTER.
	maxText = 512
	// maxPath is the maximum number of proxies between a phone and us (RFC 3327).
	maxPath = 4
)

// Contact is one contact that a REGISTER asks for.
type Contact struct {
	URI      string
	Instance string        // +sip.instance (RFC 5626 section 4.1)
	RegID    uint32        // the reg-id parameter, starting at 1; 0 if absent
	Q        uint16        // q-value in thousandths; default 1000
	For      time.Duration // time until expiry; 0: remove the contact
}

// Register is a parsed REGISTER request.
type Register struct {
	User      string // user part of To: the address of record
	Host      string
	CallID    string
	CSeq      uint32
	UserAgent string
	Path      []string  // URIs in the Path header
	Contacts  []Contact // empty: the phone only queries its bindings
	All       bool      // "Contact: *": remove all contacts
	// Outbound is set if the phone keeps its connection or NAT binding open and wants to be called over it (RFC 5626).
	Outbound bool
}

// Refusal is the reason for rejecting a REGISTER.
type Refusal struct {
	Status int
	Header []sip.Header
}

// Response builds the response that rejects req.
func (r *Refusal) Response(req *sip.Request, tag string) *sip.Response {
	res := req.Response(r.Status, tag)
	res.Headers = append(res.Headers, r.Header...)
	return res
}

func refuse(status int) *Refusal { return &Refusal{Status: status} }

// Parse reads a REGISTER.
func Parse(req *sip.Request, l Limits) (Register, *Refusal) {
	l.Shortest, l.Longest = cmp.Or(l.Shortest, defaultShortest), cmp.Or(l.Longest, defaultLongest)
	l.Default, l.Contacts = cmp.Or(l.Default, l.Longest), cmp.Or(l.Contacts, defaultContacts)
	to, err := sip.ParseAddress(req.To)
	if err != nil || to.URI.User == "" || to.URI.Scheme != "sip" && to.URI.Scheme != "sips" {
		return Register{}, refuse(400)
	}
	reg := Register{
		User: to.URI.User, Host: to.URI.Host, CallID: req.CallID, CSeq: req.CSeq, UserAgent: clip(req.Headers.Get("User-Agent")),
		Outbound: req.Headers.HasTag("Supported", "outbound"),
	}
	if len(reg.CallID) > maxText || len(reg.User) > maxText {
		return Register{}, refuse(400)
	}
	if refusal := reg.readPath(req); refusal != nil {
		return Register{}, refusal
	}
	asked, refusal := expires(req.Headers.Get("Expires"))
	if refusal != nil {
		return Register{}, refusal
	}
	values := req.Headers.List("Contact")
	if len(values) == 1 && strings.TrimSpace(values[0]) == "*" {
		if asked != 0 { // RFC 3261 section 10.3, step 6
			return Register{}, refuse(400)
		}
		reg.All = true
		return reg, nil
	}
	if len(values) > l.Contacts {
		return Register{}, refuse(403)
	}
	for _, value := range values {
		c, refusal := readContact(value, asked, &l)
		if refusal != nil {
			return Register{}, refusal
		}
		reg.Contacts = append(reg.Contacts, c)
	}
	return reg, nil
}

// readPath reads the Path header, which lists the proxies between the phone and us. A REGISTER with a Path header is
// rejected unless its Supported header includes "path" (RFC 3327 section 5.3).
func (r *Register) readPath(req *sip.Request) *Refusal {
	path := req.Headers.List("Path")
	if len(path) == 0 {
		return nil
	}
	if !req.Headers.HasTag("Supported", "path") {
		return &Refusal{Status: 420, Header: []sip.Header{{Name: "Unsupported", Value: "path"}}}
	}
	if len(path) > maxPath {
		return refuse(403)
	}
	for _, value := range path {
		a, err := sip.ParseAddress(value)
		if err != nil || len(value) > maxText {
			return refuse(400)
		}
		r.Path = append(r.Path, a.URI.String())
	}
	return nil
}

// unasked is the expiry value that stands for a REGISTER that requests no expiry time.
const unasked = -1

// expires reads a number of seconds.
func expires(text string) (seconds int64, refusal *Refusal) {
	text = strings.TrimSpace(text)
	if text == "" {
		return unasked, nil
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, refuse(400)
	}
	return int64(n), nil
}

func readContact(value string, asked int64, l *Limits) (Contact, *Refusal) {
	a, err := sip.ParseAddress(value)
	if err != nil || len(value) > maxText {
		return Contact{}, refuse(400) // includes "*" combined with other contacts
	}
	if a.URI.Scheme != "sip" && a.URI.Scheme != "sips" {
		return Contact{}, refuse(400)
	}
	if ip, err := netip.ParseAddr(a.URI.Host); err == nil {
		for _, own := range l.Own {
			if ip.Unmap() == own.Unmap() {
				return Contact{}, refuse(403)
			}
		}
		if ip.IsMulticast() || ip.IsUnspecified() {
			return Contact{}, refuse(403)
		}
	}
	c := Contact{URI: a.URI.String(), Q: 1000}
	if text, ok := a.Param("expires"); ok {
		n, refusal := expires(text)
		if refusal != nil {
			return Contact{}, refusal
		}
		asked = n
	}
	if text, ok := a.Param("q"); ok {
		q, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(q) || q < 0 || q > 1 {
			return Contact{}, refuse(400)
		}
		c.Q = uint16(math.Round(q * 1000))
	}
	if text, ok := a.Param("+sip.instance"); ok {
		if c.Instance = strings.Trim(text, `"`); strings.ContainsAny(c.Instance, `"\`) {
			return Contact{}, refuse(400)
		}
		if id, ok := a.Param("reg-id"); ok {
			n, err := strconv.ParseUint(id, 10, 31)
			if err != nil || n == 0 {
				return Contact{}, refuse(400)
			}
			c.RegID = uint32(n)
		}
	}
	var refusal *Refusal
	c.For, refusal = l.grant(asked)
	return c, refusal
}

// grant returns the expiry for a contact, given the requested number of seconds.
func (l *Limits) grant(asked int64) (time.Duration, *Refusal) {
	d := time.Duration(asked) * time.Second
	switch {
	case asked == unasked:
		return l.Default, nil
	case asked == 0:
		return 0, nil
	case d < l.Shortest:
		return 0, &Refusal{Status: 423, Header: []sip.Header{{
			Name: "Min-Expires", Value: strconv.Itoa(int(l.Shortest / time.Second)),
		}}}
	}
	return min(d, l.Longest), nil
}

// Bound is a registered contact.
type Bound struct {
	Contact
	Path []string
}

// Answer builds the 200 that lists all registered contacts. The For field of each contact must hold its remaining time.
func Answer(req *sip.Request, tag string, bound []Bound) *sip.Response {
	res := req.Response(200, tag)
	for _, b := range bound {
		value := "<" + b.URI + ">;expires=" + strconv.FormatInt(int64(b.For/time.Second), 10)
		if b.Q < 1000 {
			value += ";q=0." + pad(b.Q)
		}
		if b.Instance != "" {
			value += `;+sip.instance="` + b.Instance + `"`
		}
		if b.RegID != 0 {
			value += ";reg-id=" + strconv.FormatUint(uint64(b.RegID), 10)
		}
		res.Headers.Add("Contact", value)
	}
	for _, p := range req.Headers.List("Path") {
		res.Headers.Add("Path", p)
	}
	if req.Headers.HasTag("Supported", "outbound") && len(bound) > 0 {
		res.Headers.Add("Require", "outbound") // RFC 5626 section 6
	}
	return res
}

// pad formats the thousandths of a q-value as three digits.
func pad(q uint16) string {
	text := strconv.Itoa(int(q))
	return strings.Repeat("0", 3-len(text)) + text
}

func clip(s string) string { return s[:min(len(s), maxText)] }
