package leg

import (
	"fmt"
	"net/netip"
	"time"

	"tandem/media/sdp"
	"tandem/node/call/announce"
	"tandem/node/call/internal/saved"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// Leg is the dialog with one party. The zero value is an Early leg without a dialog. Only one goroutine may use it.
type Leg struct {
	saved saved.Leg
	state State
	dirty bool // a new owner needs a change that has not been committed
	fault error

	answered uint32      // CSeq of the party's INVITE that we last answered with a 2xx; 0 if unknown
	inAck    uint32      // CSeq of our INVITE whose ACK carried the latest SDP sent
	reason   sip.Headers // for the BYE that waits

	exchange exchange
	retries  uint8 // consecutive exchanges that have ended with Retry

	refreshed time.Time // when the session timer was last restarted
	expires   time.Time // when the session ends unless it is refreshed
	due       time.Time // when the session must be refreshed, or expires
}

// Takeover describes the call whose leg is restored.
type Takeover struct {
	Answered bool
	Owners   uint32        // number of former owners
	Stagger  time.Duration // delays our next session refresh, so that adopted calls do not all refresh at once
	Timer    TimerPolicy
}

// Restore rebuilds a leg from its record. It makes a safe assumption about everything that the former owner may have
// done since the record was committed.
func Restore(record saved.Leg, now time.Time, t Takeover) Leg {
	l := Leg{saved: record}
	l.saved.Listener, l.saved.Carried = netip.Addr{}, "" // they belong to the call; see Record
	d := &l.saved.Dialog
	d.Jump(t.Owners) // above any request that was sent (RFC 3261 section 12.2.2)
	if d.RemoteSeq > 0 {
		d.RemoteSeq-- // accept a retransmission of the peer's last request
	}
	if !t.Answered || d.CallID == "" {
		return l
	}
	l.state = AckUnknown
	if record.Acked {
		l.state = Confirmed
	}
	l.RestartTimer(now, t.Timer)
	if interval, ours := l.session(t.Timer); interval > 0 && ours { // at least half of the interval remains
		l.due = now.Add(interval/4 + t.Stagger)
	}
	return l
}

// Record returns what must be committed. The arguments are our service address as the party knows it, and what our 2xx
// carries from the callee, which is kept only until the ACK.
func (l *Leg) Record(listener netip.Addr, carried string) saved.Leg {
	r := l.saved
	r.Listener = listener
	if !r.Acked {
		r.Carried = carried
	}
	return r
}

// Dirty reports whether the leg needs a commit. An ACK or a new CSeq alone does not.
func (l *Leg) Dirty() bool { return l.dirty }

// Saved notes that the leg's record is being committed.
func (l *Leg) Saved() { l.dirty = false }

// Dialog returns a copy of the dialog.
func (l *Leg) Dialog() sip.Dialog { return l.saved.Dialog }

// Key returns the dialog's identifiers, which are empty if there is no dialog yet.
func (l *Leg) Key() sip.DialogKey { return l.saved.Dialog.Key() }

// Open gives an Early leg its dialog. It may be called again, because any fork of an INVITE may respond.
func (l *Leg) Open(d sip.Dialog) {
	if l.state != Early {
		l.fault = fmt.Errorf("call leg: new dialog in state %s", l.state)
		return
	}
	d.SDPSent, d.SDPReceived = l.saved.Dialog.SDPSent, l.saved.Dialog.SDPReceived
	l.saved.Dialog = d
}

// Receive updates the dialog from a request of the party. It returns [sip.ErrOrder] if the request's CSeq is old.
func (l *Leg) Receive(req *sip.Request) error {
	d := &l.saved.Dialog
	target := d.RemoteTarget
	err := d.Receive(req)
	l.dirty = l.dirty || d.RemoteTarget != target
	return err
}

// RejectUpTo makes [Leg.Receive] reject the requests whose CSeq is not above the given number.
func (l *Leg) RejectUpTo(cseq uint32) { l.saved.Dialog.RemoteSeq = max(l.saved.Dialog.RemoteSeq, cseq) }

// Reinvite returns the party's unanswered re-INVITE as an encoded [sip.InviteState], or "" if none is saved.
func (l *Leg) Reinvite() string { return l.saved.Reinvite }

// SetReinvite saves the value that [Leg.Reinvite] returns.
func (l *Leg) SetReinvite(encoded string) {
	l.dirty = l.dirty || encoded != l.saved.Reinvite
	l.saved.Reinvite = encoded
}

// SetNextHop stores the address of a next hop that is a host name, and whether the next hop is forbidden.
func (l *Leg) SetNextHop(resolved netip.AddrPort, forbidden bool) {
	l.saved.Dialog.Resolved, l.saved.Dialog.Unreachable = resolved, forbidden
}

// SetPeer changes the party's address. It is for a party that is the switch itself, and has moved with the call.
// Requests then ignore the party's Contact, which still names the old address.
func (l *Leg) SetPeer(at netip.AddrPort) { l.saved.Dialog.Peer, l.saved.Dialog.Flow = at, true }

// SetContact changes our Contact URI and service address. The party learns of them with our next re-INVITE.
func (l *Leg) SetContact(uri string, local netip.Addr) {
	l.saved.Dialog.Contact, l.saved.Dialog.LocalAddr = uri, netip.AddrPortFrom(local, 0)
}

// Request builds a request that changes neither the dialog's state nor the session, such as INFO or OPTIONS.
func (l *Leg) Request(method sip.Method) *sip.Request {
	if method == sip.INVITE || method == sip.UPDATE || method == sip.BYE {
		l.fault = fmt.Errorf("call leg: %s without Begin or HangUp", method)
	}
	return l.saved.Dialog.Request(method)
}

// Answer notes that a 2xx to the initial INVITE is sent or received.
func (l *Leg) Answer() { l.apply(answer) }

// Expects reports whether an ACK belongs to the INVITE that we answered last.
func (l *Leg) Expects(ack *sip.Request) bool { return l.answered == 0 || ack.CSeq == l.answered }

// Confirm notes that the ACK of the initial INVITE has arrived, or is no longer awaited. It returns the BYE that was
// waiting for the ACK, if any.
func (l *Leg) Confirm() []*sip.Request { return l.byeAfter(ack) }

// Ack builds the ACK for the 2xx to our latest INVITE.
func (l *Leg) Ack() *sip.Request {
	l.apply(ack)
	req := l.saved.Dialog.Ack()
	if l.inAck == req.CSeq {
		req.SetBody(sipbody.SDP, l.saved.Sent)
	}
	return req
}

// AckTo builds the ACK for a 2xx. If the 2xx carried the offer, the ACK carries the SDP answer, also when the 2xx is a
// retransmission (RFC 3261 section 13.2.2.4).
func (l *Leg) AckTo(res *sip.Response) *sip.Request {
	req := l.saved.Dialog.AckTo(res)
	if l.inAck == res.CSeq && len(res.Body) > 0 {
		req.SetBody(sipbody.SDP, l.saved.Sent)
	}
	return req
}

// AnswerInAck notes that the latest SDP sent answers an offer in the 2xx to our latest INVITE, so the ACK must carry it.
func (l *Leg) AnswerInAck() { l.inAck = l.saved.Dialog.InviteSeq }

// HangUp returns the ACK and BYE that are due now. It returns none if the dialog needs no BYE, or if the BYE must wait
// for the caller's ACK (RFC 3261 section 15). If the callee's 2xx has an offer that is still unanswered, pass it as
// declinedOffer.
func (l *Leg) HangUp(reason sip.Headers, declinedOffer []byte) (due []*sip.Request) {
	if l.Ended() {
		return nil
	}
	if l.saved.Dialog.Role == sip.UAC && (l.state == Accepted || l.state == AckUnknown) {
		due = append(due, Decline(l.Ack(), declinedOffer))
	}
	l.reason = reason
	return append(due, l.byeAfter(hangUp)...)
}

// Decline adds the mandatory SDP answer to the ACK of an unwanted 2xx (RFC 3261 section 13.2.2.4), provided that the
// offer can be parsed. It returns the ACK.
func Decline(ack *sip.Request, offer []byte) *sip.Request {
	if answer, err := sdp.Decline(offer); err == nil {
		ack.SetBody(sipbody.SDP, answer)
	}
	return ack
}

// DeferBye ends a Confirmed dialog, but keeps its BYE until [Leg.ResumeBye].
func (l *Leg) DeferBye(reason sip.Headers) {
	l.reason = reason
	l.apply(deferBye)
}

// ByeLost notes that our BYE could not be delivered. [Leg.ResumeBye] sends it again.
func (l *Leg) ByeLost() { l.apply(byeLost) }

// ResumeBye returns the BYE of a leg in the state ByeAfterNotify or ByeUndelivered.
func (l *Leg) ResumeBye() []*sip.Request { return l.byeAfter(byeDue) }

// byeAfter applies an input, and returns a BYE if the input has closed the dialog.
func (l *Leg) byeAfter(in input) []*sip.Request {
	if !l.apply(in) {
		return nil
	}
	bye := l.saved.Dialog.Request(sip.BYE)
	bye.Headers = append(bye.Headers, l.reason...)
	return []*sip.Request{bye}
}

// End closes the dialog without a BYE, because the party has left or no longer concerns this node.
func (l *Leg) End() { l.apply(end) }

// Sent returns the latest SDP that we sent to the party, or nil. An offer in [Leg.Begin] counts only once it is accepted.
func (l *Leg) Sent() []byte { return l.saved.Sent }

// SetSent stores an SDP that is sent in the initial INVITE, in a response or in an ACK.
func (l *Leg) SetSent(body []byte) { l.saved.Sent, l.dirty = body, true }

// Version returns the highest o= version that we have used in the dialog, or 0.
func (l *Leg) Version() uint64 { return l.saved.Dialog.SDPSent }

// UseVersion notes that all o= versions up to the given one have been used (RFC 3264 section 8).
func (l *Leg) UseVersion(version uint64) { l.saved.Dialog.SDPSent = max(l.Version(), version) }

// Received returns a hash of the party's latest SDP, or 0 if there is none.
func (l *Leg) Received() uint64 { return l.saved.Dialog.SDPReceived }

// SetReceived notes the party's latest SDP.
func (l *Leg) SetReceived(body []byte) { l.saved.Dialog.SDPReceived, l.dirty = sipbody.Sum(body), true }

// Unchanged reports whether body equals the party's last SDP. It compares the whole body, because some peers change
// their SDP without raising the o= version (RFC 3264 section 8), and the relay would miss the change.
func (l *Leg) Unchanged(body []byte) bool {
	return l.Received() != 0 && l.saved.Sent != nil && l.Received() == sipbody.Sum(body)
}

// Security returns how the party's latest audio stream was protected.
func (l *Leg) Security() sdp.Security { return l.saved.Security }

// SetSecurity notes how the party's audio stream is protected.
func (l *Leg) SetSecurity(s sdp.Security) { l.saved.Security = s }

// AllowsUpdate reports whether the party supports UPDATE (RFC 3311).
func (l *Leg) AllowsUpdate() bool { return l.saved.Update }

// SetAllowsUpdate notes whether the party supports UPDATE.
func (l *Leg) SetAllowsUpdate(on bool) { l.saved.Update = on }

// ReadAllow notes whether the party supports UPDATE, if its message has an Allow header.
func (l *Leg) ReadAllow(headers sip.Headers) {
	if headers.Get("Allow") != "" {
		l.saved.Update = headers.HasTag("Allow", "UPDATE")
	}
}

// Device returns the ID of the phone's registration binding, or "" if it is unknown.
func (l *Leg) Device() string { return l.saved.Device }

// SetDevice stores the ID of the phone's registration binding.
func (l *Leg) SetDevice(id string) { l.saved.Device = id }

// Realm returns the only realm whose challenges are answered in the dialog, or "" if it is unknown.
func (l *Leg) Realm() string { return l.saved.Realm }

// SetRealm stores the realm, unless it is too long to be saved.
func (l *Leg) SetRealm(realm string) {
	if len(realm) <= saved.MaxRealm {
		l.saved.Realm = realm
	}
}

// Mark returns the RTP sequence number that was last noted for the party.
func (l *Leg) Mark() saved.SequenceMark { return l.saved.Mark }

// SetMark notes the RTP sequence number that the party has been sent.
func (l *Leg) SetMark(m saved.SequenceMark) { l.saved.Mark, l.dirty = m, true }

// Warning returns the latest warning to the party that its talk time is running out.
func (l *Leg) Warning() announce.Warning { return l.saved.Warning }

// SetWarning notes that the party is being warned.
func (l *Leg) SetWarning(w announce.Warning) { l.saved.Warning, l.dirty = w, true }
