package client

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// SigningKey is a key with which calls are signed (STIR/SHAKEN). The private key itself is never returned.
type SigningKey struct {
	ID string `json:"id" doc:"ID of the signing key"`
	SigningKeySettings
	Signer  string `json:"signer,omitempty" doc:"Service provider code in the certificate"`
	Expires Time   `json:"expires,omitzero" doc:"When the certificate expires"`
}

// TrustList is a set of STI root certificates against which signatures are verified.
type TrustList struct {
	ID string `json:"id" doc:"ID of the trust list"`
	TrustListSettings
	Roots int `json:"roots" doc:"Number of root certificates"`
}

// CallerIdentity describes the STIR/SHAKEN signature that a call arrived with.
type CallerIdentity struct {
	Result      string `json:"result" enum:"unsigned,unchecked,passed,retargeted,invalid,unreachable,untrusted,expired,revoked,stale,mismatched,replayed" doc:"Result of verification. Unless it is passed, the other fields are only what the sender claims"`
	Attestation string `json:"attestation,omitempty" enum:"A,B,C" doc:"Attestation level: A is full, B is partial, and C is gateway attestation"`
	Caller      string `json:"caller,omitempty" doc:"The signed caller number"`
	OrigID      string `json:"origid,omitempty" doc:"The signer's reference for tracebacks"`
	URL         string `json:"x5u,omitempty" doc:"URL of the signer's certificate"`
	Signer      string `json:"signer,omitempty" doc:"Service provider code in the signer's certificate"`
}

// String describes the identity in one line. It returns "" for a nil identity.
func (i *CallerIdentity) String() string {
	if i == nil {
		return ""
	}
	return i.Result + labelled("attestation", i.Attestation, "signer", i.Signer, "origid", i.OrigID, "certificate", i.URL)
}

// Signature describes the STIR/SHAKEN signature that the switch has added to a call.
type Signature struct {
	Key         string `json:"key,omitempty" doc:"Signing key; absent if a signing service made the signature"`
	Attestation string `json:"attestation,omitempty" enum:"A,B,C" doc:"Absent if only the forwarding of a signed call was signed"`
	OrigID      string `json:"origid,omitempty" doc:"Our reference for tracebacks"`
}

// String describes the signature in one line. It returns "" for a nil signature.
func (s *Signature) String() string {
	switch {
	case s == nil:
		return ""
	case s.Key == "":
		return "signing service" + labelled("attestation", s.Attestation, "origid", s.OrigID)
	case s.Attestation == "":
		return "key " + s.Key + ", forwarding"
	}
	return "key " + s.Key + labelled("attestation", s.Attestation, "origid", s.OrigID)
}

// labelled formats pairs of a label and a value as ", label value". It leaves out the pairs without a value.
func labelled(pairs ...string) string {
	var b strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			fmt.Fprintf(&b, ", %s %s", pairs[i], pairs[i+1])
		}
	}
	return b.String()
}

// TracebackQuery describes the call that a traceback request asks about.
type TracebackQuery struct {
	Callee string
	Caller string // empty matches every caller
	At     Time
	Within time.Duration // how far the call's start may be from At; 0 means 5 minutes
}

// Traceback returns the CDRs of the calls that match a traceback request, nearest in time first.
func (c *Client) Traceback(ctx context.Context, q TracebackQuery) (List[CDR], error) {
	v := Page{}.values()
	v.set("callee", q.Callee)
	v.set("caller", q.Caller)
	v.set("at", q.At.String())
	if q.Within != 0 {
		v.set("within", fmt.Sprint(int64(q.Within/time.Second)))
	}
	return fetch[CDR](ctx, c, "/cdrs/traceback", v)
}
