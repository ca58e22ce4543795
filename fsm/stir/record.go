package stir

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Limits on what a call's record says about its identity.
const (
	MaxDest       = 8       // callees in one signature
	MaxCategories = 32      // categories that external blacklists give to one call
	MaxHeader     = 2 << 10 // bytes of an Identity header from a signing service
)

// Evidence is the result of a node's check of the Identity headers of an INVITE. Its Result is Passed if the signatures
// and certificates are valid, and Unchecked if the node has only read the headers.
type Evidence struct {
	Verdict
	Dest  []string      // the signed callees, after all signed forwardings
	Age   time.Duration // age of the last signature by the node's clock; negative if it is dated in the future
	Token Token
}

// WireEvidence encodes or decodes optional evidence.
func WireEvidence(c *wire.Codec, v **Evidence) {
	wire.Optional(c, v, func(c *wire.Codec, e *Evidence) {
		e.Verdict.Fields(c)
		wire.Slice(c, &e.Dest, MaxDest, core.WireDigits)
		wire.Int(c, &e.Age)
		wireToken(c, &e.Token)
		c.Extra().End()
	})
}

// Record is what the switch knows about the identity of one call. Most calls have none. A stored Record is shared and
// must not be modified.
type Record struct {
	Verdict
	Categories []string // given by external blacklists

	// The following fields are needed only while the call is live.
	Token    Token  // set if the signature has passed verification
	Asserted string // the number in a trusted P-Asserted-Identity header, if the call may have to be signed
	Obtained string // the Identity header that a signing service has returned
	// Forwardable is set if we may sign a change of the call's destination. See [State.Note].
	Forwardable bool
	// To is the number in the To header of a signed call, if it has passed the rules. Verifiers compare the signature with
	// To, so outgoing INVITEs keep this number.
	To string
}

// WireRecord encodes or decodes an optional record.
func WireRecord(c *wire.Codec, v **Record) {
	wire.Optional(c, v, func(c *wire.Codec, r *Record) {
		r.Verdict.Fields(c)
		x := c.Extra()
		wire.AddSlice(&x, 1, &r.Categories, MaxCategories, core.WireName)
		wire.Add(&x, 2, &r.Token, wireToken)
		wire.Add(&x, 3, &r.Asserted, core.WireDigits)
		wire.Add(&x, 4, &r.Obtained, WireHeader)
		wire.Add(&x, 5, &r.Forwardable, (*wire.Codec).Bool)
		wire.Add(&x, 6, &r.To, core.WireRaw)
		x.End()
	})
}

// WireHeader encodes or decodes the value of an Identity header.
func WireHeader(c *wire.Codec, v *string) { c.String(v, MaxHeader) }

// Value returns a copy of the record, or the zero Record if r is nil.
func (r *Record) Value() Record {
	if r == nil {
		return Record{}
	}
	return *r
}

// Stored returns a copy of the record for a call, or nil if the record is empty.
func (r *Record) Stored() *Record {
	if r.Result == 0 && len(r.Categories) == 0 && r.Asserted == "" && r.Obtained == "" && r.To == "" {
		return nil
	}
	return new(*r)
}

// ForCDR returns the part of the record that a CDR keeps, or nil if there is none. The record may be nil.
func (r *Record) ForCDR() *Record {
	if r == nil {
		return nil
	}
	return (&Record{Verdict: r.Verdict, Categories: r.Categories}).Stored()
}

// Signing tells a node how to sign the INVITEs to one gateway.
type Signing struct {
	Key    string      // the signing key, used unless a signing service has signed these numbers; may be empty
	Attest Attestation // 0: the call is already signed, so only sign its new destination (RFC 8946)
	Orig   string      // caller in E.164 digits
	Dest   string      // callee in E.164 digits
	At     core.Time   // when the call started
}

// WireSigning encodes or decodes an optional [Signing].
func WireSigning(c *wire.Codec, v **Signing) {
	wire.Optional(c, v, func(c *wire.Codec, s *Signing) {
		core.WireName(c, &s.Key)
		wire.Enum(c, &s.Attest, Gateway)
		core.WireDigits(c, &s.Orig)
		core.WireDigits(c, &s.Dest)
		wire.Int(c, &s.At)
		c.Extra().End()
	})
}

// Signature describes the Identity header that we have added to one INVITE.
type Signature struct {
	Key    string      // empty if a signing service has made the signature
	Attest Attestation // 0 for the signature of a forwarding
	OrigID string
}

// WireSignature encodes or decodes an optional signature.
func WireSignature(c *wire.Codec, v **Signature) {
	wire.Optional(c, v, func(c *wire.Codec, s *Signature) {
		core.WireName(c, &s.Key)
		wire.Enum(c, &s.Attest, Gateway)
		core.WireName(c, &s.OrigID)
		c.Extra().End()
	})
}
