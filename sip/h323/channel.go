package h323

import (
	"cmp"
	"net/netip"
	"slices"

	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
)

// firstChannel is the highest channel number that is reserved for Fast Connect. Our H.245 channels have higher numbers.
const firstChannel = 100

// mediaReady reports whether the channel to the device is open, and the channels match the switch's SDP (c.local).
func (c *call) mediaReady() bool {
	return c.Send == state.SendOpen && c.mode == state.ModeIdle && c.Ours.get() == c.local.rtp &&
		(c.tentative || c.local.supports(c.Format))
}

// settled reports whether H.245 has nothing more to do for the switch's SDP.
func (c *call) settled() bool {
	return c.mediaReady() || c.held() && c.mode == state.ModeIdle && (c.tentative || c.local.supports(c.Format))
}

// hasSendChannel reports whether our channel to the device is open or being opened.
func (c *call) hasSendChannel() bool { return c.Send == state.SendOpening || c.Send == state.SendOpen }

// expectMedia releases the call unless its channels are ready in time. Otherwise the caller would pay for silence.
func (c *call) expectMedia() {
	c.attempts++
	if attempt := c.attempts; !c.mediaReady() {
		c.expect(mediaTimeout, func() bool {
			return c.attempts != attempt || c.held() || c.Send == state.SendOpen && c.mode == state.ModeIdle
		})
	}
}

// describe returns the device's media parameters, for the SDP that we send to the switch's SIP call logic.
func (c *call) describe() stream {
	s := stream{rtp: c.RTP.get(), rtcp: c.RTCP.get(), format: c.Format, events: c.local.events, held: c.held()}
	if !s.rtp.IsValid() { // placeholder until H.245 supplies the RTP port; no other call uses this UDP port
		s.rtp = netip.AddrPortFrom(c.peer.Addr(), Port)
	}
	if c.peerRequest != nil && c.offer == nil { // an SDP answer cannot propose another format
		s.format = requestedFormat(c.peerRequest)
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

// requestedFormat returns the format of an OpenChannel or the first format of a RequestMode.
func requestedFormat(m *pdu.Control) pdu.Format {
	if m.Kind == pdu.OpenChannel || len(m.Formats) == 0 {
		return m.Channel.Format
	}
	return m.Formats[0]
}

// followSDP changes the channels if they no longer match the switch's SDP (c.local).
func (c *call) followSDP() {
	open := c.Format.Codec != pdu.UnknownCodec
	switch {
	case c.Send == state.SendUnknown:
		c.Sending = c.nextChannel()
		c.reopen()
	case c.mode == state.ModePending, c.peerRequest != nil && c.offer == nil:
	case c.peerRequest != nil && c.Send == state.SendSuspended: // the master insists on its own format
		c.failOffer(491)
	case c.held() && !c.local.supports(c.Format):
		if format, ok := c.common(false); ok {
			c.changeMode(format)
		} else if c.offer != nil {
			c.rejectOffer()
		}
	case !open:
	case c.local.isFax() != (c.Format.Codec == pdu.T38):
		if format, ok := c.common(false); ok {
			c.announceFormat(format)
			c.mode.On(state.ModeRequest)
			c.request(pdu.Control{Kind: pdu.RequestMode, Formats: []pdu.Format{format}})
			c.modeSequence = c.sequence
			c.expectMedia()
		} else if c.hasCapabilities() {
			c.rejectOffer()
		}
	case c.Ours.get() != c.local.rtp && c.Receive == state.ReceiveOpen, !c.tentative && !c.local.supports(c.Format):
		if _, ok := c.common(false); ok {
			c.reopen()
		} else if c.hasCapabilities() {
			c.rejectOffer()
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
	c.Format = pdu.Format{}
	if c.held() { // no channel will select the format for our SDP
		c.Format, _ = c.common(false)
	}
	c.Send.On(state.SendResume)
	c.Receive.On(state.ReceiveReset)
	c.restartNegotiation()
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
	format, ok := c.common(!c.Master && !c.tentative)
	theirs := c.Formats.audio()
	chosen := c.local.supports(c.Format) && position(theirs, c.Format) >= 0 // by a RequestMode, or before a hold
	if chosen || c.Receive == state.ReceiveOpen || c.Format.Codec == pdu.T38 {
		if format, ok = c.Format, true; position(theirs, format) >= 0 {
			format.Milliseconds = min(format.Milliseconds, theirs[position(theirs, format)].Milliseconds)
		}
	} else if !ok && c.tentative && len(theirs) > 0 {
		format, ok = theirs[0], true
	}
	if !ok {
		if c.rejectOffer(); !c.ended() {
			c.LocalCaps.On(state.LocalCapsReset)
			c.advanceControl() // with the previous SDP
		}
		return
	}
	if c.Receive != state.ReceiveOpen {
		c.Ours = addressOf(c.local.rtp)
	}
	c.announceFormat(format)
	c.Format, c.Sending = format, c.nextChannel()
	c.Send.On(state.SendRequest)
	c.sendControl(pdu.Control{Kind: pdu.OpenChannel, Channel: c.channel(c.Sending, format, false, false)})
}

func (c *call) closeChannel() {
	if c.hasSendChannel() || c.Send == state.SendUnknown {
		c.sendControl(pdu.Control{Kind: pdu.CloseChannel, Channel: pdu.Channel{Number: c.Sending}})
	}
	c.Send.On(state.SendClose)
}

// onChannel handles the H.245 messages that open, close or change channels.
func (c *call) onChannel(m pdu.Control) {
	number := pdu.Channel{Number: m.Channel.Number}
	ours := c.hasSendChannel() && m.Channel.Number == c.Sending
	switch {
	case m.Kind == pdu.OpenChannel, m.Kind == pdu.RequestMode:
		c.onPeerRequest(m)
	case m.Kind == pdu.OpenChannelAck && ours && !m.Channel.RTP.IsValid():
		c.release(causeProtocol)
	case m.Kind == pdu.OpenChannelAck && ours:
		c.Send.On(state.SendAccept)
		c.RTP, c.RTCP = addressOf(m.Channel.RTP), addressOf(m.Channel.RTCP)
	case m.Kind == pdu.OpenChannelReject && ours && m.Conflict && (c.Receive != state.ReceiveOpen || c.peerRequest != nil):
		c.expectChannel()
		c.Send.On(state.SendClose)
		c.Send.On(state.SendSuspend) // the master's own channel will tell us the codec
	case m.Kind == pdu.OpenChannelReject && ours:
		c.Send.On(state.SendClose)
		c.rejectOffer()
	case m.Kind == pdu.CloseChannel:
		c.sendControl(pdu.Control{Kind: pdu.CloseChannelAck, Channel: number})
		if m.Channel.Number == c.Receiving {
			c.Receive.On(state.ReceiveClose)
		}
		if r := c.peerRequest; r != nil && r.Kind == pdu.OpenChannel && r.Channel.Number == m.Channel.Number {
			c.peerRequest = nil // the device has withdrawn its request
		}
	case m.Kind == pdu.RequestCloseChannel:
		c.sendControl(pdu.Control{Kind: pdu.RequestCloseChannelAck, Channel: number})
		if ours {
			c.closeChannel()
			c.Send.On(state.SendSuspend)
		}
	case m.Kind == pdu.RequestModeAck && c.mode == state.ModePending && m.Sequence == c.modeSequence:
		c.mode.On(state.ModeFinish)
		format, _ := c.common(false)
		c.changeMode(format)
	case (m.Kind == pdu.RequestModeReject && m.Sequence == c.modeSequence || m.Kind == pdu.NotSupported) &&
		c.mode == state.ModePending:
		c.mode.On(state.ModeFinish)
		c.rejectOffer()
	}
}

// onPeerRequest handles the device's request to open a channel or to change the mode.
func (c *call) onPeerRequest(m pdu.Control) {
	if i := slices.IndexFunc(m.Formats, c.local.supports); i > 0 {
		m.Formats = m.Formats[i:]
	}
	format := requestedFormat(&m)
	conflict := m.Kind == pdu.OpenChannel && c.Master && c.hasSendChannel() && c.Receive != state.ReceiveOpen &&
		isAudio(format.Codec) && isAudio(c.Format.Codec) && !compatible(format, c.Format)
	if format.Codec == pdu.UnknownCodec || conflict {
		c.reject(&m, conflict)
		return
	}
	if c.peerRequest != nil {
		c.rejectPeerRequest()
	}
	c.peerRequest = &m
	c.Fast.On(state.FastRefuse) // H.323 section 8.1.7.2
	if c.local.valid() && c.hasControl() {
		c.acceptPeerRequest() // the next message in the same packet may depend on it
	}
}

// acceptPeerRequest accepts the device's pending OpenChannel or RequestMode if the switch's SDP includes the requested
// format. Otherwise the request waits for the re-INVITE that advanceDialog sends. If the call is not answered yet, a
// re-INVITE is impossible, so the request is rejected.
func (c *call) acceptPeerRequest() {
	m := c.peerRequest
	if m == nil {
		return
	}
	format := requestedFormat(m)
	if !c.local.supports(format) && !(c.tentative && isAudio(format.Codec)) {
		if !c.established() {
			c.rejectPeerRequest()
		}
		return
	}
	if c.established() && c.ownRequest == state.RequestPending && !compatible(format, c.described.format) {
		return // the answer to our re-INVITE is about to replace the switch's SDP
	}
	c.peerRequest = nil
	c.mode.On(state.ModeFinish)
	c.Send.On(state.SendResume)
	if m.Kind == pdu.RequestMode {
		c.announceFormat(format)
		c.sendControl(pdu.Control{Kind: pdu.RequestModeAck, Sequence: m.Sequence})
		format.Milliseconds = cmp.Or(format.Milliseconds, formatOf(format.Codec, 0).Milliseconds)
	} else {
		c.sendControl(pdu.Control{Kind: pdu.OpenChannelAck, Channel: c.channel(m.Channel.Number, format, true, false)})
	}
	if !compatible(format, c.Format) {
		c.changeMode(format)
	}
	if m.Kind == pdu.OpenChannel {
		c.Receiving, c.Ours, c.recoveries = m.Channel.Number, addressOf(c.local.rtp), 0
		c.Receive.On(state.ReceiveAccept)
	}
}

// changeMode selects another format, for which both sides must open new channels.
func (c *call) changeMode(format pdu.Format) {
	c.closeChannel()
	c.Format = format
	c.Send.On(state.SendResume)
	c.expectChannel()
	if c.Call == state.CallActive {
		c.expectMedia()
	}
}

// expectChannel negotiates both channels again unless the device opens a new channel in time. H.245 does not oblige a
// device to try again after a rejection, or to change its own channel when ours changes.
func (c *call) expectChannel() {
	c.Receive.On(state.ReceiveExpect)
	c.channelWaits++
	wait := c.channelWaits
	c.after(channelTimeout, func() {
		switch {
		case wait != c.channelWaits || c.Receive != state.ReceiveExpected || c.held():
		case c.peerRequest != nil || c.mode == state.ModePending || c.Call != state.CallActive:
			c.expectChannel()
		case c.recoveries == maxRecoveries:
			c.a.stats.Timeouts.Add(1)
			c.release(causeIncompatible)
		default:
			c.recoveries++
			c.reopen()
		}
	})
}

func (c *call) rejectPeerRequest() {
	c.reject(c.peerRequest, false)
	if c.peerRequest.Kind == pdu.OpenChannel && c.Receive != state.ReceiveOpen {
		c.expectChannel()
	}
	c.peerRequest = nil
}

// reject rejects an OpenChannel or a RequestMode.
func (c *call) reject(m *pdu.Control, conflict bool) {
	if m.Kind == pdu.RequestMode {
		c.sendControl(pdu.Control{Kind: pdu.RequestModeReject, Sequence: m.Sequence})
		return
	}
	c.sendControl(pdu.Control{Kind: pdu.OpenChannelReject, Channel: pdu.Channel{Number: m.Channel.Number}, Conflict: conflict})
}

// useFallback replaces the codecs of the switch's first offer with those of FallbackHeader, if the callee has none of them.
func (c *call) useFallback() {
	if _, ok := c.common(false); ok || c.server == nil || !c.local.valid() || c.local.isFax() {
		return
	}
	formats := slices.DeleteFunc(allFormats(), func(f pdu.Format) bool { return !slices.Contains(c.fallback, encodingOf(f.Codec).name) })
	if len(formats) > 0 {
		c.local.formats, c.fallback = formats, nil
		c.LocalCaps.On(state.LocalCapsReset)
	}
}
