package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

const (
	// cutEarly is how early we propose to end a call whose talk time is running out. This leaves time for the commit
	// and the BYE (RULES.md, rule 3).
	cutEarly = 100 * time.Millisecond
	// fundedSpread delays a call's request for more talk time after a top-up, to avoid a burst of commits.
	fundedSpread = 2 * time.Second
	// extendRetry is the delay before retrying a request for more talk time (ExtendCall) that failed to commit.
	extendRetry = 500 * time.Millisecond
	// minExtend is the shortest timeout for committing a request for more talk time (ExtendCall).
	minExtend = time.Second
)

// credit keeps an answered call within its grant, which is the talk time for which the cluster has reserved money. It
// requests more talk time before the grant runs out, and ends the call when no more is granted.
type credit struct {
	*Call
	answeredAt time.Time // when the callee's 200 arrived; billing starts here
	grant      calls.Grant
	last       bool // no more talk time is granted until the account receives money
	shortened  bool // the state machine has reduced a grant of this call
	cutDue     bool // the grant ran out while an ExtendCall was in progress
	muted      bool // the grant ran out and the media is closed, so no later grant can continue the call
	toppedUp   bool // the account has received money since the last request for more talk time

	extendAt deadline // when to request the next quota of talk time
	cutAt    deadline // when to end the call, shortly before its talk time runs out
	muteAt   deadline // when the talk time runs out and media stops, even if the end is not committed
	limitAt  deadline // when the call reaches its maximum duration
}

func (cr *credit) advance(now time.Time) {
	switch {
	case !cr.last && cr.overslept(now):
		// The process was frozen until the grant had nearly run out. Like a new owner, it first asks for more talk time.
		cr.cutAt.stop()
		cr.endAt(now.Add(cr.kit.cfg.CommitWait))
		if !cr.extendAt.IsZero() {
			cr.extendAt.set(now)
		}
	case cr.extendAt.passed(now):
		cr.extend(now)
	case cr.cutAt.passed(now):
		cr.cut(now)
	case cr.muteAt.passed(now):
		cr.grantOver()
	case cr.limitAt.passed(now):
		cr.count(CutLimit)
		cr.teardown.decide(now, core.EndLimit)
	}
}

// overslept reports whether a timer is so late that no time is left to commit an extension.
func (cr *credit) overslept(now time.Time) bool {
	late := func(d deadline, by time.Duration) bool { return !d.IsZero() && now.Sub(d.Time) > by }
	return late(cr.cutAt, cutEarly) || late(cr.extendAt, minExtend) && !cr.cutAt.IsZero() && cr.cutAt.Sub(now) < cr.kit.cfg.CommitWait/2
}

// setGrant schedules the timers for the talk time that the state machine has granted. The grant uses the cluster's
// clock, so its times are converted to offsets from the answer on this node's clock.
func (cr *credit) setGrant(g calls.Grant) {
	if cr.shortened { // a commit result can arrive after the event that reduced its grant
		if rec, ok := cr.kit.cfg.Records.Call(cr.id); ok && rec.Granted < g.For {
			g = rec.Grant()
		}
	}
	if o := cr.steering.orders; o != nil && o.settled {
		g = calls.Grant{QuotaSeq: g.QuotaSeq, For: cr.plan.MaxDuration, Last: true}
	}
	cr.grant, cr.last, cr.cutDue = g, g.Last, cr.muted
	end := cr.answeredAt.Add(g.For)
	cr.extendAt.stop()
	cr.cutAt.stop()
	cr.endAt(end)
	if !g.Last && g.Next != 0 {
		cr.extendAt.set(end.Add(-g.Until.Sub(g.Next)))
	}
	cr.announcer.watchTalkTime()
}

// shorten lowers the call's maximum talk time after part of its reserved money was freed for another call.
func (cr *credit) shorten() {
	if cr.shortened = true; cr.phase == talking {
		cr.setGrant(cr.grant)
	}
}

// endAt sets the deadlines for the end of the talk time.
func (cr *credit) endAt(end time.Time) {
	if longest := cr.limitAt; longest.IsZero() || longest.After(end) {
		cr.cutAt.set(end.Add(-cutEarly))
	}
	cr.muteAt.set(end)
	for s := range cr.media.openStreams {
		s.session.LimitKernel(end)
	}
}

// limit schedules the end of the call at the maximum duration of the route plan or gateway, whichever is shorter.
func (cr *credit) limit(candidate *calls.Candidate) {
	longest := cr.plan.MaxDuration
	if l := candidate.Limit; l > 0 && (longest == 0 || l < longest) {
		longest = l
	}
	if longest > 0 {
		cr.limitAt.set(cr.answeredAt.Add(longest))
	}
}

// extend requests the next quota of talk time. The result arrives before the current grant runs out.
func (cr *credit) extend(now time.Time) {
	if cr.phase != talking || cr.extending() {
		return
	}
	cr.extendAt.stop()
	cr.toppedUp = false
	cr.request(now, cr.grant.QuotaSeq+1)
}

func (cr *credit) request(now time.Time, quota uint32) {
	body := &calls.ExtendCall{Call: cr.id, Epoch: cr.epoch, QuotaSeq: quota}
	if cr.journal.changed() {
		body.DialogA, body.DialogB, body.Media = cr.journal.record(nil)
	}
	until := cr.muteAt.Add(-cutEarly)
	if soonest := now.Add(minExtend); until.Before(soonest) {
		until = soonest // the grant may have expired before the call was adopted (RULES.md, rule 3)
	}
	cr.journal.propose(cluster.PriorityExtend, body, now, until)
}

// extending reports whether an ExtendCall is in progress or queued.
func (cr *credit) extending() bool {
	extends := func(cmd Command) bool { return cmd.Body.Kind() == core.KindExtendCall }
	return cr.journal.inflight != nil && (extends(*cr.journal.inflight) || slices.ContainsFunc(cr.journal.queue, extends))
}

// extended handles the result of ExtendCall.
func (cr *credit) extended(now time.Time, ev committed) {
	if cr.phase != talking {
		return
	}
	switch {
	case ev.err != nil || ev.result.Code == core.Internal: // a failed commit is not a rejection: retry until the grant ends
		cr.journal.mediaDirty = true // the leg state in the command was not committed
		cr.extendAt.set(now.Add(extendRetry))
	case ev.result.Code == core.OK:
		if ev.result.Grant.QuotaSeq > cr.grant.QuotaSeq {
			cr.count(Extended)
		}
		cr.setGrant(ev.result.Grant)
	case ev.result.Code == core.StaleEpoch:
		cr.drop()
		return
	case ev.result.Code == core.CallEnded, ev.result.Code == core.UnknownCall:
		cr.teardown.endedElsewhere(now)
		return
	default: // the current grant remains valid until it runs out
		cr.count(ExtendRefused)
		cr.last = true
		cr.endAt(cr.answeredAt.Add(cr.grant.For))
		cr.announcer.watchTalkTime()
	}
	if cr.toppedUp { // a command that only saves the legs repeats the old grant
		cr.funded(now, cr.plan.Account)
	}
	if cr.cutDue {
		cr.cut(now)
	}
}

// cut ends a call whose reserved money is used up. If a request for more talk time is pending, cut waits for it first.
func (cr *credit) cut(now time.Time) {
	if cr.phase != talking {
		return
	}
	if cr.extending() {
		cr.cutDue = true
		return
	}
	cr.count(CutCredit)
	cr.teardown.decide(now, core.EndCredit)
}

// grantOver stops a call's media when its granted talk time runs out, even if the end of the call is not committed yet.
// If the cluster has no quorum, only the BYE is delayed (RULES.md, rule 1).
func (cr *credit) grantOver() {
	if cr.phase == talking || cr.phase == ending {
		cr.muted = cr.muted || cr.media.session != nil
		cr.media.close()
	}
}

// funded is called when an account has money again. If this call was denied more talk time, funded schedules a retry.
// All calls of the account are notified at once, so each delays its retry by up to fundedSpread to avoid a burst of
// commits. The delay is shorter if the call's talk time is about to run out.
func (cr *credit) funded(now time.Time, account string) {
	if cr.plan.Account != account {
		return
	}
	if cr.phase < talking { // the first grant may be older than the money; see [setup.startTalking]
		cr.toppedUp = true
	}
	if cr.phase != talking || !cr.last {
		return
	}
	cr.last, cr.toppedUp = false, true
	at := now.Add(fundedSpread)
	if latest := cr.cutAt.Add(-minExtend); latest.Before(at) {
		at = latest
	}
	if !at.After(now) {
		cr.extend(now)
		return
	}
	cr.extendAt.set(at)
}
