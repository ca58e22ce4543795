package call

import (
	"net/netip"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
)

// leg is what we know of one party once a dialog with it exists.
type leg struct {
	*Call
	side      media.Side
	sessionAt deadline // its session is refreshed, or has expired

	dialog   sip.Dialog
	open     bool   // the dialog is confirmed: it must be ended with a BYE
	acked    bool   // our 2xx was acknowledged; always true for a dialog that we opened
	hangup   bool   // send the BYE as soon as the ACK is here
	closed   bool   // a BYE was sent or received
	sent     []byte // newest SDP sent to it
	version  uint64 // its o= version
	received uint64 // hash of the newest SDP from it; 0: none came
	changed  bool   // since the last commit
	answered uint32 // CSeq of its INVITE that our last 2xx was for; 0: not known
	inAck    uint32 // CSeq of our INVITE whose ACK had the SDP that was sent last
	update   bool   // it takes UPDATE
	timing   timing
	events   uint8              // payload type of its telephone events; 0: none
	tried    [2]uint8           // candidate and number of the attempt that it is
	settings *directory.Profile // of its gateway; nil: the ingress's
	source   media.Source
	reason   []sip.Header // of the BYE that waits
	moved    bool         // it has followed a displaced call
	at       sip.Peer     // where the callee is called
	moving   bool         // it is being asked to
	moves    int          // how often it was
	behind   netip.Addr   // who it is, where its messages pass another service address of ours
	device   string       // names the phone's contact that it is; empty: none that is known
	lost     string       // name of its connection that has ended
	missed   bool         // a BYE has found no way to it
	seen     time.Time    // when its newest message came
	asked    int          // questions without an answer, see liveness.go
	mark     sequenceMark
}

func (l *leg) advance(now time.Time) {
	if l.sessionAt.passed(now) {
		l.sessionDue(now)
	}
}

func (l *leg) other() *leg { return &l.legs[l.side.Other()] }

// reset replaces all that is known of the party.
func (l *leg) reset(to leg) {
	to.Call, to.side = l.Call, l.side
	*l = to
	if l.vacant() {
		l.steering.vacate(l.bit())
	}
}

// ackTo acknowledges a 2xx, a repeated one as the first time: with the answer, if the
// leg had made the offer (RFC 3261 section 13.2.2.4).
func (l *leg) ackTo(res *sip.Response) *sip.Request {
	ack := l.dialog.AckTo(res)
	if l.inAck == res.CSeq && len(res.Body) > 0 {
		ack.SetBody(sdpType, l.sent)
	}
	return ack
}

// ack acknowledges the 2xx to our last INVITE, with the answer if that has made the offer.
func (l *leg) ack() *sip.Request {
	ack := l.dialog.Ack()
	if l.inAck == ack.CSeq {
		ack.SetBody(sdpType, l.sent)
	}
	return ack
}

// offering reports that an offer of ours to a leg has no answer: a refresh by
// re-INVITE, or the one of a displaced call.
func (l *leg) offering() bool { return l.timing.pending && !l.update || l.moving }

// profile is that of a leg's gateway.
func (l *leg) profile() *directory.Profile {
	if p := l.settings; p != nil {
		return p
	}
	return &l.plan.Profile
}

// setProfile keeps how a leg's gateway wants to be treated, beyond the plan.
func (l *leg) setProfile(p *directory.Profile) {
	kept := l.kit.plain
	if *p != (directory.Profile{}) {
		copied := *p
		kept = &copied
	}
	l.settings = kept
	l.media.setTones()
}

// requestTo makes the next request to a leg, and keeps the early dialog in step.
func (l *leg) requestTo(method sip.Method) *sip.Request {
	req := l.dialog.Request(method)
	if l.side == media.B {
		if f := l.hunt.earlyFork(l.dialog.RemoteTag); f != nil {
			f.dialog = l.dialog
		}
	}
	return req
}

// sendBye ends a leg, once. The caller's leg waits for its ACK: a UAS must not
// send a BYE before it (RFC 3261 section 15).
func (l *leg) sendBye(headers []sip.Header) {
	if !l.open || l.closed {
		return
	}
	switch {
	case l.acked:
	case l.side == media.A:
		l.hangup, l.reason = true, headers
		return
	default: // B's 200 is acknowledged before it is ended
		l.acked = true
		ack := l.ack()
		if l.setup.late { // its offer has gone to the caller, whose answer has not come
			decline(ack, l.other().sent)
		}
		l.do(send{ack})
	}
	l.closed, l.hangup = true, false
	req := l.dialog.Request(sip.BYE)
	req.Headers = append(req.Headers, headers...)
	l.sendRequest(ask{leg: l.side, to: forBye, req: req})
}

// usualRecord is room for most records of a dialog or an INVITE.
const usualRecord = 768

func (l *leg) record() []byte {
	l.dialog.SDPSent, l.dialog.SDPReceived = l.version, l.received
	r := legRecord{dialog: l.dialog, listener: l.listener.ip, acked: l.acked, sent: l.sent, update: l.update, device: l.device, mark: l.mark}
	if t := &l.timing; !t.probing {
		r.interval, r.ours = t.interval, t.ours
	}
	e := wire.Encoder(make([]byte, 0, usualRecord))
	if r.wire(e); e.Err() == nil && e.Len() <= maxDialog {
		return e.Buffer()
	}
	r.sent = nil
	e = wire.Encoder(nil)
	r.wire(e)
	return e.Buffer()
}

// encrypts reports that the leg's signalling is encrypted: only then may it be sent a key (RFC
// 4568 section 9).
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

// breaksSIPS reports a promise of TLS that the hop to a side does not keep.
func (l *leg) breaksSIPS() bool { return l.setup.sips() && !l.encrypts() }

// lastHeard is when the last sign of life came from a side; zero: none has come to this owner.
func (l *leg) lastHeard() time.Time {
	seen := l.seen
	if l.media.session != nil {
		seen = later(seen, l.media.session.Heard(l.side))
	}
	return seen
}

// unchanged reports that a leg repeats its last SDP. Its o= version should tell, but
// some change the rest and not that, and would talk past the relay (RFC 3264 section 8).
func (l *leg) unchanged(body []byte) bool {
	return l.received != 0 && l.sent != nil && l.received == sumOf(body)
}
