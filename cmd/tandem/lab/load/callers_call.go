package load

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"
)

// call starts the nth call on a goroutine of its own.
func (c *Callers) call(n int) error {
	target, l := c.target(n), newLeg(rand.Text())
	l.out = Outcome{CallID: l.id, Target: target, Caller: c.cfg.Caller(n), Callee: c.cfg.Callee(n), Start: time.Now(), Voice: c.cfg.RTP}
	l.target = uri(l.out.Callee, target)
	if c.cfg.RTP {
		var err error
		if l.voice, err = openStream(c.listen, c.addr.Addr(), 0x0a000000+uint32(n)); err != nil {
			return fmt.Errorf("load: voice of call %d: %w", n, err)
		}
	}
	req := c.begin(sip.INVITE, l.target, uri(l.out.Caller, withoutPort(c.addr)), l.id, 1)
	req.AppendHeader(&sip.ToHeader{Address: l.target})
	req.AppendHeader(c.dialogs.ContactHDR.Clone())
	req.AppendHeader(sdpType())
	req.SetBody(c.describe(l, sendRecv))
	req.SetDestination(target.String())
	c.add(l)
	c.placed.Add(1)
	c.spawn(func() {
		if d := c.setUp(l, req); d != nil {
			c.talk(l, d)
		}
	})
	return nil
}

// setUp sends an INVITE and returns the dialog of the answered call. If the call fails, it reports the call and
// returns nil.
func (c *Callers) setUp(l *leg, req *sip.Request) *sipgo.DialogClientSession {
	var res *sip.Response
	tx, err := c.dialogs.Client.TransactionRequest(context.Background(), req)
	if err != nil {
		c.report.problem(fmt.Sprintf("send INVITE: %v", err))
	} else {
		res = c.await(outgoing{req, tx}, c.cfg.Ringing)
	}
	if res == nil || !res.IsSuccess() {
		c.end(l, time.Now(), func(o *Outcome) {
			if res != nil {
				o.Status, o.Reason, o.Later = res.StatusCode, header(res, "Reason"), header(res, "Retry-After")
			}
		})
		return nil
	}
	setup := time.Since(l.out.Start)
	c.mu.Lock()
	l.out.Status, l.out.Setup = res.StatusCode, setup
	c.mu.Unlock()
	c.report.answered(setup)

	d := &sipgo.DialogClientSession{Dialog: sipgo.Dialog{InviteRequest: req, InviteResponse: res}, UA: &c.dialogs}
	d.InitWithState(sip.DialogStateConfirmed)
	ack := c.newRequest(sip.ACK, c.retarget(l, res.Contact()))
	d.WriteRequest(ack) // the peer repeats its 200 if the ACK could not be sent
	c.repeatAck(tx, ack)
	if err := l.voice.start(res.Body()); err != nil {
		c.report.problem(fmt.Sprintf("answer without usable sdp: %v", err))
	}
	return d
}

// talk runs an answered call until it ends. In between, it puts the call on hold and resumes it.
func (c *Callers) talk(l *leg, d dialog) {
	talked, change := after(c.cfg.Talk), after(c.cfg.Change)
	changed := make(chan struct{}, 1) // at most one re-INVITE is pending
	for {
		select {
		case <-change:
			c.change(l, d, changed)
		case <-changed:
			change = after(c.cfg.Change)
		case <-talked:
			c.hangUp(l)
		case <-l.quit:
			if c.get(l.id) == l {
				if c.cfg.EndsAtBye {
					l.voice.stop()
				}
				ok := c.bye(l, d)
				if !c.stopping() {
					c.end(l, c.hungUpAt(l), func(o *Outcome) { o.ByeLost = !ok })
				}
			}
			return
		case <-l.over:
			return
		case <-c.closed:
			return
		}
	}
}

// change sends a re-INVITE that puts a call on hold or resumes it, and signals done when the re-INVITE has ended. A
// rejected re-INVITE leaves the call as it was (RFC 3261 section 14.1).
func (c *Callers) change(l *leg, d dialog, done chan<- struct{}) {
	c.mu.Lock()
	l.out.Changes++
	direction := sendRecv
	if l.out.Changes%2 == 1 {
		direction = sendOnly
	}
	c.mu.Unlock()
	o, err := c.send(l, d, sip.INVITE, c.describe(l, direction))
	c.spawn(func() {
		if err != nil || !c.completeChange(l, o) {
			select {
			case <-l.quit: // our own BYE may have overtaken the re-INVITE
			default:
				c.mu.Lock()
				l.out.Refused++
				c.mu.Unlock()
			}
		}
		done <- struct{}{}
	})
}

// completeChange waits for the response to a re-INVITE and reports whether the peer accepted it with a usable SDP.
func (c *Callers) completeChange(l *leg, o outgoing) bool {
	res := c.await(o, 0)
	if res == nil || !res.IsSuccess() {
		return false
	}
	// Build the ACK here. sipgo would use the CSeq of the latest request, which may already be the BYE.
	ack := c.derive(sip.ACK, c.retarget(l, res.Contact()), o.req, "Route")
	c.dialogs.Client.WriteRequest(ack)
	c.repeatAck(o.tx, ack)
	return l.voice.start(res.Body()) == nil
}

// handle answers a request from the switch.
func (c *Callers) handle(req *sip.Request, tx sip.ServerTransaction) {
	l := c.get(req.CallID().Value())
	switch {
	case req.Method == sip.BYE:
		respond(req, tx, sip.StatusOK)
		if l != nil {
			c.byeReceived(l, req)
		}
	case req.IsInvite() && l != nil && c.hungUpAt(l).IsZero():
		c.reinvited(l, req, tx)
	case req.IsInvite(), l == nil && inDialog(req):
		// Respond with 481 if the dialog is unknown (RFC 3261 section 12.2.2) or our BYE has ended it (section 15.1.1).
		respond(req, tx, sip.StatusCallTransactionDoesNotExists)
	default:
		respond(req, tx, sip.StatusOK)
	}
}

// byeReceived ends a call that the switch has hung up. If our own BYE crossed the switch's BYE, the call does not count
// as dropped.
func (c *Callers) byeReceived(l *leg, bye *sip.Request) {
	if at := c.hungUpAt(l); !at.IsZero() {
		c.end(l, at, func(*Outcome) {})
		return
	}
	c.end(l, time.Now(), func(o *Outcome) { o.Cut, o.Reason = true, header(bye, "Reason") })
}

// end removes a call and reports its outcome. It does nothing if the call has already ended.
func (c *Callers) end(l *leg, at time.Time, note func(*Outcome)) {
	if c.take(l) {
		c.finish(l, at, note)
	}
}

// finish stops a call that ended at the given time, and reports the call's outcome. The argument note is a function
// that can add details to the outcome before it is reported.
func (c *Callers) finish(l *leg, at time.Time, note func(*Outcome)) {
	took := time.Since(at)
	rtp := l.stop()
	c.mu.Lock()
	out := l.out
	c.mu.Unlock()
	out.RTP, out.Finished, out.ByeTook = rtp, at, took
	if out.Setup > 0 {
		out.Talk = at.Sub(out.Start.Add(out.Setup))
	}
	note(&out)
	c.report.ended(out)
	if c.cfg.OnEnd != nil {
		c.cfg.OnEnd(out)
	}
}
