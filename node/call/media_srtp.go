package call

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/sip"
)

// The relay terminates SRTP, so each leg has its own keys. A party's own SDP decides whether its leg is encrypted, and
// nothing that happens on the other leg changes that. Keys pass from one party to the other only with direct media.

// needsRelay reports whether the call must be relayed: one side has no party, the parties are in different networks, the
// callee must not get the caller's SRTP key, or both use H.323.
// An H.323 device may choose a new port whenever the other does, without end.
func (mp *mediaPath) needsRelay() bool {
	return mp.steering.vacancy != 0 || !mp.legs[media.A].sharesNetwork() ||
		sdp.HasSRTP(mp.setup.offer) && mp.legs[media.A].encrypts() && !mp.legs[media.B].encrypts() ||
		mp.setup.invite.Source.Transport == sip.H323 && mp.legs[media.B].at.Transport == sip.H323
}

// usable removes the SRTP streams from an offer if answering them would send a key over unencrypted signalling.
func (mp *mediaPath) usable(from media.Side, body []byte) ([]byte, error) {
	if !sdp.HasSRTP(body) || mp.legs[from].encrypts() {
		return body, nil
	}
	return sdp.WithoutSRTP(body)
}

// keysOf returns the two SRTP keys for one side of a call: the key in that side's SDP, and our own key. Our previous
// key for that side, if there is one, is reused unless the crypto suite has changed.
func (mp *mediaPath) keysOf(s *stream, from media.Side, body []byte, m sdp.Media) (media.Crypto, error) {
	l := &mp.legs[from]
	security, lines := sdp.SecurityOf(body, m)
	switch {
	case !mp.relayed:
		return media.Crypto{}, nil
	case m.Fax():
		return media.Crypto{}, l.checkFax()
	case security != sdp.Mandatory && l.profile().SRTP == directory.SRTPOn:
		return media.Crypto{}, fmt.Errorf("%s is not encrypted: %w", m.Proto, sdp.ErrNoAudio)
	case security == sdp.Plain, security == sdp.Opportunistic && !l.followsSRTP():
		return media.Crypto{}, nil
	case len(lines) == 0:
		return media.Crypto{}, fmt.Errorf("%s has no usable key: %w", m.Proto, sdp.ErrNoAudio)
	}
	current := s.remote[from].Crypto
	theirs := lines[max(0, slices.IndexFunc(lines, func(c sdp.CryptoLine) bool { return c.Suite == current.Suite }))]
	s.keyTag[from] = theirs.Tag
	keys := media.Crypto{Suite: theirs.Suite, Theirs: theirs.Key, MKI: theirs.MKI, Ours: current.Ours}
	if current.Suite != keys.Suite {
		keys.Ours = mp.ourKey(s, from, m.Section, keys.Suite).Key
	}
	return keys, nil
}

// followsSRTP reports whether the leg is offered SRTP when the other party offers it.
func (l *party) followsSRTP() bool { return l.profile().SRTP == directory.SRTPPass && l.encrypts() }

// keying derives our SRTP key for one side. The inputs are the call, the route attempt (for the callee) and the port
// (for a secondary stream, so that no two streams share a key). The result is deterministic, because after a node
// failover the new owner must use the key that was already sent in an SDP.
func (mp *mediaPath) keying(s *stream, to media.Side, suite sdp.Suite) sdp.Keying {
	use := append(mp.legs[to].tried[:], byte(suite))
	if mp.phase == talking { // a stream that is encrypted again must not repeat its key stream
		use = binary.BigEndian.AppendUint64(use, mp.legs[to].Version())
	}
	if s != &mp.stream {
		use = binary.BigEndian.AppendUint16(use, s.session.Local(to).Port())
	}
	return sdp.NewKeying(suite, mp.kit.names.Secret(mp.salt, to, use))
}

// ourKey returns the a=crypto line for a suite from the latest SDP sent to a leg, or else a line with a new key.
func (mp *mediaPath) ourKey(s *stream, to media.Side, section int, suite sdp.Suite) sdp.CryptoLine {
	sent, _ := sdp.CryptoLines(mp.legs[to].Sent(), section) // there may be no SDP yet
	for _, line := range sent {
		if line.Suite == suite {
			return line
		}
	}
	return sdp.CryptoLine{Tag: 1, Suite: suite, Key: mp.keying(s, to, suite)}
}

// security returns the security of new streams to a leg, apart from what the leg inherits.
func (l *party) security() sdp.Security {
	if l.profile().SRTP == directory.SRTPOn {
		return sdp.Mandatory
	}
	return l.Security()
}

// checkFax fails if the leg uses SRTP, because T.38 has no encryption.
func (l *party) checkFax() error {
	if l.security() != sdp.Plain {
		return fmt.Errorf("T.38 would end the encryption of the %s: %w", partyName(l.side), sdp.ErrNoAudio)
	}
	return nil
}

// inheritsSRTP reports whether a leg is offered the same security as the other party has offered. That ends with the
// first SDP from the leg's own party.
func (l *party) inheritsSRTP() bool {
	other := l.other()
	return !l.media.remote[l.side].RTP.IsValid() && l.followsSRTP() && (other.vacant() || other.profile().SRTP == directory.SRTPPass)
}

// protect sets the RTP profile and our keys in one stream of an SDP that is sent to a leg.
func (mp *mediaPath) protect(s *stream, to media.Side, body []byte, m sdp.Media) ([]byte, error) {
	l, remote := &mp.legs[to], &s.remote[to]
	security, keys := l.security(), []sdp.CryptoLine(nil)
	switch {
	case m.Fax():
		return body, l.checkFax()
	case remote.Crypto.Suite != sdp.SuiteNone:
		key := mp.ourKey(s, to, m.Section, remote.Crypto.Suite)
		key.Tag, key.Key = cmp.Or(s.keyTag[to], key.Tag), remote.Crypto.Ours
		security, keys = cmp.Or(security, sdp.Mandatory), append(keys, key)
	case remote.RTP.IsValid():
		security = sdp.Plain
	case l.inheritsSRTP():
		security, keys = sdp.SecurityOf(body, m)
		for i := range keys {
			keys[i].Key = mp.ourKey(s, to, m.Section, keys[i].Suite).Key
		}
	case security != sdp.Plain: // every peer supports the second suite (RFC 4568 section 6.2.1)
		keys = append(keys, mp.ourKey(s, to, m.Section, cmp.Or(mp.remote[to].Crypto.Suite, sdp.SuiteAES128SHA80)))
	}
	return sdp.WithCrypto(body, m.Section, security, keys...)
}
