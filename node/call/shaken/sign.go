package shaken

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/number"
	"tandem/fsm/stir"
	"tandem/node/call/callerid"
	"tandem/node/call/passport"
	"tandem/sip"
)

const (
	// issueEvery is the interval at which the time in a signature advances during route failover. A node that takes
	// over an attempt within the same interval repeats its INVITE byte for byte.
	issueEvery = 10 * time.Second
	// maxClockError is how far log time may be from this host's clock and still be used in signatures.
	maxClockError = 5 * time.Second
)

// Attempt describes the INVITE that is to be signed.
type Attempt struct {
	Route    *calls.Candidate // its Signing must be set
	Identity *stir.Record     // of the call; may be nil
	Arrived  time.Time        // when the call started
	Now      time.Time
}

// Sign adds our Identity header to an INVITE, and makes its other headers show the signed numbers. It returns nil and
// changes nothing if the call cannot be signed, because an unsigned call is better than no call.
func (s *Service) Sign(spec *sip.InviteSpec, a Attempt) *stir.Signature {
	order := a.Route.Signing
	p := passport.Passport{
		Type: passport.Shaken, Orig: order.Orig, Dest: []string{order.Dest}, Attest: order.Attest,
		Issued: a.issued(), OrigID: origID(spec.CallID),
	}
	withheld := strings.Contains(spec.From, "@anonymous.invalid") && spec.Pass.Get("P-Asserted-Identity") == ""
	if order.Attest == 0 {
		chain, err := passport.Chain(spec.Pass)
		if err != nil || chain == nil || slices.Contains(chain[len(chain)-1].Dest, order.Dest) {
			return nil
		}
		p.Type, p.Orig, p.Div, p.OrigID = passport.Div, chain[0].Orig, chain[len(chain)-1].Dest[0], ""
	} else if withheld && !a.Route.Profile.Trusted {
		s.count("sign", "withheld") // the signature would reveal the number
		return nil
	}
	value, result := s.header(&p, a)
	if s.count("sign", result); value == "" {
		return nil
	}
	if p.Type == passport.Shaken { // any signature that the call has is replaceable, and could make verification fail
		spec.Pass = slices.DeleteFunc(spec.Pass, func(h sip.Header) bool { return h.Name == "Identity" && passport.AboutNumber(h.Value) })
		if spec.Pass.Get("Identity") == "" { // the date belonged to the removed signature
			spec.Pass = slices.DeleteFunc(spec.Pass, func(h sip.Header) bool { return h.Name == "Date" })
		}
	}
	spec.Pass.Add("Identity", value)
	if p.Type == passport.Shaken {
		spec.To = callerid.WithUser(spec.To, order.Dest)
		if withheld {
			spec.Pass.Add("P-Asserted-Identity", "<tel:+"+order.Orig+">")
		}
	}
	if spec.Pass.Get("Date") == "" { // RFC 8224 section 4.1
		spec.Pass.Add("Date", p.Issued.UTC().Format(http.TimeFormat))
	}
	if result == "service" {
		return &stir.Signature{Attest: p.Attest, OrigID: p.OrigID}
	}
	return &stir.Signature{Key: order.Key, Attest: p.Attest, OrigID: p.OrigID}
}

// header returns the Identity header for p, or "" if there is none, and the result for the statistics. If a signing
// service has made the header, p gets the header's values.
func (s *Service) header(p *passport.Passport, a Attempt) (value, result string) {
	if value = a.Identity.Value().Obtained; value != "" {
		theirs, err := passport.Parse(value)
		if err != nil { // the format is the signing service's responsibility
			p.Attest, p.OrigID = 0, ""
			return value, "service"
		}
		if number.Spells(p.Orig, theirs.Orig) && slices.ContainsFunc(theirs.Dest, func(tn string) bool { return number.Spells(p.Dest[0], tn) }) {
			p.Attest, p.OrigID, p.Issued = theirs.Attest, theirs.OrigID, theirs.Issued
			return value, "service"
		}
	}
	if a.Route.Signing.Key == "" {
		return "", "other-numbers"
	}
	key := s.signingKey(a.Route.Signing.Key)
	switch {
	case key == nil || key.Disabled:
		return "", "disabled"
	case key.private == nil:
		return "", "bad-key"
	case a.Now.After(key.certificate.NotAfter) || a.Now.Before(key.certificate.NotBefore):
		return "", "expired"
	}
	p.URL = key.URL
	value, err := p.Sign(key.private)
	if err != nil {
		return "", "bad-key"
	}
	return value, p.Type
}

// issued returns the time for the signature. It counts from the call's start in log time, which is the same on every
// node. Verifiers compare it with their clocks, so this host's clock is used while log time is wrong.
func (a *Attempt) issued() time.Time {
	start := a.Route.Signing.At.Std()
	if start.Sub(a.Arrived).Abs() > maxClockError {
		start = a.Arrived
	}
	return start.Add(a.Now.Sub(a.Arrived).Truncate(issueEvery))
}

// origID derives the UUID that identifies an attempt in tracebacks from the attempt's Call-ID. It also makes the
// signature of each attempt different, so that a carrier does not mistake our route failover for a replay.
func origID(callID string) string {
	id := sha256.Sum256([]byte(callID))
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // version 4 (RFC 9562 section 5.4)
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
}
