package call

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call/carry"
	"tandem/sip"
)

// Limits of a shard's mailbox. Above maxFresh, new calls are rejected with 503. Above maxMessages, messages of existing
// calls are dropped, unless they have a place in the shard's reserve. Commit results, cluster events and timers are
// always accepted; a call has at most one command in progress.
const (
	maxFresh    = 2048
	maxMessages = 16384
)

// item is one event in a shard's mailbox.
type item struct {
	id       core.CallID
	listener *Listener // where the event arrived; may be nil
	call     *Call     // if not nil, the event is only for this instance of the call, not for a rebuilt instance
	ev       event
	fresh    bool // the event starts a new call
	sure     bool // the event must not be dropped
	skipDNS  bool // the event must not wait for a DNS lookup
}

// shard is a goroutine together with the calls that it owns.
type shard struct {
	control *Control
	kit     kit
	wake    chan struct{} // capacity 1; signals that the mailbox is not empty
	reserve sip.Reserve   // places for live calls in a full mailbox

	mu   sync.Mutex // guards mail
	mail []item

	// Only the shard's goroutine uses the fields below.
	calls   map[core.CallID]*entry
	parked  map[core.CallID][]item    // messages that wait for a host name, see resolve.go
	failed  map[core.CallID]time.Time // calls that have panicked
	awake   time.Time                 // when the shard last ran
	late    map[string]bool           // Call-IDs of the late answers that were reported recently
	alarms  alarms
	local   []item // events caused by executing an action
	retired drainingSessions
	actions []action // empty; each step borrows its memory
}

// entry is the shard's bookkeeping for one call.
type entry struct {
	call      *Call
	at        time.Time  // time of the call's earliest deadline
	slot      int        // index in the heap; -1: no timer
	pending   bool       // counted in Control.pending
	from      netip.Addr // source address under which the call is counted in Control.pending
	overtaken bool       // see cancelFirst
}

func newShard(c *Control) *shard {
	return &shard{
		control: c, kit: kit{cfg: &c.cfg, names: c.names, plain: &directory.Profile{}, trunks: &c.trunks,
			rules: carry.Engine{Count: func(ev carry.Event) { c.stats.add(RulesApplied + Counter(ev)) }}},
		wake: make(chan struct{}, 1), calls: map[core.CallID]*entry{}, parked: map[core.CallID][]item{},
		failed: map[core.CallID]time.Time{},
	}
}

// post puts an event into the mailbox. It may be called from any goroutine. It returns false if the mailbox is full.
func (s *shard) post(it item) bool {
	s.mu.Lock()
	n := len(s.mail)
	if !it.sure && (n >= maxMessages || it.fresh && n >= maxFresh) {
		s.mu.Unlock()
		return false
	}
	if s.mail = append(s.mail, it); it.fresh {
		s.control.mailed.Add(1)
	}
	s.mu.Unlock()
	if n == 0 {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	return true
}

// run processes events and timers until ctx is done, and then closes the open media sessions.
func (s *shard) run(ctx context.Context) {
	clock := time.NewTimer(time.Hour)
	defer clock.Stop()
	var reuse []item
	for {
		s.mu.Lock()
		mail := s.mail
		s.mail = reuse[:0]
		s.mu.Unlock()
		s.reserve.Reset()
		s.noticeFreeze(time.Now())
		for i := range mail {
			s.handle(mail[i])
			mail[i] = item{}
		}
		reuse = mail
		s.fire(time.Now())
		s.retired.expire(time.Now())
		if len(mail) > 0 {
			continue
		}
		wait := min(s.alarms.wait(time.Now()), s.retired.wait(time.Now()))
		if len(s.calls) > 0 {
			wait = min(wait, pulseEvery)
		}
		clock.Reset(wait)
		select {
		case <-ctx.Done():
			s.close()
			return
		case <-s.wake:
		case <-clock.C:
		}
	}
}

// close closes the media and forgets all calls without ending them. Their records stay in the cluster.
func (s *shard) close() {
	for id, e := range s.calls {
		for _, a := range e.call.suspend(time.Now()) {
			s.execute(e.call, a)
		}
		e.call.media.close()
		s.forget(id, e)
	}
}

// handle delivers an event to its call, followed by the events that it causes.
func (s *shard) handle(it item) {
	if it.fresh {
		defer s.control.mailed.Add(-1)
	}
	s.contained(it.id, func() {
		s.control.lag.note(it.ev)
		s.deliver(it)
	})
	s.settle()
}

// settle delivers the follow-up events that were queued in s.local while earlier events were handled.
func (s *shard) settle() {
	for len(s.local) > 0 {
		next := s.local[0]
		s.local = s.local[1:]
		s.contained(next.id, func() { s.deliver(next) })
	}
}

func (s *shard) deliver(it item) {
	switch ev := it.ev.(type) {
	case funded, addressMoved:
		for id := range s.calls {
			s.step(id, s.calls[id], ev)
		}
		return
	case visit:
		s.visit(ev)
		return
	case listenerGone:
		s.dropListener(ev.listener)
		return
	case flush:
		s.flushListener(ev)
		return
	case resolved:
		s.unpark(it.id, true)
		return
	}
	if s.park(it) {
		return
	}
	e := s.calls[it.id]
	if it.call != nil && (e == nil || e.call != it.call) {
		return
	}
	if ev, ok := it.ev.(request); ok && !ev.confirmed && (e == nil || e.call.phase == over) {
		s.control.reportLateBye(it.id, ev)
	}
	if ev, ok := it.ev.(adopted); ok && e != nil && e.call.relocated(&ev.record) {
		s.step(it.id, e, moved{})
		e = s.calls[it.id]
	}
	if e == nil {
		if e = s.create(it); e == nil {
			return
		}
	}
	s.step(it.id, e, it.ev)
}

// create handles an event for a call that is not in the shard. It creates or adopts the call, or returns nil.
func (s *shard) create(it item) *entry {
	switch ev := it.ev.(type) {
	case invite:
		// This node may have taken over the call while the INVITE was waiting in the socket buffer.
		if rec, ok := s.control.cfg.Records.Call(it.id); ok && rec.Owner == s.control.cfg.Node {
			if e := s.addAdopted(adopted{record: rec, at: s.control.cfg.Records.LogTime()}); e != nil {
				return e
			}
		}
		return s.add(newCall(it.id, &s.kit, it.listener))
	case adopted:
		return s.addAdopted(ev)
	case controlled:
		if rec, ok := s.control.cfg.Records.Call(it.id); ok && rec.Owner == s.control.cfg.Node {
			return s.addAdopted(adopted{record: rec, at: s.control.cfg.Records.LogTime()})
		}
	case bridgedOffer:
		s.control.shard(ev.from).post(item{id: ev.from, ev: bridgedAnswer{req: ev.req, status: 491}, sure: true})
	case orphaned:
		return s.addOrphan(ev)
	case request:
		return s.unknown(it, ev)
	case response:
		if ev.res != nil && ev.res.Status/100 == 2 {
			s.endUnknownLeg(it.listener, ev.res)
		}
	case unmatched:
		if rec, ok := s.control.cfg.Records.Call(it.id); ok {
			if rec.Owner == s.control.cfg.Node {
				return s.addAdopted(adopted{record: rec, at: s.control.cfg.Records.LogTime()})
			}
			return nil // the call's owner will handle it
		}
		if ev.res.Status/100 != 2 {
			s.control.stats.add(Unmatched)
			return nil
		}
		s.endUnknownLeg(it.listener, ev.res)
	}
	return nil
}

// unknown handles a SIP request for a call that is not in this shard's memory. If the replicated state assigns the call
// to this node, the shard takes it over. Another node's call is left to that node. Any other call has ended.
func (s *shard) unknown(it item, ev request) *entry {
	c := s.control
	rec, ok := c.cfg.Records.Call(it.id)
	switch {
	case ok && rec.Owner == c.cfg.Node:
		return s.addAdopted(adopted{record: rec, at: c.cfg.Records.LogTime()})
	case ok && ev.req.Method == sip.BYE && rec.Controlled().Vacant != 0 && partyWithout(rec.Control.Vacant) != ev.leg:
		it.listener.answer(ev.tx, ev.req.Response(200, "")) // a transfer has released the party and moved the call
		return nil
	case ok && it.listener.fixed && (ev.req.Method == sip.INVITE || ev.req.Method == sip.UPDATE):
		// We cannot pass this on to the call's owner. If left pending, it would block the owner's re-INVITE.
		it.listener.rejectOnce(ev.req, ev.tx, 500, sip.Header{Name: "Retry-After", Value: "2"})
		return nil
	case ok || ev.tx == nil:
		return nil // no response, so that the peer retransmits to the owner
	case !ev.confirmed:
		s.confirm(it, ev)
		return nil
	case ev.req.Method == sip.BYE && c.cfg.Records.Ended(it.id):
		// This is a retransmission of the BYE that ended the call before the node restarted. Our first 200 was lost.
		it.listener.answer(ev.tx, ev.req.Response(200, ""))
		return nil
	}
	c.stats.add(Unmatched)
	it.listener.rejectOnce(ev.req, ev.tx, 481)
	return nil
}

// addAdopted rebuilds a call from its record and adds it to the shard.
func (s *shard) addAdopted(ev adopted) *entry {
	if _, failed := s.failed[ev.record.ID]; failed {
		s.endFailed(&ev.record)
		return nil
	}
	s.retired.close(ev.record.ID) // the ports are needed again
	call, err := fromRecord(time.Now(), &ev.record, &s.kit, s.control.listenerFor)
	switch {
	case errors.Is(err, errNotHere):
		s.control.log.Debug("call is waiting for its service address", "call", idText(ev.record.ID), "err", err)
		return nil
	case err != nil:
		s.control.log.Error("call cannot be taken over", "call", idText(ev.record.ID), "err", err)
		s.control.reap(&ev.record, func() {})
		return nil
	}
	s.restore(call, &ev.record, ev.at, ev.record.Controlled().Vacant, false)
	e := s.add(call)
	if ev.record.Epoch > firstEpoch || !unprepared(&ev.record) {
		s.control.stats.add(Adoptions)
	}
	s.step(call.id, e, ev)
	return s.calls[call.id]
}

func (s *shard) add(call *Call) *entry {
	e := &entry{call: call, slot: -1}
	s.calls[call.id] = e
	s.control.live.Add(1)
	return e
}

// step applies an event to a call, executes the resulting actions, and updates the shard's timers, counts and table.
func (s *shard) step(id core.CallID, e *entry, ev event) {
	work := func() {
		if s.cancelFirst(id, e, ev) {
			s.apply(id, e, ev)
		}
	}
	if !s.contained(id, work) {
		if ev, ok := ev.(invite); ok && e.call.setup.tx == nil {
			e.call.listener.rejectOnce(ev.req, ev.tx, 500)
		}
	}
}

func (s *shard) apply(id core.CallID, e *entry, ev event) {
	now := time.Now()
	e.call.actions = s.actions
	actions := e.call.step(now, ev)
	for _, a := range actions {
		s.execute(e.call, a)
	}
	clear(actions) // they refer to whole messages, and the next event may be minutes away
	s.actions, e.call.actions = actions[:0], nil
	s.countPending(e, e.call.phase == starting)
	if e.call.idle() {
		s.forget(id, e)
		return
	}
	s.alarms.update(e, e.call.nextDeadline())
}

func (s *shard) forget(id core.CallID, e *entry) {
	s.alarms.update(e, time.Time{})
	s.countPending(e, false)
	delete(s.calls, id)
	s.control.live.Add(-1)
	e.call.media.free()
	for i := range e.call.legs {
		if d := e.call.legs[i].Dialog(); d.Transport == sip.H323 {
			e.call.legs[i].facing(d.Peer).h323.Forget(d.CallID)
		}
	}
}

// countPending adds a call to, or removes it from, the count of new calls that still await their first Raft commit.
func (s *shard) countPending(e *entry, pending bool) {
	switch {
	case pending && !e.pending:
		e.from = e.call.setup.invite.Source.Addr.Addr()
		s.control.pending.Add(e.from, 1)
	case !pending && e.pending:
		s.control.pending.Add(e.from, -1)
	}
	e.pending = pending
}

// fire runs the timers that are due.
func (s *shard) fire(now time.Time) {
	for len(s.alarms) > 0 && !s.alarms[0].at.After(now) {
		e := s.alarms[0]
		s.step(e.call.id, e, timeUp{})
		s.settle()
	}
}

// execute performs one action. It never blocks.
func (s *shard) execute(call *Call, a action) {
	c, id := s.control, call.id
	switch a := a.(type) {
	case respond:
		if err := a.tx.Respond(call.carry.SendResponse(a.res)); err != nil {
			c.log.Warn("sending a response failed", "call", idText(id), "status", a.res.Status, "err", err)
		}
	case rejectInherited:
		if err := a.send(call); err != nil {
			c.log.Warn("rejecting a former owner's re-INVITE failed", "call", idText(id), "err", err)
		}
	case rejectOnce:
		call.listener.rejectOnce(a.req, a.tx, a.status)
	case authenticate:
		s.authenticate(call, a.ev)
	case send:
		s.send(call, a.req)
	case dial:
		s.dial(call, a)
	case cancel:
		if a.attempt.tx != nil {
			a.attempt.tx.Cancel(call.carry.Cancel(a.attempt.req, call.setup.invite.CallID, a.headers)...)
		}
	case acknowledge:
		_ = a.tx.Acknowledge() // on failure, a timer sends the ACK
	case remind:
		_ = a.tx.Remind() // on failure, the ringing timeout ends the attempt
	case confirm:
		_ = a.tx.Confirm() // on failure, the 200 is just retransmitted for longer
	case ask:
		s.ask(call, a)
	case withdraw:
		if a.update.tx != nil {
			a.update.tx.Cancel(call.carry.Cancel(a.update.sent, a.update.peer.req.CallID, a.headers)...)
		}
	case submit:
		c.submit(s.kit.abridged(*a.cmd), func(r fsm.Result, err error) {
			s.post(item{id: id, call: call, ev: committed{result: r, err: err}, sure: true})
		})
	case store:
		c.keepReport(a, func() { s.post(item{id: id, call: call, ev: stored{}, sure: true}) })
	case submitOnce:
		c.proposeReport(a.body, a.since, func(error) {})
	case correct:
		c.keepReport(store(a), nil)
	case legClosed:
		s.control.noteClosed(calls.LegID(a))
	case lateAnswer:
		s.reportLateAnswer(a)
	case retire:
		s.retired.add(id, a.session, call.listener, time.Now())
	case report:
		c.cfg.Observer.Refused(a.refused)
	case backoff:
		c.cfg.Gateways.Backoff(a.gateway, a.wait)
	case count:
		c.stats.add(a.counter)
	case tell:
		c.shard(a.to).post(item{id: a.to, ev: a.ev, sure: true})
	case launch:
		c.launch(a.run)
	case bug:
		contain.Bug(c.log, "call", a.err)
	case note:
		c.log.Log(context.Background(), a.level, a.text, append([]any{"call", idText(id)}, a.args...)...)
	}
}
