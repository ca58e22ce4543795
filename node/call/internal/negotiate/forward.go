package negotiate

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/announce"
	"tandem/node/call/codecs"
)

// maxCodec is the maximum length of a codec name in a CDR.
const maxCodec = 64

// Role is the meaning of a party's SDP.
type Role uint8

// The roles. [Media.Apply] takes the first three, and [Media.Forward] takes all but AsNewAddress.
const (
	// AsOffer is an offer that takes effect at once, such as one in a response.
	AsOffer Role = iota
	// AsAnswer is the answer to the SDP that the party was last sent.
	AsAnswer
	// AsNewAddress is an offer that changes only the party's RTP address, so that our last SDP still answers it.
	AsNewAddress
	// AsFirstOffer is the caller's offer for a callee's INVITE. It has been applied already.
	AsFirstOffer
	// AsProposal is an offer in a re-INVITE or UPDATE. Nothing changes until the other party has accepted it.
	AsProposal
	// AsEarlyAnswer is the callee's answer to an [Early] offer. It becomes an offer to the caller, who has made none.
	AsEarlyAnswer
)

var errNotOnlyAddress = errors.New("the offer changes more than the address of a relayed stream")

// Check returns the audio stream of an SDP offer. It fails if there is none, or if its keys or its RTP address are not
// acceptable. It changes nothing.
func (m *Media) Check(t Terms, from media.Side, offer []byte) (sdp.Media, error) {
	r := round{m, t}
	return r.check(from, offer)
}

func (r *round) check(from media.Side, body []byte) (audio sdp.Media, err error) {
	if body, err = r.Parties[from].usable(body); err != nil {
		return audio, err
	}
	d, audio, err := r.parseAudio(body)
	if err != nil {
		return audio, err
	}
	if audio.DTLS() { // the relay checks the address that ICE finds
		_, err := r.readWebRTC(d, audio)
		return audio, err
	}
	if r.Relayed {
		trial := r.stream
		if _, err := r.keysOf(&trial, from, d, audio); err != nil {
			return audio, err
		}
	}
	return audio, r.Relay.Check(audio.RTP)
}

// Apply makes the relay follow a party's SDP, and builds none for the other party.
func (m *Media) Apply(t Terms, in SDP, as Role) (err error) {
	switch r := (round{m, t}); as {
	case AsOffer:
		return r.applyOffer(in)
	case AsAnswer:
		_, err = r.applyAnswer(in)
		return err
	case AsNewAddress:
		return r.changeAddress(in)
	}
	panic("negotiate: an SDP in this role can only be forwarded")
}

// Forward returns a party's SDP as the other party must get it: with our addresses and keys, and without the codecs and
// streams that a gateway forbids. It returns [sdp.ErrNoAudio] if nothing usable is left, and [ErrNoCPU] if the call needs
// transcoding that the node cannot afford. Except for a proposal, the result becomes the latest SDP of the other leg.
func (m *Media) Forward(t Terms, in SDP, as Role) ([]byte, error) {
	r, to := round{m, t}, in.From.Other()
	switch as {
	case AsOffer:
		if err := r.applyOffer(in); err != nil {
			return nil, err
		}
		body, err := r.reoffer(in)
		return r.sends(to, body, err)
	case AsAnswer:
		body, err := r.applyAnswer(in)
		if err != nil {
			return nil, err
		}
		return r.rewrite(to, announce.HoldAnswer(r.Parties[to].Profile, &r.remote[to], body, r.host()))
	case AsFirstOffer:
		body, err := r.offerFor(in)
		return r.sends(to, body, err)
	case AsProposal:
		return r.reoffer(in)
	case AsEarlyAnswer:
		return r.offerToCaller(in)
	}
	panic("negotiate: an SDP in this role can only be applied")
}

// applyOffer tells the relay to send a leg's media to the address in that leg's SDP offer.
func (r *round) applyOffer(in SDP) (err error) {
	p, offer := &r.Parties[in.From], in.Body
	if in.Body, err = p.usable(offer); err != nil {
		return err
	}
	if err := r.setRemote(in); err != nil {
		return err
	}
	p.Leg.SetReceived(offer)
	return nil
}

// applyAnswer applies a leg's SDP answer to the relay. It returns the answer with the codecs of the other leg.
func (r *round) applyAnswer(in SDP) ([]byte, error) {
	if in.From == media.B {
		r.acceptFallback(in.Body)
	}
	body, err := r.matchAnswer(in)
	if err != nil {
		return nil, err
	}
	return r.agree(in.From, body)
}

// matchAnswer applies the addresses and keys of an answer. It returns the answer with its streams in the order of our offer.
func (r *round) matchAnswer(in SDP) ([]byte, error) {
	l, answer := r.Parties[in.From].Leg, in.Body
	if l.Sent() == nil {
		return answer, r.setRemote(in)
	}
	offered, err := r.parse(l.Sent())
	if err != nil {
		return nil, err
	}
	answered, err := r.parse(answer)
	if err != nil {
		return nil, err
	}
	if repaired := sdp.Repair(offered, answered); repaired != nil {
		in.Body = repaired
	}
	if err := r.setRemote(in); err != nil {
		return nil, err
	}
	l.SetReceived(answer)
	return in.Body, nil
}

// setRemote tells the relay to send a leg's media to the address in that leg's SDP.
func (r *round) setRemote(in SDP) error {
	d, audio, err := r.parseAudio(in.Body)
	if err != nil {
		return err
	}
	r.rtp[in.From], r.codec = audio.RTP, strings.Clone(audio.Codec[:min(len(audio.Codec), maxCodec)])
	p := &r.Parties[in.From]
	p.Leg.SetReceived(in.Body)
	if audio.DTLS() && !r.Relayed {
		return fmt.Errorf("WebRTC needs the relay, but the call has direct media: %w", sdp.ErrNoAudio)
	}
	if r.session == nil {
		return nil
	}
	r.chooseVoice(audio.Section)
	if err := r.setStreamRemote(&r.stream, in, d, audio); err != nil {
		return err
	}
	security := sdp.Plain
	if audio.DTLS() {
		security = sdp.Mandatory
	} else if r.remote[in.From].Crypto.Suite != sdp.SuiteNone {
		security, _ = d.Security(audio)
	}
	p.Leg.SetSecurity(security)
	r.setTones(in.From)
	r.closeSecondary(r.Relay, func(s *stream) bool {
		open := s.session != nil && s.section < len(d.Media) && d.Media[s.section].Relayable()
		return open && r.failed(s, r.setStreamRemote(s, in, d, d.Media[s.section]))
	})
	return nil
}

func (r *round) changeAddress(in SDP) error {
	remote, ok := codecs.Moved(r.remote[in.From], in.Body, r.Parties[in.From].Leg.Sent())
	if !ok || !r.canDecode() {
		return errNotOnlyAddress
	}
	if err := r.session.SetRemote(in.From, remote); err != nil {
		return err
	}
	r.remote[in.From], r.rtp[in.From] = remote, remote.RTP
	return nil
}

// Relocate changes the IP address of a party's signalling in all streams. It reports whether any stream has changed.
func (m *Media) Relocate(side media.Side, ip netip.Addr) (changed bool) {
	for s := range m.openStreams {
		remote := s.remote[side]
		if !remote.RTP.IsValid() || remote.Signalling == ip || remote.Source == media.SourceStrict {
			continue
		}
		if remote.Signalling = ip; s.session.SetRemote(side, remote) == nil { // a denied address gets no media
			s.remote[side], changed = remote, true
		}
	}
	return changed
}

// reoffer is like offerFor, for an offer that may put the call on hold.
func (r *round) reoffer(in SDP) ([]byte, error) {
	if r.canDecode() {
		in.Body = announce.HoldOffer(r.Parties[in.From].Profile, in.Body, r.host())
	}
	return r.offerFor(in)
}

// offerToCaller applies the callee's answer to the switch's own offer, and returns the offer for the caller.
func (r *round) offerToCaller(answer SDP) ([]byte, error) {
	body, err := r.applyAnswer(answer)
	if err != nil {
		return nil, err
	}
	path, chosen := r.pathTo(media.A), r.session.Format(media.B)
	formats := codecs.Allowed(sdp.Formats{chosen}, path.To)
	if others := path.Instead(sdp.Formats{chosen}, true); others.Len() > 0 && r.session.Admit(chosen.Codec, others.Costliest()) {
		for _, f := range others {
			formats.Add(f)
		}
	}
	if body, err = path.Replace(body, formats); err != nil {
		return nil, err
	}
	return r.rewrite(media.A, body)
}
