package call

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/sip"
)

// endsSRTP reports whether the relay terminates SRTP instead of passing the keys end to end in the SDP. It does so if a
// gateway has its own SRTP setting, if a gateway must not be sent a key, or if the call may be recorded.
func (mp *mediaPath) endsSRTP() bool {
	return mp.relayed && (mp.legs[media.A].profile().SRTP != directory.SRTPPass || mp.legs[media.B].profile().SRTP != directory.SRTPPass ||
		!mp.legs[media.A].encrypts() || !mp.legs[media.B].encrypts() || mp.steering.vacancy != 0 || mp.plan.MayRecord)
}

// needsRelay reports whether the call must be relayed: the parties have different IP versions, the callee must not get
// the caller's SRTP key, or both use H.323. An H.323 device may choose a new port whenever the other does, without end.
func (mp *mediaPath) needsRelay() bool {
	return mp.legs[media.B].at.Addr.Addr().Is4() != mp.listener.ip.Is4() ||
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
	if !mp.endsSRTP() || m.Fax() {
		return media.Crypto{}, nil
	}
	if !strings.HasPrefix(strings.ToUpper(m.Proto), "RTP/SAVP") {
		if mp.legs[from].profile().SRTP == directory.SRTPOn {
			return media.Crypto{}, fmt.Errorf("%s is not encrypted: %w", m.Proto, sdp.ErrNoAudio)
		}
		return media.Crypto{}, nil
	}
	lines, err := sdp.CryptoLines(body, m.Section)
	if err != nil {
		return media.Crypto{}, err
	}
	if len(lines) == 0 {
		return media.Crypto{}, fmt.Errorf("%s has no usable key: %w", m.Proto, sdp.ErrNoAudio)
	}
	keys := media.Crypto{Suite: lines[0].Suite, Theirs: lines[0].Key}
	s.keyTag[from] = lines[0].Tag
	if sent := sentKey(&mp.legs[from], m.Section); s.remote[from].Crypto.Suite == keys.Suite {
		keys.Ours = s.remote[from].Crypto.Ours
	} else if sent.Suite == keys.Suite {
		keys.Ours = sent.Key
	} else {
		keys.Ours = mp.keying(s, from, keys.Suite)
	}
	return keys, nil
}

// keying derives our SRTP key for one side. The inputs are the call, the route attempt (for the callee) and the port
// (for a secondary stream, so that no two streams share a key). The result is deterministic, because after a node
// failover the new owner must use the key that was already sent in an SDP.
func (mp *mediaPath) keying(s *stream, to media.Side, suite sdp.Suite) sdp.Keying {
	use := mp.legs[to].tried[:]
	if s != &mp.stream {
		use = binary.BigEndian.AppendUint16(use, s.session.Local(to).Port())
	}
	return sdp.NewKeying(suite, mp.kit.names.Secret(mp.salt, to, use))
}

// sentKey returns the a=crypto line in the latest SDP sent to a leg, or the zero value if there is none.
func sentKey(l *party, section int) sdp.CryptoLine {
	lines, err := sdp.CryptoLines(l.Sent(), section)
	if err != nil || len(lines) == 0 {
		return sdp.CryptoLine{}
	}
	return lines[0]
}

// rekeys reports whether we must rewrite the RTP profiles and SRTP keys in an SDP before we send it to a leg.
func (mp *mediaPath) rekeys(to media.Side, body []byte) (bool, error) {
	if mp.legs[to].profile().SRTP == directory.SRTPOn && !mp.legs[to].encrypts() {
		return false, fmt.Errorf("SRTP is enabled for a gateway that does not use TLS: %w", sdp.ErrNoAudio)
	}
	return mp.endsSRTP() && (mp.wantsSRTP(to) || sdp.HasSRTP(body)), nil
}

// wantsSRTP reports whether new streams to a leg use SRTP, because its gateway demands SRTP or its main stream uses it.
func (mp *mediaPath) wantsSRTP(to media.Side) bool {
	return mp.legs[to].profile().SRTP == directory.SRTPOn || mp.remote[to].Crypto.Suite != sdp.SuiteNone
}

// keyLines returns the a=crypto line for a stream sent to a leg, or nil for plain RTP. The leg's own SDP for the stream
// decides whether SRTP is used. If the leg has sent no SDP yet, wantsSRTP decides.
func (mp *mediaPath) keyLines(s *stream, to media.Side, section int) []sdp.CryptoLine {
	const suite = sdp.SuiteAES128SHA80 // the suite that every peer supports (RFC 4568 section 6.2.1)
	key := sentKey(&mp.legs[to], section)
	switch remote := &s.remote[to]; {
	case remote.Crypto.Suite != sdp.SuiteNone:
		key = sdp.CryptoLine{Tag: cmp.Or(s.keyTag[to], key.Tag), Suite: remote.Crypto.Suite, Key: remote.Crypto.Ours}
	case remote.RTP.IsValid() || !mp.wantsSRTP(to):
		return nil
	case key.Suite == sdp.SuiteNone:
		key = sdp.CryptoLine{Tag: 1, Suite: suite, Key: mp.keying(s, to, suite)}
	}
	return []sdp.CryptoLine{key}
}
