package call

import (
	"cmp"
	"encoding/binary"
	"errors"
	"log/slog"
	"math"
	"net/netip"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/carry"
	"tandem/node/call/internal/negotiate"
	"tandem/node/call/verdict"
	"tandem/sip"
)

// hunt implements route failover: it tries the plan's candidates (gateways or phones) until one answers.
type hunt struct {
	*Call
	attempts    []*attempt
	next        place           // the next candidate and address to dial
	seized      int             // index of the candidate at which the cluster has reserved a line
	best        verdict.Outcome // best failure response so far
	redirects   []redirection   // targets from 3xx responses, not dialled yet
	followed    int             // number of redirects followed
	contacts    []string        // Contacts of a 3xx that is passed to the caller
	dead        []sip.DialogKey // early dialogs that were ended before the call was answered
	unacked     []*sip.ClientTx // INVITEs whose failure response awaits its ACK; see acknowledgeFailures
	winner      *attempt        // the attempt whose 200 answered the call
	calledPhone string          // the number of the phone that has answered; set when the candidates are freed
	abandoning  *attempt        // the attempt for which route failover is waiting; see abandonRoute
	forwarded   bool            // the state machine has been asked to forward the call
	barred      bool            // the caller may have been rejected: ringing callees may answer, but nobody else is dialled
	inherited   bool            // a former owner began the setup and may have sent INVITEs

	ringBy deadline // ringing timeout of the current attempt
	timerC deadline // timeout for the current attempt's final response (RFC 3261 section 16.6)
}

func (h *hunt) advance(now time.Time) {
	if h.ringBy.passed(now) || h.timerC.passed(now) {
		h.ringTimeout(now)
	}
}

// place identifies a candidate routing gateway and one of its addresses, both by index.
type place struct{ candidate, address int }

// proceed dials the next gateway address in the call's list of routes. If none is left, the call fails.
func (h *hunt) proceed(now time.Time) {
	if h.followRedirect(now) || h.dialNext(now) {
		for h.forks() && h.phase == hunting && h.dialNext(now) {
		}
		return
	}
	h.teardown.failWith(now, h.best)
}

// dialNext dials the plan's next address, reserving a gateway line first if needed. It returns false if none is left.
func (h *hunt) dialNext(now time.Time) bool {
	if h.barred {
		return false
	}
	for ; h.next.candidate < len(h.plan.Candidates) && len(h.attempts) < maxAttempts; h.next = (place{candidate: h.next.candidate + 1}) {
		candidate := &h.plan.Candidates[h.next.candidate]
		if candidate.Service != "" {
			h.setup.answerHere(now, h.next.candidate)
			return true
		}
		if candidate.Superseded(h.lastRoute()) {
			continue // the phone has forwarded the call
		}
		addrs := h.addresses(candidate)
		if len(addrs) == 0 && candidate.URL == "" {
			h.skip(candidate, "unresolved")
			continue
		}
		if h.next.address == 0 && candidate.Phone == "" && candidate.Forward == "" && !h.mayTurn() {
			break
		}
		if h.next.address == 0 && h.mustSeize(candidate) && h.next.candidate != h.seized {
			h.seize(now)
			return true
		}
		if candidate.URL != "" {
			h.dialAgent(now, candidate)
			return true
		}
		for h.next.address < len(addrs) {
			number := h.next.address
			h.next.address++
			if h.passOver(candidate, addrs, number) {
				continue
			}
			if h.dial(now, dialing{place: place{h.next.candidate, h.takeover.firstNumber() + number}, addr: addrs[number], callee: candidate.Callee}) {
				return true
			}
		}
	}
	return false
}

// dialing describes an INVITE that is about to be sent.
type dialing struct {
	place    // candidate and attempt number, from which the SIP identifiers are derived
	addr     netip.AddrPort
	callee   string
	interval time.Duration // minimum Session-Expires demanded by a 422; 0: our default
}

// mayTurn reports whether the call may fail over to one more gateway without exceeding the parameter SwitchLimit.
func (h *hunt) mayTurn() bool {
	last := -1
	turns := uint32(0)
	for _, t := range h.attempts {
		if t.req == nil && t.agent == nil { // never dialled
			continue
		}
		if last >= 0 && int(t.candidate) != last {
			turns++
		}
		last = int(t.candidate)
	}
	return last < 0 || turns < h.params().SwitchLimit
}

// passOver reports whether to skip a gateway address because it is down and a later address of the gateway is up.
func (h *hunt) passOver(candidate *calls.Candidate, addrs []netip.AddrPort, number int) bool {
	down := h.kit.cfg.Gateways.PeerDown
	if !down(addrs[number], candidate.Via) {
		return false
	}
	for _, addr := range addrs[number+1:] {
		if !down(addr, candidate.Via) {
			return true
		}
	}
	return false
}

// skip records, for the CDR, that a gateway in the route plan was skipped without an INVITE, and why.
func (h *hunt) skip(candidate *calls.Candidate, reason string) {
	h.attempts = append(h.attempts, &attempt{done: true, cdr: calls.Attempt{Gateway: candidate.Gateway, Skipped: reason}})
}

// addresses returns the candidate's configured addresses, or else the resolved addresses of its host name.
func (h *hunt) addresses(candidate *calls.Candidate) []netip.AddrPort {
	if candidate.Forward != "" {
		return []netip.AddrPort{h.listener.self().Addr}
	}
	if len(candidate.Addrs) == 0 && candidate.Host != "" {
		// The call ID seeds the order of the gateway's addresses, so the order stays the same after a node failover.
		return h.kit.cfg.Gateways.Resolve(candidate.Host, candidate.Via, binary.BigEndian.Uint64(h.id[:8]))
	}
	addrs := make([]netip.AddrPort, 0, len(candidate.Addrs))
	for _, a := range candidate.Addrs {
		addrs = append(addrs, netAddr(a))
	}
	return addrs
}

// ringTime is how long a candidate may ring.
func (h *hunt) ringTime(candidate *calls.Candidate) time.Duration {
	return cmp.Or(candidate.Ring, h.kit.cfg.Ring, h.params().RingTime)
}

// dial sends the INVITE of a new attempt. It returns false if the attempt cannot be made.
func (h *hunt) dial(now time.Time, d dialing) bool {
	if h.barred { // redirects and retries do not pass through dialNext
		return false
	}
	candidate := &h.plan.Candidates[d.candidate]
	// Each attempt calls a different peer. Clear the previous peer's media state, so the new peer gets fresh SRTP keys.
	h.legs[media.B].SetSent(nil)
	h.media.forgetCallee()
	h.legs[media.B].setProfile(&candidate.Profile)
	h.noteCallee(candidate, d.addr)
	if !h.media.open(now, candidate) {
		return h.phase != hunting // the call has been ended
	}
	t := &attempt{candidate: uint8(d.candidate), number: uint8(d.address), started: now, interval: d.interval, cdr: calls.Attempt{
		Gateway: candidate.Gateway, Address: fsmAddr(d.addr), Callee: d.callee, Caller: candidate.Caller,
		Start: now.Sub(h.setup.arrived),
	}}
	if h.media.Session() != nil {
		t.heard = h.media.Session().Stats().From[media.B].Packets
	}
	h.skipUsedTurns(now, t)
	req, err := h.inviteTo(t, candidate, d.addr)
	if err != nil {
		h.note(slog.LevelInfo, "cannot build the INVITE", "gateway", candidate.Gateway, "err", err)
		if o := (verdict.Outcome{Status: 488, Cause: 88}); errors.Is(err, sdp.ErrNoAudio) && o.Better(h.best) {
			h.best = o // no codec that both gateways allow
			h.teardown.explain("the caller offered no codec that both gateway %s and the mapping gateway allow (its first codec is %s)",
				candidate.Gateway, h.media.Status().Codec)
		}
		if t.done, t.cdr.Skipped = true, "invalid"; errors.Is(err, negotiate.ErrNoCPU) {
			h.withoutCPU(now, t)
		} else if rule, ok := errors.AsType[*carry.Rejection](err); ok {
			t.cdr.Skipped = rule.Error()
			h.best = h.best.Or(verdict.Outcome{Status: rule.Status})
		}
		h.attempts = append(h.attempts, t)
		return false
	}
	h.proofAhead(candidate.Gateway, d.addr.Addr(), req)
	t.req, t.cdr.CallID = req, req.CallID
	h.attempts = append(h.attempts, t)
	h.count(Attempts)
	h.sendInvite(now, t)
	return true
}

// sendInvite sends the INVITE of an attempt and starts its timers.
func (h *hunt) sendInvite(now time.Time, t *attempt) {
	candidate := &h.plan.Candidates[t.candidate]
	wait := h.ringTime(candidate)
	h.ringBy.set(now.Add(cmp.Or(candidate.Profile.Progress, wait)))
	h.timerC.set(now.Add(h.params().TimerC))
	var resend []time.Duration
	if t.req.Dest.Transport == sip.UDP {
		resend, _ = directory.ParseResend(candidate.Profile.Resend) // validated when the profile was saved
	}
	first := cmp.Or(candidate.FirstTry, lasts(resend), h.kit.cfg.FirstTry, h.params().FirstResponse)
	h.acknowledgeFailures()
	h.do(dial{attempt: t, first: min(first, wait), resend: resend})
}

// lasts returns how long to wait for a response to an INVITE before trying the next gateway. It adds up the intervals
// between retransmissions, and repeats the last interval to wait for a response to the last retransmission.
func lasts(pauses []time.Duration) (all time.Duration) {
	for i, pause := range pauses {
		all += pause
		if i == len(pauses)-1 {
			all += pause
		}
	}
	return all
}

// number returns an unused attempt number for a redirect, or for an INVITE that is resent with other headers. The
// lowest numbers are reserved for the candidate's own addresses. It returns false if the call has too many attempts.
func (h *hunt) number(candidate int) (int, bool) {
	next := h.takeover.firstNumber() + len(h.addresses(&h.plan.Candidates[candidate]))
	for _, t := range h.attempts {
		if t.req != nil && int(t.candidate) == candidate {
			next = max(next, int(t.number)+1)
		}
	}
	return next, next <= math.MaxUint8 && len(h.attempts) < maxAttempts
}

// cancelAttempt sends CANCEL for an outgoing INVITE. If the callee answers anyway, hunt.accepted hangs up.
func (h *hunt) cancelAttempt(t *attempt, headers ...sip.Header) {
	if t.done || t.canceled {
		return
	}
	t.canceled = true
	h.stopTimers()
	if t.agent != nil {
		t.agent.Close()
		t.done, t.closed = true, true
		return
	}
	h.do(cancel{attempt: t, headers: headers})
}

// records returns the attempts as the CDR lists them.
func (h *hunt) records() []calls.Attempt {
	records := make([]calls.Attempt, 0, len(h.attempts))
	for _, t := range h.attempts {
		records = append(records, t.cdr)
	}
	return records
}

// routingGateway returns the routing gateway that was tried last.
func (h *hunt) routingGateway() string {
	if len(h.attempts) == 0 {
		return ""
	}
	return h.attempts[len(h.attempts)-1].cdr.Gateway
}

// dialling reports whether any of our INVITEs still awaits its final response.
func (h *hunt) dialling() bool {
	for _, t := range h.attempts {
		if !t.done {
			return true
		}
	}
	return false
}

// forget frees the data that is needed only until the call is answered.
func (h *hunt) forget() {
	h.calledPhone = h.legs[media.B].phone()
	h.plan.Candidates, h.plan.Skipped = nil, nil
	h.redirects, h.contacts, h.dead, h.best.Response = nil, nil, nil, nil
	for _, t := range h.attempts {
		t.req, t.tx, t.forks, t.agent = nil, nil, nil, nil
	}
}

// restore adds the call attempts that another node had finished before this node took the call over.
func (h *hunt) restore(records []calls.Attempt) {
	for _, cdr := range records {
		h.attempts = append(h.attempts, &attempt{done: true, cdr: cdr})
	}
}

// stopTimers stops the timers and the local ringback of the current attempt.
func (h *hunt) stopTimers() {
	h.ringBy, h.timerC = deadline{}, deadline{}
	h.announcer.stopRingback()
}
