package call

import (
	"bytes"
	"cmp"
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/internal/negotiate"
	"tandem/node/call/internal/saved"
	"tandem/node/call/leg"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// mediaPath decides whether a call is relayed, gives package negotiate its terms, and handles the events of the relay.
// It has no deadlines: the relay reports silence as an event.
type mediaPath struct {
	*Call
	negotiate.Media
	relayed bool     // RTP goes through us
	rings   bool     // the call has ports but is not answered, so it is counted in Listener.ringing
	salt    [16]byte // random input for our SRTP keys
	claimed path     // the caller's addresses while they are unverified
}

// terms returns the facts on which the negotiation of media depends now.
func (mp *mediaPath) terms() (t negotiate.Terms) {
	t.Call, t.Names, t.Salt = mp.id, &mp.kit.names, mp.salt
	t.Relay, t.Group, t.Relayed = mp.listener.relay, mp.listener.group, mp.relayed
	t.WebRTC = mp.kit.allowsWebRTC()
	t.Hunting, t.Talking, t.FirstOffer = mp.phase == hunting, mp.phase == talking, mp.setup.offer
	t.Spoke, t.Menu = mp.announcer.spoke(), mp.steering.menuMode()
	t.MayRecord, t.Recording = mp.plan.MayRecord, mp.steering.captures()
	if o := mp.steering.orders; o != nil {
		t.Voice = o.voice.Offer
	}
	for i := range mp.legs {
		l, p := &mp.legs[i], &t.Parties[i]
		p.Leg, p.Profile, p.Vacant, p.Encrypts = &l.Leg, l.profile(), l.vacant(), l.encrypts()
		p.Peer, p.Source, p.Attempt, p.Browser = l.at, l.source, l.tried, t.WebRTC && l.expectsWebRTC()
	}
	if mp.Session() != nil {
		t.Timeout = mp.timeout()
		t.Parties[media.A].Local, t.Parties[media.B].Local = mp.legs[media.A].local(), mp.legs[media.B].local()
	}
	return t
}

// callerOffer returns the caller's first SDP offer.
func (mp *mediaPath) callerOffer() negotiate.SDP {
	return mp.legs[media.A].sdp(mp.setup.offer, mp.setup.invite.Source)
}

// canDecode reports whether the call's audio passes through the relay.
func (mp *mediaPath) canDecode() bool { return mp.relayed && mp.Session() != nil }

// affordsMusic reports whether the node has enough spare CPU to play music on hold to one party of the call.
func (mp *mediaPath) affordsMusic(to media.Side) bool {
	return mp.Session().Format(to).Codec.G711() || mp.Session().Transcodes() || mp.listener.relay.HasFreeCPU()
}

// open opens the relay session and gives it the caller's media address. On failure it ends the call and returns false.
// Once the caller has been sent our address, the media stays relayed, whatever the next gateway's setting is.
func (mp *mediaPath) open(now time.Time, candidate *calls.Candidate) bool {
	wanted := codecs.Relays(mp.plan.Media, candidate.Media) || mp.needsRelay()
	if mp.relayed && (mp.legs[media.A].Sent() != nil || wanted) {
		return mp.legs[media.A].Sent() != nil || mp.applyCallerOffer(now)
	}
	if mp.relayed = false; !wanted {
		return true
	}
	if mp.Session() != nil {
		mp.relayed = true
		return mp.applyCallerOffer(now)
	}
	if err := mp.openSession(now); err != nil {
		mp.withoutMedia(now, err)
		return false
	}
	mp.relayed = true
	mp.legs[media.A].source = codecs.SourceRule(mp.plan.Source)
	return mp.applyCallerOffer(now)
}

// needsRelay reports whether the call must be relayed: one side has no party, the parties are in different networks, the
// callee must not get the caller's SRTP key, a party is a browser, or both use H.323.
// An H.323 device may choose a new port whenever the other does, without end.
func (mp *mediaPath) needsRelay() bool {
	return mp.steering.vacancy != 0 || !mp.legs[media.A].sharesNetwork() || mp.hasBrowser() ||
		sdp.HasSRTP(mp.setup.offer) && mp.legs[media.A].encrypts() && !mp.legs[media.B].encrypts() ||
		mp.setup.invite.Source.Transport == sip.H323 && mp.legs[media.B].at.Transport == sip.H323
}

// applyCallerOffer tells the RTP relay where to send the caller's audio. It applies the settings of the gateway being tried.
func (mp *mediaPath) applyCallerOffer(now time.Time) bool {
	if mp.setup.late || mp.legs[media.A].vacant() {
		return true
	}
	if err := mp.Apply(mp.terms(), mp.callerOffer(), negotiate.AsOffer); err != nil {
		mp.note(slog.LevelInfo, "the SDP offer cannot be used", "err", err)
		mp.teardown.explain("%s", sipbody.Detail("caller", err))
		mp.teardown.abandon(now, core.EndMalformed, sipbody.Status(err), 0)
		return false
	}
	mp.withhold()
	return true
}

// timeout returns the RTP timeouts of the main stream.
func (mp *mediaPath) timeout() media.Timeout {
	timeout := mp.kit.cfg.Media
	if timeout == (media.Timeout{}) {
		params := mp.params()
		timeout = media.Timeout{Alarm: params.RTPAlarm, End: cmp.Or(params.RTPTimeout, params.SideTimeout)}
		if timeout.Alarm == 0 {
			timeout.Alarm = -1 // disable the silence alarm
		}
	}
	return timeout
}

func (mp *mediaPath) sessionConfig() media.SessionConfig {
	return media.SessionConfig{ID: idText(mp.id), Timeout: mp.timeout(), KernelLimit: mp.credit.Held().MuteAt, Notify: mp.listener.mediaNotify(mp.id)}
}

// close stops the relay. The session is kept so that its final statistics can be read.
func (mp *mediaPath) close() {
	mp.free()
	for s := range mp.Streams {
		s.Session.Close() //nolint:errcheck // closing twice or late changes nothing
	}
}

// carrySDP forwards the SDP of a response. That SDP is an offer if the request had no SDP, and an answer otherwise.
func (mp *mediaPath) carrySDP(offer bool, in negotiate.SDP) ([]byte, error) {
	as := negotiate.AsAnswer
	if offer && mp.setup.offersItself() {
		as = negotiate.AsEarlyAnswer
	} else if offer {
		as = negotiate.AsOffer
		mp.addSecondary(in.From, in.Body)
	}
	return mp.Forward(mp.terms(), in, as)
}

// forgetCallee discards the callee's media addresses and keys before the SDP of another callee is read.
func (mp *mediaPath) forgetCallee() {
	mp.legs[media.B].SetSecurity(sdp.Plain)
	mp.Forget(media.B)
}

// vacate leaves only the main stream of the side that still has a party.
func (mp *mediaPath) vacate(side media.Side) {
	mp.Session().Vacate(side)
	mp.Prune(mp.terms(), negotiate.AllSecondary)
}

// setTones passes a change of the gateways' profiles or of the menu on to the relay.
func (mp *mediaPath) setTones() {
	if mp.Session() != nil {
		mp.SetTones(mp.terms())
	}
}

// reportRefusals counts and logs the secondary streams that are not relayed.
func (mp *mediaPath) reportRefusals() {
	for _, r := range mp.Refusals() {
		if mp.count(StreamsRefused); r.Err != nil {
			mp.note(slog.LevelInfo, "stream is not relayed", "section", r.Section, "err", r.Err)
		}
	}
}

// record encodes the state of all streams. It returns nil if no stream is open.
func (mp *mediaPath) record() []byte {
	if mp.Session() == nil {
		return nil
	}
	states := make([]media.StreamState, 0, 1+saved.MaxSecondary)
	for s := range mp.Streams {
		states = append(states, media.StreamState{Section: s.Section, State: s.Session.State()})
	}
	return bytes.Clone(media.AppendStreams(make([]byte, 0, 512), states))
}

// restore reopens a call's media streams after a node failover. It fails only if the main stream cannot open.
func (mp *mediaPath) restore(states []media.StreamState, open func(media.SessionConfig, media.State) (*media.Session, error)) error {
	if err := mp.Restore(mp.sessionConfig(), states, open); err != nil {
		return err
	}
	for side := range mp.legs {
		mp.legs[side].source = states[0].Remote[side].Source
	}
	return nil
}

// interrupted reports whether the call must end because one side sends no RTP. The Interrupt settings of the call's two
// gateways decide this. By default, the call ends only if both sides are silent.
func (mp *mediaPath) interrupted(now time.Time, silent media.Side) bool {
	a, b := mp.legs[media.A].profile().Interrupt, mp.legs[media.B].profile().Interrupt
	return mp.watches(silent) || a != directory.InterruptNone && b != directory.InterruptNone && mp.lastRTP().Before(now.Add(-mp.rtpTimeout(silent)))
}

// watches reports whether a gateway of the call wants it to end when the given side alone sends no RTP.
func (mp *mediaPath) watches(silent media.Side) bool {
	for side := range mp.legs {
		switch mode, here := mp.legs[side].profile().Interrupt, media.Side(side) == silent; {
		case mode == directory.InterruptEither, mode == directory.InterruptHere && here, mode == directory.InterruptThere && !here:
			return true
		}
	}
	return false
}

// rtpTimeout returns the time after which missing RTP from a side can end the call, or 0 if it never does.
func (mp *mediaPath) rtpTimeout(silent media.Side) time.Duration {
	timeout := cmp.Or(mp.kit.cfg.Media.End, mp.params().RTPTimeout)
	if timeout == 0 && mp.watches(silent) {
		return mp.params().SideTimeout
	}
	return timeout
}

// lastRTP returns when RTP last arrived from either party, or the zero time if none has.
func (mp *mediaPath) lastRTP() (last time.Time) {
	if mp.Session() == nil {
		return last
	}
	for side, from := range mp.Session().Stats().From {
		if !mp.legs[side].vacant() {
			last = later(last, from.Last)
		}
	}
	return last
}

// event handles an event of the media session. EventSilent is only logged; EventTimeout can end the call.
func (mp *mediaPath) event(now time.Time, ev media.Event) {
	switch ev.Kind {
	case media.EventLearned:
		mp.learned(now, ev.Side)
	case media.EventUnknownSource:
		mp.legs[ev.Side].followMedia(now)
	case media.EventHandshake:
		mp.handshakeEnded(now, ev.Side)
	case media.EventKeysLost:
		mp.legs[ev.Side].renewKeys(now)
	case media.EventSilent:
		mp.note(slog.LevelWarn, "no rtp", "leg", ev.Side)
	case media.EventAnySource:
		mp.note(slog.LevelWarn, "rtp source accepted without validation", "leg", ev.Side)
	case media.EventDigit:
		mp.steering.pressed(now, ev.Side, ev.Digit, nil)
	case media.EventInfo:
		mp.legs[ev.Side].signalKey(ev.Digit)
	case media.EventRenumbered:
		if mp.phase == talking && mp.steering.orders == nil {
			mp.steering.follow(now)
		}
	case media.EventFailed:
		mp.teardown.decide(now, core.EndInternal)
	case media.EventFax:
		mp.switchToFax(now)
		mp.steering.tellBridged(faxHeard{})
	case media.EventTimeout:
		switch timeout := mp.rtpTimeout(ev.Side); {
		case timeout == 0:
		case mp.Session() != nil && !mp.presentFor(timeout):
			mp.Session().RestartTimeout()
		case mp.phase == talking && mp.interrupted(now, ev.Side):
			mp.count(MediaTimeouts)
			mp.teardown.decide(now, core.EndMediaTimeout)
		}
	}
}

// switchToFax asks both parties of a transcoded call to change to G.711, because the other codecs destroy fax signals.
// A party that prefers T.38 sends its own re-INVITE, which is forwarded.
func (mp *mediaPath) switchToFax(now time.Time) {
	if mp.phase == talking && mp.offers.pending == nil && mp.Session() != nil {
		mp.legs[media.A].want(leg.Fax, now)
		mp.legs[media.B].want(leg.Fax, now)
	}
}

// learned saves a call's media state when the relay learns an RTP source address or its SRTP counters advance. A node
// that takes over the call needs the address if it differs from the SDP, and must not reuse an SRTP index.
func (mp *mediaPath) learned(now time.Time, side media.Side) {
	mp.journal.mediaDirty = true
	for s := range mp.Streams {
		state := s.Session.State()
		source := state.Learned[side].RTP
		if state.Remote[side].Crypto.Suite != sdp.SuiteNone || source.IsValid() && source != s.RTP[side] {
			mp.journal.save(now)
			return
		}
	}
}

// retire gives up the media sessions of a call that moved to another node. They relay RTP until that node takes over.
func (mp *mediaPath) retire() {
	if mp.Session() != nil && mp.phase < over {
		mp.free()
		mp.Session().Retire()
		for s := range mp.Streams {
			mp.do(retire{s.Session})
		}
		mp.Media = negotiate.Media{}
	}
}
