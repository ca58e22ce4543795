package call

import (
	"log/slog"
	"net/netip"
	"slices"

	"tandem/media"
)

// Each relayed m= section of a call is a stream with a media session of its own. The voice is
// the first audio stream that is open, or else the fax: digits, signs of life and the CDR's
// statistics are taken from it, and the call fails without it. All others (video, text, more
// audio) are secondary: one that cannot be relayed is refused with port 0.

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
func (mp *mediaPath) secondaryAt(section int) *stream {
	for _, s := range mp.secondary {
		if s.section == section {
			return s
		}
	}
	return nil
}

// streamAt returns the stream that relays a section of a description whose first open
// audio is in section audio, or nil. The voice keeps its ports when it moves to a new
// section, as it does when a call turns to T.38.
func (mp *mediaPath) streamAt(section, audio int) *stream {
	if s := mp.secondaryAt(section); s != nil {
		return s
	}
	if section == audio || section == mp.section && mp.secondaryAt(audio) != nil {
		return &mp.stream
	}
	return nil
}

// openStreams yields the streams that have a session, the voice first.
func (mp *mediaPath) openStreams(yield func(*stream) bool) {
	if mp.session == nil || !yield(&mp.stream) {
		return
	}
	for _, s := range mp.secondary {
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
func (mp *mediaPath) reserveSecondary(from media.Side, offer []byte) (added bool) {
	if !media.SeveralStreams(offer) {
		return false
	}
	offer, err := mp.usable(from, offer)
	if err != nil {
		return false // whoever passes the offer on refuses it
	}
	d, audio, err := parseAudio(offer)
	if err != nil {
		return false
	}
	for _, m := range d.Media {
		if !m.Relayable() || mp.streamAt(m.Section, audio.Section) != nil {
			continue
		}
		if len(mp.secondary) < maxSecondary {
			if ports, err := mp.listener.relay.ReserveSecondary(); err == nil {
				mp.secondary, added = append(mp.secondary, &stream{section: m.Section, ports: ports}), true
				continue
			}
		}
		mp.count(StreamsRefused)
	}
	return added
}

// openSecondary opens the ports that secondary streams have reserved.
func (mp *mediaPath) openSecondary() {
	mp.closeSecondary(func(s *stream) bool {
		if s.session != nil {
			return false
		}
		var err error
		s.session, err = mp.listener.relay.OpenReserved(mp.secondaryConfig(), s.ports)
		s.ports = [2]uint16{}
		return mp.streamFailed(s, err)
	})
}

// addSecondary opens the streams that an offer adds to a call.
func (mp *mediaPath) addSecondary(from media.Side, offer []byte) {
	if mp.relayed && mp.reserveSecondary(from, offer) {
		mp.openSecondary()
		// A former owner may have passed the same offer on with other ports.
		mp.legs[from.Other()].version += uint64(mp.epoch - firstEpoch)
	}
}

// secondaryConfig has no limit on silence: video and text may pause as long as they like.
func (mp *mediaPath) secondaryConfig() media.SessionConfig {
	cfg := mp.sessionConfig()
	cfg.Timeout = media.Timeout{Alarm: -1}
	return cfg
}

// streamFailed counts and logs the error of a secondary stream, and reports whether there was one.
func (mp *mediaPath) streamFailed(s *stream, err error) bool {
	if err != nil {
		mp.count(StreamsRefused)
		mp.note(slog.LevelInfo, "stream is not relayed", "section", s.section, "err", err)
	}
	return err != nil
}

// closeSecondary removes the secondary streams for which drop returns true.
func (mp *mediaPath) closeSecondary(drop func(*stream) bool) {
	mp.secondary = slices.DeleteFunc(mp.secondary, func(s *stream) bool {
		switch {
		case !drop(s):
			return false
		case s.session != nil:
			s.session.Close() //nolint:errcheck // nothing follows from it
		case s.ports != [2]uint16{}:
			mp.listener.relay.Free(s.ports)
		}
		return true
	})
}

// closeRefused frees the ports of secondary streams that either side has refused. While
// the call hunts they stay, since the next gateway may take them.
func (mp *mediaPath) closeRefused() {
	if len(mp.secondary) == 0 || mp.phase == hunting {
		return
	}
	for side := range mp.legs {
		if d, err := media.Parse(mp.legs[side].sent); err == nil {
			mp.closeSecondary(func(s *stream) bool { return s.section >= len(d.Media) || !d.Media[s.section].Relayable() })
		}
	}
}

// chooseVoice makes the stream of a section the voice: a peer may refuse the first audio
// stream and take the second.
func (mp *mediaPath) chooseVoice(section int) {
	if s := mp.secondaryAt(section); s != nil && s.session != nil {
		mp.stream, *s = *s, mp.stream
		mp.session.SetTimeout(mp.sessionConfig().Timeout)
		s.session.SetTimeout(mp.secondaryConfig().Timeout)
	}
	mp.section = section
}

// pointStream tells the session of a stream where one side has it.
func (mp *mediaPath) pointStream(s *stream, from media.Side, body []byte, m media.Media, signalling netip.Addr, rule media.Source) (err error) {
	remote := m.Remote(signalling)
	remote.Source = rule
	if remote.Crypto, err = mp.keysOf(s, from, body, m); err != nil {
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

// forgetCallee drops what a callee has said about its media, before another one is heard.
func (mp *mediaPath) forgetCallee() {
	for s := range mp.openStreams {
		s.remote[media.B] = media.Remote{}
	}
}

// localize gives each relayed stream of a description its encryption towards a leg, and
// returns our ports for media.Rewriting.
func (mp *mediaPath) localize(to media.Side, body []byte) (_ []byte, ports []uint16, err error) {
	rekey, err := mp.rekeys(to, body)
	if err != nil || !rekey && len(mp.secondary) == 0 {
		return body, nil, err
	}
	d, audio, err := parseAudio(body)
	if err != nil {
		return nil, nil, err
	}
	ports = make([]uint16, len(d.Media))
	for i, m := range d.Media {
		s := mp.streamAt(i, audio.Section)
		// Where we choose the profile, the voice in a second profile would be the same offer twice.
		twin := rekey && i != audio.Section && m.Type == audio.Type && m.RTP == audio.RTP
		if s == nil || s.session == nil || !m.Relayable() || twin {
			continue
		}
		ports[i] = s.session.Local(to).Port()
		if rekey && !m.Fax() {
			if body, err = media.WithCrypto(body, i, mp.keyLines(s, to, i)...); err != nil {
				return nil, nil, err
			}
		}
	}
	return body, ports, nil
}

// record encodes the state of all streams; it is nil while none is open.
func (mp *mediaPath) record() []byte {
	if mp.session == nil {
		return nil
	}
	states := make([]media.StreamState, 0, 1+maxSecondary)
	for s := range mp.openStreams {
		states = append(states, media.StreamState{Section: s.section, State: s.session.State()})
	}
	return media.AppendStreams(nil, states)
}

// restoreStreams opens the streams of a former owner, the first of which is the voice.
// Only the voice's failure is an error.
func (mp *mediaPath) restoreStreams(states []media.StreamState, open func(media.SessionConfig, media.State) (*media.Session, error)) error {
	voice := states[0]
	session, err := open(mp.sessionConfig(), voice.State)
	if err != nil {
		return err
	}
	mp.stream = stream{section: voice.Section, session: session, remote: voice.Remote}
	for side := range mp.legs {
		mp.legs[side].source = voice.Remote[side].Source
	}
	for _, state := range states[1:] {
		s := &stream{section: state.Section, remote: state.Remote}
		if s.session, err = open(mp.secondaryConfig(), state.State); !mp.streamFailed(s, err) {
			mp.secondary = append(mp.secondary, s)
		}
	}
	return nil
}
