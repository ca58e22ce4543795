package stir

import (
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Result is the outcome of verifying a call's Identity header.
type Result uint8

// The results of verification. The zero value means that the call has no signature and that none was expected. All
// results from Invalid on are failures.
const (
	Unsigned    Result = 1 + iota // verification is on, and the call has no signature
	Unchecked                     // the call has a signature, and verification is off
	Passed                        // the signature is valid for this call
	Retargeted                    // the signature is valid for To, but the call was forwarded without a div signature
	Invalid                       // the header is malformed, or the signature is wrong
	Unreachable                   // the certificate or a revocation list could not be fetched
	Untrusted                     // the certificate is not an STI certificate under one of the configured roots
	Expired                       // a certificate has expired or is not valid yet
	Revoked                       // a certificate is on a revocation list
	Stale                         // the signature is too old, or is dated in the future
	Mismatched                    // the signature is for another caller or callee
	Replayed                      // another call has used the same signature
)

// String returns the result as CDRs show it, such as "passed". It returns "" for the zero value.
func (r Result) String() string {
	return [...]string{
		Unsigned: "unsigned", Unchecked: "unchecked", Passed: "passed", Retargeted: "retargeted", Invalid: "invalid",
		Unreachable: "unreachable", Untrusted: "untrusted", Expired: "expired", Revoked: "revoked", Stale: "stale",
		Mismatched: "mismatched", Replayed: "replayed",
	}[r]
}

// The values of the URI parameter verstat (3GPP TS 24.229 section 7.2A.20).
const (
	VerstatPassed = "TN-Validation-Passed"
	VerstatFailed = "TN-Validation-Failed"
	VerstatNone   = "No-TN-Validation"
)

// Verstat returns the value of verstat for the result, or "" if we have not verified the call.
func (r Result) Verstat() string {
	switch {
	case r == Passed:
		return VerstatPassed
	case r >= Invalid:
		return VerstatFailed
	case r == Unsigned, r == Retargeted:
		return VerstatNone
	}
	return ""
}

// Policy says whether a mapping gateway's calls are verified, and which of them are rejected.
type Policy uint8

// The verification policies.
const (
	PolicyOff     Policy = iota
	PolicyMark           // verify, and reject no call
	PolicyReject         // also reject the calls that fail verification
	PolicyRequire        // accept only the calls that pass verification
)

// Code returns the code with which the policy rejects a call that has the result r, or [core.OK] if the call may
// continue. The codes select the SIP statuses of RFC 8224 section 6.2.2.
func (p Policy) Code(r Result) core.Code {
	if r == Passed || p < PolicyReject || p == PolicyReject && r < Invalid {
		return core.OK
	}
	switch r {
	case Unsigned:
		return core.IdentityMissing
	case Unreachable, Unchecked:
		return core.IdentityUnreachable
	case Untrusted, Expired, Revoked:
		return core.IdentityUntrusted
	case Stale:
		return core.IdentityStale
	}
	return core.IdentityInvalid
}

// Attestation says how well a signer knows the caller (RFC 8588 section 4). The zero value means none, or in a setting,
// that the level is chosen automatically.
type Attestation uint8

// The levels of attestation.
const (
	Full    Attestation = 1 + iota // A: the signer knows the customer, and the customer may use the number
	Partial                        // B: the signer knows only the customer
	Gateway                        // C: the signer knows only where the call entered its network
)

// String returns "A", "B" or "C", or "" for the zero value.
func (a Attestation) String() string { return [...]string{Full: "A", Partial: "B", Gateway: "C"}[a] }

// Grade is the class of a call's identity by which routing rules and fraud rules select calls.
type Grade uint8

// The grades of a call's identity. The grades of verified calls have the same values as their attestations.
const (
	GradeUnverified Grade = iota
	GradeA
	GradeB
	GradeC
	GradeFailed
)

// Setting types.
var (
	PolicySetting = schema.Enum[Policy]("off", "mark", "reject", "require").
			Captioned("Do not verify", "Verify and mark the call", "Reject failed signatures", "Accept only valid signatures")
	AttestationSetting = schema.Enum[Attestation]("auto", "A", "B", "C").
				Captioned("Automatic", "A (full)", "B (partial)", "C (gateway)")
	GradeList = schema.List(schema.Enum[Grade]("unverified", "A", "B", "C", "failed").
			Captioned("Unsigned or not verified", "Verified, attestation A", "Verified, attestation B", "Verified, attestation C",
			"Verification failed"), int(GradeFailed)+1)
)

// In reports whether a setting of the type [GradeList] selects the grade. An empty list selects every grade.
func (g Grade) In(list []Grade) bool { return len(list) == 0 || slices.Contains(list, g) }

// Verdict describes the signature that a call arrived with. Unless Result is Passed, the other fields are only what the
// sender claims.
type Verdict struct {
	Result Result
	Attest Attestation
	Orig   string // the signed caller number
	OrigID string // the signer's reference for tracebacks
	URL    string // the address of the signer's certificate (x5u)
	Signer string // the service provider code in the certificate (RFC 8226 section 9)
	// Replaceable is set if the Identity header does not keep us from signing. The header is either not a PASSporT of the
	// caller, or it comes from a customer's untrusted device and has failed verification, or it is a phone's unverified header.
	Replaceable bool
}

// Fields implements [core.Encodable].
func (v *Verdict) Fields(c *wire.Codec) {
	wire.Enum(c, &v.Result, Replayed)
	wire.Enum(c, &v.Attest, Gateway)
	core.WireDigits(c, &v.Orig)
	core.WireName(c, &v.OrigID)
	core.WireRaw(c, &v.URL)
	core.WireName(c, &v.Signer)
	x := c.Extra()
	wire.Add(&x, 1, &v.Replaceable, (*wire.Codec).Bool)
	x.End()
}

// Grade returns the class of the verdict for routing rules and fraud rules.
func (v Verdict) Grade() Grade {
	switch {
	case v.Result == Passed:
		return Grade(v.Attest)
	case v.Result >= Invalid:
		return GradeFailed
	}
	return GradeUnverified
}

// Signed reports whether the call arrived with a signature that we must not replace, valid or not.
func (v Verdict) Signed() bool { return v.Result > Unsigned && !v.Replaceable }

// String describes the verdict for people, as in "passed, attestation A, signer 1234".
func (v Verdict) String() string {
	parts := []string{v.Result.String()}
	if v.Attest != 0 {
		parts = append(parts, "attestation "+v.Attest.String())
	}
	if v.Signer != "" {
		parts = append(parts, "signer "+v.Signer)
	}
	return strings.Join(parts, ", ")
}
