package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
)

// What two sides have agreed on in the middle of a call is committed before they hear that it
// is agreed: a failover target that knew nothing of it would send their voice to where they
// are no more. Until then one repeats its request, and the other one its 200.

const (
	// saveEvery is the least time between two commits of changed media.
	saveEvery = time.Second
	// maxWithhold is how long they wait for the commit: longer than an election. Without a
	// majority nobody could take the call over.
	maxWithhold = 2 * time.Second
	// maxBurst changes one after the other are committed so, and one a second from then on. Faster
	// changes are confirmed at once, and committed with the next save.
	maxBurst = 4
)

// journal orders the commands of a call, and keeps the cluster's record of its legs up to date.
type journal struct {
	*Call
	inflight *Command  // one command at a time (RULES.md, rule 4)
	queue    []Command // behind it
	withheld []action  // messages that leave once the legs are committed
	pace     time.Time // paces such commits

	saveAt    deadline // changes may be committed again
	releaseBy deadline // withheld messages wait no longer
}

func (j *journal) advance(now time.Time) {
	switch {
	case j.saveAt.passed(now):
		j.saveAgain(now)
	case j.releaseBy.passed(now):
		j.release()
	}
}

// afterCommit says something once dialogs and media are committed as they are now.
func (j *journal) afterCommit(now time.Time, about ...action) {
	j.withheld = append(j.withheld, about...)
	if j.pace.After(now.Add((maxBurst - 1) * saveEvery)) {
		j.release()
		j.save(now)
		return
	}
	j.pace = later(j.pace, now).Add(saveEvery)
	j.releaseBy.set(now.Add(maxWithhold))
	j.changed()
	body := &calls.UpdateLegs{Call: j.id, Epoch: j.epoch}
	body.DialogA, body.DialogB, body.Media = j.record(j.hunt.current())
	j.commit(now, cluster.PriorityUrgent, body)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// updated takes the outcome of UpdateLegs.
func (j *journal) updated(now time.Time, ev committed) {
	switch {
	case j.phase >= ending: // the end has said it
	case ev.err != nil:
		j.legs[0].changed = true // the next save has it
		j.release()
		j.save(now)
	case ev.result.Code == core.StaleEpoch:
		j.drop()
	case ev.result.Code == core.CallEnded, ev.result.Code == core.UnknownCall:
		j.teardown.endedElsewhere(now)
	default:
		j.release()
	}
}

// release says what waits, committed or not.
func (j *journal) release() {
	j.releaseBy.stop()
	for _, a := range j.withheld {
		j.do(a)
	}
	if j.withheld = nil; j.offers.pending != nil && j.offers.pending.committing {
		j.offers.pending = nil
	}
}

// drained reports whether every command has its result.
func (j *journal) drained() bool { return j.inflight == nil && len(j.queue) == 0 }

// commit proposes a command about what has happened now, with the usual patience.
func (j *journal) commit(now time.Time, class cluster.Priority, body core.Body) {
	j.propose(class, body, now, now.Add(j.kit.cfg.CommitWait))
}

// propose commits a command, after the one that is under way.
func (j *journal) propose(class cluster.Priority, body core.Body, since, until time.Time) {
	cmd := Command{Priority: class, Body: body, Since: since, Until: until}
	if class == cluster.PriorityStart {
		cmd.Flow = j.setup.invite.Source.Addr.Addr().String()
	}
	if j.inflight != nil {
		j.queue = append(j.queue, cmd)
		return
	}
	j.inflight = &cmd
	j.do(submit{cmd})
}

// committed takes the answer to the command under way and sends the next one.
func (j *journal) committed(now time.Time, ev committed) {
	cmd := j.inflight
	if cmd == nil {
		return
	}
	j.inflight = nil
	switch body := cmd.Body.(type) {
	case *calls.StartCall:
		j.setup.started(now, body, ev)
	case *calls.AnswerCall:
		j.setup.answered(now, ev)
	case *calls.ExtendCall:
		j.credit.extended(now, ev)
	case *calls.EndCall:
		j.teardown.ended(now, body, ev)
	case *calls.UpdateLegs:
		if body.Offer != nil {
			j.steering.prepared(now, ev)
		} else {
			j.updated(now, ev)
		}
	case *calls.DivertCall:
		j.hunt.diverted(now, body, ev)
	case *calls.SeizeGateway:
		j.hunt.seizeDecided(now, body, ev)
	case *calls.Progress:
		// Not waited for: a lost race or a stale epoch shows at the answer.
	}
	if j.inflight == nil && len(j.queue) > 0 {
		next := j.queue[0]
		j.queue = j.queue[1:]
		j.inflight = &next
		j.do(submit{next})
	}
}

// dropQueued removes commands that have not been submitted and are obsolete.
func (j *journal) dropQueued(kinds ...core.Kind) {
	j.queue = slices.DeleteFunc(j.queue, func(cmd Command) bool { return slices.Contains(kinds, cmd.Body.Kind()) })
}

// save commits dialogs and media that have changed, and no money: it asks for the
// quota that the call has. Two parties that change their media without end get one
// commit a second, since each costs the whole cluster.
func (j *journal) save(now time.Time) {
	if j.phase != talking || !j.saveAt.IsZero() {
		return
	}
	j.saveAt.set(now.Add(saveEvery))
	if !j.credit.extending() {
		j.credit.request(now, j.credit.grant.QuotaSeq)
	}
}

// saveAgain commits what has changed since the last time.
func (j *journal) saveAgain(now time.Time) {
	if j.legs[0].changed || j.legs[1].changed {
		j.save(now)
	}
}

// flush commits what has changed, without regard to the last time.
func (j *journal) flush(now time.Time) {
	if j.legs[media.A].changed || j.legs[media.B].changed {
		j.saveAt.stop()
		j.save(now)
	}
}

// changed reports whether a dialog or the media changed since the last commit,
// and takes note that they are being committed.
func (j *journal) changed() bool {
	changed := j.legs[0].changed || j.legs[1].changed
	j.legs[0].changed, j.legs[1].changed = false, false
	return changed
}

// record is what the state keeps of the call beyond its own fields: both dialogs
// and the media session. t is the attempt that rings or answers, nil once answered.
func (j *journal) record(t *attempt) (dialogA, dialogB, session []byte) {
	session = j.media.record()
	if t != nil && j.legs[media.B].dialog.CallID == "" {
		return j.legs[media.A].record(), nil, session
	}
	return j.legs[media.A].record(), j.legs[media.B].record(), session
}
