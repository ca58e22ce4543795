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
	"tandem/sip"
)

// hunt tries the candidates of the plan until one answers.
type hunt struct {
	*Call
	attempts  []*attempt
	next      place           // where hunting goes on
	seized    int             // candidate at which the cluster has made room for the call
	best      outcome         // best final answer so far
	redirects []redirection   // places that gateways have named
	followed  int             // how many were dialled
	contacts  []string        // of a 3xx that goes on to the caller
	dead      []sip.DialogKey // dialogs of callees that were ended before any had won
	winner    *attempt        // whose 200 is taken
	inherited bool            // it was being set up by another owner, who may have sent INVITEs

	ringBy deadline // the present attempt rings too long
	timerC deadline // it has no final response (RFC 3261 section 16.6)
}

func (h *hunt) advance(now time.Time) {
	if h.ringBy.passed(now) || h.timerC.passed(now) {
		h.ringTimeout(now)
	}
}

// place is where hunting goes on: the next address of a candidate.
type place struct{ candidate, address int }

// proceed dials the next address of the plan, or ends the call when none is left.
func (h *hunt) proceed(now time.Time) {
	if h.followRedirect(now) || h.dialNext(now) {
		for h.forks() && h.phase == hunting && h.dialNext(now) {
		}
		return
	}
	h.teardown.failWith(now, h.best)
}

// dialNext dials the next address of the plan, or asks for room there, and reports
// whether there was one.
func (h *hunt) dialNext(now time.Time) bool {
	for ; h.next.candidate < len(h.plan.Candidates) && len(h.attempts) < maxAttempts; h.next = (place{candidate: h.next.candidate + 1}) {
		candidate := &h.plan.Candidates[h.next.candidate]
		addrs := h.addresses(candidate)
		if len(addrs) == 0 {
			h.skip(candidate, "unresolved")
			continue
		}
		if h.next.address == 0 && candidate.Contact == "" && !h.mayTurn() {
			break
		}
		if h.next.address == 0 && candidate.Limited && h.next.candidate != h.seized {
			h.seize(now)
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

// dialing is one INVITE to be sent.
type dialing struct {
	place    // its name: candidate, and number within it
	addr     netip.AddrPort
	callee   string
	interval time.Duration // least Session-Expires, from a 422; 0: ours
}

// mayTurn counts the turn from one gateway to another and reports whether there
// may be one more. The first gateway is none.
func (h *hunt) mayTurn() bool {
	last := -1
	turns := uint32(0)
	for _, t := range h.attempts {
		if t.req == nil { // never dialled
			continue
		}
		if last >= 0 && int(t.candidate) != last {
			turns++
		}
		last = int(t.candidate)
	}
	return last < 0 || turns < h.params().SwitchLimit
}

// passOver reports that one address of a gateway is down, and that one behind it
// is not.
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

// skip records a candidate that is not tried. Its attempt has no request.
func (h *hunt) skip(candidate *calls.Candidate, reason string) {
	h.attempts = append(h.attempts, &attempt{done: true, cdr: calls.Attempt{Gateway: candidate.Gateway, Skipped: reason}})
}

// addresses are the candidate's, or those of its name.
func (h *hunt) addresses(candidate *calls.Candidate) []netip.AddrPort {
	if len(candidate.Addrs) == 0 && candidate.Host != "" {
		// The call's own order, so that a survivor finds an address by its number.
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

// dial sends the INVITE of a new attempt. It returns false if it cannot be made.
func (h *hunt) dial(now time.Time, d dialing) bool {
	candidate := &h.plan.Candidates[d.candidate]
	// Another attempt is another peer: nothing is known of it, and it gets keys of its own.
	h.legs[media.B].sent = nil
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
	if h.media.session != nil {
		t.heard = h.media.session.Stats().From[media.B].Packets
	}
	h.skipUsedTurns(now, t)
	req, err := h.inviteTo(t, candidate, d.addr)
	if err != nil {
		h.note(slog.LevelWarn, "invite cannot be made", "gateway", candidate.Gateway, "err", err)
		if o := (outcome{status: 488, cause: 88}); errors.Is(err, media.ErrNoAudio) && o.better(h.best) {
			h.best = o // no codec that both gateways allow
			h.teardown.explain("no codec that the caller offers (%s first) is allowed at gateway %s and at its own", h.media.codec, candidate.Gateway)
		}
		t.done, t.cdr.Skipped = true, "invalid"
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

// sendInvite sends the INVITE of an attempt and starts its clocks.
func (h *hunt) sendInvite(now time.Time, t *attempt) {
	candidate := &h.plan.Candidates[t.candidate]
	wait := h.ringTime(candidate)
	h.ringBy.set(now.Add(cmp.Or(candidate.Profile.Progress, wait)))
	h.timerC.set(now.Add(h.params().TimerC))
	var resend []time.Duration
	if t.req.Dest.Transport == sip.UDP {
		resend, _ = directory.ParseResend(candidate.Profile.Resend) // checked when it was set
	}
	first := cmp.Or(candidate.FirstTry, lasts(resend), h.kit.cfg.FirstTry, h.params().FirstResponse)
	h.do(dial{attempt: t, first: min(first, wait), resend: resend})
}

// lasts is how long a gateway has that is invited by a list of pauses: as long again
// after the last one, and then the next gateway gets the call.
func lasts(pauses []time.Duration) (all time.Duration) {
	for i, pause := range pauses {
		all += pause
		if i == len(pauses)-1 {
			all += pause
		}
	}
	return all
}

// number is the name of the next attempt of a candidate beyond its addresses: of a
// redirection, or of an INVITE that is sent again with other headers.
func (h *hunt) number(candidate int) (int, bool) {
	next := h.takeover.firstNumber() + len(h.addresses(&h.plan.Candidates[candidate]))
	for _, t := range h.attempts {
		if t.req != nil && int(t.candidate) == candidate {
			next = max(next, int(t.number)+1)
		}
	}
	return next, next <= math.MaxUint8 && len(h.attempts) < maxAttempts
}

// cancelAttempt cancels an attempt; a 200 that crosses is ended by accepted.
func (h *hunt) cancelAttempt(t *attempt, headers ...sip.Header) {
	if t.done || t.canceled {
		return
	}
	t.canceled = true
	h.stopTimers()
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

// egress is the gateway that was tried last.
func (h *hunt) egress() string {
	if len(h.attempts) == 0 {
		return ""
	}
	return h.attempts[len(h.attempts)-1].cdr.Gateway
}

// dialling reports whether an INVITE of ours may still be answered.
func (h *hunt) dialling() bool {
	for _, t := range h.attempts {
		if !t.done {
			return true
		}
	}
	return false
}

// forget drops what only an unanswered call needs.
func (h *hunt) forget() {
	h.plan.Candidates, h.plan.Skipped = nil, nil
	h.redirects, h.contacts, h.dead = nil, nil, nil
	for _, t := range h.attempts {
		t.req, t.tx, t.forks = nil, nil, nil
	}
}

// restore adds the finished attempts of a former owner.
func (h *hunt) restore(records []calls.Attempt) {
	for _, cdr := range records {
		h.attempts = append(h.attempts, &attempt{done: true, cdr: cdr})
	}
}

func (h *hunt) stopTimers() { h.ringBy, h.timerC = deadline{}, deadline{} }
