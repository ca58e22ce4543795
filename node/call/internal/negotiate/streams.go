package negotiate

import (
	"net/netip"
	"slices"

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

// Stream describes a stream that has a session.
type Stream struct {
	Section int
	Session *media.Session
	RTP     [2]netip.AddrPort // the address in each side's SDP
}

// Streams yields the streams that have a session, starting with the main stream.
func (m *Media) Streams(yield func(Stream) bool) {
	for s := range m.openStreams {
		if !yield(Stream{s.section, s.session, [2]netip.AddrPort{s.remote[media.A].RTP, s.remote[media.B].RTP}}) {
			return
		}
	}
}

func (m *Media) openStreams(yield func(*stream) bool) {
	if m.session == nil || !yield(&m.stream) {
		return
	}
	for _, s := range m.secondary {
		if s.session != nil && !yield(s) {
			return
		}
	}
}

// secondaryAt returns the secondary stream at the given SDP m= section, or nil if there is none.
func (m *Media) secondaryAt(section int) *stream {
	for _, s := range m.secondary {
		if s.section == section {
			return s
		}
	}
	return nil
}

// streamAt returns the stream that relays an SDP's m= section, or nil. The arguments are the indexes of that section
// and of the first enabled audio section. The main stream can move to another section, as in a switch to T.38.
func (m *Media) streamAt(section, audio int) *stream {
	if s := m.secondaryAt(section); s != nil {
		return s
	}
	if section == audio || section == m.section && m.secondaryAt(audio) != nil {
		return &m.stream
	}
	return nil
}

// Reserve reserves ports for the main stream, unless it has a session, and for the streams that an offer adds. It returns
// the sections and ports of the added streams. If no ports are free, [Status.Ports] stays zero.
func (m *Media) Reserve(t Terms, from media.Side, offer []byte) (added []media.StreamState) {
	if m.session == nil {
		ports, err := t.Relay.Reserve()
		if err != nil {
			return nil
		}
		m.ports = ports
	}
	if !sdp.SeveralStreams(offer) {
		return nil
	}
	offer, err := t.Parties[from].usable(offer)
	if err != nil {
		return nil // the offer is rejected later, when it is forwarded
	}
	d, audio, err := m.parseAudio(offer)
	if err != nil {
		return nil
	}
	for _, offered := range d.Media {
		if !offered.Relayable() || m.streamAt(offered.Section, audio.Section) != nil {
			continue
		}
		if len(m.secondary) < saved.MaxSecondary {
			if ports, err := t.Relay.ReserveSecondary(); err == nil {
				m.secondary = append(m.secondary, &stream{section: offered.Section, ports: ports})
				added = append(added, media.StreamState{Section: offered.Section, State: media.State{Port: ports}})
				continue
			}
		}
		m.refusals = append(m.refusals, Refusal{Section: offered.Section})
	}
	return added
}

// Open opens the streams that have no session yet. It fails only if the main stream cannot open. That stream then loses its
// reserved ports, and a second Open tries any free ports.
func (m *Media) Open(t Terms, cfg media.SessionConfig) (err error) {
	switch {
	case m.session != nil:
	case m.ports == [2]uint16{}:
		m.session, err = t.Relay.Open(cfg)
	default:
		m.session, err = t.Relay.OpenReserved(cfg, m.ports)
		m.ports = [2]uint16{}
	}
	if err != nil {
		return err
	}
	cfg.Timeout = noTimeout()
	m.closeSecondary(t.Relay, func(s *stream) bool {
		if s.session != nil {
			return false
		}
		var err error
		s.session, err = t.Relay.OpenReserved(cfg, s.ports)
		s.ports = [2]uint16{}
		return m.failed(s, err)
	})
	return nil
}

// noTimeout returns the RTP timeout of a secondary stream. Video and text may pause for any time.
func noTimeout() media.Timeout { return media.Timeout{Alarm: -1} }

// Restore replaces the streams with the given ones, of which the first is the main stream. The argument open is a method of
// the relay, such as Reopen. Restore fails only if the main stream cannot open.
func (m *Media) Restore(cfg media.SessionConfig, states []media.StreamState, open func(media.SessionConfig, media.State) (*media.Session, error)) error {
	voice := states[0]
	session, err := open(cfg, voice.State)
	if err != nil {
		return err
	}
	m.stream, m.secondary = stream{section: voice.Section, session: session, remote: [2]media.Remote{voice.Described(media.A), voice.Described(media.B)}}, nil
	cfg.Timeout = noTimeout()
	for _, state := range states[1:] {
		s := &stream{section: state.Section, remote: [2]media.Remote{state.Described(media.A), state.Described(media.B)}}
		if s.session, err = open(cfg, state.State); !m.failed(s, err) {
			m.secondary = append(m.secondary, s)
		}
	}
	return nil
}

// Refusal reports a secondary stream that is not relayed.
type Refusal struct {
	Section int
	Err     error // nil if the call or the node has no room for the stream
}

// Refusals returns the secondary streams that have failed since its last call. Such a failure is no error of the call.
func (m *Media) Refusals() []Refusal {
	refusals := m.refusals
	m.refusals = nil
	return refusals
}

// failed reports whether err is non-nil. If so, it notes that the secondary stream is not relayed.
func (m *Media) failed(s *stream, err error) bool {
	if err != nil {
		m.refusals = append(m.refusals, Refusal{s.section, err})
	}
	return err != nil
}

// Surplus selects the streams that [Media.Prune] gives up.
type Surplus uint8

// The kinds of surplus.
const (
	Unopened     Surplus = iota // all streams whose ports are only reserved
	Rejected                    // the secondary streams that the SDP sent to either side rejects
	AllSecondary                // all streams except the main stream
)

// Prune frees the ports of streams that are not needed any more.
func (m *Media) Prune(t Terms, which Surplus) {
	switch which {
	case Unopened:
		if m.ports != [2]uint16{} {
			t.Relay.Free(m.ports)
			m.ports = [2]uint16{}
		}
		m.closeSecondary(t.Relay, func(s *stream) bool { return s.session == nil })
	case Rejected:
		for _, p := range t.Parties {
			if d, err := m.parse(p.Leg.Sent()); err == nil {
				m.closeSecondary(t.Relay, func(s *stream) bool { return s.section >= len(d.Media) || !d.Media[s.section].Relayable() })
			}
		}
	case AllSecondary:
		m.closeSecondary(t.Relay, func(*stream) bool { return true })
	}
}

// closeSecondary removes the secondary streams for which drop returns true.
func (m *Media) closeSecondary(relay *media.Relay, drop func(*stream) bool) {
	m.secondary = slices.DeleteFunc(m.secondary, func(s *stream) bool {
		switch {
		case !drop(s):
			return false
		case s.session != nil:
			for side, before := range m.heard {
				if at := s.session.Heard(media.Side(side)); at.After(before) {
					m.heard[side] = at
				}
			}
			s.session.Close() //nolint:errcheck // nothing follows from it
		case s.ports != [2]uint16{}:
			relay.Free(s.ports)
		}
		return true
	})
}

// Forget discards the media addresses and keys of a party that has left, or whose place another callee takes.
func (m *Media) Forget(side media.Side) {
	for s := range m.openStreams {
		s.remote[side] = media.Remote{}
	}
}

// chooseVoice selects the SDP section that carries the voice. It is not the first if a peer has rejected that stream.
func (r *round) chooseVoice(section int) {
	if s := r.secondaryAt(section); s != nil && s.session != nil {
		r.stream, *s = *s, r.stream
		r.session.SetTimeout(r.Timeout)
		s.session.SetTimeout(noTimeout())
	}
	r.section = section
}

// setStreamRemote sets a stream's remote address and SRTP keys for one side, as given in that side's SDP.
func (r *round) setStreamRemote(s *stream, in SDP, d sdp.Description, m sdp.Media) (err error) {
	from, p := in.From, &r.Parties[in.From]
	remote := media.RemoteOf(m, in.Source)
	if remote.Source = p.Source; p.Local.IP != r.host() {
		remote.Local = p.Local.IP
	}
	if s == &r.stream {
		remote.Parameters = sdp.ParametersOf(in.Body, m.Section)
	}
	if m.DTLS() {
		err = r.asBrowser(&remote, in, d, m)
	} else {
		remote.Crypto, err = r.keysOf(s, from, d, m)
	}
	if err != nil {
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
