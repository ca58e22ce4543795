package negotiate

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"

	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/media/webrtc"
)

// The relay terminates ICE and DTLS, so a browser's attributes never reach the other party. As with SRTP, a party's own
// SDP decides whether its leg uses WebRTC. Until that SDP arrives, the transport of its signalling decides.

// discardPort is the port in a browser's media address, which ICE replaces.
const discardPort = 9

// isBrowser reports whether the SDP for a party must describe a WebRTC stream.
func (r *round) isBrowser(side media.Side) bool {
	if remote := &r.remote[side]; remote.RTP.IsValid() {
		return remote.Browser != nil
	}
	return r.Parties[side].Browser
}

// lacksCodecs reports whether an offer for a browser has none of the codecs that browsers support (RFC 7874 section 3, RFC
// 7875 section 4). A browser may ring before it reads the offer, so waiting for its 488 would make it ring twice.
func (r *round) lacksCodecs(to media.Side, offer []byte) bool {
	if !r.isBrowser(to) {
		return false
	}
	known := r.formatsOf(offer)
	return known.Len() > 0 && !slices.ContainsFunc([]codec.ID{codec.Opus, codec.G722, codec.PCMA, codec.PCMU}, known.Has)
}

// readWebRTC returns the attributes of a party's DTLS stream, if the stream is acceptable.
func (r *round) readWebRTC(d sdp.Description, m sdp.Media) (sdp.WebRTC, error) {
	if !r.WebRTC {
		return sdp.WebRTC{}, sdp.ErrDTLS
	}
	return d.WebRTC(m)
}

// asBrowser marks the description of a party's DTLS stream as a browser's stream.
func (r *round) asBrowser(remote *media.Remote, in SDP, d sdp.Description, m sdp.Media) error {
	theirs, err := r.readWebRTC(d, m)
	if err != nil {
		return err
	}
	current := r.remote[in.From].Browser
	next := r.ownEnd(in.From, current)
	next.Theirs = theirs
	switch sent, _ := r.sentWebRTC(in.From); {
	case sent.Ufrag != "" && (current == nil || sent.Ufrag != current.Ufrag): // the party answers our new credentials
		if next.Ufrag, next.Password = sent.Ufrag, sent.Password; sent.Fingerprint != next.Identity.Fingerprint() {
			next.Identity = next.Identity.Next()
		}
	case current == nil || theirs.Ufrag != current.Theirs.Ufrag || theirs.Password != current.Theirs.Password:
		r.restartICE(in.From, &next) // RFC 8839 section 4.4.2.1
	}
	// Mux stays unset, because it is not negotiated with the other party.
	remote.RTP, remote.RTCP, remote.Mux = netip.AddrPortFrom(in.Source, discardPort), netip.AddrPort{}, false
	remote.Source, remote.Browser = media.SourceStrict, &next
	r.rtp[in.From] = remote.RTP
	return nil
}

// ownEnd returns a copy of the current connection with a browser. If there is none, it returns our end of a new one.
func (r *round) ownEnd(side media.Side, current *media.Browser) media.Browser {
	if current != nil {
		return *current
	}
	secret := r.Names.Secret(r.Salt, side, append(r.Parties[side].Attempt[:], "dtls"...))
	b := media.Browser{Identity: webrtc.Identity(secret[:32]), Theirs: sdp.WebRTC{Bundle: true}}
	r.restartICE(side, &b)
	return b
}

// restartICE derives our ICE credentials from everything whose change needs new ones: the party's credentials, our
// certificate and our address. A new owner of the call derives the same.
func (r *round) restartICE(side media.Side, b *media.Browser) {
	use := fmt.Appendf(nil, "ice %x %s %s %s", b.Identity, r.host(), b.Theirs.Ufrag, b.Theirs.Password)
	secret := r.Names.Secret(r.Salt, side, use)
	b.Ufrag, b.Password = base64.RawStdEncoding.EncodeToString(secret[:6]), base64.RawStdEncoding.EncodeToString(secret[6:24])
}

// sentWebRTC returns our attributes and our address in the latest SDP that a party was sent.
func (r *round) sentWebRTC(side media.Side) (sdp.WebRTC, netip.AddrPort) {
	sent, _ := r.parse(r.Parties[side].Leg.Sent()) // there may be no SDP yet
	return sent.OwnWebRTC()
}

// renderForBrowser is render for a browser. The SDP restarts ICE if our address has changed. An offer that repeats the session
// also has a new certificate if the browser's keys are lost.
func (r *round) renderForBrowser(to media.Side, body []byte, rw sdp.Rewriting) ([]byte, error) {
	if err := r.Parties[to].checkTLS(); err != nil {
		return nil, err
	}
	d, err := r.parse(body)
	if err != nil {
		return nil, err
	}
	b := r.ownEnd(to, r.remote[to].Browser)
	renew := r.repeats && r.session.Handshake(to).Lost
	if renew {
		b.Identity = b.Identity.Next()
	}
	if _, before := r.sentWebRTC(to); renew || before.IsValid() && before != rw.Local {
		r.restartICE(to, &b)
	}
	ours := sdp.WebRTC{Ufrag: b.Ufrag, Password: b.Password, Fingerprint: b.Identity.Fingerprint(), Mids: b.Theirs.Mids, Bundle: b.Theirs.Bundle}
	return numbered(r.Parties[to].Leg, rw, func(rw sdp.Rewriting) ([]byte, error) { return d.ForBrowser(rw, ours) })
}

// fromBrowser turns a browser's SDP into a SIP device's SDP. The device uses SRTP if the receiver inherits the
// encryption of the other side.
func (r *round) fromBrowser(to media.Side, body []byte) ([]byte, error) {
	d, audio, err := r.parseAudio(body)
	if err == nil {
		body, err = d.WithoutWebRTC(r.host())
	}
	if err != nil || !r.inheritsSRTP(to) {
		return body, err
	}
	if d, err = r.parse(body); err != nil {
		return nil, err
	}
	return d.WithCrypto(audio.Section, sdp.Mandatory, sdp.CryptoLine{Tag: 1, Suite: sdp.SuiteAES128SHA80}) // protect adds the key
}
