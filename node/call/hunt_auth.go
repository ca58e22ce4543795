package call

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/media"
	"tandem/sip"
	"tandem/sip/auth"
)

// An INVITE is sent in turns: as it is, with our credentials, and once more when their
// nonce had become stale. A gateway that still refuses has failed. A failover target who does
// not know how far its predecessor has come begins at a turn of its own.
const (
	takeoverTurn = 2
	maxTurns     = 4
)

// authenticate answers the 401 or 407 of a gateway that we have credentials for, with an
// INVITE of the same dialog (RFC 3261 section 22.2). Its name follows from the call
// as that of the first one, so that a survivor can go on with it.
func (h *hunt) authenticate(now time.Time, t *attempt, res *sip.Response) bool {
	if t.turn+1 >= maxTurns || t.proved && !refusalOf(res).Stale() {
		return false
	}
	proof, ok := h.proof(t.cdr.Gateway, t.req, res)
	if !ok {
		return false
	}
	t.turn++
	t.proved = true
	t.done, t.restored, t.cdr.Status, t.cdr.Q850 = false, false, 0, 0
	t.req = withProof(t.req, uint32(t.turn)+1, proof)
	t.req.Branch = h.kit.names.branch(h.id, t.candidate, t.number, t.turn)
	h.count(Proofs)
	h.sendInvite(now, t)
	return true
}

// skipUsedTurns prepares the INVITE of a failover target to a gateway that may have asked for proof. One
// of the turns before may ring, of another one a repetition would be absorbed: they
// are cancelled, and the gateway is invited under a name that it has not heard.
func (h *hunt) skipUsedTurns(now time.Time, t *attempt) {
	if !h.inherited {
		return
	}
	if _, proves := h.kit.cfg.Gateways.Login(t.cdr.Gateway); proves {
		h.cancelTurns(now, t.candidate, t.number, netAddr(t.cdr.Address), takeoverTurn)
		t.turn = takeoverTurn
	}
}

// cancelTurns cancels the first turns of an INVITE that another node may have sent.
func (h *hunt) cancelTurns(now time.Time, candidate, number uint8, addr netip.AddrPort, turns uint32) {
	for seq := uint32(1); seq <= turns && len(h.attempts) < maxAttempts; seq++ {
		if t := h.takeover.adoptAttempt(now, candidate, number, seq, addr); t != nil {
			h.cancelAttempt(t)
		}
	}
}

// authenticateInDialog does the same for a request inside the callee's dialog, once. A BYE is
// not worth an answer: an attacker who wants our digest would only have to let a call end.
func (h *hunt) authenticateInDialog(ev reply) bool {
	status := ev.status()
	if status != 401 && status != 407 || ev.leg != media.B || ev.req.Method == sip.BYE || len(h.attempts) == 0 || h.legs[media.B].closed {
		return false
	}
	if ev.req.Headers.Get("Authorization")+ev.req.Headers.Get("Proxy-Authorization") != "" {
		return false
	}
	proof, ok := h.proof(h.attempts[len(h.attempts)-1].cdr.Gateway, ev.req, ev.res)
	if !ok {
		return false
	}
	h.count(Proofs)
	h.do(ask{leg: ev.leg, to: ev.to, req: withProof(ev.req, h.legs[ev.leg].requestTo(ev.req.Method).CSeq, proof), peer: ev.peer, update: h.passedBy(ev)})
	return true
}

// proof answers a challenge that comes from the gateway itself: from nobody who is
// called through it, nor from where it has sent the call on.
func (h *hunt) proof(gateway string, req *sip.Request, res *sip.Response) (auth.Proof, bool) {
	from := res.Source.Addr.Addr().Unmap()
	if behind := h.legs[media.B].behind; behind.IsValid() {
		from = behind
	}
	if !h.isGateway(gateway, from) {
		return auth.Proof{}, false
	}
	as, ok := h.kit.cfg.Gateways.Login(gateway)
	if !ok {
		return auth.Proof{}, false
	}
	p, err := h.kit.trunks.Answer(gateway, as, refusalOf(res), string(req.Method), req.URI)
	return p, err == nil
}

// proofAhead is for an INVITE to a gateway that has asked before.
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

// isGateway says whether an address is one of a routing gateway's own.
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

func refusalOf(res *sip.Response) auth.Refusal {
	name := "WWW-Authenticate"
	if res.Status == 407 {
		name = "Proxy-Authenticate"
	}
	return auth.Refusal{Status: res.Status, Challenges: res.Headers.All(name)}
}

// withProof is a request once more, with our credentials in place of earlier ones.
func withProof(req *sip.Request, seq uint32, p auth.Proof) *sip.Request {
	again := *req
	again.CSeq, again.Branch = seq, ""
	again.Headers = slices.DeleteFunc(slices.Clone(req.Headers), func(h sip.Header) bool {
		return strings.EqualFold(h.Name, "Authorization") || strings.EqualFold(h.Name, "Proxy-Authorization")
	})
	again.Headers.Add(p.Name, p.Value)
	return &again
}

// passedBy is the update that a request of ours passes on, if it does.
func (h *hunt) passedBy(ev reply) *update {
	if ev.to != forUpdate {
		return nil
	}
	return h.offers.pending
}
