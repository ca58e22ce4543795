package call

import (
	"net/netip"
	"time"

	"tandem/node/call/legid"
	"tandem/sip"
	"tandem/sip/auth"
)

// A "turn" is one transmission of an INVITE during digest authentication: first without credentials, then with
// credentials, then again after a stale nonce. After maxTurns rejected turns, the gateway counts as failed. A node that
// takes over a call and does not know the current turn starts at takeoverTurn.
const (
	takeoverTurn = 2
	maxTurns     = legid.Turns
)

// authenticate resends the INVITE with our credentials after a gateway's 401 or 407 (RFC 3261 section 22.2). The new
// Via branch is derived from the call ID, so that a node that takes over the call can continue the transaction.
func (h *hunt) authenticate(now time.Time, t *attempt, res *sip.Response) bool {
	refusal, _ := auth.RefusalOf(res)
	if t.turn+1 >= maxTurns || !t.retries.Allow(now, refusal, h.params().AuthRetries, h.params().AuthTimeout) {
		return false
	}
	proof, ok := h.proof(t, res)
	if !ok {
		return false
	}
	t.turn++
	t.done, t.restored, t.cdr.Status, t.cdr.Q850 = false, false, 0, 0
	t.req = proof.Sign(t.req)
	t.req.CSeq = uint32(t.turn) + 1
	t.req.Branch = h.kit.names.Branch(h.id, t.candidate, t.number, t.turn)
	h.count(Proofs)
	h.sendInvite(now, t)
	return true
}

// skipUsedTurns prepares an INVITE after a node failover, if the gateway may require authentication. An INVITE from the
// failed node may still be ringing there, and a new INVITE could be mistaken for its retransmission. So skipUsedTurns
// cancels the earlier INVITEs and picks a Via branch that the gateway has not seen.
func (h *hunt) skipUsedTurns(now time.Time, t *attempt) {
	if !h.inherited {
		return
	}
	if _, proves := h.kit.cfg.Gateways.Login(t.cdr.Gateway); proves {
		h.cancelTurns(now, t.candidate, t.number, netAddr(t.cdr.Address), takeoverTurn)
		t.turn = takeoverTurn
	}
}

// cancelTurns cancels an INVITE that the call's previous node may have sent, and its retries with credentials.
func (h *hunt) cancelTurns(now time.Time, candidate, number uint8, addr netip.AddrPort, turns uint32) {
	for seq := uint32(1); seq <= turns && len(h.attempts) < maxAttempts; seq++ {
		if t := h.adoptAttempt(now, candidate, number, seq, addr); t != nil {
			h.cancelAttempt(t)
		}
	}
}

// proof computes our response to a digest challenge, but only if the INVITE went to the gateway's own IP address.
// Challenges from a party behind the gateway or from a redirect target are not answered.
func (h *hunt) proof(t *attempt, res *sip.Response) (auth.Proof, bool) {
	gateway, req := t.cdr.Gateway, t.req
	if !h.addressesOf(gateway).MaySign(t.from.endpoint.Load(), netAddr(t.cdr.Address), req, res) {
		return auth.Proof{}, false
	}
	as, ok := h.kit.cfg.Gateways.Login(gateway)
	if !ok {
		return auth.Proof{}, false
	}
	refusal, _ := auth.RefusalOf(res)
	p, err := h.kit.trunks.Answer(gateway, as, refusal, string(req.Method), req.URI)
	return p, err == nil
}

// proofAhead adds our credentials to an INVITE in advance if the gateway has challenged us before.
func (h *hunt) proofAhead(gateway string, to netip.Addr, req *sip.Request) {
	if !h.isGateway(gateway, to) {
		return
	}
	if as, ok := h.kit.cfg.Gateways.Login(gateway); ok {
		if p, ok := h.kit.trunks.Ahead(gateway, as, string(req.Method), req.URI); ok {
			req.Headers.Add(p.Name, p.Value)
		}
	}
}

// addressesOf returns the test for a routing gateway's own addresses.
func (h *hunt) addressesOf(gateway string) auth.Owner {
	return func(at netip.AddrPort) bool { return h.isGateway(gateway, at.Addr().Unmap()) }
}

// isGateway reports whether ip is one of a routing gateway's own addresses.
func (h *hunt) isGateway(gateway string, ip netip.Addr) bool {
	if h.kit.cfg.Gateways.Belongs(gateway, false, ip) {
		return true
	}
	for i := range h.plan.Candidates {
		if candidate := &h.plan.Candidates[i]; candidate.Gateway == gateway {
			for _, a := range candidate.Addrs {
				if netAddr(a).Addr() == ip {
					return true
				}
			}
		}
	}
	return false
}
