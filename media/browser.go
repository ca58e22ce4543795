package media

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"tandem/media/sdp"
	"tandem/media/webrtc"
)

// A browser shares one port for STUN, DTLS, SRTP and SRTCP. Its address comes from its ICE checks instead of its SDP, and
// its keys from a DTLS handshake. Both are part of the session's State, so a new owner answers the browser's consent checks
// and continues its SRTP without a handshake.

const (
	// maxPaths is the number of a browser's addresses that are remembered after they have passed a check.
	maxPaths = 8
	// handshakeTime is how long a DTLS handshake may take, and so how long its last flight can be repeated.
	handshakeTime = 30 * time.Second
	// handshakeQueue is the number of datagrams that may wait for a handshake. It holds the longest flight twice. Further
	// datagrams are dropped, and the browser repeats them.
	handshakeQueue = 16
	// lostKeysEvery is the interval at which EventKeysLost is repeated.
	lostKeysEvery = 2 * time.Second
)

// Browser describes both ends of the connection with a party that uses WebRTC. It must not be changed once it is in a Remote.
type Browser struct {
	Theirs          sdp.WebRTC
	Ufrag, Password string // our ICE credentials
	Identity        webrtc.Identity
}

// sameAssociation reports whether two descriptions have the same certificates, so that the keys stay valid.
func (b *Browser) sameAssociation(other *Browser) bool {
	return other != nil && b.Identity == other.Identity && b.Theirs.Fingerprint == other.Theirs.Fingerprint
}

// browserLeg is the state of one DTLS association with a browser. The session's lock guards it.
type browserLeg struct {
	paths   [maxPaths]netip.AddrPort // the addresses that have passed a check, the latest first
	inbox   chan webrtc.Datagram     // nil unless the handshake runs
	cancel  context.CancelFunc       // ends the handshake; nil until it has started
	failure error                    // why the handshake has failed
	lostAt  time.Duration            // when EventKeysLost was last raised; 0 if it never was
}

// stop ends the handshake. The receiver may be nil.
func (w *browserLeg) stop() {
	if w != nil && w.cancel != nil {
		w.cancel()
	}
}

// setBrowser is SetRemote for a browser. The keys in remote count only for a new association, as in a restored session.
func (s *Session) setBrowser(side Side, remote Remote) error {
	secured, err := newSecure(remote.Crypto)
	if err == nil {
		err = s.bind(side, remote.Local, remote.RTP.Addr())
	}
	if err != nil {
		return fmt.Errorf("side %s: %w", side, err)
	}
	s.change(func() {
		l := &s.legs[side]
		path, next := latch{rule: SourceStrict}, new(browserLeg)
		if old := l.remote.Browser; old != nil && old.Theirs.Fingerprint == remote.Browser.Theirs.Fingerprint {
			path, next.paths = l.rtp, l.browser.paths // the old path serves until an ICE restart has found a new one
		}
		if remote.Browser.sameAssociation(l.remote.Browser) {
			remote.Crypto = l.remote.Crypto
		} else {
			l.browser.stop()
			l.browser = next
			s.rekey(side, secured)
		}
		s.place(side, remote, path, path, false)
		l.rtp, l.rtcp, l.withheld = path, latch{rule: SourceStrict}, false
	})
	return nil
}

// leaveBrowser discards the connection with a browser that is no longer the leg's party.
func (l *leg) leaveBrowser() {
	if l.browser != nil {
		l.browser.stop()
		l.browser, l.known, l.rtp = nil, false, latch{}
	}
}

// awaitsKeys reports whether the party is a browser without SRTP keys. No media may be exchanged with it.
func (l *leg) awaitsKeys() bool { return l.browser != nil && l.secure == nil }

// checked reports whether a browser has proven that it sends from an address.
func (l *leg) checked(src netip.AddrPort) bool {
	return src == l.rtp.peer || slices.Contains(l.browser.paths[:], src)
}

// negotiates handles a STUN or DTLS datagram, and returns false if the side is not a browser.
func (s *Session) negotiates(at component, b []byte, src netip.AddrPort, now time.Duration) (browser bool) {
	var response []byte
	s.locked(func() {
		l := &s.legs[at.side()]
		switch browser = l.browser != nil; {
		case !browser || s.ended:
		case at.rtcp() || len(b) > maxPacket:
			l.drop(DropMalformed)
		case webrtc.IsSTUN(b):
			response = s.answerCheck(at.side(), b, src, now)
		case !l.checked(src):
			l.drop(DropSource)
		case webrtc.IsDTLS(b):
			s.takeDTLS(at.side(), b, src, now)
		default:
			l.drop(DropMalformed)
		}
	})
	if response != nil {
		_ = s.send(at, response, src) // the browser repeats its check
	}
	return browser
}

// answerCheck returns the response to an ICE check, or nil. A check on the chosen path shows that the party is still there.
func (s *Session) answerCheck(side Side, b []byte, src netip.AddrPort, now time.Duration) []byte {
	l := &s.legs[side]
	ice := l.remote.Browser
	response, nominated := webrtc.Answer(b, src, ice.Ufrag+":"+ice.Theirs.Ufrag, ice.Password)
	if response == nil || src != l.rtp.peer && !s.relay.reachesBrowser(src) {
		l.drop(DropSource)
		return nil
	}
	if paths := l.browser.paths[:]; !slices.Contains(paths, src) {
		copy(paths[1:], paths)
		paths[0] = src
	}
	if nominated || !l.rtp.peer.IsValid() {
		s.choosePath(side, src, now)
	}
	if src == l.rtp.peer {
		l.flow.heard = now
	}
	return response
}

// choosePath sends a browser's media to a checked address, unless SRTP still arrives on the current path. A check can be
// replayed from another address, but SRTP cannot.
func (s *Session) choosePath(side Side, src netip.AddrPort, now time.Duration) {
	if l := &s.legs[side].rtp; src != l.peer && (l.heard == 0 || now-l.heard >= rivalAfter) {
		l.peer, l.heard = src, 0
		s.raise(EventLearned, side)
	}
}

// unsealBrowser is like unseal, for a browser.
func (s *Session) unsealBrowser(at component, b []byte, src netip.AddrPort, now time.Duration) (plain []byte) {
	l := &s.legs[at.side()]
	switch {
	case at.rtcp() || !l.checked(src):
		l.drop(DropSource)
	case l.secure == nil:
		l.drop(DropCrypto)
		s.noteLostKeys(at.side(), now)
	default:
		if plain = s.decrypt(l, at.side(), b); plain != nil {
			s.choosePath(at.side(), src, now)
		}
	}
	return plain
}

// takeDTLS passes a datagram to the handshake, which the first ClientHello starts.
func (s *Session) takeDTLS(side Side, b []byte, src netip.AddrPort, now time.Duration) {
	l := &s.legs[side]
	w := l.browser
	if w.cancel == nil && l.secure == nil {
		if !webrtc.StartsHandshake(b) {
			s.noteLostKeys(side, now)
			return
		}
		s.startHandshake(side, w)
	}
	select {
	case w.inbox <- webrtc.Datagram{Data: bytes.Clone(b), From: src}:
	default:
	}
}

// noteLostKeys handles a packet that continues a handshake which this session has never seen.
func (s *Session) noteLostKeys(side Side, now time.Duration) {
	if w := s.legs[side].browser; s.inherited && w.cancel == nil && (w.lostAt == 0 || now-w.lostAt >= lostKeysEvery) {
		w.lostAt = max(now, 1)
		s.raise(EventKeysLost, side)
	}
}

// startHandshake runs the handshake of an association in a goroutine, because its signatures would delay other calls' packets.
func (s *Session) startHandshake(side Side, w *browserLeg) {
	l := &s.legs[side]
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTime)
	w.inbox, w.cancel = make(chan webrtc.Datagram, handshakeQueue), cancel
	h := webrtc.Handshake{
		Ours: l.remote.Browser.Identity, Theirs: l.remote.Browser.Theirs.Fingerprint, Inbox: w.inbox,
		Send: func(b []byte, to netip.AddrPort) { _ = s.send(componentOf(side, false), b, to) }, // an error is just packet loss
		Done: func(k webrtc.Keys) { s.useKeys(side, w, Crypto{Suite: k.Suite, Theirs: k.Client, Ours: k.Server}) },
	}
	s.relay.players.Go(func() {
		defer cancel()
		s.contained(func() {
			err := h.Run(ctx)
			s.locked(func() {
				if w.inbox = nil; err != nil && l.browser == w && !s.ended {
					w.failure = err
					s.raise(EventHandshake, side)
				}
			})
		})
	})
}

// useKeys starts SRTP with the keys of a handshake, unless the leg has another association by now.
func (s *Session) useKeys(side Side, w *browserLeg, keys Crypto) {
	secured, err := newSecure(keys)
	s.change(func() {
		if l := &s.legs[side]; l.browser == w {
			l.remote.Crypto, w.failure = keys, err
			s.rekey(side, secured)
			s.raise(EventHandshake, side)
		}
	})
}

// Handshake describes the DTLS handshake with a browser.
type Handshake struct {
	Done bool  // the session has SRTP keys
	Lost bool  // the browser has keys, or half a handshake, from a former owner that did not commit them
	Err  error // why the handshake has failed
}

// Handshake returns the state of a side's handshake. It is zero if the side is not a browser.
func (s *Session) Handshake(side Side) Handshake {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[side]
	if l.browser == nil {
		return Handshake{}
	}
	return Handshake{Done: l.secure != nil, Lost: l.browser.lostAt != 0 && l.browser.cancel == nil, Err: l.browser.failure}
}

// appendBrowser encodes a Browser, whose texts have at most 255 bytes.
func appendBrowser(b []byte, w *Browser) []byte {
	for _, text := range [...]string{w.Theirs.Ufrag, w.Theirs.Password, string(w.Theirs.Fingerprint), w.Theirs.Mids, w.Ufrag, w.Password} {
		b = append(append(b, byte(len(text))), text...)
	}
	return append(append(b, flagIf(w.Theirs.Bundle, 1)), w.Identity[:]...)
}

func (d *stateReader) browser() *Browser {
	w := new(Browser)
	for _, text := range [...]*string{&w.Theirs.Ufrag, &w.Theirs.Password, (*string)(&w.Theirs.Fingerprint), &w.Theirs.Mids, &w.Ufrag, &w.Password} {
		b := make([]byte, d.bytes(1)[0])
		d.copy(b)
		*text = string(b)
	}
	bundle := d.bytes(1)[0]
	d.copy(w.Identity[:])
	w.Theirs.Bundle, d.bad = bundle == 1, d.bad || bundle > 1 || !w.Theirs.Fingerprint.Valid()
	return w
}
