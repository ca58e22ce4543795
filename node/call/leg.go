package call

import (
	"net/netip"
	"time"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/announce"
	"tandem/node/call/saved"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// leg is the state of the dialog with one party.
type leg struct {
	*Call
	side      media.Side
	sessionAt deadline // when the session must be refreshed, or expires

	dialog   sip.Dialog
	open     bool   // the dialog is confirmed and must be ended with a BYE
	acked    bool   // our 2xx was acknowledged; always true for a dialog that we opened
	hangup   bool   // send the BYE as soon as the ACK arrives
	closed   bool   // a BYE was sent or received
	sent     []byte // latest SDP sent to the party
	version  uint64 // o= version of the latest SDP sent
	received uint64 // hash of the latest SDP from the party; 0: none
	changed  bool   // the leg has changed since the last commit
	answered uint32 // CSeq of the party's INVITE that we last answered with a 2xx; 0 if unknown
	inAck    uint32 // CSeq of our INVITE whose ACK carried the latest SDP sent
	update   bool   // the party supports UPDATE
	timing   timing
	events   uint8              // the party's payload type for telephone events; 0: none
	tried    [2]uint8           // candidate and attempt number of this leg
	settings *directory.Profile // the gateway's profile; nil selects the mapping gateway's profile
	source   media.Source
	reason   []sip.Header // headers for the BYE that waits for the ACK
	moved    bool         // the party accepted the re-INVITE to our new service address
	at       sip.Peer     // address at which the callee is called
	moving   bool         // our re-INVITE to a new service address or for a fax is pending
	moves    int          // number of such re-INVITEs sent
	behind   netip.Addr   // the party's real address, if another service address relays its messages
	device   string       // ID of the phone's registration binding; empty: unknown
	lost     string       // ID of the phone's connection that was lost
	missed   bool         // a BYE could not be delivered to the phone
	seen     time.Time    // when the party's latest message arrived
	heard    time.Time    // when the party's latest known media packet arrived
	asked    int          // number of unanswered OPTIONS probes, see liveness.go
	mark     saved.SequenceMark
	warning  announce.Warning

	keys []media.Digit // DTMF digits to send as INFO; the first one has been sent and awaits its response
}

func (l *leg) advance(now time.Time) {
	if l.sessionAt.passed(now) {
		l.sessionDue(now)
	}
}

func (l *leg) other() *leg { return &l.legs[l.side.Other()] }

// reset replaces all state of the leg.
func (l *leg) reset(to leg) {
	to.Call, to.side = l.Call, l.side
	*l = to
	if l.vacant() {
		l.steering.vacate(l.bit())
	}
}

// ackTo builds the ACK for a 2xx. If the 2xx carried the offer, the ACK carries the SDP answer, also when the 2xx is a
// retransmission (RFC 3261 section 13.2.2.4).
func (l *leg) ackTo(res *sip.Response) *sip.Request {
	ack := l.dialog.AckTo(res)
	if l.inAck == res.CSeq && len(res.Body) > 0 {
		ack.SetBody(sipbody.SDP, l.sent)
	}
	return ack
}

// ack builds the ACK for our last successful INVITE. If the 2xx had an SDP offer, the ACK contains the SDP answer.
func (l *leg) ack() *sip.Request {
	ack := l.dialog.Ack()
	if l.inAck == ack.CSeq {
		ack.SetBody(sipbody.SDP, l.sent)
	}
	return ack
}

// offering reports whether we have a re-INVITE pending (a session refresh, or a change of our address or codec).
func (l *leg) offering() bool { return l.timing.pending && !l.update || l.moving }

// profile returns the profile of the leg's gateway.
func (l *leg) profile() *directory.Profile {
	if p := l.settings; p != nil {
		return p
	}
	return &l.plan.Profile
}

// setProfile stores a copy of the gateway's profile, because the plan's candidates are freed after the answer.
func (l *leg) setProfile(p *directory.Profile) {
	kept := l.kit.plain
	if *p != (directory.Profile{}) {
		copied := *p
		kept = &copied
	}
	l.settings = kept
	l.media.setTones()
}

// requestTo builds the next request in the leg's dialog. It also updates the CSeq in the stored early dialog, if any.
func (l *leg) requestTo(method sip.Method) *sip.Request {
	req := l.dialog.Request(method)
	if l.side == media.B {
		if f := l.hunt.earlyFork(l.dialog.RemoteTag); f != nil {
			f.dialog = l.dialog
		}
	}
	return req
}

// sendBye ends a leg with a BYE, at most once. On the caller's leg the BYE waits for the ACK, because a UAS must not
// send a BYE before the ACK arrives (RFC 3261 section 15).
func (l *leg) sendBye(headers []sip.Header, parts ...sip.Part) {
	if !l.open || l.closed {
		return
	}
	switch {
	case l.acked:
	case l.side == media.A:
		l.hangup, l.reason = true, headers
		return
	default: // the callee's 200 must be acknowledged before the BYE is sent
		l.acked = true
		ack := l.ack()
		if l.setup.late { // the callee's offer went to the caller, which has not answered it yet
			decline(ack, l.other().sent)
		}
		l.do(send{ack})
	}
	l.closed, l.hangup = true, false
	req := l.dialog.Request(sip.BYE)
	req.Headers, req.Parts = append(req.Headers, headers...), parts
	l.sendRequest(ask{leg: l.side, to: forBye, req: req})
}

func (l *leg) record() []byte {
	l.dialog.SDPSent, l.dialog.SDPReceived = l.version, l.received
	r := saved.Leg{Dialog: l.dialog, Listener: l.listener.ip, Acked: l.acked, Sent: l.sent, Update: l.update, Device: l.device, Mark: l.mark}
	if r.Warning = l.warning; l.side == media.A && !l.acked {
		r.Carried = l.carry.Answer
	}
	if d := l.takeover.displaced; d != nil && d.early {
		r.Listener = d.from // the differing address tells a new owner that it must send the re-INVITEs again
	}
	if t := &l.timing; !t.probing {
		r.Interval, r.Ours = t.interval, t.ours
	}
	return r.Encode()
}

// encrypts reports whether the leg's signalling is encrypted. Only then may we send it an SRTP key (RFC 4568 section
// 9).
func (l *leg) encrypts() bool {
	at := l.legs[media.B].at
	if l.side == media.A {
		at = l.setup.invite.Source
		if d := &l.legs[media.A].dialog; d.CallID != "" {
			at = sip.Peer{Transport: d.Transport, Addr: d.Peer}
		}
	}
	return l.kit.cfg.Policy.Encrypted(at)
}

// breaksSIPS reports whether the call is to a sips URI but the signalling of this leg is not encrypted.
func (l *leg) breaksSIPS() bool { return l.setup.sips() && !l.encrypts() }

// noteMessage records that a SIP message has arrived from the party.
func (l *leg) noteMessage(now time.Time) {
	if l.seen = now; l.liveness.probe.signalled.IsZero() {
		l.liveness.probe.signalled = now
	}
}

// lastHeard returns when this node last received SIP or media from the party, or the zero time if it never has. The
// result never moves backwards, even if the stream that carried the media has been closed.
func (l *leg) lastHeard() time.Time {
	for s := range l.media.openStreams {
		l.noteMedia(s)
	}
	return later(l.heard, l.seen)
}

// noteMedia records when the party's latest packet arrived in an open stream.
func (l *leg) noteMedia(s *stream) { l.heard = later(l.heard, s.session.Heard(l.side)) }

// unchanged reports whether body equals the party's last SDP. It compares the whole body, because some peers change
// their SDP without raising the o= version (RFC 3264 section 8), and the relay would miss the change.
func (l *leg) unchanged(body []byte) bool {
	return l.received != 0 && l.sent != nil && l.received == sipbody.Sum(body)
}
