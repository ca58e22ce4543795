package siprec

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/sip"
)

// suite is the SRTP suite that every peer supports (RFC 4568 section 6.2.1).
const suite = sdp.SuiteAES128SHA80

// streams holds the two RTP streams to a recorder. Side A of the media session carries the caller's audio, and side B the
// callee's.
type streams struct {
	path    Path
	session *media.Session
	secure  bool
	keys    [2]sdp.CryptoLine
	outputs [2]*media.Output // nil for a stream that the recorder has rejected
	remotes [2]media.Remote
	codecs  [2]codec.ID // None until the recorder has chosen
	id      int64
	version int64
	sent    []byte // the media sections of our latest SDP
}

func (s *streams) open(p Path, secure bool) error {
	ports, err := p.Relay.ReserveSecondary() // a copy must not take the ports that new calls need
	if err != nil {
		return err
	}
	*s = streams{path: p, secure: secure, id: time.Now().UnixMicro()}
	for i := range s.keys {
		var secret [64]byte
		rand.Read(secret[:])
		s.keys[i] = sdp.CryptoLine{Tag: 1, Suite: suite, Key: sdp.NewKeying(suite, secret)}
	}
	s.session, err = p.Relay.OpenReserved(media.SessionConfig{ID: "recorder", Timeout: media.Timeout{Alarm: -1}}, ports)
	return err
}

func (s *streams) close() { _ = s.session.Close() } // the ports are freed in any case

// describe returns our SDP: two labelled streams that only send (RFC 7866 section 7.1).
func (s *streams) describe() []byte {
	var sections []byte
	for i, side := range [...]media.Side{media.A, media.B} {
		port, proto, formats, direction := s.session.Local(side).Port(), "RTP/AVP", []codec.ID{codec.PCMA, codec.PCMU}, sdp.SendOnly
		if s.secure {
			proto = "RTP/SAVP"
		}
		if s.sent != nil && s.outputs[i] == nil {
			port = 0
		} else if s.sent != nil {
			formats = s.codecs[i : i+1]
		}
		if d := s.remotes[i].Direction; d == sdp.Inactive || d == sdp.SendOnly {
			direction = sdp.Inactive
		}
		sections = fmt.Appendf(sections, "m=audio %d %s", port, proto)
		for _, id := range formats {
			sections = fmt.Appendf(sections, " %d", id.Payload())
		}
		for _, id := range formats {
			sections = fmt.Appendf(sections, "\r\na=rtpmap:%d %s/%d", id.Payload(), id, id.Clock())
		}
		if s.secure {
			sections = fmt.Appendf(sections, "\r\n%s", s.keys[i])
		}
		sections = fmt.Appendf(sections, "\r\na=ptime:20\r\na=%s\r\na=label:%d\r\n", direction, i+1)
	}
	if !slices.Equal(sections, s.sent) {
		s.sent, s.version = sections, s.version+1
	}
	address := "IN IP4 " + s.path.Own.String()
	if s.path.Own.Is6() {
		address = "IN IP6 " + s.path.Own.String()
	}
	return fmt.Appendf(nil, "v=0\r\no=- %d %d %s\r\ns=-\r\nc=%s\r\nt=0 0\r\n%s", s.id, s.version, address, address, sections)
}

// apply reads an SDP of the recorder. It changes nothing if the SDP is unusable.
func (s *streams) apply(body []byte, from sip.Peer) error {
	d, err := sdp.Parse(sdpPart(body))
	if err != nil {
		return fmt.Errorf("its SDP cannot be used: %w", err)
	}
	if len(d.Media) != len(s.outputs) {
		return fmt.Errorf("its SDP has %d streams instead of 2", len(d.Media))
	}
	var remotes [2]media.Remote
	var codecs [2]codec.ID
	keys := s.keys
	for i, m := range d.Media {
		if m.RTP.Port() == 0 {
			continue
		}
		remotes[i] = media.RemoteOf(m, from.Addr.Addr())
		if at := slices.IndexFunc(m.Known[:], func(f sdp.Format) bool { return f.Codec.G711() }); at >= 0 {
			codecs[i] = m.Known[at].Codec
		}
		security, lines := d.Security(m)
		key := slices.IndexFunc(lines, func(l sdp.CryptoLine) bool { return l.Suite == suite })
		switch err := s.path.Relay.Check(m.RTP); {
		case err != nil:
			return err
		case codecs[i] == codec.None:
			return errors.New("its SDP has neither PCMA nor PCMU")
		case s.secure && (security != sdp.Mandatory || key < 0):
			return errors.New("its SDP does not accept SRTP")
		case s.secure:
			keys[i].Tag = lines[key].Tag
			remotes[i].Crypto = media.Crypto{Suite: suite, Theirs: lines[key].Key, MKI: lines[key].MKI, Ours: keys[i].Key}
		}
	}
	if codecs == [2]codec.ID{} {
		return errors.New("it has rejected both streams")
	}
	s.keys = keys
	return s.direct(remotes, codecs)
}

// direct sends the streams to new addresses, or in new codecs.
func (s *streams) direct(remotes [2]media.Remote, codecs [2]codec.ID) error {
	for i, remote := range remotes {
		if codecs[i] == codec.None {
			continue
		}
		if err := s.session.SetRemote(media.Side(i), remote); err != nil {
			return err
		}
	}
	s.session.Agree(codecs)
	for i, id := range codecs {
		if id == codec.None {
			s.outputs[i] = nil
		} else if id != s.codecs[i] {
			s.outputs[i] = s.session.Output(media.Side(i))
		}
	}
	s.remotes, s.codecs = remotes, codecs
	return nil
}

// send sends one piece of a party's audio.
func (s *streams) send(channel int, _ time.Duration, pcm []int16) {
	if out := s.outputs[channel]; out != nil {
		out.Send(pcm)
	}
}
