package h323

import (
	"cmp"
	"net/netip"
	"slices"

	"tandem/sip/h323/pdu"
)

// firstChannel is the highest channel number that is reserved for Fast Connect. Our H.245 channels have higher numbers.
const firstChannel = 100

// mediaReady reports whether the channel to the device is open, and the channels match the switch's SDP (c.local).
func (c *call) mediaReady() bool {
	return c.Sending != 0 && !c.opening && !c.switching && c.Ours.get() == c.local.rtp && (c.guessing || c.local.supports(c.Format))
}

// expectMedia releases the call unless its channels are ready in time. Otherwise the caller would pay for silence.
func (c *call) expectMedia() {
	c.attempts++
	if attempt := c.attempts; !c.mediaReady() {
		c.expect(mediaTimeout, func() bool { return c.attempts != attempt || c.Held || c.Sending != 0 && !c.opening && !c.switching })
	}
}

// describe returns the device's media parameters, for the SDP that we send to the switch's SIP call logic.
func (c *call) describe() stream {
	s := stream{rtp: c.RTP.get(), rtcp: c.RTCP.get(), format: c.Format, events: c.local.events, held: c.Held}
	if !s.rtp.IsValid() { // placeholder until H.245 supplies the RTP port; no other call uses this UDP port
		s.rtp = netip.AddrPortFrom(c.peer.Addr(), Port)
	}
	if c.wish != nil {
		s.format = wished(c.wish)
	}
	if s.format.Codec != pdu.T38 {
		s.format.Milliseconds = 0 // our SDP has no packet time
	}
	switch {
	case c.options.DTMF == DTMFEvents && c.Events != 0:
		s.events = c.Events
	case !c.local.valid() || c.local.isFax():
		s.events = usualEvents
	}
	return s
}

// wished returns the format of an OpenChannel or the first format of a RequestMode.
func wished(m *pdu.Control) pdu.Format {
	if m.Kind == pdu.OpenChannel || len(m.Formats) == 0 {
		return m.Channel.Format
	}
	return m.Formats[0]
}

// followSDP changes the channels if they no longer match the switch's SDP (c.local).
func (c *call) followSDP() {
	open := c.Format.Codec != pdu.UnknownCodec
	switch {
	case c.unsure:
		c.unsure, c.Sending = false, c.nextChannel()
		c.reopen()
	case !open || c.switching || c.wish != nil:
	case c.Held && !c.local.supports(c.Format):
		c.Format, _ = c.common(false)
	case c.local.isFax() != (c.Format.Codec == pdu.T38):
		if format, ok := c.common(false); ok {
			c.switching = true
			c.request(pdu.Control{Kind: pdu.RequestMode, Formats: []pdu.Format{format}})
		} else if c.known {
			c.refuseOffer()
		}
	case c.Ours.get() != c.local.rtp && c.Receiving != 0, !c.guessing && !c.local.supports(c.Format):
		if _, ok := c.common(false); ok {
			c.reopen()
		} else if c.known {
			c.refuseOffer()
		}
	default:
		c.Ours = addressOf(c.local.rtp)
	}
}

// reopen makes both sides close their channels and negotiate again. H.245 cannot change the address or the codec of an
// open channel, so we pause the device with an empty capability set (H.323 section 8.4.6).
func (c *call) reopen() {
	c.request(pdu.Control{Kind: pdu.Capabilities, Empty: true})
	c.closeChannel()
	c.Format, c.Receiving, c.muted = pdu.Format{}, 0, false
	c.started, c.determined, c.announced = false, false, false
	c.expectMedia()
}

func (c *call) nextChannel() uint16 {
	c.LastChannel = max(c.LastChannel+1, firstChannel+1)
	return c.LastChannel
}

// openChannel opens our channel to the device. Both directions use the same codec, because SDP cannot express a
// different codec for each direction. If the device has not chosen the codec yet, the H.245 master's order of
// preference decides.
func (c *call) openChannel() {
	format, ok := c.common(!c.Master && !c.guessing)
	theirs := c.Formats.audio()
	chosen := c.local.supports(c.Format) && position(theirs, c.Format) >= 0 // by a RequestMode, or before a hold
	if chosen || c.Receiving != 0 || c.Format.Codec == pdu.T38 {
		if format, ok = c.Format, true; position(theirs, format) >= 0 {
			format.Milliseconds = min(format.Milliseconds, theirs[position(theirs, format)].Milliseconds)
		}
	} else if !ok && c.guessing && len(theirs) > 0 {
		format, ok = theirs[0], true
	}
	if !ok {
		c.release(causeIncompatible)
		return
	}
	c.Format, c.Ours, c.Sending, c.opening = format, addressOf(c.local.rtp), c.nextChannel(), true
	c.sendControl(pdu.Control{Kind: pdu.OpenChannel, Channel: c.channel(c.Sending, format, false, false)})
}

func (c *call) closeChannel() {
	if c.Sending != 0 {
		c.sendControl(pdu.Control{Kind: pdu.CloseChannel, Channel: pdu.Channel{Number: c.Sending}})
	}
	c.Sending, c.opening = 0, false
}

// onChannel handles the H.245 messages that open, close or change channels.
func (c *call) onChannel(m pdu.Control) {
	number := pdu.Channel{Number: m.Channel.Number}
	ours := c.Sending != 0 && m.Channel.Number == c.Sending
	switch {
	case m.Kind == pdu.OpenChannel, m.Kind == pdu.RequestMode:
		c.onWish(m)
	case m.Kind == pdu.OpenChannelAck && ours && !m.Channel.RTP.IsValid():
		c.release(causeProtocol)
	case m.Kind == pdu.OpenChannelAck && ours:
		c.opening, c.RTP, c.RTCP = false, addressOf(m.Channel.RTP), addressOf(m.Channel.RTCP)
	case m.Kind == pdu.OpenChannelReject && ours && m.Conflict && c.Receiving == 0:
		c.Sending, c.opening, c.muted = 0, false, true // the master's own channel will tell us the codec
	case m.Kind == pdu.OpenChannelReject && ours:
		c.release(causeIncompatible)
	case m.Kind == pdu.CloseChannel:
		c.sendControl(pdu.Control{Kind: pdu.CloseChannelAck, Channel: number})
		if m.Channel.Number == c.Receiving {
			c.Receiving = 0
		}
	case m.Kind == pdu.RequestCloseChannel:
		c.sendControl(pdu.Control{Kind: pdu.RequestCloseChannelAck, Channel: number})
		if ours {
			c.closeChannel()
			c.muted = true
		}
	case m.Kind == pdu.RequestModeAck && c.switching:
		c.closeChannel()
		c.Format, _ = c.common(false)
		c.switching, c.Receiving = false, 0
	case (m.Kind == pdu.RequestModeReject || m.Kind == pdu.NotSupported) && c.switching:
		c.switching = false
		c.refuseOffer()
	}
}

// onWish handles the device's request to open a channel or to change the mode.
func (c *call) onWish(m pdu.Control) {
	if i := slices.IndexFunc(m.Formats, c.local.supports); i > 0 {
		m.Formats = m.Formats[i:]
	}
	format := wished(&m)
	conflict := m.Kind == pdu.OpenChannel && c.Master && c.Sending != 0 && c.Receiving == 0 &&
		isAudio(format.Codec) && isAudio(c.Format.Codec) && !compatible(format, c.Format)
	if format.Codec == pdu.UnknownCodec || conflict {
		c.reject(&m, conflict)
		return
	}
	if c.wish != nil {
		c.reject(c.wish, false)
	}
	c.wish, c.fastRefused, c.Proposing = &m, c.fastRefused || c.Proposing, false // H.323 section 8.1.7.2
	if c.local.valid() && c.hasControl() {
		c.grantWish() // the next message in the same packet may depend on it
	}
}

// grantWish accepts the device's pending OpenChannel or RequestMode if the switch's SDP includes the requested format.
// Otherwise the request waits for the re-INVITE that advanceDialog sends. If the call is not answered yet, a re-INVITE
// is impossible, so the request is rejected.
func (c *call) grantWish() {
	m := c.wish
	if m == nil {
		return
	}
	format := wished(m)
	if !c.local.supports(format) && !(c.guessing && isAudio(format.Codec)) {
		if !c.confirmed {
			c.refuseWish()
		}
		return
	}
	if m.Kind == pdu.RequestMode {
		c.sendControl(pdu.Control{Kind: pdu.RequestModeAck, Sequence: m.Sequence})
	} else {
		c.Receiving = m.Channel.Number
		c.sendControl(pdu.Control{Kind: pdu.OpenChannelAck, Channel: c.channel(c.Receiving, format, true, false)})
	}
	if !compatible(format, c.Format) {
		c.closeChannel()
		if c.Format = format; m.Kind == pdu.RequestMode {
			c.Receiving = 0
			c.Format.Milliseconds = cmp.Or(format.Milliseconds, formatOf(format.Codec, 0).Milliseconds)
		}
		if c.Connected {
			c.expectMedia()
		}
	}
	c.wish, c.muted, c.switching, c.Ours = nil, false, false, addressOf(c.local.rtp)
}

func (c *call) refuseWish() {
	c.reject(c.wish, false)
	c.wish = nil
}

// reject rejects an OpenChannel or a RequestMode.
func (c *call) reject(m *pdu.Control, conflict bool) {
	if m.Kind == pdu.RequestMode {
		c.sendControl(pdu.Control{Kind: pdu.RequestModeReject, Sequence: m.Sequence})
		return
	}
	c.sendControl(pdu.Control{Kind: pdu.OpenChannelReject, Channel: pdu.Channel{Number: m.Channel.Number}, Conflict: conflict})
}
