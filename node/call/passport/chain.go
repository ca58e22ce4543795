package passport

import (
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/fsm/stir"
	"tandem/sip"
)

// maxChain limits how many signatures of one call are read: the caller's signature and up to five div signatures, which
// are added when a call is forwarded.
const maxChain = 6

// Chain returns the signatures of an INVITE in the order in which they were made: first the signature of the caller,
// and then the signature of each forwarding (RFC 8946 section 4.2). It ignores forwardings that do not continue the
// chain. It returns nil if the call is unsigned. With an error, the chain has one element, which may be incomplete.
func Chain(headers sip.Headers) (chain []Passport, err error) {
	var forwardings []Passport
	for _, value := range headers.All("Identity") {
		if !AboutNumber(value) {
			continue
		}
		p, failure := Parse(value)
		if p.Type == Div && failure == nil {
			forwardings = append(forwardings, p)
			p, failure = Passport{}, errMalformed // not a signature of the caller
		}
		if chain == nil || chain[0].Type != Shaken {
			chain, err = []Passport{p}, failure
		}
	}
	for err == nil && chain != nil && len(chain) < maxChain {
		last := &chain[len(chain)-1]
		i := slices.IndexFunc(forwardings, func(p Passport) bool { return p.Orig == last.Orig && slices.Contains(last.Dest, p.Div) })
		if i < 0 {
			break
		}
		chain, forwardings = append(chain, forwardings[i]), slices.Delete(forwardings, i, i+1)
	}
	return chain, err
}

// AboutNumber reports whether an Identity header is meant to sign the caller's number or a forwarding. The other headers
// sign the call's priority (RFC 8443) or the caller's name (RFC 9795).
func AboutNumber(value string) bool {
	_, parameters := split(value)
	return parameters["ppt"] != "rph" && parameters["ppt"] != "rcd"
}

// IsToken reports whether an Identity header has the three parts of a PASSporT, in full or compact form (RFC 8225
// section 7).
func IsToken(value string) bool {
	token, _ := split(value)
	return strings.Count(token, ".") == 2
}

// Read describes the signatures of an INVITE that arrived at the given time, without checking them. It returns nil if
// the call is unsigned. The result is [stir.Unchecked], unless the headers cannot pass verification.
func Read(headers sip.Headers, arrived time.Time) *stir.Evidence {
	chain, err := Chain(headers)
	if chain == nil {
		return nil
	}
	first, last := &chain[0], &chain[len(chain)-1]
	e := &stir.Evidence{Verdict: stir.Verdict{Attest: first.Attest, Orig: first.Orig, OrigID: first.OrigID, URL: first.URL}}
	switch e.Replaceable = err != nil; {
	case errors.Is(err, errInfo):
		e.Result = stir.Unreachable
	case err != nil:
		e.Result = stir.Invalid
	default:
		e.Result, e.Dest, e.Age, e.Token = stir.Unchecked, last.Dest, arrived.Sub(last.Issued), last.token()
	}
	return e
}
