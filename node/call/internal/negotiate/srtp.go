package negotiate

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
)

// The relay terminates SRTP, so each leg has its own keys. A party's own SDP decides whether its leg is encrypted, and
// nothing that happens on the other leg changes that. Keys pass from one party to the other only with direct media.

// usable removes the SRTP streams from an offer if answering them would send a key over unencrypted signalling.
func (p *Party) usable(body []byte) ([]byte, error) {
	if !sdp.HasSRTP(body) || p.Encrypts || sdp.IsWebRTC(body) {
		return body, nil
	}
	return sdp.WithoutSRTP(body)
}

// keysOf returns the two SRTP keys for one side of a call: the key in that side's SDP, and our own key. Our previous
// key for that side, if there is one, is reused unless the crypto suite has changed.
func (r *round) keysOf(s *stream, from media.Side, d sdp.Description, m sdp.Media) (media.Crypto, error) {
	p := &r.Parties[from]
	security, lines := d.Security(m)
	switch {
	case !r.Relayed:
		return media.Crypto{}, nil
	case s.remote[from].Browser != nil && r.Talking:
		return media.Crypto{}, fmt.Errorf("%s would end the party's WebRTC connection: %w", m.Proto, sdp.ErrNoAudio)
	case m.Fax():
		return media.Crypto{}, r.checkFax(from)
	case security != sdp.Mandatory && p.Profile.SRTP == directory.SRTPOn:
		return media.Crypto{}, fmt.Errorf("%s is not encrypted: %w", m.Proto, sdp.ErrNoAudio)
	case security == sdp.Plain, security == sdp.Opportunistic && !p.followsSRTP():
		return media.Crypto{}, nil
	case len(lines) == 0:
		return media.Crypto{}, fmt.Errorf("%s has no usable key: %w", m.Proto, sdp.ErrNoAudio)
	}
	current := s.remote[from].Crypto
	theirs := lines[max(0, slices.IndexFunc(lines, func(c sdp.CryptoLine) bool { return c.Suite == current.Suite }))]
	s.keyTag[from] = theirs.Tag
	keys := media.Crypto{Suite: theirs.Suite, Theirs: theirs.Key, MKI: theirs.MKI, Ours: current.Ours}
	if current.Suite != keys.Suite {
		keys.Ours = r.ourKey(s, from, m.Section, keys.Suite).Key
	}
	return keys, nil
}

// checkTLS fails if the party must use SRTP, but its signalling does not protect the keys.
func (p *Party) checkTLS() error {
	if p.Profile.SRTP == directory.SRTPOn && !p.Encrypts {
		return fmt.Errorf("SRTP is enabled for a gateway that does not use TLS: %w", sdp.ErrNoAudio)
	}
	return nil
}

// followsSRTP reports whether the leg is offered SRTP when the other party offers it.
func (p *Party) followsSRTP() bool { return p.Profile.SRTP == directory.SRTPPass && p.Encrypts }

// keying derives our SRTP key for one side. The inputs are the call, the route attempt (for the callee) and the port
// (for a secondary stream, so that no two streams share a key). The result is deterministic, because after a node
// failover the new owner must use the key that was already sent in an SDP.
func (r *round) keying(s *stream, to media.Side, suite sdp.Suite) sdp.Keying {
	use := append(r.Parties[to].Attempt[:], byte(suite))
	if r.Talking { // a stream that is encrypted again must not repeat its key stream
		use = binary.BigEndian.AppendUint64(use, r.Parties[to].Leg.Version())
	}
	if s != &r.stream {
		use = binary.BigEndian.AppendUint16(use, s.session.Local(to).Port())
	}
	return sdp.NewKeying(suite, r.Names.Secret(r.Salt, to, use))
}

// ourKey returns the a=crypto line for a suite from the latest SDP sent to a leg, or else a line with a new key.
func (r *round) ourKey(s *stream, to media.Side, section int, suite sdp.Suite) sdp.CryptoLine {
	sent, _ := r.parse(r.Parties[to].Leg.Sent()) // there may be no SDP yet
	for _, line := range sent.CryptoLines(section) {
		if line.Suite == suite {
			return line
		}
	}
	return sdp.CryptoLine{Tag: 1, Suite: suite, Key: r.keying(s, to, suite)}
}

// security returns the security of new streams to a leg, apart from what the leg inherits.
func (p *Party) security() sdp.Security {
	if p.Profile.SRTP == directory.SRTPOn {
		return sdp.Mandatory
	}
	return p.Leg.Security()
}

// checkFax fails if the leg uses SRTP, because T.38 has no encryption.
func (r *round) checkFax(side media.Side) error {
	if r.Parties[side].security() != sdp.Plain {
		return fmt.Errorf("T.38 would end the encryption of the %s: %w", [...]string{"caller", "callee"}[side], sdp.ErrNoAudio)
	}
	return nil
}

// inheritsSRTP reports whether a leg is offered the same security as the other party has offered. That ends with the
// first SDP from the leg's own party.
func (r *round) inheritsSRTP(side media.Side) bool {
	other := &r.Parties[side.Other()]
	return !r.remote[side].RTP.IsValid() && r.Parties[side].followsSRTP() && (other.Vacant || other.Profile.SRTP == directory.SRTPPass)
}

// protect sets the RTP profile and our keys in one stream of an SDP that is sent to a leg.
func (r *round) protect(s *stream, to media.Side, body []byte, m sdp.Media) ([]byte, error) {
	d, err := r.parse(body)
	if err != nil {
		return nil, err
	}
	p, remote := &r.Parties[to], &s.remote[to]
	security, keys := p.security(), []sdp.CryptoLine(nil)
	switch {
	case m.Fax():
		return body, r.checkFax(to)
	case remote.Crypto.Suite != sdp.SuiteNone:
		key := r.ourKey(s, to, m.Section, remote.Crypto.Suite)
		key.Tag, key.Key = cmp.Or(s.keyTag[to], key.Tag), remote.Crypto.Ours
		security, keys = cmp.Or(security, sdp.Mandatory), append(keys, key)
	case remote.RTP.IsValid():
		security = sdp.Plain
	case r.inheritsSRTP(to):
		security, keys = d.Security(m)
		for i := range keys {
			keys[i].Key = r.ourKey(s, to, m.Section, keys[i].Suite).Key
		}
	case security != sdp.Plain: // every peer supports the second suite (RFC 4568 section 6.2.1)
		keys = append(keys, r.ourKey(s, to, m.Section, cmp.Or(r.remote[to].Crypto.Suite, sdp.SuiteAES128SHA80)))
	}
	return d.WithCrypto(m.Section, security, keys...)
}
