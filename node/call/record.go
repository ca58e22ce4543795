package call

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// recordVersion is the first byte of what call control stores in a call's record
// beyond the fields of the state machine.
const recordVersion = 1

// maxDialog is what a record holds of one leg; it is the bound of package fsm. An
// SDP that does not fit is left out: a survivor then passes refreshes on instead
// of answering them.
const maxDialog = calls.MaxDialog

// legRecord is one leg as another node needs it.
type legRecord struct {
	dialog   sip.Dialog
	listener netip.Addr
	acked    bool
	sent     []byte // newest SDP sent to it

	interval time.Duration // Session-Expires; 0: none
	ours     bool          // we refresh
	update   bool          // it takes UPDATE
	device   string        // the phone's contact that it is
	mark     sequenceMark
}

func (r *legRecord) wire(c *wire.Codec) {
	version := uint8(recordVersion)
	if c.U8(&version); version != recordVersion {
		c.Fail("leg record of version %d: %w", version, wire.ErrVersion)
		return
	}
	var dialog []byte
	if !c.Decoding() {
		dialog, _ = r.dialog.MarshalBinary() // a text too long leaves it empty, and undecodable
	}
	c.Bytes(&dialog, maxDialog)
	wireAddr(c, &r.listener)
	c.Bool(&r.acked)
	c.Bytes(&r.sent, maxDialog)
	wire.Int(c, &r.interval)
	c.Bool(&r.ours)
	c.Bool(&r.update)
	c.String(&r.device, maxDialog)
	if c.Decoding() && c.Err() == nil {
		if err := r.dialog.UnmarshalBinary(dialog); err != nil {
			c.Fail("%w", err)
		}
	}
	if hasExtra(c, r.dialog.Resolved.IsValid() || r.mark.at != 0) {
		x := c.Extra()
		wire.Add(&x, 1, &r.dialog.Resolved, func(c *wire.Codec, at *netip.AddrPort) {
			ip, port := at.Addr(), at.Port()
			wireAddr(c, &ip)
			c.U16(&port)
			*at = netip.AddrPortFrom(ip, port)
		})
		wire.Add(&x, 2, &r.mark, func(c *wire.Codec, m *sequenceMark) {
			wire.Int(c, &m.at)
			c.U16(&m.number)
		})
		x.End()
	}
}

// hasExtra reports whether numbered fields follow. The records of this file end where their
// bytes do, so one without any needs no end mark.
func hasExtra(c *wire.Codec, set bool) bool { return set || c.Decoding() && c.Len() > 0 }

func wireAddr(c *wire.Codec, a *netip.Addr) {
	b := a.As16()
	c.Fixed(b[:])
	if c.Decoding() {
		*a = netip.AddrFrom16(b).Unmap()
	}
}

func readLeg(b []byte) (legRecord, error) {
	var r legRecord
	d := wire.Decoder(b)
	r.wire(d)
	if err := d.Finish(); err != nil {
		return legRecord{}, fmt.Errorf("leg record: %w", err)
	}
	return r, nil
}

// inviteRecord is what any node needs to answer or refuse the caller, and to send its call on.
type inviteRecord struct {
	listener  netip.Addr
	pass      sip.Headers
	invite    sip.InviteState
	ports     [2]uint16           // for RTP with either side; 0: none were free
	salt      [16]byte            // of our SRTP keys
	secondary []media.StreamState // section and ports of each further stream of the offer
}

// maxPass bounds the headers that are passed on, in number and length.
const (
	maxPass   = 32
	maxHeader = 4 << 10
)

func (r *inviteRecord) wire(c *wire.Codec) {
	wireAddr(c, &r.listener)
	wire.Slice(c, (*[]sip.Header)(&r.pass), maxPass, func(c *wire.Codec, h *sip.Header) {
		c.String(&h.Name, maxHeader)
		c.String(&h.Value, maxHeader)
	})
	var invite []byte
	if !c.Decoding() {
		invite, _ = r.invite.MarshalBinary() // a text too long leaves it empty, and undecodable
	}
	c.Bytes(&invite, maxInvite)
	c.U16(&r.ports[media.A])
	c.U16(&r.ports[media.B])
	c.Fixed(r.salt[:])
	if hasExtra(c, len(r.secondary) > 0) {
		x := c.Extra()
		wire.AddSlice(&x, 1, &r.secondary, maxSecondary, func(c *wire.Codec, s *media.StreamState) {
			section := uint8(s.Section)
			c.U8(&section)
			s.Section = int(section)
			c.U16(&s.Port[media.A])
			c.U16(&s.Port[media.B])
		})
		x.End()
	}
	if c.Decoding() && c.Err() == nil {
		if err := r.invite.UnmarshalBinary(invite); err != nil {
			c.Fail("%w", err)
		}
	}
}

func readInvite(b []byte) (inviteRecord, error) {
	var r inviteRecord
	d := wire.Decoder(b)
	r.wire(d)
	if err := d.Finish(); err != nil {
		return inviteRecord{}, fmt.Errorf("invite record: %w", err)
	}
	return r, nil
}

// fsmAddr turns an address into the form of the state machine, and netAddr back.
func fsmAddr(a netip.AddrPort) core.Addr {
	if !a.IsValid() {
		return core.Addr{}
	}
	return core.Addr{IP: a.Addr().As16(), Port: a.Port()}
}

func netAddr(a core.Addr) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.IP).Unmap(), a.Port)
}

func idText(id core.CallID) string { return hex.EncodeToString(id[:]) }
