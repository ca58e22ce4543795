package call

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"

	"tandem/fsm/directory"
	"tandem/media"
)

// endsSRTP reports that encryption ends at the relay, because one of the two gateways has it
// its own way or must not be sent a key. Otherwise keys pass from side to side in the SDP.
func (mp *mediaPath) endsSRTP() bool {
	return mp.relayed && (mp.legs[media.A].profile().SRTP != directory.SRTPPass || mp.legs[media.B].profile().SRTP != directory.SRTPPass ||
		!mp.legs[media.A].encrypts() || !mp.legs[media.B].encrypts() || mp.steering.vacancy != 0)
}

// needsRelay reports a caller under SRTP whose key the callee must not be sent: the two can
// only talk through us.
func (mp *mediaPath) needsRelay() bool {
	return media.HasSRTP(mp.setup.offer) && mp.legs[media.A].encrypts() && !mp.legs[media.B].encrypts()
}

// usable is an offer without the streams that could only be answered with a key in the clear.
func (mp *mediaPath) usable(from media.Side, body []byte) ([]byte, error) {
	if !media.HasSRTP(body) || mp.legs[from].encrypts() {
		return body, nil
	}
	return media.WithoutSRTP(body)
}

// keysOf takes a side's keys out of its SDP. Ours to it are kept while the suite
// stays: those that the relay has, or those that it was sent.
func (mp *mediaPath) keysOf(s *stream, from media.Side, body []byte, m media.Media) (media.Crypto, error) {
	if !mp.endsSRTP() || m.Fax() {
		return media.Crypto{}, nil
	}
	if !strings.HasPrefix(strings.ToUpper(m.Proto), "RTP/SAVP") {
		if mp.legs[from].profile().SRTP == directory.SRTPOn {
			return media.Crypto{}, fmt.Errorf("%s is not encrypted: %w", m.Proto, media.ErrNoAudio)
		}
		return media.Crypto{}, nil
	}
	lines, err := media.CryptoLines(body, m.Section)
	if err != nil {
		return media.Crypto{}, err
	}
	if len(lines) == 0 {
		return media.Crypto{}, fmt.Errorf("%s without a key of use: %w", m.Proto, media.ErrNoAudio)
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

// keying is our key towards a side. It follows from the call and, on the callee's side,
// from the attempt: the failover target of a call has to encrypt as the SDP says that is out already.
// A secondary stream adds its port, so that no two streams share a key.
func (mp *mediaPath) keying(s *stream, to media.Side, suite media.Suite) media.Keying {
	use := mp.legs[to].tried[:]
	if s != &mp.stream {
		use = binary.BigEndian.AppendUint16(use, s.session.Local(to).Port())
	}
	return media.NewKeying(suite, mp.kit.names.secret(mp.salt, to, use))
}

// sentKey is the key in the newest SDP that a leg was sent; the zero line: none.
func sentKey(l *leg, section int) media.CryptoLine {
	lines, err := media.CryptoLines(l.sent, section)
	if err != nil || len(lines) == 0 {
		return media.CryptoLine{}
	}
	return lines[0]
}

// rekeys reports that a description must get profiles and keys of ours before it goes to a leg.
func (mp *mediaPath) rekeys(to media.Side, body []byte) (bool, error) {
	if mp.legs[to].profile().SRTP == directory.SRTPOn && !mp.legs[to].encrypts() {
		return false, fmt.Errorf("srtp is on for a gateway without tls: %w", media.ErrNoAudio)
	}
	return mp.endsSRTP() && (mp.wantsSRTP(to) || media.HasSRTP(body)), nil
}

// wantsSRTP reports that a leg is offered new streams encrypted: its gateway demands it, or its voice is.
func (mp *mediaPath) wantsSRTP(to media.Side) bool {
	return mp.legs[to].profile().SRTP == directory.SRTPOn || mp.remote[to].Crypto.Suite != media.SuiteNone
}

// keyLines returns the a=crypto line of a stream towards a leg, or none for plain RTP: as
// the leg has the stream, or as it wants it while nothing has come from there.
func (mp *mediaPath) keyLines(s *stream, to media.Side, section int) []media.CryptoLine {
	const suite = media.SuiteAES128SHA80 // the one that everybody has (RFC 4568 section 6.2.1)
	key := sentKey(&mp.legs[to], section)
	switch remote := &s.remote[to]; {
	case remote.Crypto.Suite != media.SuiteNone:
		key = media.CryptoLine{Tag: cmp.Or(s.keyTag[to], key.Tag), Suite: remote.Crypto.Suite, Key: remote.Crypto.Ours}
	case remote.RTP.IsValid() || !mp.wantsSRTP(to):
		return nil
	case key.Suite == media.SuiteNone:
		key = media.CryptoLine{Tag: 1, Suite: suite, Key: mp.keying(s, to, suite)}
	}
	return []media.CryptoLine{key}
}
