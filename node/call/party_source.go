package call

import (
	"net/netip"
	"time"

	"tandem/media"
	"tandem/node/call/internal/negotiate"
	"tandem/sip"
)

// The relay accepts a party's RTP from the IP address of its signalling. In an answered call, that address changes only to an
// address that the party has proven: by a registration, by a digest, or because its gateway lists the address.

// sdp returns an SDP that has arrived from the party, in a message with the given source.
func (l *party) sdp(body []byte, source sip.Peer) negotiate.SDP {
	in := negotiate.SDP{From: l.side, Body: body, Source: source.Addr.Addr().Unmap()}
	switch known := l.remote().Signalling; {
	case l.phase == talking && known.IsValid() && !l.vacant() && (l.behind.IsValid() || known == in.Source || !l.provenAt(in.Source)):
		in.Source = known
	case l.behind.IsValid():
		in.Source = l.behind
	}
	return in
}

// provenAt reports whether the party's phone is registered from ip, or its gateway has that address.
func (l *party) provenAt(ip netip.Addr) bool {
	return l.registeredAt(ip) || l.kit.cfg.Gateways.Belongs(l.gateway(), l.side == media.A, ip)
}

// subscriber returns the name under which the leg's phone or gateway registers, or "" if it does not.
func (l *party) subscriber() string {
	if bindings := l.contacts(); len(bindings) > 0 {
		return bindings[0].Number
	}
	return l.phone()
}

// fromUnknownSource handles a request with the tags of the leg's dialog that comes from an unknown address. A device that has
// changed its network is asked for its password.
func (l *party) fromUnknownSource(ev request) {
	if ev.tx == nil { // an ACK gets no response; it may acknowledge our own rejection
		return
	}
	if l.count(WrongSource); l.subscriber() != "" && l.phase == talking && !ev.checked && l.listener.Authenticate != nil {
		l.do(authenticate{ev})
		return
	}
	l.do(rejectOnce{ev.req, ev.tx, 403})
}

// followMedia handles RTP from an unknown address. The relay accepts it if the party's device has registered from there
// during the call, and since its last move.
//
// Two devices without instance IDs can have the same Contact user, so such a move may be a mistake. The registration with
// which the call began can therefore win the stream back.
func (l *party) followMedia(now time.Time) {
	began := l.began(now)
	for _, b := range l.bindings() {
		original := b.ID == l.Device()
		fresh := l.isDevice(&b, began) && b.Renewed >= max(began, l.relocatedAt)
		if !fresh && !(original && l.moveGuessed) {
			continue
		}
		for s := range l.media.Streams {
			if ip := netAddr(b.Flow.Peer).Addr(); s.Session.UnknownSource(l.side) == ip {
				l.moveTo(now, ip)
				l.moveGuessed = !original
				return
			}
		}
	}
}

// moveTo makes the relay accept the party's RTP from a new address of its signalling.
func (l *party) moveTo(now time.Time, ip netip.Addr) {
	l.moveGuessed = false
	if l.phase == talking && l.media.Relocate(l.side, ip) {
		l.count(PartyMoves)
		l.relocatedAt = l.kit.cfg.Records.LogTime()
		l.journal.saveMedia(now)
	}
}
