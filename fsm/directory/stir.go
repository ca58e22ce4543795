package directory

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
)

// Stir holds the STIR/SHAKEN settings of a [Profile].
type Stir struct {
	Verify     stir.Policy
	Attest     stir.Attestation
	Foreign    bool // the gateway brings calls from other countries
	Signatures SignatureMode
	NoVerstat  bool
	SigningKey string
}

// SignatureMode says whether Identity headers are sent to a routing gateway or phone.
type SignatureMode uint8

// The values of SignatureMode.
const (
	SignaturesDisclosed SignatureMode = iota // only if the gateway may see the caller's number
	SignaturesPass                           // always, except to a phone from which the caller is withheld
	SignaturesNone
)

var signatureMode = schema.Enum[SignatureMode]("disclosed", "pass", "none").
	Captioned("Unless the caller is withheld", "Pass on as received", "Do not send")

func (s *Stir) describe(d *schema.Description) {
	d.Group("STIR/SHAKEN")
	schema.Add(d, 150, "verify_identity", &s.Verify, stir.PolicySetting,
		"Verify the signatures of this gateway's calls. The value \"mark\" only reports the result in verstat and in the "+
			"CDR. The value \"reject\" also rejects calls that fail. The value \"require\" rejects unsigned calls too").
		Label("Verify caller identity").Default("off").For("mapping").NotFor(roleH323)
	schema.Add(d, 151, "attestation", &s.Attest, stir.AttestationSetting,
		"The attestation with which we sign the unsigned calls from this device. The value \"auto\" uses the account's setting").
		Label("Attestation level").Default("auto").For("mapping phone")
	schema.Add(d, 152, "foreign", &s.Foreign, schema.Bool,
		"This gateway brings calls from other countries. Its calls get attestation C by default, and the system "+
			"parameter CALLER_HOME_COUNTRY applies to them").
		Label("Calls come from abroad").For("mapping")
	schema.Add(d, 153, "signing_key", &s.SigningKey, stir.KeyRef,
		"Sign the unsigned calls to this gateway with this key, unless the customer or its reseller has its own key").
		Label("Signing key").Default("no key").For("routing").NotFor(roleH323)
	schema.Add(d, 154, "send_identity", &s.Signatures, signatureMode,
		"Whether this device receives Identity headers. They contain the caller's number, so choose \"disclosed\" for a "+
			"gateway that must not learn withheld numbers. The value \"none\" also turns signing off").
		Label("Send Identity header").Default("disclosed").For("routing phone").NotFor(roleH323)
	schema.Add(d, 155, "no_verstat", &s.NoVerstat, schema.Bool,
		"Do not tell this device the result of verification in the URI parameter verstat").
		Label("Do not send verstat").For("routing phone").NotFor(roleH323)
}

// Origin says who has supplied a caller number. It decides how the call is signed, no matter who pays.
type Origin struct {
	Account string           // the customer that has supplied the number; empty: a carrier has
	Attest  stir.Attestation // the level that is set for the customer's mapping gateway or phone; 0: none
}

// Fields implements [core.Encodable].
func (o *Origin) Fields(c *wire.Codec) {
	core.WireName(c, &o.Account)
	wire.Enum(c, &o.Attest, stir.Gateway)
}

// Origin returns the origin of the caller numbers that the gateway sends.
func (g *MappingGateway) Origin() Origin {
	if g.Profile.Foreign {
		return Origin{Attest: g.Profile.Attest}
	}
	return Origin{Account: g.Account, Attest: g.Profile.Attest}
}

// Attestation returns the level at which we vouch for a caller number, given in E.164 digits.
func (s *State) Attestation(from Origin, caller string) stir.Attestation {
	a := s.ledger.FindAccount(from.Account)
	switch {
	case from.Attest != 0:
		return from.Attest
	case a == nil:
		return stir.Gateway
	case a.Attest != 0:
		return a.Attest
	case s.OwnsCaller(a, caller):
		return stir.Full
	}
	return stir.Partial
}

// Outgoing describes a call as it is sent to one routing gateway.
type Outgoing struct {
	*Egress
	Payer    *ledger.Account
	Caller   string // see [number.Presented]
	Callee   string // without tech prefixes
	Diverted bool   // the switch has changed the destination, for example by forwarding or with a dial plan
}

// Signing returns how a call is signed for a routing gateway, or nil if it is not signed. A call that has a signature
// already is never signed again, but its new destination is signed if we have changed the destination.
func (s *State) Signing(from Origin, r *stir.Record, out Outgoing) *stir.Signing {
	if out.Profile.Signatures == SignaturesNone || out.Via == ViaH323 {
		return nil
	}
	order := stir.Signing{Orig: out.Caller, Dest: number.International(strings.TrimPrefix(out.Callee, "+")), At: s.env.Now}
	if mode := out.Profile.Asserted; r.Asserted != "" && (mode == IdentityPass || mode == IdentityAuto && out.Profile.Trusted) {
		order.Orig = r.Asserted // a verifier prefers P-Asserted-Identity to From (ATIS-1000074)
	}
	order.Key = cmp.Or(s.signingKeyOf(out.Payer), out.Profile.SigningKey)
	switch {
	case order.Key == "" && r.Obtained == "", order.Dest == "", number.Valid(order.Dest) != nil:
		return nil
	case r.Signed():
		if !r.Forwardable || !out.Diverted {
			return nil
		}
	case order.Orig == "":
		return nil
	default:
		order.Attest = s.Attestation(from, order.Orig)
	}
	return new(order)
}

// signingKeyOf returns the signing key of an account or else of its nearest reseller, or "" if none of them has a key.
func (s *State) signingKeyOf(a *ledger.Account) string {
	key := a.SigningKey
	for reseller := range s.ledger.ResellersOf(a) {
		key = cmp.Or(key, reseller.SigningKey)
	}
	return key
}

// CallerFault checks a caller from a mapping gateway against the parameters CALLER_VALIDITY and CALLER_HOME_COUNTRY. It
// returns what is wrong with the caller, or "" if the call may continue. An invalid caller, such as an extension, is
// accepted if a trusted P-Asserted-Identity header has a valid number.
func (s *State) CallerFault(in *Profile, caller, asserted string) string {
	params := s.env.Params
	if in.Foreign && params.HomeCountry != 0 {
		for _, n := range [...]string{number.International(caller), asserted} {
			if strings.HasPrefix(n, strconv.Itoa(int(params.HomeCountry))) && !s.lists.InMobileArea(n) {
				return fmt.Sprintf("caller %q is a domestic number, but the call comes from abroad", n)
			}
		}
	}
	switch {
	case params.CallerValidity == core.CallersAny, asserted != "":
	case caller == "" && params.CallerValidity == core.CallersRequired:
		return "the call has no caller number"
	case caller != "" && !number.Possible(number.International(caller)):
		return fmt.Sprintf("caller %q is not a possible international number", caller)
	}
	return ""
}
