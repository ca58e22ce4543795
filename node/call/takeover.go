package call

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// The probes of an adopted call (RULES.md, rule 12).
const (
	// probeSpread is the time over which the first probes of adopted calls are
	// spread, by the call's id.
	probeSpread = 10 * time.Second
	// probeEvery is the pause between probes, probeWait how long one is waited for.
	probeEvery = 10 * time.Second
	probeWait  = 5 * time.Second
	// maxProbes without any answer make a leg silent.
	maxProbes = 3
	// probeSilence without RTP makes a call with two silent legs dead. All in all
	// its money is free again after less than 100 s.
	probeSilence = 30 * time.Second
	// probeAgain is the pause before a leg that was silent is asked anew, while the
	// other one lives.
	probeAgain = 30 * time.Second
)

// takeover rebuilds a call from the record that its former owner has committed.
type takeover struct {
	*Call
	displaced *displacement // nil unless its service address is on no node
	moveAt    deadline      // a displaced call invites its legs to this node
}

func (tk *takeover) advance(now time.Time) {
	if tk.moveAt.passed(now) {
		tk.moveDue(now)
	}
}

// probe is what the probes of an adopted call have found.
type probe struct {
	since time.Time // of the adoption
	sent  [2]int    // without an answer
	alive [2]bool
}

// errNotHere says that a call's service address is not open on this node: it is
// about to come, or to go, and the calls on it are adopted or dropped with it.
var errNotHere = errors.New("service address is not here")

// fromRecord makes the call of a record as far as the record goes; the adopted event then
// resumes it. listener finds what serves an address, nil if nothing here does.
func fromRecord(rec *calls.Call, k *kit, listener func(netip.Addr) *Listener) (*Call, error) {
	r, err := inviteOf(rec)
	if err != nil {
		return nil, err
	}
	ip := r.listener
	if at, err := netip.ParseAddr(rec.ServiceAddr); err == nil {
		ip = at // a call that has left the address of its INVITE
	}
	l := listener(ip)
	if l == nil {
		return nil, fmt.Errorf("%w: %s", errNotHere, ip)
	}
	c := newCall(rec.ID, k, l)
	c.setup.invite, c.setup.pass, c.setup.offer, c.setup.replied = r.invite, r.pass, rec.Offer, true
	c.setup.late = len(rec.Offer) == 0
	c.epoch, c.media.salt = rec.Epoch, r.salt
	c.plan = calls.Plan{
		Call: rec.ID, Epoch: rec.Epoch, Ingress: rec.Ingress, Account: rec.Account, Caller: rec.Caller, Callee: rec.Callee,
		Candidates: rec.Candidates, Skipped: rec.Skipped, MaxDuration: rec.MaxLength,
		Media: rec.MediaMode, Source: rec.Policy, NAT: rec.NAT, Profile: rec.Profile, Ported: rec.Ported,
	}
	for side, b := range [][]byte{rec.DialogA, rec.DialogB} {
		if len(b) == 0 {
			continue
		}
		r, err := readLeg(b)
		if err != nil {
			return nil, err
		}
		if r.listener != l.ip {
			ip = r.listener // a former owner had begun to move the call to its address
		}
		if r.dialog.RemoteSeq > 0 {
			r.dialog.RemoteSeq-- // its last request comes again, if nobody has answered it
		}
		c.legs[side].reset(leg{
			dialog: r.dialog, acked: r.acked, sent: r.sent,
			version: r.dialog.SDPSent, received: r.dialog.SDPReceived,
			timing: timing{interval: r.interval, ours: r.ours}, update: r.update, device: r.device, mark: r.mark,
		})
	}
	if b := &c.legs[media.B]; c.setup.late && b.sent != nil { // the caller has answered the callee's offer
		c.setup.late, c.setup.settled18x, c.setup.offer = false, true, b.sent
		if rec.State == calls.CallAnswered && b.dialog.InviteSeq <= maxTurns {
			b.inAck = b.dialog.InviteSeq
		}
	}
	if rec.Controlled().Vacant == calls.LegA && c.legs[media.A].dialog.CallID == "" {
		c.steering.vacate(calls.LegA)
	}
	if ip != l.ip {
		c.takeover.displaced = &displacement{from: ip, media: rec.Media}
	}
	return c, nil
}

// reap ends a call that is ours and whose record cannot be read. It is charged to its last
// proof of life (RULES.md, rule 12), and its reservation is released.
func (c *Control) reap(rec *calls.Call) {
	now := time.Now()
	end := &calls.EndCall{
		Call: rec.ID, Epoch: rec.Epoch, How: calls.EndDecision, Reason: core.EndReaped, By: core.ByServer, SIPStatus: 503, Q850: 41,
	}
	c.stats.add(Reaped)
	c.cfg.Proposer.Submit(Command{Priority: cluster.PriorityUrgent, Body: end, Since: now, Until: now.Add(c.cfg.CommitWait)}, func(_ fsm.Result, err error) {
		if err != nil { // the next comparison with the state finds it again
			c.log.Warn("lost call not ended", "call", idText(end.Call), "err", err)
		}
	})
}

// adopt resumes the call of a record under its new epoch. From here on the same code serves it
// as if it had begun here.
func (tk *takeover) adopt(now time.Time, ev adopted) {
	if tk.phase != 0 { // served already
		tk.epoch = max(tk.epoch, ev.record.Epoch)
		return
	}
	rec := &ev.record
	tk.setup.arrived = now.Add(-ev.at.Sub(rec.Started))
	if unprepared(rec) {
		tk.steering.prepare(now, rec)
		return
	}
	if tk.displaced == nil {
		tk.reopenMedia(rec)
	}
	for i := range tk.legs {
		// The requests of former owners stay below ours (RFC 3261 section 12.2.2).
		tk.legs[i].dialog.Jump(uint32(min(rec.Epoch-1, maxJumps)))
	}
	b := &tk.legs[media.B]
	switch {
	case rec.State == calls.CallAnswered && b.dialog.CallID != "":
		tk.adoptAnswered(now, ev)
	case tk.displaced != nil:
		tk.restartSetup(now)
	case rec.State == calls.CallRinging && b.dialog.CallID != "":
		tk.adoptRinging(now, ev)
	default:
		tk.adoptStarting(now, rec)
	}
}

// maxJumps bounds the raises of CSeq: 31 bits have room for two million epochs.
const maxJumps = 1 << 20

// reopenMedia opens the ports that the two sides were sent, or may have been.
func (tk *takeover) reopenMedia(rec *calls.Call) {
	states, err := announcedStreams(rec)
	if err == nil && len(states) > 0 {
		err = tk.media.restoreStreams(states, tk.listener.relay.Reopen)
	}
	if err != nil {
		// The call goes on: its signalling and its money do not depend on the relay.
		tk.note(slog.LevelError, "media cannot be reopened", "err", err)
		return
	}
	tk.media.relayed = len(rec.Media) > 0
}

// announcedStreams returns the streams of a record: those that were committed open, or else
// those that the call has reserved ports for.
func announcedStreams(rec *calls.Call) ([]media.StreamState, error) {
	if len(rec.Media) > 0 {
		return media.ReadStreams(rec.Media)
	}
	r, err := readInvite(rec.Invite)
	if err != nil || rec.State == calls.CallAnswered || r.ports == [2]uint16{} {
		return nil, err
	}
	return append([]media.StreamState{{State: media.State{Port: r.ports}}}, r.secondary...), nil
}

// mayWait reports that the caller may still wait for a final response.
func (tk *takeover) mayWait(rec *calls.Call, at core.Time) bool {
	if rec.Controlled().Vacant == calls.LegA {
		return false
	}
	return rec.State != calls.CallAnswered || !tk.legs[media.A].acked && at.Sub(rec.Answered) < ackTime
}

// ackAgain is how long a failover target waits for the ACK to a 200 that it repeats, four
// times in all (RFC 3261 section 13.3.1.4).
const ackAgain = 4 * time.Second

// repeatAnswer says 200 to a caller who may not have got the former owner's (RULES.md, rule
// 5). The ACK's absence ends nothing, since it may have gone to that owner. A BYE waits for
// it, or it could overtake the 200: the caller would pay for a call that it never saw
// answered. In a stream nothing overtakes, and the one that the 200 belongs to may be gone.
func (tk *takeover) repeatAnswer(now time.Time) {
	a := &tk.legs[media.A]
	res := tk.setup.invite.Response(200)
	res.Headers.Add("Allow", sip.Allow)
	tk.setup.addContact(res)
	a.grantSession(now, tk.setup.pass, res) // or the caller would not know that it has to refresh it
	if a.sent != nil {
		res.SetBody(sdpType, a.sent)
	}
	tk.do(respond{tk.setup.tx, res})
	if a.acked = tk.setup.invite.Source.Transport != sip.UDP && !tk.setup.late; !a.acked {
		tk.setup.ackBy.set(now.Add(ackAgain))
	}
}

func (tk *takeover) adoptAnswered(now time.Time, ev adopted) {
	rec := &ev.record
	tk.phase, tk.setup.final = talking, true
	tk.credit.answeredAt = now.Add(-ev.at.Sub(rec.Answered))
	a, b := &tk.legs[media.A], &tk.legs[media.B]
	a.open, b.open = true, true
	a.acked, b.acked = true, true
	if tk.setup.tx != nil {
		tk.repeatAnswer(now)
	}
	tk.setup.late = tk.setup.late && !a.acked // the caller's ACK has the answer, for which the callee waits as well
	b.acked = !tk.setup.late
	tk.hunt.attempts = []*attempt{{candidate: rec.Candidate, done: true}}
	tk.hunt.winner = tk.hunt.attempts[0]
	tk.keepAttempts(rec.Attempts)
	if int(rec.Candidate) < len(rec.Candidates) {
		tk.credit.limit(&rec.Candidates[rec.Candidate])
	}
	tk.credit.setGrant(calls.Grant{QuotaSeq: rec.QuotaSeq, For: rec.Granted, Last: rec.LastGrant})
	if tk.displaced != nil {
		tk.moveAt.set(tk.listener.control.invites.next(now))
	}
	if end := tk.credit.answeredAt.Add(rec.Granted); end.Before(now.Add(tk.kit.cfg.CommitWait)) {
		tk.credit.endAt(now.Add(tk.kit.cfg.CommitWait)) // the extension decides first (RULES.md, rule 3)
	}
	if int(rec.Candidate) < len(rec.Candidates) {
		tk.legs[media.B].setProfile(&rec.Candidates[rec.Candidate].Profile)
		if addrs := tk.hunt.addresses(&rec.Candidates[rec.Candidate]); len(addrs) > 0 {
			tk.hunt.noteCallee(&rec.Candidates[rec.Candidate], addrs[0])
		}
	}
	tk.rearm(now)
	tk.media.retune()
	tk.liveness.probe.since = now
	tk.liveness.start(now)
	tk.liveness.probeAt.set(now.Add(spread(tk.id)))
	tk.setup.forget()
	// Also of a last grant: the account may have been funded while nobody was here.
	tk.credit.extend(now)
}

// keepAttempts restores the CDR's earlier attempts.
func (tk *takeover) keepAttempts(records []calls.Attempt) {
	if len(records) == 0 {
		return
	}
	tk.hunt.attempts = tk.hunt.attempts[:0]
	tk.hunt.restore(records)
	tk.hunt.winner = tk.hunt.attempts[len(tk.hunt.attempts)-1]
}

// spread paces the probes of many calls that are adopted at once.
func spread(id core.CallID) time.Duration {
	return time.Duration(uint(id[2])<<8|uint(id[3])) * probeSpread / (1 << 16)
}

// adoptRinging takes a call over whose callee rings: both transactions go on.
func (tk *takeover) adoptRinging(now time.Time, ev adopted) {
	rec := &ev.record
	nm, ok := tk.kit.names.parse(tk.legs[media.B].dialog.LocalTag)
	last := len(rec.Attempts) - 1 // it rings
	if !ok || int(nm.candidate) >= len(tk.plan.Candidates) || last < 0 {
		tk.adoptStarting(now, rec)
		return
	}
	if tk.hunt.forks() {
		tk.adoptForks(now, ev)
		return
	}
	tk.phase = hunting
	tk.hunt.restore(rec.Attempts[:last])
	t := tk.adoptAttempt(now, nm.candidate, nm.attempt, tk.legs[media.B].dialog.InviteSeq, netAddr(rec.Attempts[last].Address))
	if t == nil {
		tk.adoptStarting(now, rec)
		return
	}
	t.rang, t.cdr = true, rec.Attempts[last]
	b := &tk.legs[media.B]
	t.forks = map[string]*fork{b.dialog.RemoteTag: {dialog: b.dialog, update: b.update}}
	tk.hunt.next = place{candidate: int(nm.candidate), address: int(nm.attempt) + 1}
	ring := tk.hunt.ringTime(&tk.plan.Candidates[nm.candidate])
	tk.hunt.ringBy.set(now.Add(ring - ev.at.Sub(rec.Ringing)))
}

// adoptAttempt takes over the INVITE that the former owner sent to an address of a
// candidate, or may have sent, with its CSeq. It returns nil if there can be none. The
// address is the former owner's: a name may have others by now, or none here.
func (tk *takeover) adoptAttempt(now time.Time, candidate, number uint8, seq uint32, addr netip.AddrPort) *attempt {
	cand := &tk.plan.Candidates[candidate]
	if seq == 0 || seq > maxTurns {
		return nil
	}
	t := &attempt{candidate: candidate, number: number, turn: uint8(seq - 1), restored: true, started: now, cdr: calls.Attempt{
		Gateway: cand.Gateway, Address: fsmAddr(addr), Callee: cand.Callee, Caller: cand.Caller,
	}}
	req, err := tk.hunt.inviteTo(t, cand, addr)
	if err != nil {
		tk.note(slog.LevelWarn, "attempt cannot be adopted", "gateway", cand.Gateway, "err", err)
		return nil
	}
	if tk.displaced != nil && cand.Profile.OurName == "" {
		tk.listener.endpoint.Load().SentBy(req, tk.formerHost())
	}
	t.req, t.cdr.CallID = req, req.CallID
	tk.hunt.noteCallee(cand, addr)
	tk.hunt.attempts = append(tk.hunt.attempts, t)
	tk.do(dial{attempt: t})
	return t
}

// triedBefore returns the attempt of a response to an INVITE of a former owner. That owner may
// have gone on to another gateway since it committed the one that rang: the call is there, and
// goes on from there.
func (tk *takeover) triedBefore(now time.Time, ev unmatched) *attempt {
	current, at := tk.hunt.current(), ev.to
	if current == nil || tk.epoch == firstEpoch || tk.displaced != nil || at.leg() != media.B || int(at.candidate) >= len(tk.plan.Candidates) ||
		len(tk.hunt.attempts) >= maxAttempts {
		return nil
	}
	for _, t := range tk.hunt.attempts {
		switch {
		case t.cdr.CallID != ev.res.CallID:
		case tk.hunt.waits(t) && t.req.CSeq == ev.res.CSeq:
			return t // its transaction is about to be here
		default:
			return nil // the former owner had gone on from it
		}
	}
	addr := ev.res.Source.Addr
	if addrs := tk.hunt.addresses(&tk.plan.Candidates[at.candidate]); int(at.attempt) < len(addrs) {
		addr = addrs[at.attempt]
	}
	if tk.hunt.forks() {
		return tk.adoptAttempt(now, at.candidate, at.attempt, ev.res.CSeq, addr)
	}
	tk.legs[media.B].reset(leg{})
	t := tk.adoptAttempt(now, at.candidate, at.attempt, ev.res.CSeq, addr)
	if t == nil {
		return nil
	}
	tk.hunt.cancelAttempt(current)
	tk.hunt.next = place{candidate: int(at.candidate), address: int(at.attempt) + 1}
	tk.hunt.ringBy.set(now.Add(tk.hunt.ringTime(&tk.plan.Candidates[at.candidate])))
	return t
}

// adoptStarting takes over a call of which nobody knows whom it rings: it is run
// again from the candidate that has room for it. The names of legs are the same on every
// node, so that an INVITE which is out already is only repeated, and its answer comes to us
// (RULES.md, rule 5): nobody rings twice, and nobody rings alone.
func (tk *takeover) adoptStarting(now time.Time, rec *calls.Call) {
	tk.phase, tk.hunt.inherited = hunting, true
	tk.setup.dialogA() // the caller may have had a 18x, and send a PRACK
	tk.legs[media.B].reset(leg{})
	if rec.State == calls.CallStarting {
		tk.hunt.seized, tk.hunt.next = int(rec.Candidate), place{candidate: int(rec.Candidate)}
		tk.hunt.restore(rec.Attempts)
	}
	tk.hunt.proceed(now)
}

// adoptForks takes over a call to a phone: what the former owner has sent to its contacts goes
// on, and those that it had not come to are called now.
func (tk *takeover) adoptForks(now time.Time, ev adopted) {
	rec := &ev.record
	tk.phase = hunting
	early := tk.legs[media.B].dialog
	for _, cdr := range rec.Attempts {
		nm, ok := tk.kit.names.parse(cdr.CallID)
		if !ok || cdr.Status != 0 || int(nm.candidate) >= len(tk.plan.Candidates) {
			tk.hunt.attempts = append(tk.hunt.attempts, &attempt{done: true, cdr: cdr})
			continue
		}
		tk.hunt.next = place{candidate: int(nm.candidate) + 1}
		t := tk.adoptAttempt(now, nm.candidate, nm.attempt, 1, netAddr(cdr.Address))
		if t == nil {
			continue
		}
		t.cdr, t.rang = cdr, cdr.PDD > 0
		if early.CallID == cdr.CallID {
			t.forks = map[string]*fork{early.RemoteTag: {dialog: early, update: tk.legs[media.B].update}}
		}
	}
	for tk.hunt.dialNext(now) && tk.phase == hunting {
	}
	if tk.hunt.current() == nil && tk.phase == hunting {
		tk.hunt.proceed(now)
		return
	}
	ring := tk.hunt.ringTime(&tk.plan.Candidates[0])
	tk.hunt.ringBy.set(now.Add(ring - ev.at.Sub(rec.Ringing)))
}

// rearm starts the clocks of an adopted call. When the former owner last refreshed
// is not known, but it was due once more after at least half the interval.
func (tk *takeover) rearm(now time.Time) {
	for i := range tk.legs {
		side, t := media.Side(i), &tk.legs[i].timing
		tk.legs[side].arm(now)
		if t.interval > 0 && t.ours {
			tk.legs[side].sessionAt.set(now.Add(t.interval/4 + spread(tk.id)))
		}
	}
}
