package call

import (
	"log/slog"
	"net/netip"
	"slices"

	"tandem/media"
)

// Each relayed m= section of a call is a stream with a media session of its own. The voice
// is the first audio stream that is open, or else the fax: digits, signs of life and the
// CDR's figures are taken from it, and the call fails without it. All others (video, text,
// more audio) are secondary: one that cannot be relayed is refused with port 0.

// maxSecondary bounds the secondary streams of a call.
const maxSecondary = 3

// stream is one relayed m= section.
type stream struct {
	section int
	session *media.Session
	ports   [2]uint16       // reserved for a session that is not open yet
	remote  [2]media.Remote // by side
	keyTag  [2]int          // of each side's a=crypto line
}

// secondaryAt returns the secondary stream of a section, or nil.
func (c *Call) secondaryAt(section int) *stream {
	for _, s := range c.secondary {
		if s.section == section {
			return s
		}
	}
	return nil
}

// streamAt returns the stream that relays a section of a description whose first open
// audio is in section audio, or nil. The voice keeps its ports when it moves to a new
// section, as it does when a call turns to T.38.
func (c *Call) streamAt(section, audio int) *stream {
	if s := c.secondaryAt(section); s != nil {
		return s
	}
	if section == audio || section == c.section && c.secondaryAt(audio) != nil {
		return &c.stream
	}
	return nil
}

// openStreams yields the streams that have a session, the voice first.
func (c *Call) openStreams(yield func(*stream) bool) {
	if c.session == nil || !yield(&c.stream) {
		return
	}
	for _, s := range c.secondary {
		if s.session != nil && !yield(s) {
			return
		}
	}
}

// parseAudio reads a description and finds the stream that carries the call.
func parseAudio(body []byte) (media.Description, media.Media, error) {
	d, err := media.Parse(body)
	if err != nil {
		return d, media.Media{}, err
	}
	audio, err := d.Audio()
	return d, audio, err
}

// reserveSecondary chooses ports for the streams of an offer that have none, and reports
// whether there were any.
func (c *Call) reserveSecondary(from media.Side, offer []byte) (added bool) {
	if !media.SeveralStreams(offer) {
		return false
	}
	offer, err := c.usable(from, offer)
	if err != nil {
		return false // whoever passes the offer on refuses it
	}
	d, audio, err := parseAudio(offer)
	if err != nil {
		return false
	}
	for _, m := range d.Media {
		if !m.Relayable() || c.streamAt(m.Section, audio.Section) != nil {
			continue
		}
		if len(c.secondary) < maxSecondary {
			if ports, err := c.listener.relay.ReserveSecondary(); err == nil {
				c.secondary, added = append(c.secondary, &stream{section: m.Section, ports: ports}), true
				continue
			}
		}
		c.count(StreamsRefused)
	}
	return added
}

// openSecondary opens the ports that secondary streams have reserved.
func (c *Call) openSecondary() {
	c.closeSecondary(func(s *stream) bool {
		if s.session != nil {
			return false
		}
		var err error
		s.session, err = c.listener.relay.OpenReserved(c.secondaryConfig(), s.ports)
		s.ports = [2]uint16{}
		return c.streamFailed(s, err)
	})
}

// addSecondary opens the streams that an offer adds to a call.
func (c *Call) addSecondary(from media.Side, offer []byte) {
	if c.relayed && c.reserveSecondary(from, offer) {
		c.openSecondary()
		// A former owner may have passed the same offer on with other ports.
		c.legs[from.Other()].version += uint64(c.epoch - firstEpoch)
	}
}

// secondaryConfig has no limit on silence: video and text may pause as long as they like.
func (c *Call) secondaryConfig() media.SessionConfig {
	cfg := c.sessionConfig()
	cfg.Timeout = media.Timeout{Alarm: -1}
	return cfg
}

// streamFailed counts and logs the error of a secondary stream, and reports whether there was one.
func (c *Call) streamFailed(s *stream, err error) bool {
	if err != nil {
		c.count(StreamsRefused)
		c.note(slog.LevelInfo, "stream is not relayed", "section", s.section, "err", err)
	}
	return err != nil
}

// closeSecondary removes the secondary streams for which drop returns true.
func (c *Call) closeSecondary(drop func(*stream) bool) {
	c.secondary = slices.DeleteFunc(c.secondary, func(s *stream) bool {
		switch {
		case !drop(s):
			return false
		case s.session != nil:
			s.session.Close() //nolint:errcheck // nothing follows from it
		case s.ports != [2]uint16{}:
			c.listener.relay.Free(s.ports)
		}
		return true
	})
}

// closeRefused frees the ports of secondary streams that either side has refused. While
// the call hunts they stay, since the next gateway may take them.
func (c *Call) closeRefused() {
	if len(c.secondary) == 0 || c.phase == hunting {
		return
	}
	for side := range c.legs {
		if d, err := media.Parse(c.legs[side].sent); err == nil {
			c.closeSecondary(func(s *stream) bool { return s.section >= len(d.Media) || !d.Media[s.section].Relayable() })
		}
	}
}

// chooseVoice makes the stream of a section the voice: a peer may refuse the first audio
// stream and take the second.
func (c *Call) chooseVoice(section int) {
	if s := c.secondaryAt(section); s != nil && s.session != nil {
		c.stream, *s = *s, c.stream
		c.session.SetTimeout(c.sessionConfig().Timeout)
		s.session.SetTimeout(c.secondaryConfig().Timeout)
	}
	c.section = section
}

// pointStream tells the session of a stream where one side has it.
func (c *Call) pointStream(s *stream, from media.Side, body []byte, m media.Media, signalling netip.Addr, rule media.Source) (err error) {
	remote := m.Remote(signalling)
	remote.Source = rule
	if remote.Crypto, err = c.keysOf(s, from, body, m); err != nil {
		return err
	}
	if err := s.session.SetRemote(from, remote); err != nil {
		return err
	}
	s.remote[from] = remote
	// One port for RTP and RTCP needs both sides' consent (RFC 5761 section 5.1.1).
	if other := &s.remote[from.Other()]; other.Mux && !remote.Mux {
		other.Mux = false
		return s.session.SetRemote(from.Other(), *other)
	}
	return nil
}

// forgetCallee drops what a callee has said about his media, before another one is heard.
func (c *Call) forgetCallee() {
	for s := range c.openStreams {
		s.remote[media.B] = media.Remote{}
	}
}

// localize gives each relayed stream of a description its encryption towards a leg, and
// returns our ports for media.Rewriting.
func (c *Call) localize(to media.Side, body []byte) (_ []byte, ports []uint16, err error) {
	rekey, err := c.rekeys(to, body)
	if err != nil || !rekey && len(c.secondary) == 0 {
		return body, nil, err
	}
	d, audio, err := parseAudio(body)
	if err != nil {
		return nil, nil, err
	}
	ports = make([]uint16, len(d.Media))
	for i, m := range d.Media {
		s := c.streamAt(i, audio.Section)
		// Where we choose the profile, the voice in a second profile would be the same offer twice.
		twin := rekey && i != audio.Section && m.Type == audio.Type && m.RTP == audio.RTP
		if s == nil || s.session == nil || !m.Relayable() || twin {
			continue
		}
		ports[i] = s.session.Local(to).Port()
		if rekey && !m.Fax() {
			if body, err = media.WithCrypto(body, i, c.keyLines(s, to, i)...); err != nil {
				return nil, nil, err
			}
		}
	}
	return body, ports, nil
}

// mediaRecord encodes the state of all streams; it is nil while none is open.
func (c *Call) mediaRecord() []byte {
	if c.session == nil {
		return nil
	}
	states := make([]media.StreamState, 0, 1+maxSecondary)
	for s := range c.openStreams {
		states = append(states, media.StreamState{Section: s.section, State: s.session.State()})
	}
	return media.AppendStreams(nil, states)
}

// restoreStreams opens the streams of a former owner, the first of which is the voice.
// Only the voice's failure is an error.
func (c *Call) restoreStreams(states []media.StreamState, open func(media.SessionConfig, media.State) (*media.Session, error)) error {
	voice := states[0]
	session, err := open(c.sessionConfig(), voice.State)
	if err != nil {
		return err
	}
	c.stream = stream{section: voice.Section, session: session, remote: voice.Remote}
	for side := range c.legs {
		c.legs[side].source = voice.Remote[side].Source
	}
	for _, state := range states[1:] {
		s := &stream{section: state.Section, remote: state.Remote}
		if s.session, err = open(c.secondaryConfig(), state.State); !c.streamFailed(s, err) {
			c.secondary = append(c.secondary, s)
		}
	}
	return nil
}
