package call

import (
	"slices"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
	"tandem/sip/h323"
)

// After a call has moved to another node, this node keeps relaying its RTP as long as packets arrive here. Packets keep
// arriving until the new owner has opened the call and has redirected the RTP, either by moving the service address or
// with re-INVITEs (RULES.md, rule 21).
const (
	// retireQuiet is how long a call that has moved to another node must send us no RTP before we stop relaying it.
	retireQuiet = 500 * time.Millisecond
	// retireMax is the longest time that we keep relaying the RTP of a call that has moved to another node.
	retireMax = 30 * time.Second
)

// maxAsking limits the queue of SIP requests for unknown dialogs. They wait there until Host.Confirm has checked that
// this node's state is up to date. If the queue is full, requests are dropped and their senders retransmit them.
const maxAsking = 1024

// retired is the relay session of a call that has moved to another node.
type retired struct {
	id      core.CallID
	session *media.Session
	from    *Listener
	relayed uint64    // packet count at the last check
	look    time.Time // time of the next check
	end     time.Time
}

// drainingSessions holds the relay sessions of calls that moved to another node, in the order of their next check for idleness.
type drainingSessions []retired

func (r *drainingSessions) add(id core.CallID, session *media.Session, from *Listener, now time.Time) {
	*r = append(*r, retired{
		id: id, session: session, from: from, relayed: session.Relayed(), look: now.Add(retireQuiet), end: now.Add(retireMax),
	})
}

// expire closes the relay sessions of moved calls once they are idle, or at the latest after the time retireMax. Silence
// does not count while the move is unconfirmed, because a party may start to speak again.
func (r *drainingSessions) expire(now time.Time) {
	due := 0
	for due < len(*r) && !(*r)[due].look.After(now) {
		due++
	}
	for _, left := range (*r)[:due] {
		relayed := left.session.Relayed()
		if relayed == left.relayed && !left.from.stillReceives() || !left.end.After(now) {
			left.session.Close() //nolint:errcheck // nothing follows from it
			continue
		}
		left.relayed, left.look = relayed, now.Add(retireQuiet)
		*r = append(*r, left)
	}
	*r = slices.Delete(*r, 0, due)
}

// close immediately closes the media session that remains here for a call that has moved to another node.
func (r *drainingSessions) close(id core.CallID) {
	*r = slices.DeleteFunc(*r, func(left retired) bool {
		if left.id == id {
			left.session.Close() //nolint:errcheck // nothing follows from it
		}
		return left.id == id
	})
}

// wait returns the time until the next of these relay sessions must be checked for idleness.
func (r drainingSessions) wait(now time.Time) time.Duration {
	if len(r) == 0 {
		return time.Hour
	}
	return max(r[0].look.Sub(now), 0)
}

// dropListener forgets the calls on a service address that has left this node.
func (s *shard) dropListener(l *Listener) {
	for id, e := range s.calls {
		if e.call.listener == l {
			s.step(id, e, moved{})
		}
	}
}

// addOrphan partly rebuilds an ended call taken over from another node, so that both parties can be told of its end.
func (s *shard) addOrphan(ev orphaned) *entry {
	c := s.control
	o := &ev.orphan
	call, err := fromRecord(time.Now(), ev.record, &s.kit, c.listenerFor)
	if err != nil {
		c.log.Warn("cannot send BYE for an ended call", "call", idText(o.ID), "err", err)
		return nil
	}
	s.restore(call, ev.record, ev.at, o.Notified|ev.record.Controlled().Vacant, true)
	c.stats.add(Orphaned)
	return s.add(call)
}

// restore recreates the state that other packages hold for a call: the connections and H.323 calls of its legs and,
// if the caller may still be waiting for a response, the caller's INVITE transaction. It skips the given legs, which have ended,
// because their TCP ports may belong to newer calls by now.
func (s *shard) restore(call *Call, rec *calls.Call, at core.Time, ended calls.Legs, orphan bool) {
	var invite *sip.InviteState
	if ended&calls.LegA == 0 && call.takeover.mayWait(rec, at, orphan) {
		var err error
		invite = &call.setup.invite
		if call.setup.tx, err = call.legs[media.A].facing(invite.Source.Addr).endpoint.Load().Restore(*invite); err != nil {
			s.control.log.Warn("caller's transaction cannot be restored", "call", idText(call.id), "err", err)
		}
	}
	for i := range call.legs {
		l := &call.legs[i]
		peer := sip.Peer{Transport: l.Dialog().Transport, Addr: l.Dialog().Peer}
		if invite != nil {
			peer = invite.Source
		}
		if peer.Transport.Stream() && call.takeover.displaced == nil {
			l.facing(peer.Addr).endpoint.Load().Reconnect(peer)
		}
		if ended&l.bit() == 0 && l.Dialog().Transport == sip.H323 || invite != nil && invite.Source.Transport == sip.H323 {
			l.facing(l.Dialog().Peer).h323.Resume(h323.Leg{
				Dialog: l.Dialog(), Invite: invite, SDP: l.Sent(), Answered: rec.State == calls.CallAnswered, Displaced: call.takeover.displaced != nil,
				Ended: orphan,
			})
		}
		invite = nil // only the first leg, the caller's, has an incoming INVITE
	}
}

// confirm brings the local replica up to date before we reject a request for an unknown call, because the call may just
// have moved to this node. If the cluster does not answer, we send no response and the peer retransmits.
func (s *shard) confirm(it item, ev request) {
	c := s.control
	if c.asking.Add(1) > maxAsking {
		c.asking.Add(-1)
		c.stats.add(Dropped)
		return
	}
	ev.confirmed = true
	it.ev = ev
	c.cfg.Host.Confirm(func(ok bool) {
		c.asking.Add(-1)
		if ok {
			s.post(it)
		}
	})
}

// flushListener tells each call on one service address to commit its unsaved changes.
func (s *shard) flushListener(ev flush) {
	for id, e := range s.calls {
		if e.call.listener == ev.listener {
			s.step(id, e, ev)
		}
	}
}
