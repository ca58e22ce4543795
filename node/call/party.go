package call

import (
	"net/netip"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/internal/presence"
	"tandem/node/call/leg"
	"tandem/sip"
)

// party is one side of a call. It connects the dialog with that side to the other parts of the call.
type party struct {
	*Call
	leg.Leg
	side media.Side

	wants   leg.Purpose // the re-INVITE that is sent at offerAt, or as soon as possible afterwards
	offerAt deadline

	tried     [2]uint8           // candidate and attempt number of this leg
	settings  *directory.Profile // the gateway's profile; nil selects the mapping gateway's profile
	source    media.Source
	moved     bool       // the party accepted the re-INVITE to our new service address
	immovable bool       // the party has rejected all such re-INVITEs
	at        sip.Peer   // the source of the caller's INVITE, or the address at which the callee is called
	service   netip.Addr // the service address that the party has called, has registered at, or is bound to; may be zero
	behind    netip.Addr // the party's real address, if another service address relays its messages
	routed    string     // ID of the phone's connection that our latest request was sent to
	lost      string     // ID of the phone's connection that was lost
	heard     time.Time  // when the party's latest known media packet arrived

	relocatedAt core.Time // when this node last followed the party to a new address
	moveGuessed bool      // only the Contact user has linked that address to the party's device

	keys []media.Digit // DTMF digits to send as INFO; the first one has been sent and awaits its response
}

func (l *party) advance(now time.Time) {
	if l.offerAt.passed(now) {
		l.offerDue(now)
	} else if l.phase == talking {
		l.sessionDue(now)
	}
}

func (l *party) other() *party { return &l.legs[l.side.Other()] }

// reset discards all state of the leg except its addresses.
func (l *party) reset(now time.Time) {
	*l = party{Call: l.Call, side: l.side, at: l.at, service: l.service}
	l.presence.Note(now, l.side, presence.Replaced)
	if l.vacant() {
		l.steering.vacate(now, l.bit())
	}
}

// profile returns the profile of the leg's gateway.
func (l *party) profile() *directory.Profile {
	if p := l.settings; p != nil {
		return p
	}
	return &l.plan.Profile
}

// setProfile stores a copy of the gateway's profile, because the plan's candidates are freed after the answer.
func (l *party) setProfile(p *directory.Profile) {
	kept := l.kit.plain
	if *p != (directory.Profile{}) {
		copied := *p
		kept = &copied
	}
	l.settings = kept
	l.media.setTones()
}

// syncFork copies the leg's dialog to the early dialog that it stands for, if any. Call it when the CSeq has changed.
func (l *party) syncFork() {
	if f := l.hunt.earlyFork(l.Key().RemoteTag); f != nil && l.side == media.B {
		f.dialog = l.Dialog()
	}
}

// sendBye ends a leg with a BYE, at most once.
func (l *party) sendBye(headers []sip.Header, parts ...sip.Part) {
	var unanswered []byte
	if l.setup.late && !l.setup.offersItself() { // the callee's offer went to the caller, which has not answered it yet
		unanswered = l.other().Sent()
	}
	l.sendDue(l.HangUp(headers, unanswered), parts...)
}

// sendDue sends the ACK and BYE that a change of the dialog's state has made due. The parts are added to the BYE.
func (l *party) sendDue(due []*sip.Request, parts ...sip.Part) {
	for _, req := range due {
		if req.Method == sip.ACK {
			l.do(send{req})
			continue
		}
		req.Parts = parts
		l.sendRequest(ask{leg: l.side, to: forBye, req: req})
	}
}

// confirm stops waiting for the ACK of the initial INVITE.
func (l *party) confirm() { l.sendDue(l.Confirm()) }

func (l *party) record() []byte {
	l.keepRealm()
	listener, carried := l.listener.ip, ""
	if d := l.takeover.displaced; d != nil && d.early {
		listener = d.from // the differing address tells a new owner that it must send the re-INVITEs again
	}
	if l.side == media.A {
		carried = l.carry.Answer
	}
	return l.kit.encoder.Leg(l.Record(listener, carried))
}

// encrypts reports whether the leg's signalling is encrypted, or never leaves the switch. Only then may we send it an
// SRTP key (RFC 4568 section 9).
func (l *party) encrypts() bool {
	at := l.at
	if l.side == media.A && l.Key().CallID != "" {
		d := l.Dialog()
		at = sip.Peer{Transport: d.Transport, Addr: d.Peer}
	}
	return l.kit.cfg.Policy.Encrypted(at) || l.vacant() || at.Addr.Addr() == l.listener.ip && at == l.listener.self()
}

// internal reports whether the party is the switch itself. Such a leg connects the two calls of a forwarding.
func (l *party) internal() bool {
	peer := l.Dialog().Peer
	return peer.Addr() == l.listener.ip && peer == l.listener.self().Addr
}

// breaksSIPS reports whether the call is to a sips URI but the signalling of this leg is not encrypted.
func (l *party) breaksSIPS() bool { return l.setup.sips() && !l.encrypts() }

// lastHeard returns when this node last received SIP or media from the party, or the zero time if it never has. The
// result never moves backwards, even if the stream that carried the media has been closed.
func (l *party) lastHeard() time.Time { return later(l.lastMedia(), l.presence.Facts().Seen[l.side]) }

// lastMedia is like lastHeard, but ignores SIP.
func (l *party) lastMedia() time.Time {
	l.heard = later(l.heard, l.media.Status().Heard[l.side])
	for s := range l.media.Streams {
		l.heard = later(l.heard, s.Session.Heard(l.side))
	}
	return l.heard
}

// firstMedia returns when the party's first RTP packet arrived in the current media session, or the zero time.
func (l *party) firstMedia() time.Time {
	if l.media.Session() == nil {
		return time.Time{}
	}
	return l.media.Session().Stats().From[l.side].First
}

// partyName returns "caller" or "callee".
func partyName(side media.Side) string {
	if side == media.A {
		return "caller"
	}
	return "callee"
}
