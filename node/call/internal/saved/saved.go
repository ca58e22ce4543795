// Package saved encodes the parts of a call that only call control understands: the caller's INVITE and the two legs.
//
// The state machine keeps these records as opaque bytes, and never reads them. The owner of a call commits the output
// of [Encoder.Leg] and [Encoder.Invite], and a node that takes the call over reads it with [ReadLeg] and [ReadInvite].
package saved

import (
	"bytes"
	"fmt"
	"net/netip"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/announce"
	"tandem/node/call/callerid"
	"tandem/sip"
)

// recordVersion is the version of the leg encoding in a call's record. It is stored in the first byte.
const recordVersion = 1

// maxDialog is the maximum size in bytes of the saved state of one call leg. If the leg's SDP does not fit, it is not
// saved. A node that takes over the call must then forward session refreshes instead of answering them itself.
const maxDialog = calls.MaxDialog

// Leg is the state of one leg that another node needs to take the call over.
type Leg struct {
	Dialog   sip.Dialog
	Listener netip.Addr
	Acked    bool
	Sent     []byte // latest SDP sent to the party

	Interval time.Duration // Session-Expires; 0: none
	MinSE    time.Duration // Min-SE from the party's 422; 0: none
	Ours     bool          // we are the side that sends the session refreshes
	Update   bool          // the party supports UPDATE
	Device   string        // ID of the phone's registration binding
	Security sdp.Security  // of the party's latest audio stream
	Mark     SequenceMark
	Warning  announce.Warning
	Carried  string // what our 2xx carries from the callee, until the caller has acknowledged it
	Reinvite string // the encoded [sip.InviteState] of the party's unanswered re-INVITE
	Realm    string // the realm in which the party has challenged us; set only from [core.LevelLegRealm]
}

// MaxRealm is the maximum length of Leg.Realm in bytes.
const MaxRealm = 256

// wire encodes or decodes the leg. An encoder also needs the encoded form of r.Dialog.
func (r *Leg) wire(c *wire.Codec, dialog []byte) {
	version := uint8(recordVersion)
	if c.U8(&version); version != recordVersion {
		c.Fail("leg record of version %d: %w", version, wire.ErrVersion)
		return
	}
	c.Bytes(&dialog, maxDialog)
	wireAddr(c, &r.Listener)
	c.Bool(&r.Acked)
	c.Bytes(&r.Sent, maxDialog)
	wire.Int(c, &r.Interval)
	c.Bool(&r.Ours)
	c.Bool(&r.Update)
	c.String(&r.Device, maxDialog)
	if c.Decoding() && c.Err() == nil {
		if err := r.Dialog.UnmarshalBinary(dialog); err != nil {
			c.Fail("%w", err)
		}
	}
	if hasExtra(c, r.Dialog.Resolved.IsValid() || r.Mark.At != 0 || r.Warning.At != 0 || r.MinSE != 0 || r.Security != sdp.Plain ||
		r.Carried != "" || r.Reinvite != "" || r.Realm != "") {
		x := c.Extra()
		wire.Add(&x, 1, &r.Dialog.Resolved, func(c *wire.Codec, at *netip.AddrPort) {
			ip, port := at.Addr(), at.Port()
			wireAddr(c, &ip)
			c.U16(&port)
			*at = netip.AddrPortFrom(ip, port)
		})
		wire.Add(&x, 2, &r.Mark, func(c *wire.Codec, m *SequenceMark) {
			wire.Int(c, &m.At)
			c.U16(&m.Number)
			c.U8(&m.Millis)
			c.Bool(&m.Moving)
		})
		wire.Add(&x, 3, &r.MinSE, wire.Int)
		wire.Add(&x, 4, &r.Security, func(c *wire.Codec, s *sdp.Security) { wire.Enum(c, s, sdp.Mandatory) })
		wire.Add(&x, 5, &r.Reinvite, wireCarried)
		wire.Add(&x, 41, &r.Carried, wireCarried)
		wire.Add(&x, 70, &r.Warning.At, wire.Int)
		wire.Add(&x, 71, &r.Warning.Left, wire.Int)
		wire.Add(&x, 72, &r.Realm, func(c *wire.Codec, s *string) { c.String(s, MaxRealm) })
		x.End()
	}
}

// hasExtra reports whether optional numbered fields follow in an encoded record. A record extends to the end of its
// buffer, so a record without such fields needs no end marker.
func hasExtra(c *wire.Codec, set bool) bool { return set || c.Decoding() && c.Len() > 0 }

func wireCarried(c *wire.Codec, s *string) { c.String(s, calls.MaxInvite) }

func wireAddr(c *wire.Codec, a *netip.Addr) {
	b := a.As16()
	c.Fixed(b[:])
	if c.Decoding() {
		*a = netip.AddrFrom16(b).Unmap()
	}
}

// ReadLeg decodes the output of [Encoder.Leg].
func ReadLeg(b []byte) (Leg, error) {
	var r Leg
	d := wire.Decoder(b)
	r.wire(d, nil)
	if err := d.Finish(); err != nil {
		return Leg{}, fmt.Errorf("leg record: %w", err)
	}
	return r, nil
}

// Moving reports whether an attended transfer has assigned a call to the service address ip, while a leg of the call
// still uses another address. Such a call needs new media ports.
func Moving(rec *calls.Call, ip netip.Addr) bool {
	if rec.Control == nil {
		return false // decoding the legs of every call would slow down a node failover
	}
	leg, err := ReadLeg(rec.DialogA) // both legs are always committed together
	return err == nil && leg.Listener != ip
}

// Invite holds what any node needs to respond to the caller's INVITE and to forward the call.
type Invite struct {
	Listener  netip.Addr
	Pass      sip.Headers
	Invite    sip.InviteState
	Ports     [2]uint16           // our RTP port for each side; 0 if no ports were free
	Salt      [16]byte            // random input for our SRTP keys
	Secondary []media.StreamState // section and ports of each further stream of the offer
	Carried   string              // the headers and body parts that outgoing INVITEs may carry
}

// wire encodes or decodes the record. An encoder also needs the encoded form of r.Invite.
func (r *Invite) wire(c *wire.Codec, invite []byte) {
	wireAddr(c, &r.Listener)
	wire.Slice(c, (*[]sip.Header)(&r.Pass), callerid.MaxHeaders, func(c *wire.Codec, h *sip.Header) {
		c.String(&h.Name, callerid.MaxHeader)
		c.String(&h.Value, callerid.MaxHeader)
	})
	c.Bytes(&invite, calls.MaxInvite)
	c.U16(&r.Ports[media.A])
	c.U16(&r.Ports[media.B])
	c.Fixed(r.Salt[:])
	if hasExtra(c, len(r.Secondary) > 0 || r.Carried != "") {
		x := c.Extra()
		wire.AddSlice(&x, 1, &r.Secondary, MaxSecondary, func(c *wire.Codec, s *media.StreamState) {
			section := uint8(s.Section)
			c.U8(&section)
			s.Section = int(section)
			c.U16(&s.Port[media.A])
			c.U16(&s.Port[media.B])
		})
		wire.Add(&x, 41, &r.Carried, wireCarried)
		x.End()
	}
	if c.Decoding() && c.Err() == nil {
		if err := r.Invite.UnmarshalBinary(invite); err != nil {
			c.Fail("%w", err)
		}
	}
}

// ReadInvite decodes the output of [Encoder.Invite].
func ReadInvite(b []byte) (Invite, error) {
	var r Invite
	d := wire.Decoder(b)
	r.wire(d, nil)
	if err := d.Finish(); err != nil {
		return Invite{}, fmt.Errorf("invite record: %w", err)
	}
	return r, nil
}

// SequenceMark is the RTP sequence number sent to a party at a given time. The zero value means unknown.
type SequenceMark struct {
	At     core.Time
	Number uint16
	Millis uint8 // the time between two packets in milliseconds; 0 if it is unknown
	Moving bool  // the call is about to move, so the mark is fresh
}

// MaxSecondary is the maximum number of media streams that a call may have besides its main audio stream.
const MaxSecondary = 3

// Encoder encodes records. It keeps its working memory, so that each record takes one allocation of the exact size. The
// zero value is ready for use by one goroutine.
type Encoder struct {
	codec  wire.Codec
	nested []byte // the part of the record that package sip encodes
	leg    Leg    // the record in progress; an argument would be copied to the heap
	invite Invite
}

// Leg returns a leg's record. If it is too large, Carried and Reinvite are left out, and then the SDP.
func (e *Encoder) Leg(r Leg) []byte {
	e.nested, _ = r.Dialog.AppendBinary(e.nested[:0]) // if a field is too long, decoding fails
	fits := func() bool {
		e.codec.Reset(e.codec.Buffer()[:0])
		e.leg.wire(&e.codec, e.nested)
		return e.codec.Err() == nil && e.codec.Len() <= maxDialog
	}
	if e.leg = r; !fits() {
		if e.leg.Carried, e.leg.Reinvite = "", ""; !fits() {
			e.leg.Sent = nil
			fits()
		}
	}
	return bytes.Clone(e.codec.Buffer())
}

// Invite returns the saved INVITE in binary form, or nil if it cannot be encoded.
func (e *Encoder) Invite(r Invite) []byte {
	e.invite = r
	e.nested, _ = r.Invite.AppendBinary(e.nested[:0]) // if a field is too long, decoding fails
	e.codec.Reset(e.codec.Buffer()[:0])
	if e.invite.wire(&e.codec, e.nested); e.codec.Err() != nil {
		return nil
	}
	return bytes.Clone(e.codec.Buffer())
}
