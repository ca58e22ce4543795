package negotiate

import (
	"bytes"
	"fmt"
	"net/netip"

	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/leg"
)

// rewrite is like render, for an SDP that takes effect at once.
func (r *round) rewrite(to media.Side, body []byte) ([]byte, error) {
	body, err := r.render(to, body)
	return r.sends(to, body, err)
}

// sends stores an SDP as the latest that the party was sent, unless building it has failed.
func (r *round) sends(to media.Side, body []byte, err error) ([]byte, error) {
	if err == nil {
		r.Parties[to].Leg.SetSent(body)
		r.setTones(to)
	}
	return body, err
}

// render builds the SDP to send to a leg. The o= version increases with each change (RFC 3264 section 8).
func (r *round) render(to media.Side, body []byte) ([]byte, error) {
	l := r.Parties[to].Leg
	if !r.Relayed && sdp.HasSRTP(body) && !r.Parties[to].Encrypts {
		return nil, fmt.Errorf("an SRTP key would be sent unencrypted, bypassing the relay: %w", sdp.ErrNoAudio)
	}
	if body = sdp.WithRegisteredNames(body); !r.Relayed {
		return body, nil // keep the addresses and the version
	}
	rw := sdp.Rewriting{Local: r.advertised(to), SessionID: r.Names.Session(r.Call, to), Version: max(l.Version(), 1), Previous: l.Sent()}
	if r.isBrowser(to) {
		return r.renderForBrowser(to, body, rw)
	}
	body, ports, err := r.localize(to, body)
	if err != nil {
		return nil, err
	}
	rw.Ports = ports
	d, err := r.parse(body)
	if err != nil {
		return nil, err
	}
	return numbered(l, rw, d.Rewrite)
}

// numbered writes an SDP with the current o= version, or with the next one if the SDP has changed.
func numbered(l *leg.Leg, rw sdp.Rewriting, write func(sdp.Rewriting) ([]byte, error)) ([]byte, error) {
	out, err := write(rw)
	if err != nil {
		return nil, err
	}
	if l.Sent() != nil && !bytes.Equal(out, l.Sent()) {
		rw.Version++
		if out, err = write(rw); err != nil {
			return nil, err
		}
	}
	l.UseVersion(rw.Version)
	return out, nil
}

// advertised returns the RTP address for an SDP to a party.
func (r *round) advertised(to media.Side) netip.AddrPort {
	p, bound, remote := &r.Parties[to], r.session.Local(to), &r.remote[to]
	if remote.RTP.IsValid() { // the party's media may have another IP version than its signalling
		return netip.AddrPortFrom(r.Group.Find(bound.Addr()).Advertised(remote.Signalling), bound.Port())
	}
	return netip.AddrPortFrom(p.Local.Advertised(p.Peer.Addr.Addr()), bound.Port())
}

// localize sets the SRTP keys and RTP profile in an SDP that we send to a leg. It also returns our RTP ports.
func (r *round) localize(to media.Side, body []byte) (_ []byte, ports []uint16, err error) {
	p := &r.Parties[to]
	if err := p.checkTLS(); err != nil {
		return nil, nil, err
	}
	if sdp.IsWebRTC(body) {
		if body, err = r.fromBrowser(to, body); err != nil {
			return nil, nil, err
		}
	}
	rekey := p.security() != sdp.Plain || r.remote[to].Crypto.Suite != sdp.SuiteNone || sdp.HasSRTP(body)
	if !rekey && len(r.secondary) == 0 {
		return body, nil, nil
	}
	d, audio, err := r.parseAudio(body)
	if err != nil {
		return nil, nil, err
	}
	ports = make([]uint16, len(d.Media))
	for i, m := range d.Media {
		s := r.streamAt(i, audio.Section)
		// Skip a stream that differs from the main stream only in its RTP profile. We overwrite the profile, so the two
		// streams would be identical.
		duplicate := rekey && i != audio.Section && m.Type == audio.Type && m.RTP == audio.RTP && !r.inheritsSRTP(to)
		if s == nil || s.session == nil || !m.Relayable() || duplicate {
			continue
		}
		if rekey {
			protected, err := r.protect(s, to, body, m)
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
