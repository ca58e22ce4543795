package call

import (
	"fmt"
	"strings"

	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// encrypts reports that what a side is told cannot be read on the way: only then may it
// be told a key (RFC 4568 section 9).
func (c *Call) encrypts(to media.Side) bool {
	at := c.legs[media.B].at
	if to == media.A {
		at = c.invite.Source
		if d := &c.legs[media.A].dialog; d.CallID != "" {
			at = sip.Peer{Transport: d.Transport, Addr: d.Peer}
		}
	}
	if encrypted := c.kit.cfg.Encrypted; encrypted != nil {
		return encrypted(at)
	}
	return at.Transport == sip.TLS || at.Transport == sip.WSS
}

// endsSRTP reports that encryption ends at the relay, because one of the two
// gateways has it its own way or must not be told a key. Otherwise keys pass from side to
// side in the SDP.
func (c *Call) endsSRTP() bool {
	return c.relayed && (c.profile(media.A).SRTP != fsm.SRTPPass || c.profile(media.B).SRTP != fsm.SRTPPass ||
		!c.encrypts(media.A) || !c.encrypts(media.B))
}

// needsRelay reports a caller under SRTP whose key the callee must not be told: the two
// can only talk through us.
func (c *Call) needsRelay() bool {
	return media.HasSRTP(c.offer) && c.encrypts(media.A) && !c.encrypts(media.B)
}

// usable is an offer without the streams that could only be answered with a key in the clear.
func (c *Call) usable(from media.Side, body []byte) ([]byte, error) {
	if !media.HasSRTP(body) || c.encrypts(from) {
		return body, nil
	}
	return media.WithoutSRTP(body)
}

// keysOf takes a side's keys out of its SDP. Ours to it are kept while the suite
// stays: those that the relay has, or those that it was sent.
func (c *Call) keysOf(from media.Side, body []byte, m media.Media) (media.Crypto, error) {
	if !c.endsSRTP() || m.Fax() {
		return media.Crypto{}, nil
	}
	l := &c.legs[from]
	if !strings.HasPrefix(strings.ToUpper(m.Proto), "RTP/SAVP") {
		if c.profile(from).SRTP == fsm.SRTPOn {
			return media.Crypto{}, fmt.Errorf("%s is not encrypted: %w", m.Proto, media.ErrNoAudio)
		}
		return media.Crypto{}, nil
	}
	lines, err := media.CryptoLines(body)
	if err != nil {
		return media.Crypto{}, err
	}
	if len(lines) == 0 {
		return media.Crypto{}, fmt.Errorf("%s without a key of use: %w", m.Proto, media.ErrNoAudio)
	}
	keys := media.Crypto{Suite: lines[0].Suite, Theirs: lines[0].Key}
	l.keyTag = lines[0].Tag
	if sent := sentKey(l); l.remote.Crypto.Suite == keys.Suite {
		keys.Ours = l.remote.Crypto.Ours
	} else if sent.Suite == keys.Suite {
		keys.Ours = sent.Key
	} else {
		keys.Ours = c.keying(from, keys.Suite)
	}
	return keys, nil
}

// keying is our key towards a side. It follows from the call and, on the callee's side,
// from the attempt: the failover target of a call has to encrypt as the SDP says that is out already.
func (c *Call) keying(to media.Side, suite media.Suite) media.Keying {
	return media.NewKeying(suite, c.kit.names.secret(c.id, to, c.legs[to].tried))
}

// sentKey is the key in the newest SDP that a leg was sent; the zero line: none.
func sentKey(l *leg) media.CryptoLine {
	lines, err := media.CryptoLines(l.sent)
	if err != nil || len(lines) == 0 {
		return media.CryptoLine{}
	}
	return lines[0]
}

// encrypt makes the SDP that goes to a leg one of RTP or SRTP, as the leg has it, or
// as its gateway wants it while nothing has come from there.
func (c *Call) encrypt(to media.Side, body []byte) ([]byte, error) {
	wanted := c.profile(to).SRTP == fsm.SRTPOn
	if wanted && !c.encrypts(to) {
		return nil, fmt.Errorf("srtp is on for a gateway without tls: %w", media.ErrNoAudio)
	}
	if !c.endsSRTP() || !wanted && !media.HasSRTP(body) && c.legs[to].remote.Crypto.Suite == media.SuiteNone {
		return body, nil
	}
	d, err := media.Parse(body)
	if err != nil {
		return nil, err
	}
	if m, err := d.Audio(); err != nil || m.Fax() {
		return body, err
	}
	l := &c.legs[to]
	switch key := sentKey(l); {
	case l.remote.Crypto.Suite != media.SuiteNone:
		return media.WithCrypto(body, media.CryptoLine{Tag: l.keyTag, Suite: l.remote.Crypto.Suite, Key: l.remote.Crypto.Ours})
	case l.remote.RTP.IsValid() || c.profile(to).SRTP != fsm.SRTPOn:
		return media.WithCrypto(body)
	case key.Suite != media.SuiteNone:
		return media.WithCrypto(body, key)
	}
	const suite = media.SuiteAES128SHA80 // the one that everybody has (RFC 4568 section 6.2.1)
	return media.WithCrypto(body, media.CryptoLine{Tag: 1, Suite: suite, Key: c.keying(to, suite)})
}
