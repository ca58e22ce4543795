package h323test

import (
	"net/netip"
	"slices"

	"tandem/sip/h323/pdu"
)

// negotiation is the H.245 state of a device.
type negotiation struct {
	proposing          bool
	started            bool
	determined, master bool
	theirs             []pdu.Format // empty while unknown or paused
	holding            bool
	mode               pdu.Codec // the codec that a RequestMode or the other side's channel has selected
	requested          pdu.Codec // the codec of our pending RequestMode
	modeSequence       uint8     // the number of that request; responses to earlier requests are ignored (H.245 Annex C.9)
	opening            pdu.Codec
	sending, receiving uint16
	last               uint16 // the last channel number and sequence number that we used
	sessionEnded       bool
}

// Hold sends an empty capability set and closes the device's channel.
func (c *Call) Hold() {
	c.do(func() {
		c.holding = true
		c.closeChannel()
		c.sendControl(pdu.Control{Kind: pdu.Capabilities, Empty: true})
	})
}

// Retrieve ends a hold. From then on, the device receives media at the given address.
func (c *Call) Retrieve(rtp netip.AddrPort) {
	c.do(func() { c.holding, c.started, c.determined, c.device.RTP = false, false, false, rtp })
}

// RequestMode asks the other side to change to a codec, such as T38.
func (c *Call) RequestMode(codec pdu.Codec) {
	c.do(func() {
		c.requested = codec
		c.modeSequence++
		c.sendControl(pdu.Control{Kind: pdu.RequestMode, Sequence: c.modeSequence, Formats: []pdu.Format{format(codec)}})
	})
}

func format(codec pdu.Codec) pdu.Format {
	switch codec {
	case pdu.T38:
		return pdu.Format{Codec: codec, Fax: pdu.Fax{MaxBitRate: 9600}}
	case pdu.G723:
		return pdu.Format{Codec: codec, Milliseconds: 30}
	}
	return pdu.Format{Codec: codec, Milliseconds: 20}
}

func (c *Call) channel(number uint16, codec pdu.Codec, receive, reverse bool) pdu.Channel {
	rtp := c.device.RTP
	ch := pdu.Channel{Number: number, Session: 1, Format: format(codec), Reverse: reverse, RTCP: netip.AddrPortFrom(rtp.Addr(), rtp.Port()+1)}
	if codec == pdu.T38 {
		ch.Session = 3
	}
	if receive {
		ch.RTP = rtp
	}
	return ch
}

func (c *Call) sendControl(m pdu.Control) {
	if c.control != nil {
		c.write(c.control, &m)
	} else {
		c.send(pdu.Message{Type: pdu.Facility, Control: []pdu.Control{m}})
	}
}

// negotiate starts H.245 when it becomes possible, and opens a channel whenever the device has none.
func (c *Call) negotiate() {
	s := &c.status
	due := s.Connected || s.InBand || !c.callee && s.Proceeding
	if s.Released || c.proposing && !c.device.Parallel || c.holding || c.control == nil && !(c.head.Tunnelling && due) {
		return
	}
	if !c.started {
		c.started = true
		c.announce()
		terminalType := uint8(120)
		if c.device.Terminal {
			terminalType = 50
		}
		c.sendControl(pdu.Control{Kind: pdu.MasterSlave, TerminalType: terminalType, Random: 1})
	}
	if !c.determined || c.sending != 0 || len(c.theirs) == 0 {
		return
	}
	for _, codec := range slices.Concat([]pdu.Codec{c.mode}, c.device.Codecs) {
		if (codec != pdu.T38 || c.mode == pdu.T38) && slices.ContainsFunc(c.theirs, func(f pdu.Format) bool { return f.Codec == codec }) {
			c.last++
			c.sending, c.opening = 1000+c.last, codec
			c.sendControl(pdu.Control{Kind: pdu.OpenChannel, Channel: c.channel(c.sending, codec, false, false)})
			return
		}
	}
}

func (c *Call) announce() {
	c.last++
	m := pdu.Control{Kind: pdu.Capabilities, Sequence: uint8(c.last), Events: 101}
	for _, codec := range c.device.Codecs {
		m.Formats = append(m.Formats, format(codec))
	}
	c.sendControl(m)
}

func (c *Call) closeChannel() {
	if c.sending != 0 {
		c.sendControl(pdu.Control{Kind: pdu.CloseChannel, Channel: pdu.Channel{Number: c.sending}})
	}
	c.sending, c.status.Sending = 0, pdu.UnknownCodec
}

func (c *Call) onControl(m pdu.Control) {
	switch m.Kind {
	case pdu.MasterSlave:
		c.determined, c.master = true, !c.device.Terminal
		c.sendControl(pdu.Control{Kind: pdu.MasterSlaveAck, Master: !c.master})
	case pdu.MasterSlaveAck:
		if !c.determined {
			c.determined, c.master = true, m.Master
			c.sendControl(pdu.Control{Kind: pdu.MasterSlaveAck, Master: !c.master})
		}
	case pdu.Capabilities:
		c.sendControl(pdu.Control{Kind: pdu.CapabilitiesAck, Sequence: m.Sequence})
		if c.theirs = m.Formats; m.Empty {
			c.mode = pdu.UnknownCodec
			c.closeChannel()
			if rtp := c.device.RTP; c.device.NewPorts {
				c.device.RTP = netip.AddrPortFrom(rtp.Addr(), rtp.Port()+2)
			}
		}
	case pdu.SendCapabilities:
		c.announce()
	case pdu.RoundTrip:
		c.status.Probes++
		c.sendControl(pdu.Control{Kind: pdu.RoundTripResponse, Sequence: m.Sequence})
	case pdu.UserInput:
		c.status.Digits += m.Digits
	case pdu.EndSession:
		c.sessionEnded = true
	default:
		c.onChannel(m)
	}
}

func (c *Call) onChannel(m pdu.Control) {
	s, ch := &c.status, m.Channel
	switch {
	case m.Kind == pdu.OpenChannel && (!slices.Contains(c.device.Codecs, ch.Format.Codec) || ch.Format.Codec == c.device.Unavailable):
		c.sendControl(pdu.Control{Kind: pdu.OpenChannelReject, Channel: ch})
	case m.Kind == pdu.OpenChannel && c.master && c.sending != 0 && s.Receiving == pdu.UnknownCodec && c.opening != pdu.UnknownCodec && ch.Format.Codec != c.opening:
		c.sendControl(pdu.Control{Kind: pdu.OpenChannelReject, Channel: ch, Conflict: true})
	case m.Kind == pdu.OpenChannel:
		s.Receiving, c.receiving, c.mode = ch.Format.Codec, ch.Number, ch.Format.Codec
		c.sendControl(pdu.Control{Kind: pdu.OpenChannelAck, Channel: c.channel(ch.Number, ch.Format.Codec, true, false)})
	case m.Kind == pdu.OpenChannelAck && ch.Number == c.sending:
		s.Sending, s.SendTo = c.opening, ch.RTP
	case m.Kind == pdu.OpenChannelReject && ch.Number == c.sending && m.Conflict:
		c.sending = 0
	case m.Kind == pdu.CloseChannel:
		c.sendControl(pdu.Control{Kind: pdu.CloseChannelAck, Channel: ch})
		if ch.Number == c.receiving {
			s.Receiving = pdu.UnknownCodec
		}
	case m.Kind == pdu.RequestMode && slices.Contains(c.device.Codecs, m.Formats[0].Codec):
		c.sendControl(pdu.Control{Kind: pdu.RequestModeAck, Sequence: m.Sequence})
		c.mode = m.Formats[0].Codec
		c.closeChannel()
	case m.Kind == pdu.RequestMode:
		c.sendControl(pdu.Control{Kind: pdu.RequestModeReject, Sequence: m.Sequence})
	case m.Kind == pdu.RequestModeAck && m.Sequence == c.modeSequence:
		c.mode = c.requested
		c.closeChannel()
	case m.Kind == pdu.RequestModeReject:
		s.ModeRejected = true
	}
}
