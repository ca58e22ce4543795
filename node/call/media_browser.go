package call

import (
	"log/slog"
	"slices"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/leg"
	"tandem/sip"
)

// hasBrowser reports whether a party uses WebRTC, or will be offered it.
func (mp *mediaPath) hasBrowser() bool {
	return sdp.IsWebRTC(mp.setup.offer) || mp.legs[media.B].expectsWebRTC() || mp.setup.late && mp.legs[media.A].expectsWebRTC() ||
		mp.hunt.forks() && slices.ContainsFunc(mp.plan.Candidates, mp.leadsToBrowser)
}

// leadsToBrowser reports whether a route is offered WebRTC. The contacts that ring together must all use the relay or all bypass it.
func (mp *mediaPath) leadsToBrowser(k calls.Candidate) bool {
	return mp.kit.offersWebRTC(sip.Peer{Transport: transportOf(k.Flow.Via), Addr: netAddr(k.Flow.Peer)}, &k.Profile)
}

// expectsWebRTC reports whether the party is offered WebRTC as long as it has sent no SDP.
func (l *party) expectsWebRTC() bool { return !l.vacant() && l.kit.offersWebRTC(l.at, l.profile()) }

func (k *kit) offersWebRTC(to sip.Peer, p *directory.Profile) bool {
	return k.cfg.Policy.WebSocket(to) && p.SRTP != directory.SRTPOff && k.allowsWebRTC()
}

// allowsWebRTC reports whether all nodes can take over the call of a browser. The level never falls, so the state is read
// only until it has risen.
func (k *kit) allowsWebRTC() bool {
	k.webRTC = k.webRTC || k.cfg.Records.Since(core.LevelWebRTC)
	return k.webRTC
}

// handshakeEnded commits a browser's keys at once, or ends the call if its DTLS handshake has failed.
func (mp *mediaPath) handshakeEnded(now time.Time, side media.Side) {
	if mp.Session() == nil {
		return
	}
	switch h := mp.Session().Handshake(side); {
	case h.Err != nil:
		mp.count(HandshakesFailed)
		mp.note(slog.LevelWarn, "the DTLS handshake has failed", "leg", side, "err", h.Err)
		mp.teardown.explain("the browser of the %s has failed the %v", partyName(side), h.Err)
		mp.teardown.decide(now, core.EndMediaTimeout)
	case h.Done:
		mp.count(Handshakes)
		mp.journal.saveHandshake(now)
	}
}

// renewKeys makes a browser repeat its handshake, because a former owner has died before it could commit the keys. The
// relay reports that until it is resolved, so a call that is not answered yet does nothing.
func (l *party) renewKeys(now time.Time) {
	if l.phase == talking && !l.Busy() && l.offerAt.IsZero() && l.media.Session() != nil && l.media.Session().Handshake(l.side).Lost {
		l.want(leg.Revert, now)
	}
}
