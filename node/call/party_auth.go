package call

import (
	"net/netip"
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
	"tandem/sip/auth"
)

// authenticate repeats an in-dialog request with our credentials, if its reply is a challenge from a carrier for which we
// have a password (RFC 3261 section 22.2). It returns false if the reply is final.
func (l *party) authenticate(now time.Time, ev reply) bool {
	refusal, challenged := auth.RefusalOf(ev.res)
	if !challenged || ev.to == forExchange && l.Ended() || !ev.retries.Allow(now, refusal, l.params().AuthRetries, l.params().AuthTimeout) {
		return false
	}
	gateway := l.challenger(ev)
	as, ok := l.kit.cfg.Gateways.Login(gateway)
	if !ok {
		return false
	}
	req, ok := l.kit.trunks.Repeat(gateway, as, l.Realm(), ev.req, ev.res)
	if !ok {
		return false
	}
	l.renumber(req, ev.req)
	again := ask{leg: ev.leg, to: ev.to, probe: ev.probe, req: req, peer: ev.peer, timeout: ev.timeout, retries: ev.retries}
	again.answerer, again.signed = ev.answerer, true
	if l.offers.awaits(ev) {
		again.update = l.offers.pending
		again.update.sent = req
	}
	l.steering.notifyRepeated(ev.req, req)
	l.count(Proofs)
	l.do(again)
	return true
}

// challenger returns the routing gateway whose password a challenge may be answered with, or "".
func (l *party) challenger(ev reply) string {
	gateway, party := l.gatewayOf(ev.req.CallID)
	owns := l.hunt.addressesOf(gateway)
	if gateway == "" && l.side == media.B { // the leg was dialled by a former owner
		party = ev.answerer
		gateway, owns = loginAt(l.kit.cfg.Gateways, party)
	}
	if gateway == "" || !owns.MaySign(l.endpointFor(ev.req), party, ev.req, ev.res) {
		return ""
	}
	return gateway
}

// gatewayOf returns the routing gateway of the leg's dialog with the given Call-ID, or "". It also returns the address that
// has called us, or that we have called.
func (l *party) gatewayOf(callID string) (gateway string, party netip.AddrPort) {
	if l.side == media.A {
		return l.kit.cfg.Gateways.LoginAt(l.at.Addr, l.plan.MappingGateway), l.at.Addr
	}
	if callID == l.Key().CallID {
		gateway, party = l.gateway(), l.at.Addr
	}
	for _, t := range l.hunt.attempts {
		if t.cdr.CallID == callID {
			gateway, party = t.cdr.Gateway, netAddr(t.cdr.Address)
		}
	}
	return gateway, party
}

// loginAt returns the routing gateway that has sent a 2xx to an INVITE that this node does not know, or "". It also returns
// the test for that gateway's addresses.
func loginAt(gateways Gateways, answerer netip.AddrPort) (string, auth.Owner) {
	gateway := gateways.LoginAt(answerer, "")
	return gateway, func(at netip.AddrPort) bool { return gateways.LoginAt(at, "") == gateway }
}

// renumber gives the repetition of a request the next CSeq of its dialog. An unwanted dialog, which the call does not keep,
// has no other requests.
func (l *party) renumber(again, first *sip.Request) {
	key := sip.DialogKey{CallID: first.CallID, LocalTag: first.FromTag, RemoteTag: first.ToTag}
	switch f := l.hunt.earlyFork(first.ToTag); {
	case key == l.Key():
		again.CSeq = l.Renumber(first)
		l.syncFork()
	case f != nil && key == f.dialog.Key():
		again.CSeq = f.dialog.Request(first.Method).CSeq
	}
}

// keepRealm stores the realm of the callee's gateway with the leg, so that a new owner answers no other realm either.
func (l *party) keepRealm() {
	if l.side != media.B || l.Realm() != "" {
		return
	}
	if realm := l.kit.trunks.Realm(l.gateway()); realm != "" && l.kit.cfg.Records.Since(core.LevelLegRealm) {
		l.SetRealm(realm)
	}
}
