package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

const (
	// cutEarly is how long before the end of the grant the cut is proposed, so that
	// commit and BYE fit in (RULES.md, rule 3).
	cutEarly = 100 * time.Millisecond
	// fundedSpread is how long a call with money for the time being waits until it
	// asks for more of what its account got.
	fundedSpread = 2 * time.Second
	// extendRetry is the pause after an ExtendCall that did not commit.
	extendRetry = 500 * time.Millisecond
	// minExtend is the least time that an ExtendCall gets to commit.
	minExtend = time.Second
)

// credit keeps an answered call within the talk time that the cluster has granted: it
// requests the next quota in time, and cuts the call when there is none.
type credit struct {
	*Call
	answeredAt time.Time // when the winner's 200 came: the call is charged from there
	grant      calls.Grant
	last       bool // the grant is the last until the account is funded
	shortened  bool // the state has taken a part of some grant back
	cutDue     bool // the grant ends while ExtendCall is under way

	extendAt deadline // the next quota is requested
	cutAt    deadline // the grant is nearly over
	muteAt   deadline // the grant is over: media stops, committed or not
	limitAt  deadline // the longest duration of the call
}

func (cr *credit) advance(now time.Time) {
	switch {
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

// setGrant takes the talk time that the state machine has granted. Its times are
// log time; what counts here is the distance to the answer, on our own clock.
func (cr *credit) setGrant(g calls.Grant) {
	if cr.shortened { // a result may come after the event that has made it obsolete
		if rec, ok := cr.kit.cfg.Records.Call(cr.id); ok && rec.Granted < g.For {
			g = rec.Grant()
		}
	}
	if o := cr.steering.orders; o != nil && o.settled {
		g = calls.Grant{QuotaSeq: g.QuotaSeq, For: cr.plan.MaxDuration, Last: true}
	}
	cr.grant, cr.last, cr.cutDue = g, g.Last, false
	end := cr.answeredAt.Add(g.For)
	cr.extendAt.stop()
	cr.cutAt.stop()
	cr.endAt(end)
	if !g.Last && g.Next != 0 {
		cr.extendAt.set(end.Add(-g.Until.Sub(g.Next)))
	}
}

// shorten follows the state, in which another call has got some of this one's money.
func (cr *credit) shorten() {
	if cr.shortened = true; cr.phase == talking {
		cr.setGrant(cr.grant)
	}
}

// endAt arms the end of the talk time.
func (cr *credit) endAt(end time.Time) {
	if longest := cr.limitAt; longest.IsZero() || longest.After(end) {
		cr.cutAt.set(end.Add(-cutEarly))
	}
	cr.muteAt.set(end)
}

// limit arms the longest call: the plan's, or the gateway's if that is shorter.
func (cr *credit) limit(candidate *calls.Candidate) {
	longest := cr.plan.MaxDuration
	if l := candidate.Limit; l > 0 && (longest == 0 || l < longest) {
		longest = l
	}
	if longest > 0 {
		cr.limitAt.set(cr.answeredAt.Add(longest))
	}
}

// extend asks for the next quota. The answer comes before the grant is cut.
func (cr *credit) extend(now time.Time) {
	if cr.phase != talking || cr.extending() {
		return
	}
	cr.extendAt.stop()
	cr.request(now, cr.grant.QuotaSeq+1)
}

func (cr *credit) request(now time.Time, quota uint32) {
	body := &calls.ExtendCall{Call: cr.id, Epoch: cr.epoch, QuotaSeq: quota}
	if cr.journal.changed() {
		body.DialogA, body.DialogB, body.Media = cr.journal.record(nil)
	}
	until := cr.muteAt.Add(-cutEarly)
	if soonest := now.Add(minExtend); until.Before(soonest) {
		until = soonest // an adopted call may come after the end of its grant (RULES.md, rule 3)
	}
	cr.journal.propose(cluster.PriorityExtend, body, now, until)
}

// extending reports whether an ExtendCall is under way, or behind another command.
func (cr *credit) extending() bool {
	extends := func(cmd Command) bool { return cmd.Body.Kind() == core.KindExtendCall }
	return cr.journal.inflight != nil && (extends(*cr.journal.inflight) || slices.ContainsFunc(cr.journal.queue, extends))
}

// extended takes the outcome of ExtendCall.
func (cr *credit) extended(now time.Time, ev committed) {
	if cr.phase != talking {
		return
	}
	switch {
	case ev.err != nil: // no leader is not a refusal: ask until the grant ends
		cr.legs[0].changed = true // what it carried is not committed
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
	default: // the grant stands until it ends
		cr.count(ExtendRefused)
		cr.last = true
		cr.endAt(cr.answeredAt.Add(cr.grant.For))
	}
	if cr.cutDue {
		cr.cut(now)
	}
}

// cut ends the call because its reservation is used up. While an ExtendCall is under way its
// answer decides.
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

// grantOver runs when the granted time has passed. Media stops, whether the end could be
// committed or not; without a quorum the BYE has to wait (RULES.md, rule 1).
func (cr *credit) grantOver() {
	if cr.phase == talking || cr.phase == ending {
		cr.media.close()
	}
}

// funded lets a call on its last grant ask again, since its account has received money. All
// calls of the account hear of it each time that one of them gives something back, so they ask
// within a while, and only where the grant is nearly over at once.
func (cr *credit) funded(now time.Time, account string) {
	if cr.phase != talking || !cr.last || cr.plan.Account != account {
		return
	}
	cr.last = false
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
