package call

import (
	"log/slog"
	"strconv"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

const (
	// t1 is RFC 3261's estimate of the round trip, from which reliable provisional
	// responses are repeated (RFC 3262 section 3).
	t1 = sip.DefaultT1
	// maxProgress bounds the 18x that wait for the PRACK of the one before them.
	maxProgress = 4
)

// fork is an early dialog of an attempt: a gateway may fork the call behind itself.
type fork struct {
	dialog sip.Dialog
	rseq   uint32        // of the newest reliable response
	agreed bool          // offer and answer are complete: UPDATE may change them
	offer  *sip.Response // reliable, whose offer waits for the caller's answer
	sdp    []byte        // its newest, which its 200 need not repeat
	update bool          // it takes UPDATE
}

// earlyDialog keeps the early dialog of a 18x, and returns the PRACK of a reliable one
// (RFC 3262 section 4). It returns false for what has come before, or too early.
func (c *Call) earlyDialog(t *attempt, res *sip.Response) (prack []action, ok bool) {
	rseq, reliable := res.Reliable()
	d, err := sip.NewClientDialog(t.req, res)
	f := t.forks[d.RemoteTag]
	if err != nil || f == nil && len(t.forks) >= maxForks {
		return nil, !reliable // what cannot be acknowledged comes to nothing
	}
	if f == nil {
		c.place(&d, &c.plan.Candidates[t.candidate])
		f = &fork{dialog: d}
		if t.forks == nil {
			t.forks = map[string]*fork{}
		}
		t.forks[d.RemoteTag] = f
	}
	if reliable {
		if f.rseq != 0 && rseq != f.rseq+1 {
			return nil, false
		}
		f.rseq = rseq
		if c.offersEarly() && isSDP(res.Headers, res.Body) {
			f.offer = res
		} else {
			prack = c.acknowledge(f, res, c.owedAnswer(t, res))
		}
		f.agreed = f.agreed || !c.late && isSDP(res.Headers, res.Body)
	}
	if isSDP(res.Headers, res.Body) {
		f.sdp = res.Body
	}
	f.update = f.update || res.Headers.HasTag("Allow", "UPDATE")
	b := &c.legs[media.B]
	b.dialog, b.update = f.dialog, f.update // the latest fork is the one that is heard
	return prack, true
}

// owedAnswer returns the answer to the offer in a response, where the caller has given one
// that this early dialog has not been sent: it has offered unreliably, or to a former owner.
func (c *Call) owedAnswer(t *attempt, res *sip.Response) []byte {
	if f := t.forks[res.ToTag]; !t.offerless || c.late || f != nil && f.agreed || !isSDP(res.Headers, res.Body) {
		return nil
	}
	answer, _ := c.offerTo(&c.plan.Candidates[t.candidate]) // without one the callee ends the call
	return answer
}

// acknowledge makes the PRACK of a reliable response, with the answer to its offer.
func (c *Call) acknowledge(f *fork, res *sip.Response, answer []byte) []action {
	req, err := f.dialog.Prack(res)
	if err != nil {
		return nil
	}
	if answer != nil {
		req.SetBody(sdpType, answer)
	}
	c.asks++
	return []action{ask{leg: media.B, to: forPrack, req: req}}
}

// offersEarly reports a caller who has made no offer and takes reliable responses: the
// first of them has the callee's, and his PRACK the answer (RFC 3262 section 5).
func (c *Call) offersEarly() bool { return c.late && c.wantsReliable() }

// owing is the early dialog whose offer the caller has to answer.
func (c *Call) owing() *fork {
	for _, t := range c.attempts {
		for _, f := range t.forks {
			if f.offer != nil && c.waits(t) {
				return f
			}
		}
	}
	return nil
}

// answerEarly takes the caller's answer to the callee's offer out of his PRACK. From then
// on the call is as if he had made the offer himself.
func (c *Call) answerEarly(now time.Time, ev request) {
	a, err := &c.legs[media.A], error(media.ErrNoAudio)
	var body []byte
	if isSDP(ev.req.Headers, ev.req.Body) {
		body, err = c.carry(media.A, ev.req.Body, ev.req.Source.Addr.Addr(), a.source)
	}
	if err != nil {
		c.note(slog.LevelWarn, "answer in prack is unusable", "err", err)
		c.deny(ev, sdpStatus(err))
		c.decide(now, fsm.EndMalformed)
		return
	}
	c.late, c.settled18x, c.offer = false, true, ev.req.Body
	b, then := &c.legs[media.B], []action{respond{ev.tx, ev.req.Response(200, "")}}
	if f := c.owing(); f != nil {
		then = append(then, c.acknowledge(f, f.offer, body)...)
		f.offer, f.agreed = nil, true
		if b.dialog.RemoteTag == f.dialog.RemoteTag {
			b.dialog = f.dialog
		}
	}
	if b.open { // his 200 has come meanwhile
		b.inAck = b.dialog.InviteSeq
	}
	if c.phase == talking {
		b.acked = true
		then = append(then, send{b.ack()})
	}
	c.tell(now, then...)
}

// earlyFork finds the early dialog that a request of the callee's side belongs to.
func (c *Call) earlyFork(tag string) *fork {
	for _, t := range c.attempts {
		if f := t.forks[tag]; f != nil && c.waits(t) {
			return f
		}
	}
	return nil
}

// progress is what the caller has been told reliably, and not acknowledged.
type progress struct {
	on    bool   // reliable responses are for him
	seq   uint32 // RSeq of the last one
	out   *sip.Response
	queue []*sip.Response // behind it
	pause time.Duration
	until time.Time
	held  bool // the 200 waits for the PRACK
}

// wantsReliable decides whether the caller gets reliable provisional responses: he
// demands them, or takes them and his gateway's profile asks for them.
func (c *Call) wantsReliable() bool {
	mode := c.plan.Profile.Reliable
	demands := c.pass.HasTag("Require", sip.Tag100rel)
	return demands || mode == fsm.SupportRequired && c.pass.HasTag("Supported", sip.Tag100rel)
}

// tellProgress passes a 18x on to the caller.
func (c *Call) tellProgress(now time.Time, out *sip.Response) {
	if c.tx == nil || c.final {
		return
	}
	c.replied = true
	p := &c.progress
	if p.seq == 0 {
		p.on = c.epoch == firstEpoch && c.wantsReliable() // a survivor knows no RSeq
		if c.offersEarly() {
			// The first reliable response must have the offer, so every owner knows its RSeq.
			p.on = len(out.Body) > 0
		}
	}
	switch {
	case !p.on:
		c.do(respond{c.tx, out})
	case p.out == nil:
		c.tellReliably(now, out)
	case len(p.queue) < maxProgress:
		// RFC 3262 section 3: the second one waits until the first is acknowledged.
		p.queue = append(p.queue, out)
	}
}

func (c *Call) tellReliably(now time.Time, out *sip.Response) {
	p := &c.progress
	p.seq++
	out.Headers.Add("Require", sip.Tag100rel)
	out.Headers.Add("RSeq", strconv.FormatUint(uint64(p.seq), 10))
	p.out, p.pause, p.until = out, t1, now.Add(64*t1)
	c.timers.set(timerReliable, now.Add(t1))
	c.do(respond{c.tx, out})
}

// tellAgain repeats a reliable response until its PRACK. A caller who demands
// what he does not acknowledge is not there (RFC 3262 section 3).
func (c *Call) tellAgain(now time.Time) {
	p := &c.progress
	switch {
	case p.out == nil || c.tx == nil:
	case now.Before(p.until):
		if p.pause *= 2; p.pause > p.until.Sub(now) {
			p.pause = p.until.Sub(now)
		}
		c.timers.set(timerReliable, now.Add(p.pause))
		c.do(respond{c.tx, p.out})
	case p.held: // he has never heard of the answer, and does not pay for it
		p.held, c.final = false, false
		c.refuse(504, 102, 0)
		c.legs[media.A].closed = true
		c.fail(now, fsm.EndCommitTimeout, 504, 102)
	default:
		c.hush()
		c.count(Failed)
		c.fail(now, fsm.EndTimeout, 504, 102)
	}
}

// prack takes a PRACK of the caller.
func (c *Call) prack(now time.Time, ev request) {
	p := &c.progress
	rack, err := sip.ParseRAck(ev.req.Headers.Get("RAck"))
	switch {
	case err != nil:
		c.deny(ev, 400)
		return
	case ev.leg == media.A && p.seq == 0 && c.epoch != firstEpoch: // of what a former owner has said
		c.answerPrack(now, ev)
		return
	case ev.leg != media.A || p.out == nil || rack != sip.RAck{RSeq: p.seq, CSeq: c.invite.CSeq, Method: sip.INVITE}:
		c.deny(ev, 481)
		return
	}
	p.out = nil
	c.timers.stop(timerReliable)
	c.answerPrack(now, ev)
	switch {
	case p.held:
		c.releaseAnswer(now)
	case len(p.queue) > 0 && !c.final:
		next := p.queue[0]
		p.queue = p.queue[1:]
		c.tellReliably(now, next)
	}
}

// answerPrack answers a PRACK. A new offer in it would have to go on to a callee
// who may be any of several forks: it is refused, and the session stays.
func (c *Call) answerPrack(now time.Time, ev request) {
	l := &c.legs[media.A]
	switch {
	case c.late && c.phase < ending:
		c.answerEarly(now, ev)
	case !isSDP(ev.req.Headers, ev.req.Body):
		c.do(respond{ev.tx, ev.req.Response(200, "")})
	case c.settled18x && c.unchanged(l, ev.req.Body): // his answer, repeated to a new owner
		c.do(respond{ev.tx, ev.req.Response(200, "")})
	case c.unchanged(l, ev.req.Body):
		res := ev.req.Response(200, "")
		res.SetBody(sdpType, l.sent)
		c.do(respond{ev.tx, res})
	default:
		c.deny(ev, 488)
	}
}

// releaseAnswer sends the 200 that waits for a PRACK. It waits no longer when the call
// ends, or the caller gives up: he has to hear it before he is hung up on, or can hang up.
func (c *Call) releaseAnswer(now time.Time) {
	p := &c.progress
	if !p.held {
		return
	}
	p.held, p.out = false, nil
	c.timers.stop(timerReliable)
	c.sendAnswer(now)
	c.forgetSetup()
}

// holdsAnswer reports that the 200 has to wait for the PRACK of a 18x with SDP
// (RFC 3262 section 3).
func (c *Call) holdsAnswer() bool {
	p := &c.progress
	p.queue = nil
	p.held = p.out != nil && len(p.out.Body) > 0 && c.tx != nil
	if !p.held {
		p.out = nil
		c.timers.stop(timerReliable)
	}
	return p.held
}
