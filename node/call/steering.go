package call

import (
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/menu"
	"tandem/fsm/sounds"
	"tandem/media"
	"tandem/media/prompt"
	"tandem/media/record"
	"tandem/node/call/announce"
	"tandem/node/call/internal/presence"
	"tandem/node/call/internal/saved"
	"tandem/node/call/leg"
	"tandem/node/call/verdict"
	"tandem/node/host/vault"
	"tandem/sip"
)

// steering implements third-party call control (see the package comment). API requests change the Control field of the
// call's replicated record, and steering applies that field to the call. This also works after a node failover.
type steering struct {
	*Call
	vacancy   calls.Legs  // the side without a party
	orders    *ordersDone // nil if no API order has affected the call
	recording *record.Tap // nil unless this node records the call
	streams   *outlets    // nil unless the call has a voice agent or copies

	followAt deadline // when the record is checked again
	markAt   deadline // when to commit the RTP sequence numbers
}

// ordersDone records which third-party call control commands (see calls.Control) this node has carried out.
type ordersDone struct {
	voice    saved.Voice
	menu     conversation
	playing  [2]calls.Playback // indexed by side
	settled  bool              // the CDR has been written, and the rest of the call is not charged
	numbered bool              // the relay continues the committed RTP sequence numbers
	markedBy time.Time         // deadline for committing the first RTP sequence numbers; zero until awaitsMarks runs

	referring  []request      // the REFER and the BYE after it, while they wait for their commits
	timedOutAt time.Time      // when the commit of the waiting REFER first timed out
	refers     int            // number of REFER requests received
	notified   calls.Referral // the state of the transfer that was last reported
	left       bool           // the transferring party has hung up
	success    *sip.Request   // the pending NOTIFY that reports success; our BYE must not overtake it

	greeting calls.Playback  // of a voicemail call
	message  *record.Tap     // nil until the greeting has ended
	envelope *vault.Envelope // encrypts message
	private  bool            // the caller of a voicemail call has withheld its number
}

func (st *steering) advance(now time.Time) {
	switch {
	case st.followAt.passed(now):
		st.follow(now)
	case st.markAt.passed(now) && st.media.Session() != nil:
		st.markSequences(now)
	}
}

// changed applies any new call control orders, such as a transfer, from the Control field of the call's record.
func (st *steering) changed(now time.Time) {
	if st.orders == nil {
		st.orders = &ordersDone{}
	}
	st.follow(now)
}

// follow carries out the call control instructions (calls.Control) in the call's record. It is idempotent.
func (st *steering) follow(now time.Time) {
	st.record(now)
	if st.orders == nil && st.renumbers() {
		st.orders = &ordersDone{} // the relay numbers the packets itself, so the numbers must be committed
	}
	if st.orders == nil || st.phase != hunting && st.phase != talking {
		return // setup.startTalking calls follow again once the answer is committed
	}
	rec, ok := st.kit.cfg.Records.Call(st.id)
	if !ok || rec.Owner != st.kit.cfg.Node || len(st.orders.referring) > 0 { // a REFER gets its response first
		return
	}
	k, logTime := rec.Controlled(), st.kit.cfg.Records.LogTime()
	local := func(t core.Time) time.Time { return now.Add(t.Sub(logTime)) }
	if st.phase == hunting {
		if (st.announcer.spoke() || k.Vacant == calls.LegA) && st.media.Session() != nil {
			st.resumeSequences(&rec)
		}
		if k.Vacant == calls.LegA {
			st.bridgeEarly()
		}
		if k.PartnerLost != 0 {
			st.count(Canceled)
			st.teardown.failBy(now, core.ByCaller, core.EndCanceled, 487, 0)
		}
		return
	}
	if st.agentIsJoined(&rec) {
		st.listener.control.Adopt(rec, logTime)
		return
	}
	st.orders.voice, _ = saved.VoiceOf(&rec) // on error, nothing is played and SDP offers are rejected
	st.orders.menu.dialogue = k.Dialogue
	if st.vacancy = k.Vacant; st.awaitsMarks(now, &rec) {
		st.followAt.set(now.Add(markPoll))
		return
	}
	if st.notify(k.Referral); k.Dialogue != nil {
		st.announcer.watchTalkTime()
	}
	if st.followAgent(now, &rec); st.phase != talking {
		return
	}
	if k.Vacant != 0 {
		st.bridge(now, &rec)
	}
	end := &calls.EndCall{How: calls.EndDecision, Reason: core.EndNormal, By: core.ByServer}
	switch played := local(k.Playback.Ends(rec.Answered)); {
	case k.PartnerLost != 0:
		end.Detail = "the call that this call was connected to has ended, failed or been transferred"
		st.teardown.finish(now, end, local(k.PartnerLost))
	case k.Service == calls.ServiceVoicemail:
		st.takeMessage(now, &rec)
	case played.After(now):
		st.followAt.set(played)
		st.play(now, k.Playback, played)
	case k.Playback.HangUp:
		st.teardown.finish(now, end, now)
	case k.Dialogue != nil && k.Dialogue.Wait != menu.Talking && st.setup.answerInDoubt(now, &rec):
		st.followAt.set(now.Add(proofPoll)) // otherwise the menu could dial for a caller that has missed the 200
	case k.Dialogue != nil && k.Dialogue.Wait != menu.Talking:
		st.converse(now, local(k.Dialogue.Since))
	case k.Pending != core.CallID{} && k.Vacant != 0 && !st.agentTalks() && (k.Peer == k.Pending || k.Peer == core.CallID{}):
		st.play(now, calls.Playback{Sound: ringback, To: ^k.Vacant, Length: calls.LongestPlayback}, now.Add(calls.LongestPlayback))
	default:
		st.play(now, calls.Playback{}, now)
	}
	st.reportKey(now)
}

// bridge hangs up on the party that leaves the call, and connects the remaining party's media to the other call.
func (st *steering) bridge(now time.Time, rec *calls.Call) {
	k := rec.Control
	gone := &st.legs[partyWithout(k.Vacant).Other()]
	if !gone.Ended() { // a new owner sends the BYE again, since it cannot know whether it was sent
		st.offers.abort()
		gone.confirm()
		switch reason := verdict.ReasonHeader(core.EndTransferred); {
		case st.orders.left:
			gone.End()
		case st.orders.success != nil && st.orders.notified.By == k.Vacant:
			gone.DeferBye(reason)
		default:
			gone.sendBye(reason)
		}
		st.vacate(now, k.Vacant)
		if st.takeover.displaced == nil { // otherwise the re-INVITE that moves the party also ends the hold
			gone.other().want(leg.Resume, now)
		}
	}
	if l := gone.other(); l.remote().Opaque && l.offerAt.IsZero() {
		l.want(leg.Resume, now.Add(revertAfter)) // in case the new partner does not use T.38
	}
	if k.Settled != 0 && !st.orders.settled {
		st.orders.settled = true
		st.limitDuration(&rec.Candidates[rec.Candidate])
		st.setGrant(rec.Grant())
	}
	if session := st.media.Session(); session != nil {
		st.media.vacate(gone.side)
		st.media.Forget(gone.side)
		st.media.setTones()
		if k.Dialogue != nil && k.Dialogue.Wait == menu.Echoing {
			session.Bridge(idText(st.id))
		} else {
			session.Bridge(idText(k.Peer))
		}
	}
}

// vacate marks one leg of the call as having no party. No more SIP messages are sent or expected on that leg.
func (st *steering) vacate(now time.Time, vacant calls.Legs) {
	st.vacancy = vacant
	l := &st.legs[partyWithout(vacant).Other()]
	if !l.Ended() {
		l.End()
	}
	l.confirm()
	l.markMoved()
	st.presence.Note(now, l.side, presence.Released)
}

// ringback is the sound name for the ringback tone. No stored sound can have this name.
const ringback = "(ringback)"

// play plays sound p to its target parties until the given time. The cut-off warning and the call recording notice take
// precedence over it. A party with nothing else to hear may get music on hold. A sound that is already playing is not
// restarted.
func (st *steering) play(now time.Time, p calls.Playback, until time.Time) {
	if st.media.Session() == nil {
		return
	}
	for i := range st.legs {
		l := &st.legs[i]
		want, end := st.announcer.warning(now, l)
		if !end.After(now) {
			want, end = st.recordingNotice(now, l)
		}
		switch {
		case l.vacant(), st.orders.voice.Codec == "": // the media bypasses the relay or is a fax
			want = calls.Playback{}
		case end.After(now):
			if st.followAt.IsZero() || st.followAt.After(end) {
				st.followAt.set(end)
			}
		case p.To&l.bit() != 0:
			want, end = p, until
		default:
			want, end = calls.Playback{Sound: st.announcer.music(l), Length: announce.Endless}, now.Add(announce.Endless)
			if want != st.orders.playing[i] && !st.media.affordsMusic(l.side) {
				want = calls.Playback{}
			}
		}
		if want != st.orders.playing[i] {
			st.orders.playing[i] = want
			st.media.Session().Play(l.side, media.Playback{Sound: st.sound(want.Sound), Start: end.Add(-want.Length), End: end, Yields: want.Sound == ringback})
		}
	}
}

// sound returns the audio of a named sound or of a spoken phrase (see package prompt). It is empty if there is none.
func (st *steering) sound(phrase string) media.Sound {
	switch phrase {
	case "":
		return ""
	case ringback:
		return media.Ringback()
	case sounds.Tone:
		return media.Tone()
	}
	sound, err := prompt.Say(phrase, "", func(id string) media.Sound {
		uploaded, _ := st.kit.cfg.Records.Sound(id)
		return media.Sound(uploaded.Audio)
	})
	if err != nil {
		st.note(slog.LevelWarn, "cannot play a sound", "phrase", phrase, "err", err)
	}
	return sound
}

// partyWithout takes the leg that has no party connected, and returns the media side of the other leg.
func partyWithout(vacant calls.Legs) media.Side {
	if vacant == calls.LegA {
		return media.B
	}
	return media.A
}
