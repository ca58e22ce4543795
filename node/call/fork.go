package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// A phone rings at all of its contacts at once (RFC 3261 section 16.6), each of them a
// candidate with names of its own. One that is busy ends only itself, the first that
// answers ends the others, and a failover target finds all of them by their names.

// forks reports that the candidates of a call are the contacts of one phone.
func (c *Call) forks() bool { return len(c.plan.Candidates) > 0 && c.plan.Candidates[0].Contact != "" }

// waits reports that an attempt may still win the call.
func (c *Call) waits(t *attempt) bool { return c.phase == hunting && !t.done && !t.canceled }

// current is the newest attempt that may still win, or nil.
func (c *Call) current() *attempt {
	for i := len(c.attempts) - 1; i >= 0; i-- {
		if c.waits(c.attempts[i]) {
			return c.attempts[i]
		}
	}
	return nil
}

// someRing reports that somebody rings who may still win.
func (c *Call) someRing() bool {
	return slices.ContainsFunc(c.attempts, func(t *attempt) bool { return t.rang && c.waits(t) })
}

// behind is where hunting goes on after an attempt: of a phone everybody has been called.
func (c *Call) behind(t *attempt) place {
	if c.forks() {
		return place{candidate: len(c.plan.Candidates)}
	}
	return place{candidate: int(t.candidate) + 1}
}

// hush cancels whoever may still win; a 200 that crosses is ended by accepted.
func (c *Call) hush(headers ...sip.Header) {
	for _, t := range c.attempts {
		if c.waits(t) {
			c.cancelAttempt(t, headers...)
		}
	}
}

// elsewhere tells a phone that it need not show a missed call (RFC 3326 section 2).
func elsewhere() sip.Header {
	return sip.Header{Name: "Reason", Value: `SIP;cause=200;text="Call completed elsewhere"`}
}

// face makes an attempt the callee's side, whose SDP is about to be read: what was sent to it
// counts, and not what another contact was sent.
func (c *Call) face(t *attempt) {
	b := &c.legs[media.B]
	if tried := [2]uint8{t.candidate, t.number}; c.forks() && b.tried != tried {
		b.tried, b.sent = tried, t.req.Body
		c.forgetCallee()
		c.know(&c.plan.Candidates[t.candidate], netAddr(t.cdr.Address))
	}
}

// leaves takes the refusal of one contact while others still ring, and reports whether
// they do. Only a 6xx speaks for the user everywhere (RFC 3261 section 16.7, step 5).
func (c *Call) leaves(now time.Time, o outcome) bool {
	left := c.current()
	if left == nil {
		return false
	}
	if o.status/100 == 6 && o.status != 606 {
		c.hush()
		return false
	}
	if o.better(c.best) {
		c.best = o
	}
	for _, t := range c.attempts { // a failover target must not wait for who has refused
		if c.waits(t) && t.rang {
			c.commitProgress(now, t, 180)
			break
		}
	}
	return true
}

// commitProgress has the cluster know who rings.
func (c *Call) commitProgress(now time.Time, t *attempt, status int) {
	progress := &fsm.Progress{Call: c.id, Epoch: c.epoch, Candidate: t.candidate, Status: uint16(status), Attempts: c.attemptRecords()}
	progress.DialogA, progress.DialogB, progress.Media = c.record(t)
	c.propose(cluster.PriorityExtend, progress, now, now.Add(c.kit.cfg.CommitWait))
}

// adoptForks takes over a call to a phone: what the former owner has sent to its contacts
// goes on, and those that he had not come to are called now.
func (c *Call) adoptForks(now time.Time, ev adopted) {
	rec := &ev.record
	c.phase = hunting
	early := c.legs[media.B].dialog
	for _, cdr := range rec.Attempts {
		nm, ok := c.kit.names.parse(cdr.CallID)
		if !ok || cdr.Status != 0 || int(nm.candidate) >= len(c.plan.Candidates) {
			c.attempts = append(c.attempts, &attempt{done: true, cdr: cdr})
			continue
		}
		c.next = place{candidate: int(nm.candidate) + 1}
		t := c.adoptAttempt(now, nm.candidate, nm.attempt, 1, netAddr(cdr.Address))
		if t == nil {
			continue
		}
		t.cdr, t.rang = cdr, cdr.PDD > 0
		if early.CallID == cdr.CallID {
			t.forks = map[string]*fork{early.RemoteTag: {dialog: early, update: c.legs[media.B].update}}
		}
	}
	for c.dialNext(now) && c.phase == hunting {
	}
	if c.current() == nil && c.phase == hunting {
		c.hunt(now)
		return
	}
	ring := c.ringTime(&c.plan.Candidates[0])
	c.timers.set(timerRing, now.Add(ring-ev.at.Sub(rec.Ringing)))
}
