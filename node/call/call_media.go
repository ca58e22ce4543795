package call

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// maxCodec is what a CDR holds of a codec's name.
const maxCodec = 64

// relays says whether the media of a call between two gateways passes through us.
// A side that must have us wins, then one that wants us, then one that
// does not; two sides that do not care have us.
func relays(a, b fsm.MediaMode) bool {
	has := func(m fsm.MediaMode) bool { return a == m || b == m }
	return has(fsm.MediaMustOn) || has(fsm.MediaOn) || !has(fsm.MediaOff)
}

// openMedia opens the relay session and points it at the caller. It returns
// false when it has ended the call. Once the caller has been told our address the
// media stays here, whatever the next gateway wants.
func (c *Call) openMedia(now time.Time, candidate *fsm.Candidate) bool {
	wanted := relays(c.plan.Media, candidate.Media) || c.needsRelay()
	if c.relayed && (c.legs[media.A].sent != nil || wanted) {
		return c.legs[media.A].sent != nil || c.pointCaller(now)
	}
	if c.relayed = false; !wanted {
		return true
	}
	if c.session != nil {
		c.relayed = true
		return c.pointCaller(now)
	}
	session, err := c.openSession(now)
	if err != nil {
		c.withoutMedia(now, err)
		return false
	}
	c.session, c.relayed = session, true
	c.legs[media.A].source = sourceRule(c.plan.Source)
	return c.pointCaller(now)
}

// pointCaller points the relay at the caller, as the gateway that is dialled wants
// his media treated.
func (c *Call) pointCaller(now time.Time) bool {
	if c.late {
		return true
	}
	c.openSecondary()
	a := &c.legs[media.A]
	if err := c.pointOffer(media.A, c.offer, c.invite.Source.Addr.Addr(), a.source); err != nil {
		c.note(slog.LevelInfo, "offer is unusable", "err", err)
		c.say("%s", offerWords("caller", err))
		c.count(Failed)
		c.fail(now, fsm.EndMalformed, sdpStatus(err), 0)
		return false
	}
	c.withhold()
	return true
}

func (c *Call) sessionConfig() media.SessionConfig {
	timeout := c.kit.cfg.Media
	if timeout == (media.Timeout{}) {
		params := c.params()
		timeout = media.Timeout{Alarm: params.RTPAlarm, End: params.RTPTimeout}
		if timeout.Alarm == 0 {
			timeout.Alarm = -1 // off
		}
	}
	return media.SessionConfig{ID: idText(c.id), Timeout: timeout, Notify: c.listener.mediaNotify(c.id)}
}

// closeMedia stops the relay. The session stays, for its last figures.
func (c *Call) closeMedia() {
	c.free()
	for s := range c.openStreams {
		s.session.Close() //nolint:errcheck // closing twice or late changes nothing
	}
}

// carry takes the answer that a leg sent: its media is pointed there, and what is
// returned is for the other leg, which has made the offer.
func (c *Call) carry(from media.Side, body []byte, signalling netip.Addr, rule media.Source) ([]byte, error) {
	received := sumOf(body)
	if offer := c.legs[from].sent; offer != nil {
		var err error
		if body, err = media.Match(offer, body); err != nil {
			return nil, err
		}
	}
	if err := c.point(from, body, signalling, rule); err != nil {
		return nil, err
	}
	c.legs[from].received = received
	return c.rewrite(from.Other(), body)
}

// carryOffer is carry for SDP that a leg was asked for: an offer, of which the other
// leg must not see what is not allowed.
func (c *Call) carryOffer(from media.Side, body []byte, signalling netip.Addr, rule media.Source) ([]byte, error) {
	c.addSecondary(from, body)
	if err := c.pointOffer(from, body, signalling, rule); err != nil {
		return nil, err
	}
	return c.reoffer(from.Other(), body)
}

// pointOffer is point for an offer.
func (c *Call) pointOffer(from media.Side, body []byte, signalling netip.Addr, rule media.Source) error {
	usable, err := c.usable(from, body)
	if err != nil {
		return err
	}
	if err := c.point(from, usable, signalling, rule); err != nil {
		return err
	}
	c.legs[from].received = sumOf(body)
	return nil
}

// point tells the relay where a leg's media is.
func (c *Call) point(from media.Side, body []byte, signalling netip.Addr, rule media.Source) error {
	d, audio, err := parseAudio(body)
	if err != nil {
		return err
	}
	c.rtp[from], c.codec = audio.RTP, audio.Codec[:min(len(audio.Codec), maxCodec)]
	l := &c.legs[from]
	l.received = sumOf(body)
	l.changed = true
	if c.session == nil {
		return nil
	}
	if l.behind.IsValid() {
		signalling = l.behind
	}
	c.chooseVoice(audio.Section)
	if err := c.pointStream(&c.stream, from, body, audio, signalling, rule); err != nil {
		return err
	}
	l.events = audio.Events
	c.setTones()
	c.closeSecondary(func(s *stream) bool {
		open := s.session != nil && s.section < len(d.Media) && d.Media[s.section].Relayable()
		return open && c.streamFailed(s, c.pointStream(s, from, body, d.Media[s.section], signalling, rule))
	})
	return nil
}

// offerTo is the caller's offer as a candidate gets it.
func (c *Call) offerTo(candidate *fsm.Candidate) ([]byte, error) {
	body, err := c.usable(media.A, c.offer)
	if err != nil {
		return nil, err
	}
	body, err = restrict(body, &c.plan.Profile, &candidate.Profile)
	if err != nil {
		return nil, err
	}
	return c.rewrite(media.B, body)
}

// reoffer is an offer of one leg as the other one gets it.
func (c *Call) reoffer(to media.Side, body []byte) ([]byte, error) {
	body, err := c.usable(to.Other(), body)
	if err != nil {
		return nil, err
	}
	body, err = restrict(body, c.profile(to.Other()), c.profile(to))
	if err != nil {
		return nil, err
	}
	return c.rewrite(to, body)
}

// restrict takes out of an offer what one of the two gateways must not use: codecs
// and fax.
func restrict(body []byte, from, to *fsm.Profile) ([]byte, error) {
	for _, p := range []*fsm.Profile{from, to} {
		if p.Codecs == "" && !p.NoFax {
			continue
		}
		codecs, err := fsm.ParseCodecs(p.Codecs)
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
func (c *Call) rewrite(to media.Side, body []byte) ([]byte, error) {
	l := &c.legs[to]
	if !c.relayed && media.HasSRTP(body) && !c.encrypts(to) {
		return nil, fmt.Errorf("a key would go unencrypted, past the relay: %w", media.ErrNoAudio)
	}
	if !c.relayed {
		l.sent, l.changed = body, true // the other side's own, version and all
		return body, nil
	}
	rw := media.Rewriting{
		Local: c.session.Local(to), SessionID: c.kit.names.session(c.id, to), Version: max(l.version, 1),
	}
	body, ports, err := c.localize(to, body)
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
func (c *Call) interrupted(now time.Time, silent media.Side) bool {
	a, b := c.profile(media.A).Interrupt, c.profile(media.B).Interrupt
	for side, mode := range [2]fsm.InterruptMode{a, b} {
		here := media.Side(side) == silent
		switch {
		case mode == fsm.InterruptEither, mode == fsm.InterruptHere && here, mode == fsm.InterruptThere && !here:
			return true
		}
	}
	limit := c.kit.cfg.Media.End
	if limit == 0 {
		limit = c.params().RTPTimeout
	}
	return a != fsm.InterruptNone && b != fsm.InterruptNone && c.silentSince(now.Add(-limit))
}

// sourceOf is the rule for whose RTP is believed behind a candidate's gateway.
func (c *Call) sourceOf(t *attempt) media.Source {
	rule := sourceRule(c.plan.Candidates[t.candidate].Source)
	c.legs[media.B].source = rule
	return rule
}

func sourceRule(p fsm.SourcePolicy) media.Source {
	switch p {
	case fsm.SourceStrict:
		return media.SourceStrict
	case fsm.SourceAny:
		return media.SourceAny
	}
	return media.SourceAuto
}

// dialogA makes the caller's dialog with our first 18x or 2xx.
func (c *Call) dialogA() {
	a := &c.legs[media.A]
	if a.dialog.CallID != "" {
		return
	}
	d, err := c.invite.Dialog(c.contactA())
	if err != nil {
		c.note(slog.LevelWarn, "invite makes no dialog", "err", err)
		return
	}
	d.NAT, d.Flow, d.LocalAddr = d.NAT || c.plan.NAT, isPhone(c.plan.Ingress), netip.AddrPortFrom(c.listener.ip, 0)
	c.aim(media.A, &d)
	a.dialog, a.device = d, c.deviceAt(media.A, c.callerFlow())
}

func (c *Call) contactA() string {
	return c.promised(c.listener.contact(c.plan.Profile.OurName, c.kit.names.contactA(c.id), c.invite.Source.Transport))
}

func (c *Call) addContact(res *sip.Response) {
	res.Headers.Add("Contact", "<"+c.contactA()+">")
}

// place completes a dialog with a gateway.
func (c *Call) place(d *sip.Dialog, candidate *fsm.Candidate) {
	d.Jump(uint32(min(c.epoch-1, maxJumps))) // a former owner may have sent a PRACK
	d.NAT, d.Flow, d.LocalAddr = candidate.NAT, candidate.Contact != "", netip.AddrPortFrom(c.listener.ip, 0)
	c.kit.aim(d, candidate.Gateway, false)
}

// isSDP reports whether a message carries a session description.
func isSDP(headers sip.Headers, body []byte) bool {
	kind, _, _ := strings.Cut(headers.Get("Content-Type"), ";")
	return len(body) > 0 && !encoded(headers) && strings.EqualFold(strings.TrimSpace(kind), sdpType)
}

// silentSince reports that a relayed call has had no RTP from either side since t.
func (c *Call) silentSince(t time.Time) bool {
	if c.session == nil {
		return true
	}
	stats := c.session.Stats()
	return stats.From[media.A].Last.Before(t) && stats.From[media.B].Last.Before(t)
}
