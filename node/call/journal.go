package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ivr"
	"tandem/fsm/voicemail"
	"tandem/media"
)

// A mid-call session change is committed to the log before it is confirmed to the two parties. Otherwise a node that
// takes over the call would send RTP to their old addresses. While the commit is pending, one party retransmits its
// request and the other party retransmits its 200.

const (
	// saveEvery is the minimum interval at which changes to a call's media state are committed to the cluster.
	saveEvery = time.Second
	// maxWithhold is how long the confirmation of a session change, such as a re-INVITE, may wait for its Raft commit.
	// It covers a leader election. Waiting longer would not help: without a majority, no node can take the call over.
	maxWithhold = 2 * time.Second
	// maxBurst is how many session changes of a call may be committed in quick succession. After that, the limit is one
	// per second. Normally a change is confirmed to the parties only after its commit. A change above the limit is
	// confirmed immediately and committed later. One change of an H.323 call can take four commits.
	maxBurst = 8
)

// journal orders the commands of a call, and keeps the cluster's record of its legs up to date.
type journal struct {
	*Call
	inflight   *Command  // the command in progress; there is at most one (RULES.md, rule 4)
	queue      []Command // commands that wait for the command in progress to finish
	withheld   []action  // messages that are sent once the legs are committed
	pace       time.Time // rate limiter for commits that withhold messages
	mediaDirty bool      // the relay's state has changed since the last commit, or that commit has failed
	newKeys    bool      // that state has a browser's keys, which must not wait for saveEvery

	saveAt    deadline // when changes may be committed again
	releaseBy deadline // when withheld messages are sent even without a commit
}

func (j *journal) advance(now time.Time) {
	switch {
	case j.saveAt.passed(now):
		j.saveAgain(now)
	case j.releaseBy.passed(now):
		j.release()
	}
}

// afterCommit commits the call's dialogs and media state, and delays the given actions until the commit is done.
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

func sooner(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// updated handles the result of UpdateLegs.
func (j *journal) updated(now time.Time, ev committed) {
	switch {
	case j.phase >= ending: // ending the call has already released the messages
	case ev.err != nil || ev.result.Code == core.Internal:
		j.mediaDirty = true // retry with the next save
		j.release()
		j.save(now)
	case ev.result.Code == core.StaleEpoch:
		j.drop()
	case ev.result.Code == core.CallEnded, ev.result.Code == core.UnknownCall:
		j.teardown.endedElsewhere(now)
	default:
		j.release()
		if j.phase == talking {
			j.steering.follow(now) // after a late offer, sounds wait until the record has the caller's codec
		}
	}
}

// release sends the SIP messages that were held back for a commit, even if that commit has not finished.
func (j *journal) release() {
	j.releaseBy.stop()
	for _, a := range j.withheld {
		j.do(a)
	}
	if j.withheld = nil; j.offers.pending != nil && j.offers.pending.stage == committing {
		j.offers.pending = nil
	}
}

// drained reports whether no command is in progress or queued.
func (j *journal) drained() bool { return j.inflight == nil && len(j.queue) == 0 }

// commit proposes a command to the cluster with the default timeout. The current time is used as the event's time.
func (j *journal) commit(now time.Time, class cluster.Priority, body core.Body) {
	j.propose(class, body, now, now.Add(j.kit.cfg.CommitWait))
}

// propose submits a command, or queues it if another one is in progress.
func (j *journal) propose(class cluster.Priority, body core.Body, since, until time.Time) {
	cmd := Command{Priority: class, Body: body, Since: since, Until: until}
	if class == cluster.PriorityStart {
		cmd.Flow, cmd.inquired = j.setup.invite.Source.Addr.Addr().String(), &j.setup.inquired
	}
	if j.inflight != nil {
		j.queue = append(j.queue, cmd)
		return
	}
	j.submit(cmd)
}

func (j *journal) submit(cmd Command) {
	j.inflight = &cmd
	j.do(submit{j.inflight})
}

// committed handles the result of the command in progress and submits the next one.
func (j *journal) committed(now time.Time, ev committed) {
	cmd := j.inflight
	if cmd == nil || j.repeatWhole(ev) {
		return
	}
	j.inflight = nil
	switch body := cmd.Body.(type) {
	case *calls.StartCall:
		j.setup.started(now, body, ev)
	case *calls.AnswerCall:
		j.setup.answered(now, ev)
	case *calls.ExtendCall:
		if ev.err == nil && ev.result.Code == core.OK {
			j.offers.trying(body)
		}
		j.grantDecided(now, ev)
	case *calls.EndCall:
		j.teardown.ended(now, body, ev)
	case *calls.UpdateLegs:
		if body.Offer != nil {
			j.steering.prepared(now, ev)
		} else {
			j.updated(now, ev)
		}
	case *calls.ReferCall:
		j.steering.referred(now, body, ev)
	case *voicemail.Record:
		j.steering.messageStored(now, ev)
	case *ivr.Continue:
		j.steering.continued(now, ev)
	case *calls.DivertCall:
		j.hunt.diverted(now, body, ev)
	case *calls.AbandonRoute:
		j.hunt.abandonDecided(now, ev)
	case *calls.SeizeGateway:
		j.hunt.seizeDecided(now, body, ev)
	case *calls.Progress:
		// The result is ignored: if the call has ended or changed its owner, the later AnswerCall will fail.
	}
	j.announcer.tellPeer()
	j.saveKeys(now)
	if j.inflight == nil && len(j.queue) > 0 {
		next := j.queue[0]
		j.queue = slices.Delete(j.queue, 0, 1) // slicing would keep the command in memory
		j.submit(next)
	}
}

// dropQueued removes commands that have not been submitted and are obsolete.
func (j *journal) dropQueued(kinds ...core.Kind) {
	j.queue = slices.DeleteFunc(j.queue, func(cmd Command) bool { return slices.Contains(kinds, cmd.Body.Kind()) })
}

// save replicates changes to the call's dialogs and media. It commits an ExtendCall with an unchanged talk time, which
// reserves no more money. A call is saved at most once per second, because every commit is work for all nodes.
func (j *journal) save(now time.Time) {
	if j.phase != talking || !j.saveAt.IsZero() {
		return
	}
	j.saveAt.set(now.Add(saveEvery))
	if !j.extending() {
		j.requestQuota(now, j.credit.Held().QuotaSeq)
	}
}

// requestQuota proposes ExtendCall, which also saves the legs if they have changed.
func (j *journal) requestQuota(now time.Time, quota uint32) {
	body := &calls.ExtendCall{Call: j.id, Epoch: j.epoch, QuotaSeq: quota}
	if j.changed() {
		body.DialogA, body.DialogB, body.Media = j.record(nil)
	}
	j.propose(cluster.PriorityExtend, body, now, j.credit.Held().CommitBy(now))
}

// extending reports whether an ExtendCall is in progress or queued.
func (j *journal) extending() bool {
	extends := func(cmd Command) bool { return cmd.Body.Kind() == core.KindExtendCall }
	return j.inflight != nil && (extends(*j.inflight) || slices.ContainsFunc(j.queue, extends))
}

// saveAgain commits the changes made since the last save.
func (j *journal) saveAgain(now time.Time) {
	if j.dirty() {
		j.save(now)
	}
}

// flush commits any changes immediately, ignoring saveEvery.
func (j *journal) flush(now time.Time) {
	if j.dirty() {
		j.saveAt.stop()
		j.save(now)
	}
}

// dirty reports whether a dialog or the media has changed since the last commit.
func (j *journal) dirty() bool {
	return j.mediaDirty || j.legs[media.A].Dirty() || j.legs[media.B].Dirty()
}

// changed reports whether a dialog or the media changed since the last commit, and clears the changed flags.
func (j *journal) changed() bool {
	changed := j.dirty()
	j.mediaDirty = false
	j.legs[media.A].Saved()
	j.legs[media.B].Saved()
	return changed
}

// record encodes both dialogs and the media session for the replicated state. The argument is the outgoing INVITE
// attempt that is ringing or being answered, or nil if the call is already connected.
func (j *journal) record(t *attempt) (dialogA, dialogB, session []byte) {
	session = j.media.record()
	if b := &j.legs[media.B]; t != nil && b.Key().CallID == "" && !b.vacant() {
		return j.legs[media.A].record(), nil, session
	}
	return j.legs[media.A].record(), j.legs[media.B].record(), session
}

// saveKeys commits a browser's new keys as soon as the call is connected and no other change is being saved.
func (j *journal) saveKeys(now time.Time) {
	if j.newKeys && j.phase == talking && !j.extending() {
		j.newKeys = false
		j.flush(now)
	}
}

// saveHandshake is like saveMedia, after a browser's handshake. A new owner without its keys needs a re-INVITE.
func (j *journal) saveHandshake(now time.Time) {
	j.mediaDirty, j.newKeys = true, true
	j.saveKeys(now)
}

// saveMedia is like save, after a change to the state of the relay.
func (j *journal) saveMedia(now time.Time) {
	j.mediaDirty = true
	j.save(now)
}
