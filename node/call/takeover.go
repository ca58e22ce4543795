package call

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/carry"
	"tandem/node/call/internal/presence"
	"tandem/node/call/internal/saved"
	"tandem/node/call/leg"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// takeover rebuilds a call from the record that its former owner has committed.
type takeover struct {
	*Call
	displaced *displacement // nil unless no node owns the call's service address
	moveAt    deadline      // when a displaced call sends its re-INVITEs
}

func (tk *takeover) advance(now time.Time) {
	if tk.moveAt.passed(now) {
		tk.moveDue(now)
	}
}

// errNotHere means that this node is not listening on a call's service address, because the address is moving between
// nodes. Its calls are taken over if it moves to this node, and dropped if it moves away.
var errNotHere = errors.New("this node does not serve the service address")

// fromRecord rebuilds a call from its replicated record during a takeover. The call resumes when it gets the "adopted"
// event. The last argument looks up the Listener of an address, and returns nil if there is none.
func fromRecord(now time.Time, rec *calls.Call, k *kit, listener func(netip.Addr) *Listener) (*Call, error) {
	r, err := inviteOf(rec)
	if err != nil {
		return nil, err
	}
	ip := r.Listener
	if at, err := netip.ParseAddr(rec.ServiceAddr); err == nil {
		ip = at // the call may have moved away from the address of its INVITE
	}
	l := listener(ip)
	if l == nil {
		return nil, fmt.Errorf("%w: %s", errNotHere, ip)
	}
	c := newCall(rec.ID, k, l)
	c.setup.invite, c.setup.pass, c.setup.offer, c.setup.replied = r.Invite, r.Pass, rec.Offer, true
	c.legs[media.A].at, c.legs[media.A].service = r.Invite.Source, r.Listener
	c.setup.late = len(rec.Offer) == 0
	c.epoch, c.media.salt, c.carry.Stored = rec.Epoch, r.Salt, rec.Stored
	c.plan = *rec.Plan()
	if err := c.carry.Restore(r.Carried); err != nil {
		return nil, err
	}
	taken := leg.Takeover{
		Answered: rec.State == calls.CallAnswered, Owners: uint32(min(rec.Epoch-1, maxJumps)), Stagger: spread(rec.ID), Timer: k.timerPolicy(k.plain),
	}
	c.setup.connected = taken.Answered
	for side, b := range [][]byte{rec.DialogA, rec.DialogB} {
		if len(b) == 0 {
			continue
		}
		r, err := saved.ReadLeg(b)
		if err != nil {
			return nil, err
		}
		if r.Listener != l.ip {
			ip = r.Listener // a former owner had begun to move the call to its address
		}
		c.carry.Answer += r.Carried // set only for the caller's leg
		c.legs[side].Leg = leg.Restore(r, now, taken)
	}
	b := &c.legs[media.B]
	if nm, ok := k.names.Parse(b.Key().LocalTag); ok {
		b.tried = [2]uint8{nm.Candidate, nm.Attempt}
	}
	if c.setup.late && b.Sent() != nil && !c.setup.offersItself() { // the caller has answered the callee's offer
		c.setup.late, c.setup.settled18x, c.setup.offer = false, true, b.Sent()
		if rec.State == calls.CallAnswered && b.Dialog().InviteSeq <= maxTurns && !retriesMedia(b.tried[1]) {
			b.AnswerInAck()
		}
	}
	if vacant := rec.Controlled().Vacant; vacant != 0 && c.legs[partyWithout(vacant).Other()].Key().CallID == "" {
		c.steering.vacate(now, vacant)
	}
	if k := rec.Controlled(); k.Service == calls.ServiceAgent && k.Vacant == calls.LegA {
		c.steering.seatAgent(now)
	}
	if ip != l.ip {
		c.takeover.displaced = &displacement{from: ip, media: rec.Media, early: rec.ServiceAddr == l.ip.String()}
		c.legs[media.A].followForwarding()
		c.legs[media.B].followForwarding()
	}
	return c, nil
}

// reap ends a call that this node owns but whose record cannot be read. The call is charged up to its last proof of
// life (RULES.md, rule 12), and its reserved money is released. The function ended runs if this command has ended the
// call, and must not block.
func (c *Control) reap(rec *calls.Call, ended func()) {
	now := time.Now()
	end := &calls.EndCall{
		Call: rec.ID, Epoch: rec.Epoch, How: calls.EndDecision, Reason: core.EndReaped, By: core.ByServer, SIPStatus: 503, Q850: 41,
		Detail: "the call was ended by an internal error",
	}
	c.stats.add(Reaped)
	c.cfg.Proposer.Submit(Command{Priority: cluster.PriorityUrgent, Body: end, Since: now, Until: now.Add(c.cfg.CommitWait)}, func(r fsm.Result, err error) {
		if err != nil { // the next comparison with the replicated state finds the call again
			c.log.Warn("ending a lost call failed", "call", idText(end.Call), "err", err)
		} else if r.Code == core.OK {
			ended()
		}
	})
}

// adopt resumes a call that this node has taken over. Afterwards the call is served as if it had begun on this node.
func (tk *takeover) adopt(now time.Time, ev adopted) {
	if tk.phase != created { // this node already serves the call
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
	b := &tk.legs[media.B]
	if rec.State == calls.CallAnswered {
		tk.adoptAnswered(now, ev)
		return
	}
	tk.enter(hunting)
	tk.hunt.barred = tk.mayBeRejected(rec)
	switch {
	case tk.hunt.barred && (rec.State == calls.CallStarting || tk.displaced != nil):
		tk.cancelPlan(now)
		tk.hunt.attempts = nil // keep these attempts out of the CDR, since most were never dialled
		tk.teardown.abandon(now, core.EndCommitTimeout, 504, 102)
	case tk.displaced != nil:
		tk.restartSetup(now)
	case rec.State == calls.CallRinging && b.Key().CallID != "":
		tk.hunt.adoptRinging(now, ev)
	default:
		tk.hunt.adoptStarting(now, rec)
	}
	tk.hunt.checkCaller(now, rec)
	if t := tk.hunt.current(); t != nil && t.rang {
		tk.announcer.rang(now, t)
	}
}

// maxJumps limits how many times a dialog's CSeq may jump ahead after node failovers, so that it fits in 31 bits.
const maxJumps = 1 << 20

// reopenMedia reopens the RTP ports that the call's previous node sent, or may have sent, in SDP to the two parties.
func (tk *takeover) reopenMedia(rec *calls.Call) {
	states, err := announcedStreams(rec)
	if plant.On(plant.LostVoice) && rec.State == calls.CallAnswered {
		states = nil
	}
	if err == nil && len(states) > 0 {
		err = tk.media.restore(states, tk.listener.relay.Reopen)
	}
	if err != nil {
		// The call continues, because signalling and billing do not depend on the relay.
		tk.note(slog.LevelError, "media cannot be reopened", "err", err)
		return
	}
	tk.media.relayed = len(rec.Media) > 0
}

// announcedStreams returns a call's stored media streams. If there are none, it returns the ports reserved at setup.
func announcedStreams(rec *calls.Call) ([]media.StreamState, error) {
	if len(rec.Media) > 0 {
		return media.ReadStreams(rec.Media)
	}
	r, err := saved.ReadInvite(rec.Invite)
	if err != nil || rec.State == calls.CallAnswered || r.Ports == [2]uint16{} {
		return nil, err
	}
	return append([]media.StreamState{{State: media.State{Port: r.Ports}}}, r.Secondary...), nil
}

// longestWait is how long a caller is assumed to wait for a final response (Timer C, RFC 3261 section 16.6).
const longestWait = 3 * time.Minute

// mayWait reports whether the caller may still be waiting for a final response. A caller that has received the 200
// expects no copy after ackTime. A later 200 is therefore sent only if no owner has reported the caller's ACK. The record
// of an orphan does not show that.
func (tk *takeover) mayWait(rec *calls.Call, at core.Time, orphan bool) bool {
	if rec.Controlled().Vacant == calls.LegA {
		return false
	}
	wait := ackTime
	if !orphan && rec.Flags&calls.FlagUnacknowledged != 0 {
		wait = longestWait
	}
	return rec.State != calls.CallAnswered || !tk.legs[media.A].Acked() && at.Sub(rec.Answered) < wait
}

// ackAgain is how long a new owner waits for the ACK after resending the 200. In this time the 200 is sent four times
// (RFC 3261 section 13.3.1.4).
const ackAgain = 4 * time.Second

// repeatAnswer resends the 200, because the former owner's 200 may have been lost (RULES.md, rule 5). A missing ACK
// does not end the call, since the ACK may have gone to the former owner. Over UDP, a BYE waits for the ACK so that it
// cannot overtake the 200. Otherwise the caller would pay for a call that it never saw answered. Over TCP or TLS the
// BYE does not wait, because messages stay in order and the original connection may be gone.
func (tk *takeover) repeatAnswer(now time.Time) {
	a := &tk.legs[media.A]
	if tk.setup.tx == nil {
		a.confirm()
		return
	}
	res := tk.setup.invite.Response(200)
	res.Headers.Add("Allow", sip.Allow)
	tk.setup.addContact(res)
	carry.Repeat(res, tk.carry.Answer)
	a.RepeatSession(res) // tells the caller if it must refresh the session
	if a.Sent() != nil {
		res.SetBody(sipbody.SDP, a.Sent())
	}
	tk.do(respond{tk.setup.tx, res})
	if tk.setup.invite.Source.Transport != sip.UDP && !tk.setup.late {
		a.confirm()
	} else {
		tk.setup.ackBy.set(now.Add(ackAgain))
	}
}

func (tk *takeover) adoptAnswered(now time.Time, ev adopted) {
	rec := &ev.record
	tk.enter(talking)
	tk.setup.final = true
	tk.answeredAt = now.Add(-ev.at.Sub(rec.Answered))
	a, b := &tk.legs[media.A], &tk.legs[media.B]
	tk.repeatAnswer(now)
	tk.setup.late = tk.setup.late && !a.Acked() // the callee still waits for the SDP answer in the caller's ACK
	if !tk.setup.late {
		b.confirm()
	}
	tk.hunt.attempts = []*attempt{{candidate: rec.Candidate, done: true}}
	tk.hunt.winner = tk.hunt.attempts[0]
	tk.hunt.keepAttempts(rec.Attempts)
	if int(rec.Candidate) < len(rec.Candidates) {
		tk.limitDuration(&rec.Candidates[rec.Candidate])
	}
	tk.setGrant(calls.Grant{QuotaSeq: rec.QuotaSeq, For: rec.Granted, Last: rec.LastGrant})
	if tk.displaced != nil {
		tk.displaced.answer = tk.setup.tx
		tk.moveAt.set(tk.listener.control.invites.Next(now))
	}
	if int(rec.Candidate) < len(rec.Candidates) {
		tk.legs[media.B].setProfile(&rec.Candidates[rec.Candidate].Profile)
		at := b.Dialog().Peer // may be a node that forwards the callee's messages
		if i := slices.IndexFunc(rec.Attempts, func(a calls.Attempt) bool { return a.Status/100 == 2 }); i >= 0 {
			at = netAddr(rec.Attempts[i].Address)
		}
		if rec.Candidates[rec.Candidate].Forward != "" { // the forwarded call may have moved with this call
			at = b.Dialog().Peer
		}
		tk.hunt.noteCallee(&rec.Candidates[rec.Candidate], at)
	}
	tk.media.setTones()
	tk.media.measure(true)
	tk.offers.inherit(now)
	tk.presence.Start(new(tk.presenceView(now)), presence.Move{
		Adopted: now, Confirmed: now.Add(-ev.at.Sub(cmp.Or(rec.Takeover.Since, ev.at))), Gap: ev.at.Sub(rec.Alive),
		Planned: rec.Takeover.Planned, Displaced: tk.displaced != nil && !(a.vacant() && b.vacant()), // an agent needs no re-INVITE
	})
	tk.noticeLateTakeover(now, rec, ev.at)
	tk.setup.forget()
	tk.followCredit(now, tk.credit.Resume(now, tk.creditFacts()))
	tk.limitKernel()
}
