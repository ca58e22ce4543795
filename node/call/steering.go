package call

import (
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
)

// steering carries out third-party call control (RULES.md, Call control). It keeps no intent of
// its own: it brings the call in line with the Control in its record, which is all that a
// failover target has to do, too.
type steering struct {
	*Call
	vacancy calls.Legs  // the side without a party
	orders  *ordersDone // nil: no order has touched the call

	followAt deadline // the record is looked at again
	markAt   deadline // the RTP sequence numbers are committed
}

// ordersDone is how far the owner has followed the record.
type ordersDone struct {
	voice    voice
	playing  [2]calls.Playback // by side
	settled  bool              // the rest of the call is free
	markedBy time.Time         // see awaitsMarks; zero: it has not run
}

func (st *steering) advance(now time.Time) {
	switch {
	case st.followAt.passed(now):
		st.follow(now)
	case st.markAt.passed(now) && st.media.session != nil:
		st.markSequences(now)
	}
}

// changed runs when the record has a Control that may be new.
func (st *steering) changed(now time.Time) {
	if st.orders == nil {
		st.orders = &ordersDone{}
	}
	st.follow(now)
}

// follow acts on the difference between the record and the call. It may be repeated.
func (st *steering) follow(now time.Time) {
	if st.orders == nil || st.phase != hunting && st.phase != talking {
		return // an answer that is being committed comes back here
	}
	rec, ok := st.kit.cfg.Records.Call(st.id)
	if !ok || rec.Owner != st.kit.cfg.Node {
		return
	}
	k, logTime := rec.Controlled(), st.kit.cfg.Records.LogTime()
	local := func(t core.Time) time.Time { return now.Add(t.Sub(logTime)) }
	if st.phase == hunting {
		if k.Deserted != 0 {
			st.count(Canceled)
			st.teardown.failBy(now, core.ByCaller, core.EndCanceled, 487, 0)
		}
		return
	}
	st.orders.voice, _ = voiceOf(&rec) // without one nothing is played, and offers are refused
	if st.vacancy = k.Vacant; st.awaitsMarks(now, &rec) {
		st.followAt.set(now.Add(markPoll))
		return
	}
	if k.Vacant != 0 {
		st.bridge(now, &rec)
	}
	end := &calls.EndCall{How: calls.EndDecision, Reason: core.EndNormal, By: core.ByServer}
	switch played := local(k.Playback.Ends(rec.Answered)); {
	case k.Deserted != 0:
		end.Detail = "the call that it was connected with has ended, failed or been transferred"
		st.teardown.finish(now, end, local(k.Deserted))
	case played.After(now):
		st.followAt.set(played)
		st.play(k.Playback, played)
	case k.Playback.HangUp:
		st.teardown.finish(now, end, now)
	case k.Pending != core.CallID{} && k.Vacant != 0 && (k.Peer == k.Pending || k.Peer == core.CallID{}):
		st.play(calls.Playback{Sound: ringback, To: ^k.Vacant, Length: calls.LongestPlayback}, now.Add(calls.LongestPlayback))
	default:
		st.play(calls.Playback{}, now)
	}
}

// bridge releases the party that the record has no more, and connects the other one with the peer.
func (st *steering) bridge(now time.Time, rec *calls.Call) {
	k := rec.Control
	gone := &st.legs[partyWithout(k.Vacant).Other()]
	if !gone.closed { // a failover target repeats the BYE, since it cannot know
		st.offers.abort()
		gone.acked = true
		gone.sendBye(reasonHeader(core.EndTransferred))
		st.vacate(k.Vacant)
		st.resume(now, gone.other())
	}
	if k.Settled != 0 && !st.orders.settled {
		st.orders.settled = true
		st.credit.limit(&rec.Candidates[rec.Candidate])
		st.credit.setGrant(rec.Grant())
	}
	if session := st.media.session; session != nil {
		session.Vacate(gone.side)
		st.media.remote[gone.side] = media.Remote{}
		st.media.closeSecondary(func(*stream) bool { return true })
		st.media.setTones()
		session.Bridge(idText(k.Peer))
	}
}

// vacate makes a side one that is neither waited for nor sent anything.
func (st *steering) vacate(vacant calls.Legs) {
	st.vacancy = vacant
	party := partyWithout(vacant)
	l := &st.legs[party.Other()]
	l.closed, l.acked, l.moved, l.moving, l.timing = true, true, true, false, timing{}
	st.liveness.probe.alive[l.side] = st.liveness.probe.alive[party]
}

// resume takes a party off the hold on which the released one has left it. That takes the same
// re-INVITE as a move to another address.
func (st *steering) resume(now time.Time, l *leg) {
	_, audio, err := parseAudio(l.sent)
	held := audio.Direction == media.SendOnly || audio.Direction == media.Inactive || audio.RTP.Addr().IsUnspecified()
	if err == nil && held && st.takeover.displaced == nil {
		l.moved, l.moves = false, 0
		st.takeover.displaced = &displacement{from: st.listener.ip}
		st.takeover.moveAt.set(now)
	}
}

// ringback stands for the ringing tone. No stored sound can have this name.
const ringback = "(ringback)"

// play has each party hear what it should until a time, unless it does already.
func (st *steering) play(p calls.Playback, until time.Time) {
	v := st.orders.voice
	if st.media.session == nil || !media.Playable(v.codec) {
		return
	}
	for i := range st.legs {
		l, want := &st.legs[i], p
		if p.To&l.bit() == 0 || l.vacant() {
			want = calls.Playback{}
		}
		if want != st.orders.playing[i] {
			st.orders.playing[i] = want
			st.media.session.Play(l.side, media.Playback{
				Sound: st.sound(want.Sound), Codec: v.codec, Payload: v.payload, Start: until.Add(-p.Length), End: until,
			})
		}
	}
}

func (st *steering) sound(name string) media.Sound {
	switch name {
	case "":
		return ""
	case ringback:
		return media.Ringback()
	case calls.SoundTone:
		return media.Tone()
	}
	sound, ok := st.kit.cfg.Records.Sound(name)
	if !ok {
		st.note(slog.LevelWarn, "sound has been removed", "sound", name)
	}
	return media.Sound(sound.Audio)
}

// partyWithout returns the side that has a party when the other one is vacant.
func partyWithout(vacant calls.Legs) media.Side {
	if vacant == calls.LegA {
		return media.B
	}
	return media.A
}
