package load

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/media"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"
)

// CarrierConfig configures a simulated carrier, which answers calls.
type CarrierConfig struct {
	Listen  Listen
	Streams *Streams // nil: signalling over UDP
	Addr    netip.AddrPort
	Think   time.Duration // delay between the INVITE and the 18x; 0: none
	Ring    time.Duration // delay between the 18x and the 200; 0: none
	Early   bool          // send a 183 with SDP and start early media
	RTP     bool          // send and receive voice
	// Silent reports whether a call has no voice although RTP is set. It may be nil.
	Silent func(callee string) bool
	// Refuse returns the status with which to reject a call, or 0 to answer it. The status 180 lets the call ring
	// forever. If Refuse is nil, all calls are answered.
	Refuse func(callee string) int
	// Talk returns the talk time after which the carrier hangs up. If Talk is nil or returns 0, the carrier never hangs
	// up.
	Talk func(callee string) time.Duration
	// OnEnd is called when each leg ends. It may be called from several goroutines and must not block. It may be nil.
	OnEnd func(LegOutcome)
}

// LegOutcome is the result of one call at the carrier.
type LegOutcome struct {
	CallID   string
	Callee   string
	Start    time.Time
	Answered time.Time // when the 200 was sent; zero: never
	Finished time.Time // zero if the leg was still up
	Voice    bool      // the carrier expected RTP
	RTP      media.StreamReport
	HungUp   bool // the carrier sent the BYE
	ByeLost  bool // the carrier's BYE was not answered with 200
}

// Carrier answers calls, and then waits for the BYE or hangs up itself. After Register is called, it acts as a phone.
type Carrier struct {
	*phone
	cfg      CarrierConfig
	requests atomic.Uint32 // the highest CSeq that a REGISTER may have used
	answered atomic.Uint64
	ended    atomic.Uint64
	ssrc     atomic.Uint32
}

// NewCarrier opens the carrier's socket.
func NewCarrier(cfg CarrierConfig) (*Carrier, error) {
	c := &Carrier{cfg: cfg}
	var err error
	c.phone, err = newPhone(cfg.Listen, cfg.Streams, cfg.Addr, "carrier", c.handle)
	return c, err
}

// Run answers calls until ctx ends. It then reports the calls that are still up.
func (c *Carrier) Run(ctx context.Context) error {
	err := c.run(ctx)
	for _, l := range c.takeAll() {
		c.finish(l, time.Time{}, func(*LegOutcome) {})
	}
	return err
}

// Answered returns the number of calls that the carrier has answered.
func (c *Carrier) Answered() uint64 { return c.answered.Load() }

// Ended returns the number of calls that have ended, not counting those that the carrier rejected.
func (c *Carrier) Ended() uint64 { return c.ended.Load() }

// handle answers a request from the switch.
func (c *Carrier) handle(req *sip.Request, tx sip.ServerTransaction) {
	l := c.get(req.CallID().Value())
	switch {
	case req.IsInvite() && !inDialog(req):
		c.invited(req, tx)
	case l == nil && (inDialog(req) || req.Method == sip.BYE): // RFC 3261 section 12.2.2
		respond(req, tx, sip.StatusCallTransactionDoesNotExists)
	case req.IsInvite():
		if timedOut := c.reinvited(l, req, tx); timedOut {
			c.end(l)
		}
	case req.Method == sip.BYE:
		respond(req, tx, sip.StatusOK)
		c.end(l)
	default:
		respond(req, tx, sip.StatusOK)
	}
}

// invited handles a new INVITE at the test carrier. It either rejects the call, or rings and then answers.
func (c *Carrier) invited(req *sip.Request, tx sip.ServerTransaction) {
	l := newLeg(req.CallID().Value())
	l.far = LegOutcome{CallID: l.id, Start: time.Now(), Callee: req.Recipient.User}
	refusal := 0
	if c.cfg.Refuse != nil {
		refusal = c.cfg.Refuse(l.far.Callee)
	}
	if refusal >= 300 {
		respond(req, tx, refusal)
		return
	}
	d, err := c.dialogs.ReadInvite(req, tx)
	if err != nil {
		respond(req, tx, sip.StatusBadRequest)
		return
	}
	if c.cfg.RTP && (c.cfg.Silent == nil || !c.cfg.Silent(l.far.Callee)) {
		if l.voice, err = openStream(c.listen, c.addr.Addr(), 0x0b000000+c.ssrc.Add(1)); err != nil {
			respond(req, tx, sip.StatusInternalServerError)
			return
		}
	}
	l.target, l.remoteSeq = *req.Contact().Address.Clone(), req.CSeq().SeqNo
	c.add(l)
	if !c.ring(l, d, tx, refusal != 0) && !c.stopping() {
		c.end(l)
	}
}

// ring handles a call from its INVITE until the ACK for the 200, and reports whether the call was established.
func (c *Carrier) ring(l *leg, d *sipgo.DialogServerSession, tx sip.ServerTransaction, forever bool) bool {
	invite := d.InviteRequest // sipgo has added our To tag
	// The 183 and the 200 must carry the same SDP (RFC 3261 section 13.2.1).
	answer := sync.OnceValues(func() ([]byte, error) { return c.answerOffer(l, invite.Body()) })
	if c.cfg.Think > 0 && !c.wait(l, d, tx, after(c.cfg.Think)) {
		return false
	}
	if !c.cfg.Early {
		tx.Respond(c.response(invite, sip.StatusRinging, nil))
	} else if sdp, err := answer(); err == nil {
		tx.Respond(c.response(invite, sip.StatusSessionInProgress, sdp))
	}
	if forever {
		return c.wait(l, d, tx, nil)
	}
	if c.cfg.Ring > 0 && !c.wait(l, d, tx, after(c.cfg.Ring)) {
		return false
	}
	sdp, err := answer()
	if err != nil {
		respond(invite, tx, sip.StatusNotAcceptableHere)
		return false
	}
	d.InviteResponse = c.response(invite, sip.StatusOK, sdp)
	return c.answer(l, d, tx)
}

// wait lets a call ring until the given channel receives a value. It returns false if the call ends first.
func (c *Carrier) wait(l *leg, d *sipgo.DialogServerSession, tx sip.ServerTransaction, until <-chan time.Time) bool {
	select {
	case <-until:
		return true
	case <-d.Context().Done(): // sipgo has answered a CANCEL and sent the 487
	case <-l.over: // a BYE has ended the early dialog (RFC 3261 section 15.1.2)
		respond(d.InviteRequest, tx, sip.StatusRequestTerminated)
	case <-c.closed:
	}
	return false
}

// answer sends the 200 of a call and waits for its ACK. It returns false if a CANCEL came first or the ACK timed out.
func (c *Carrier) answer(l *leg, d *sipgo.DialogServerSession, tx sip.ServerTransaction) bool {
	// The answer is recorded before the 200 leaves, because the BYE may arrive before accept returns.
	c.setAnswered(l, time.Now())
	c.answered.Add(1)
	awaitAck := c.accept(tx, d.InviteResponse)
	if awaitAck == nil {
		c.setAnswered(l, time.Time{})
		c.answered.Add(^uint64(0))
		return false
	}
	// The talk time counts from the 200, but the BYE must wait for the ACK (RFC 3261 section 15).
	var talked <-chan time.Time
	if c.cfg.Talk != nil {
		talked = after(c.cfg.Talk(l.far.Callee))
	}
	if timedOut := awaitAck(); timedOut {
		return false
	}
	c.spawn(func() { c.talk(l, d, talked) })
	return true
}

func (c *Carrier) setAnswered(l *leg, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.far.Answered = at
}

// talk waits until an answered call ends. It hangs up when talked receives a value or HangUp is called.
func (c *Carrier) talk(l *leg, d dialog, talked <-chan time.Time) {
	select {
	case <-talked:
		c.hangUp(l)
	case <-l.quit:
	case <-l.over:
		return
	case <-c.closed:
		return
	}
	if c.get(l.id) != l {
		return
	}
	if ok := c.bye(l, d); !c.stopping() && c.take(l) {
		c.ended.Add(1)
		c.finish(l, c.hungUpAt(l), func(o *LegOutcome) { o.HungUp, o.ByeLost = true, !ok })
	}
}

// end removes a call that the carrier did not hang up itself, and reports its outcome. It does nothing if the call has
// already ended.
func (c *Carrier) end(l *leg) {
	if c.take(l) {
		c.ended.Add(1)
		c.finish(l, time.Now(), func(*LegOutcome) {})
	}
}

// finish stops a call that ended at the given time, and reports the call's outcome. The argument note is a function
// that can add details to the outcome before it is reported.
func (c *Carrier) finish(l *leg, at time.Time, note func(*LegOutcome)) {
	voice := l.stop()
	c.mu.Lock()
	out := l.far
	c.mu.Unlock()
	out.Finished, out.Voice, out.RTP = at, l.voice != nil, voice
	note(&out)
	if c.cfg.OnEnd != nil {
		c.cfg.OnEnd(out)
	}
}
