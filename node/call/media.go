package call

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
)

// maxCodec is what a CDR holds of a codec's name.
const maxCodec = 64

// mediaPath owns the relayed streams of a call, and rewrites the SDP between its legs.
// It has no deadlines: the relay reports silence as an event.
type mediaPath struct {
	*Call
	stream              // the voice
	secondary []*stream // video, text and further audio
	relayed   bool      // RTP goes through us
	rings     bool      // counted among the calls that have ports and no answer
	codec     string
	rtp       [2]netip.AddrPort // signalled media addresses, for the CDR
	salt      [16]byte          // of our SRTP keys
	claimed   path              // of a caller who has not proven it
}

// relays says whether the media of a call between two gateways passes through us.
// A side that must have us wins, then one that wants us, then one that
// does not; two sides that do not care have us.
func relays(a, b directory.MediaMode) bool {
	has := func(m directory.MediaMode) bool { return a == m || b == m }
	return has(directory.MediaMustOn) || has(directory.MediaOn) || !has(directory.MediaOff)
}

// open opens the relay session and points it at the caller. It returns false when it has ended
// the call. Once the caller has been sent our address the media stays here, whatever the next
// gateway wants.
func (mp *mediaPath) open(now time.Time, candidate *calls.Candidate) bool {
	wanted := relays(mp.plan.Media, candidate.Media) || mp.needsRelay()
	if mp.relayed && (mp.legs[media.A].sent != nil || wanted) {
		return mp.legs[media.A].sent != nil || mp.pointCaller(now)
	}
	if mp.relayed = false; !wanted {
		return true
	}
	if mp.session != nil {
		mp.relayed = true
		return mp.pointCaller(now)
	}
	session, err := mp.openSession(now)
	if err != nil {
		mp.withoutMedia(now, err)
		return false
	}
	mp.session, mp.relayed = session, true
	mp.legs[media.A].source = sourceRule(mp.plan.Source)
	return mp.pointCaller(now)
}

// pointCaller points the relay at the caller, as the gateway that is dialled wants the media
// treated.
func (mp *mediaPath) pointCaller(now time.Time) bool {
	if mp.setup.late || mp.legs[media.A].vacant() {
		return true
	}
	mp.openSecondary()
	a := &mp.legs[media.A]
	if err := mp.pointOffer(media.A, mp.setup.offer, mp.setup.invite.Source.Addr.Addr(), a.source); err != nil {
		mp.note(slog.LevelInfo, "offer is unusable", "err", err)
		mp.teardown.explain("%s", sdpDetail("caller", err))
		mp.teardown.abandon(now, core.EndMalformed, sdpStatus(err), 0)
		return false
	}
	mp.withhold()
	return true
}

func (mp *mediaPath) sessionConfig() media.SessionConfig {
	timeout := mp.kit.cfg.Media
	if timeout == (media.Timeout{}) {
		params := mp.params()
		timeout = media.Timeout{Alarm: params.RTPAlarm, End: params.RTPTimeout}
		if timeout.Alarm == 0 {
			timeout.Alarm = -1 // off
		}
	}
	return media.SessionConfig{ID: idText(mp.id), Timeout: timeout, Notify: mp.listener.mediaNotify(mp.id)}
}

// close stops the relay. The session stays, for its last statistics.
func (mp *mediaPath) close() {
	mp.free()
	for s := range mp.openStreams {
		s.session.Close() //nolint:errcheck // closing twice or late changes nothing
	}
}

// carrySDP passes on the SDP of a response: an offer if the request had none, else the answer.
func (mp *mediaPath) carrySDP(offer bool, from media.Side, body []byte, signalling netip.Addr, rule media.Source) ([]byte, error) {
	if offer {
		return mp.carryOffer(from, body, signalling, rule)
	}
	return mp.carry(from, body, signalling, rule)
}

// carry takes the answer that a leg sent: its media is pointed there, and what is
// returned is for the other leg, which has made the offer.
func (mp *mediaPath) carry(from media.Side, body []byte, signalling netip.Addr, rule media.Source) ([]byte, error) {
	received := sumOf(body)
	if offer := mp.legs[from].sent; offer != nil {
		var err error
		if body, err = media.Match(offer, body); err != nil {
			return nil, err
		}
	}
	if err := mp.point(from, body, signalling, rule); err != nil {
		return nil, err
	}
	mp.legs[from].received = received
	return mp.rewrite(from.Other(), body)
}

// carryOffer is carry for SDP that a leg was asked for: an offer, of which the other
// leg must not see what is not allowed.
func (mp *mediaPath) carryOffer(from media.Side, body []byte, signalling netip.Addr, rule media.Source) ([]byte, error) {
	mp.addSecondary(from, body)
	if err := mp.pointOffer(from, body, signalling, rule); err != nil {
		return nil, err
	}
	return mp.reoffer(from.Other(), body)
}

// pointOffer is point for an offer.
func (mp *mediaPath) pointOffer(from media.Side, body []byte, signalling netip.Addr, rule media.Source) error {
	usable, err := mp.usable(from, body)
	if err != nil {
		return err
	}
	if err := mp.point(from, usable, signalling, rule); err != nil {
		return err
	}
	mp.legs[from].received = sumOf(body)
	return nil
}

// point tells the relay where a leg's media is.
func (mp *mediaPath) point(from media.Side, body []byte, signalling netip.Addr, rule media.Source) error {
	d, audio, err := parseAudio(body)
	if err != nil {
		return err
	}
	mp.rtp[from], mp.codec = audio.RTP, audio.Codec[:min(len(audio.Codec), maxCodec)]
	l := &mp.legs[from]
	l.received = sumOf(body)
	l.changed = true
	if mp.session == nil {
		return nil
	}
	if l.behind.IsValid() {
		signalling = l.behind
	}
	mp.chooseVoice(audio.Section)
	if err := mp.pointStream(&mp.stream, from, body, audio, signalling, rule); err != nil {
		return err
	}
	l.events = audio.Events
	mp.setTones()
	mp.closeSecondary(func(s *stream) bool {
		open := s.session != nil && s.section < len(d.Media) && d.Media[s.section].Relayable()
		return open && mp.streamFailed(s, mp.pointStream(s, from, body, d.Media[s.section], signalling, rule))
	})
	return nil
}

// offerTo is the caller's offer as a candidate gets it.
func (mp *mediaPath) offerTo(candidate *calls.Candidate) ([]byte, error) {
	body, err := mp.usable(media.A, mp.setup.offer)
	if err != nil {
		return nil, err
	}
	body, err = restrict(body, &mp.plan.Profile, &candidate.Profile)
	if err != nil {
		return nil, err
	}
	return mp.rewrite(media.B, body)
}

// reoffer is an offer of one leg as the other one gets it.
func (mp *mediaPath) reoffer(to media.Side, body []byte) ([]byte, error) {
	body, err := mp.usable(to.Other(), body)
	if err != nil {
		return nil, err
	}
	body, err = restrict(body, mp.legs[to.Other()].profile(), mp.legs[to].profile())
	if err != nil {
		return nil, err
	}
	return mp.rewrite(to, body)
}

// restrict takes out of an offer what one of the two gateways must not use: codecs
// and fax.
func restrict(body []byte, from, to *directory.Profile) ([]byte, error) {
	for _, p := range []*directory.Profile{from, to} {
		if p.Codecs == "" && !p.NoFax {
			continue
		}
		codecs, err := directory.ParseCodecs(p.Codecs)
		if err != nil {
			return nil, err // it was checked when it was set
		}
		if body, err = media.Restrict(body, media.Restriction{Codecs: codecs, NoFax: p.NoFax}); err != nil {
			return nil, err
		}
	}
	return body, nil
}

// rewrite makes the SDP that goes to a leg. Its o= version grows with each
// change (RFC 3264 section 8).
func (mp *mediaPath) rewrite(to media.Side, body []byte) ([]byte, error) {
	l := &mp.legs[to]
	if !mp.relayed && media.HasSRTP(body) && !l.encrypts() {
		return nil, fmt.Errorf("a key would go unencrypted, past the relay: %w", media.ErrNoAudio)
	}
	if !mp.relayed {
		l.sent, l.changed = body, true // the other side's own, version and all
		return body, nil
	}
	rw := media.Rewriting{
		Local: mp.session.Local(to), SessionID: mp.kit.names.session(mp.id, to), Version: max(l.version, 1),
	}
	body, ports, err := mp.localize(to, body)
	if err != nil {
		return nil, err
	}
	rw.Ports = ports
	out, err := media.Rewrite(body, rw)
	if err != nil {
		return nil, err
	}
	if l.sent != nil && !bytes.Equal(out, l.sent) {
		rw.Version++
		if out, err = media.Rewrite(body, rw); err != nil {
			return nil, err
		}
	}
	l.version, l.sent, l.changed = rw.Version, out, true
	return out, nil
}

// interrupted reports that the silence of a side ends the call, by the wish of one
// of its gateways. Where neither has one, both sides have to be silent.
func (mp *mediaPath) interrupted(now time.Time, silent media.Side) bool {
	a, b := mp.legs[media.A].profile().Interrupt, mp.legs[media.B].profile().Interrupt
	for side, mode := range [2]directory.InterruptMode{a, b} {
		here := media.Side(side) == silent
		switch {
		case mode == directory.InterruptEither, mode == directory.InterruptHere && here, mode == directory.InterruptThere && !here:
			return true
		}
	}
	limit := mp.kit.cfg.Media.End
	if limit == 0 {
		limit = mp.params().RTPTimeout
	}
	return a != directory.InterruptNone && b != directory.InterruptNone && mp.silentSince(now.Add(-limit))
}

// sourceOf is the rule for whose RTP is believed behind a candidate's gateway.
func (mp *mediaPath) sourceOf(t *attempt) media.Source {
	rule := sourceRule(mp.plan.Candidates[t.candidate].Source)
	mp.legs[media.B].source = rule
	return rule
}

func sourceRule(p directory.SourcePolicy) media.Source {
	switch p {
	case directory.SourceStrict:
		return media.SourceStrict
	case directory.SourceAny:
		return media.SourceAny
	}
	return media.SourceAuto
}

// isSDP reports whether a message carries a session description.
func isSDP(headers sip.Headers, body []byte) bool {
	kind, _, _ := strings.Cut(headers.Get("Content-Type"), ";")
	return len(body) > 0 && !encoded(headers) && strings.EqualFold(strings.TrimSpace(kind), sdpType)
}

// silentSince reports that a relayed call has had no RTP from either side since t.
func (mp *mediaPath) silentSince(t time.Time) bool {
	if mp.session == nil {
		return true
	}
	stats := mp.session.Stats()
	silent := func(side media.Side) bool { return mp.legs[side].vacant() || stats.From[side].Last.Before(t) }
	return silent(media.A) && silent(media.B)
}

// checkOffer returns the voice of an offer, if it has one that we may send to.
func (mp *mediaPath) checkOffer(from media.Side, body []byte) (audio media.Media, err error) {
	if body, err = mp.usable(from, body); err != nil {
		return audio, err
	}
	if _, audio, err = parseAudio(body); err != nil {
		return audio, err
	}
	return audio, mp.listener.relay.Check(audio.RTP)
}

// event reacts to the media session. Silence alone is only reported: the
// relay raises EventTimeout where the policy says that it ends the call.
func (mp *mediaPath) event(now time.Time, ev media.Event) {
	switch ev.Kind {
	case media.EventLearned:
		mp.learned(now, ev.Side)
	case media.EventSilent:
		mp.note(slog.LevelWarn, "no rtp", "leg", ev.Side)
	case media.EventAnySource:
		mp.note(slog.LevelWarn, "rtp source believed without proof", "leg", ev.Side)
	case media.EventDigit:
		mp.pressed(ev.Side, ev.Digit)
	case media.EventTimeout:
		if mp.phase == talking && mp.interrupted(now, ev.Side) {
			mp.count(MediaTimeouts)
			mp.teardown.decide(now, core.EndMediaTimeout)
		}
	}
}

// learned runs when the relay has locked a side's source, or the counters of its SRTP have
// moved on. A new owner needs a source where the SDP does not say it, and counters always: an
// index used twice gives the key away.
func (mp *mediaPath) learned(now time.Time, side media.Side) {
	mp.legs[side].changed = true
	for s := range mp.openStreams {
		state := s.session.State()
		source := state.Learned[side].RTP
		if state.Remote[side].Crypto.Suite != media.SuiteNone || source.IsValid() && source != s.remote[side].RTP {
			mp.journal.save(now)
			return
		}
	}
}

// retire leaves the open sessions to the shard, which relays until the new owner does.
func (mp *mediaPath) retire() {
	if mp.session != nil && mp.phase < over {
		mp.free()
		mp.session.Play(media.A, media.Playback{}) // the new owner goes on with it
		mp.session.Play(media.B, media.Playback{})
		for s := range mp.openStreams {
			mp.do(retire{s.session})
		}
		mp.session, mp.secondary = nil, nil
	}
}
