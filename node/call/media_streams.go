package call

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/internal/saved"
)

// Each relayed m= section of a call is a stream with its own media session. The main stream, or "voice", is the first
// enabled audio stream, or else the fax stream. DTMF, the RTP timeout and the CDR's statistics use the main stream, and
// the call fails without it. All other streams (video, text, more audio) are secondary. A secondary stream that cannot
// be relayed is rejected with port 0.

// stream is one relayed m= section.
type stream struct {
	section int
	session *media.Session
	ports   [2]uint16       // reserved for a session that is not open yet
	remote  [2]media.Remote // indexed by side
	keyTag  [2]int          // tag of each side's a=crypto line
}

// secondaryAt returns the additional stream, such as video, at the given SDP m= section, or nil if there is none.
func (mp *mediaPath) secondaryAt(section int) *stream {
	for _, s := range mp.secondary {
		if s.section == section {
			return s
		}
	}
	return nil
}

// streamAt returns the stream that relays an SDP's m= section, or nil. The arguments are the indexes of that section
// and of the first enabled audio section. The main stream can move to another section, as in a switch to T.38.
func (mp *mediaPath) streamAt(section, audio int) *stream {
	if s := mp.secondaryAt(section); s != nil {
		return s
	}
	if section == audio || section == mp.section && mp.secondaryAt(audio) != nil {
		return &mp.stream
	}
	return nil
}

// openStreams yields the streams that have a session, starting with the main audio stream.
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

// parseAudio parses an SDP and finds its main audio or fax stream.
func parseAudio(body []byte) (sdp.Description, sdp.Media, error) {
	d, err := sdp.Parse(body)
	if err != nil {
		return d, sdp.Media{}, err
	}
	audio, err := d.Audio()
	return d, audio, err
}

// reserveSecondary reserves ports for the new secondary streams of an offer, and reports whether it added any.
func (mp *mediaPath) reserveSecondary(from media.Side, offer []byte) (added bool) {
	if !sdp.SeveralStreams(offer) {
		return false
	}
	offer, err := mp.usable(from, offer)
	if err != nil {
		return false // the offer is rejected later, when it is forwarded
	}
	d, audio, err := parseAudio(offer)
	if err != nil {
		return false
	}
	for _, m := range d.Media {
		if !m.Relayable() || mp.streamAt(m.Section, audio.Section) != nil {
			continue
		}
		if len(mp.secondary) < saved.MaxSecondary {
			if ports, err := mp.listener.relay.ReserveSecondary(); err == nil {
				mp.secondary, added = append(mp.secondary, &stream{section: m.Section, ports: ports}), true
				continue
			}
		}
		mp.count(StreamsRefused)
	}
	return added
}

// openSecondary opens the reserved ports of the call's additional media streams, such as video.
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
		// Raise the SDP version by one per node failover: a failed node may have used this version with other ports.
		to := &mp.legs[from.Other()]
		to.UseVersion(to.Version() + uint64(mp.epoch-firstEpoch))
	}
}

// secondaryConfig returns a session config without RTP timeout, because video and text may pause for any time.
func (mp *mediaPath) secondaryConfig() media.SessionConfig {
	cfg := mp.sessionConfig()
	cfg.Timeout = media.Timeout{Alarm: -1}
	return cfg
}

// streamFailed reports whether err is non-nil. If so, it counts and logs that the secondary stream is not relayed.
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
			mp.legs[media.A].noteMedia(s)
			mp.legs[media.B].noteMedia(s)
			s.session.Close() //nolint:errcheck // nothing follows from it
		case s.ports != [2]uint16{}:
			mp.listener.relay.Free(s.ports)
		}
		return true
	})
}

// closeRefused frees the ports of secondary streams that either side has rejected. During route failover the ports are
// kept, since the next gateway may accept the streams.
func (mp *mediaPath) closeRefused() {
	if len(mp.secondary) == 0 || mp.phase == hunting {
		return
	}
	for side := range mp.legs {
		if d, err := sdp.Parse(mp.legs[side].Sent()); err == nil {
			mp.closeSecondary(func(s *stream) bool { return s.section >= len(d.Media) || !d.Media[s.section].Relayable() })
		}
	}
}

// chooseVoice selects the SDP section that carries the voice. It is not the first if a peer has rejected that stream.
func (mp *mediaPath) chooseVoice(section int) {
	if s := mp.secondaryAt(section); s != nil && s.session != nil {
		mp.stream, *s = *s, mp.stream
		mp.session.SetTimeout(mp.sessionConfig().Timeout)
		s.session.SetTimeout(mp.secondaryConfig().Timeout)
	}
	mp.section = section
}

// setStreamRemote sets a stream's remote address and SRTP keys for one side, as given in that side's SDP.
func (mp *mediaPath) setStreamRemote(s *stream, from media.Side, body []byte, m sdp.Media, signalling netip.Addr) (err error) {
	remote := media.RemoteOf(m, signalling)
	remote.Source, remote.Local = mp.legs[from].source, mp.legs[from].otherLocal()
	if s == &mp.stream {
		remote.Parameters = sdp.ParametersOf(body, m.Section)
	}
	if remote.Crypto, err = mp.keysOf(s, from, body, m); err != nil {
		return err
	}
	if err := s.session.SetRemote(from, remote); err != nil {
		return err
	}
	s.remote[from] = remote
	// Multiplexing RTP and RTCP on one port needs the consent of both sides (RFC 5761 section 5.1.1).
	if other := &s.remote[from.Other()]; other.Mux && !remote.Mux {
		other.Mux = false
		return s.session.SetRemote(from.Other(), *other)
	}
	return nil
}

// forgetCallee discards the callee's media addresses and keys before the SDP of another callee is read.
func (mp *mediaPath) forgetCallee() {
	mp.legs[media.B].SetSecurity(sdp.Plain)
	for s := range mp.openStreams {
		s.remote[media.B] = media.Remote{}
	}
}

// localize sets the SRTP keys and RTP profile in an SDP that we send to a leg. It also returns our RTP ports.
func (mp *mediaPath) localize(to media.Side, body []byte) (_ []byte, ports []uint16, err error) {
	l := &mp.legs[to]
	if l.profile().SRTP == directory.SRTPOn && !l.encrypts() {
		return nil, nil, fmt.Errorf("SRTP is enabled for a gateway that does not use TLS: %w", sdp.ErrNoAudio)
	}
	rekey := l.security() != sdp.Plain || mp.remote[to].Crypto.Suite != sdp.SuiteNone || sdp.HasSRTP(body)
	if !rekey && len(mp.secondary) == 0 {
		return body, nil, nil
	}
	d, audio, err := parseAudio(body)
	if err != nil {
		return nil, nil, err
	}
	ports = make([]uint16, len(d.Media))
	for i, m := range d.Media {
		s := mp.streamAt(i, audio.Section)
		// Skip a stream that differs from the main stream only in its RTP profile. We overwrite the profile, so the two
		// streams would be identical.
		duplicate := rekey && i != audio.Section && m.Type == audio.Type && m.RTP == audio.RTP && !l.inheritsSRTP()
		if s == nil || s.session == nil || !m.Relayable() || duplicate {
			continue
		}
		if rekey {
			protected, err := mp.protect(s, to, body, m)
			if err != nil && i == audio.Section {
				return nil, nil, err
			} else if err != nil {
				continue
			}
			body = protected
		}
		ports[i] = s.session.Local(to).Port()
	}
	return body, ports, nil
}

// record encodes the state of all streams. It returns nil if no stream is open.
func (mp *mediaPath) record() []byte {
	if mp.session == nil {
		return nil
	}
	states := make([]media.StreamState, 0, 1+saved.MaxSecondary)
	for s := range mp.openStreams {
		states = append(states, media.StreamState{Section: s.section, State: s.session.State()})
	}
	return media.AppendStreams(nil, states)
}

// restoreStreams reopens a call's media streams after a node failover. It fails only if the main stream cannot open.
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
