package h323

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"tandem/chaos/contain"
	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
	"tandem/sip/ipscope"
)

const (
	// terminalType says that we are a gateway without a multipoint controller (H.323 table 1).
	terminalType = 60
	// maxQueued limits the H.245 messages that are queued until a tunnel or an H.245 connection is available.
	maxQueued = 32
	// maxDials limits how often a call tries to open an H.245 connection, because the peer chooses the host and port.
	maxDials = 3
	// stepTimeout is how long we wait for the peer's next step before we proceed without it.
	stepTimeout = time.Second
	// mediaTimeout is how long a connected call may be without an open channel to the device.
	mediaTimeout = 10 * time.Second
	// channelTimeout is how long the device may take to replace its channel before we negotiate both channels again.
	channelTimeout = 3 * time.Second
	// maxRecoveries limits how often in a row we negotiate again after a channelTimeout.
	maxRecoveries = 2
)

// capability is a format that the device has announced or proposed. It omits the parameters that we do not use.
type capability struct {
	Codec              pdu.Codec
	Milliseconds       uint16
	SilenceSuppression bool
	Proposal           proposal
}

// proposal holds the channel parameters from the caller's two Fast Connect proposals (one per direction) for a codec.
type proposal struct {
	Number, Milliseconds uint16 // for the channel from the caller; our answer must repeat them
	RTP, RTCP            uint16 // the ports of the channel to the caller
}

// capabilities lists a device's formats in its order of preference. It has room for each codec once.
type capabilities [pdu.T38]capability

func (cs *capabilities) add(f pdu.Format, p proposal) {
	free := slices.Index(cs[:], capability{})
	if free >= 0 && f.Codec != pdu.UnknownCodec && cs.find(f.Codec).Codec != f.Codec {
		cs[free] = capability{f.Codec, f.Milliseconds, f.SilenceSuppression, p}
	}
}

// find returns the capability for a codec, or the zero value.
func (cs *capabilities) find(codec pdu.Codec) capability {
	if i := slices.IndexFunc(cs[:], func(c capability) bool { return c.Codec == codec }); i >= 0 {
		return cs[i]
	}
	return capability{}
}

// audio returns the audio formats, with our usual packet time or the device's maximum if that is shorter.
func (cs *capabilities) audio() (formats []pdu.Format) {
	for _, c := range cs {
		if isAudio(c.Codec) {
			f := formatOf(c.Codec, 0)
			f.Milliseconds, f.SilenceSuppression = min(f.Milliseconds, c.Milliseconds), c.SilenceSuppression
			formats = append(formats, f)
		}
	}
	return formats
}

// negotiation tracks the H.245 procedures of a call.
type negotiation struct {
	offered      netip.AddrPort // where the peer accepts an H.245 connection
	source       netip.Addr     // the caller's own address; differs from the peer's if a gatekeeper routes the call
	controlState state.Control
	dials        int           // the number of H.245 connections that we have tried to open
	queued       []pdu.Control // messages that wait to be tunnelled

	sequence  uint8
	random    uint32       // our number in the master-slave determination
	announced []pdu.Format // the formats in our last capability set

	mode         state.Mode
	modeSequence uint8        // the sequence number of our last RequestMode
	peerRequest  *pdu.Control // the device's OpenChannel or RequestMode that we have not answered yet
	attempts     int          // the number of times that the media timeout was started
	channelWaits int          // the number of times that the channel timeout was started
	recoveries   int          // the number of channel timeouts since the device last opened a channel
}

// held reports whether the device holds the call.
func (c *call) held() bool { return c.RemoteCaps == state.RemoteCapsEmpty }

// hasCapabilities reports whether the device has sent a capability set.
func (c *call) hasCapabilities() bool { return c.RemoteCaps == state.RemoteCapsKnown || c.held() }

// negotiated reports whether both sides have sent their capabilities, and the master is determined.
func (c *call) negotiated() bool {
	return c.Determination == state.MasterDetermined && c.LocalCaps == state.LocalCapsSent && c.hasCapabilities()
}

// resumeControl continues H.245 after a node failover. Procedures that were incomplete at the last commit start again.
func (c *call) resumeControl() {
	c.sequence, c.announced = uint8(rand.Uint32()), []pdu.Format{c.Format, {Codec: pdu.T38}}
	if !c.negotiated() {
		c.restartNegotiation()
		c.RemoteCaps.On(state.RemoteCapsFailover)
	}
	if c.LocalCaps == state.LocalCapsDeferred {
		c.deferCapabilities()
	}
	incomplete := c.Send != state.SendOpen || c.Receive != state.ReceiveOpen && c.hasControl()
	if c.local.valid() && c.Fast != state.FastProposed && !c.held() && incomplete {
		c.Send.On(state.SendFailover)
	}
	if c.Call == state.CallActive {
		c.expectMedia()
	}
}

// requestCapabilities asks for the device's capabilities after a node failover. The device may still wait for responses
// that the previous node did not send. H323Plus then sends no new capabilities until its first set is acknowledged, and
// drops the next master-slave determination without a response.
func (c *call) requestCapabilities() {
	c.RemoteCaps.On(state.RemoteCapsRequest)
	c.sendControl(pdu.Control{Kind: pdu.CapabilitiesAck, Sequence: 1}) // a device that does not wait for this ignores it
	c.sendControl(pdu.Control{Kind: pdu.SendCapabilities})
	c.after(stepTimeout, func() { c.Determination.On(state.MasterFail) })
}

// mayTunnel reports whether H.245 can be tunnelled now. A callee must answer Fast Connect proposals first, because the
// caller would treat an earlier H.245 message as a refusal of the proposals (H.323 section 8.2.1).
func (c *call) mayTunnel() bool {
	return c.Tunnelled && c.Call >= state.CallProceeding && !(c.Incoming && c.Fast == state.FastProposed)
}

func (c *call) hasControl() bool { return c.control != nil || c.mayTunnel() }

// sendControl sends an H.245 message on its own connection, or queues it for the next call signalling message.
func (c *call) sendControl(m pdu.Control) {
	switch {
	case c.control != nil:
		c.write(c.control, &m)
	case len(c.queued) < maxQueued:
		c.queued = append(c.queued, m)
	default:
		c.limited()
		c.release(causeProtocol)
	}
}

// request sends an H.245 request with the next sequence number.
func (c *call) request(m pdu.Control) {
	c.sequence++
	m.Sequence = c.sequence
	c.sendControl(m)
}

// flush tunnels the queued H.245 messages.
func (c *call) flush() {
	if len(c.queued) > 0 && c.mayTunnel() {
		c.send(&pdu.Message{Type: pdu.Facility})
	}
}

// advanceControl takes the next steps of the H.245 negotiation that the switch's SDP and the device's messages allow.
func (c *call) advanceControl() {
	if c.controlState == state.ControlEnded {
		return
	}
	if !c.local.valid() || c.Incoming && c.Call != state.CallActive && c.earlyMedia != state.ProgressSent {
		return
	}
	if !c.hasControl() {
		c.openControl()
		return
	}
	if c.Fast == state.FastProposed && !c.hasCapabilities() {
		return
	}
	if c.RemoteCaps == state.RemoteCapsLost {
		c.requestCapabilities()
	}
	c.acceptPeerRequest()
	c.followSDP()
	if c.Determination == state.MasterIdle {
		c.determine()
	}
	if c.LocalCaps != state.LocalCapsSent {
		c.announce()
	}
	if c.negotiated() && c.Send == state.SendClosed && c.Fast != state.FastProposed && !c.held() &&
		c.mode == state.ModeIdle && !c.ended() {
		c.openChannel()
	}
}

// restartNegotiation makes advanceControl repeat the master-slave determination and send our capabilities again.
func (c *call) restartNegotiation() {
	c.Determination.On(state.MasterReset)
	c.LocalCaps.On(state.LocalCapsReset)
}

// deferCapabilities starts the wait for the device's capabilities.
func (c *call) deferCapabilities() {
	c.LocalCaps.On(state.LocalCapsDefer)
	c.after(stepTimeout, func() { c.LocalCaps.On(state.LocalCapsTimeout) })
}

// announceFormat sends our capabilities again if the last set lacks a format of the switch's SDP. A device may open a
// channel only with a format that we have announced (H.245 section 5.2).
func (c *call) announceFormat(f pdu.Format) {
	if c.LocalCaps == state.LocalCapsSent && position(c.announced, f) < 0 && c.local.supports(f) {
		c.announce()
	}
}

func (c *call) determine() {
	c.Determination.On(state.MasterStart)
	c.random = rand.Uint32N(1 << 24)
	c.sendControl(pdu.Control{Kind: pdu.MasterSlave, TerminalType: terminalType, Random: c.random})
}

// announce sends our capabilities. If our SDP offer only guessed the device's codecs, announce first waits for the
// device's capabilities. If the device supports no codec in the switch's SDP, announce adds all other audio codecs.
func (c *call) announce() {
	formats := c.local.formats
	if c.tentative {
		if !c.hasCapabilities() && c.LocalCaps != state.LocalCapsOverdue {
			if c.LocalCaps == state.LocalCapsDue {
				c.deferCapabilities()
			}
			return
		}
		if _, ok := c.common(false); !ok {
			formats = slices.Concat(formats, slices.DeleteFunc(allFormats(), c.local.supports))
		}
	}
	if c.local.isFax() {
		formats = slices.Concat(allFormats(), formats)
	} else { // a device requests T.38 only if we announce it; the switch can still reject the request
		formats = append(slices.Clip(formats), pdu.Format{Codec: pdu.T38, Fax: pdu.Fax{MaxBitRate: 14400}})
	}
	c.announced = formats
	c.LocalCaps.On(state.LocalCapsSend)
	c.request(pdu.Control{Kind: pdu.Capabilities, Formats: c.options.offered(formats), Events: c.local.events})
}

// common returns the best format that is in both the switch's SDP and the device's capabilities. It follows the
// device's order of preference if theirOrder is true, and otherwise the order in the SDP. For G.729, an exact match is
// preferred to another variant.
func (c *call) common(theirOrder bool) (pdu.Format, bool) {
	if c.local.isFax() {
		return c.local.formats[0], c.Formats.find(pdu.T38).Codec == pdu.T38
	}
	ours, theirs := c.local.formats, c.Formats.audio()
	if theirOrder {
		ours = slices.Clone(ours)
		slices.SortStableFunc(ours, func(a, b pdu.Format) int { return position(theirs, a) - position(theirs, b) })
	}
	for _, own := range ours {
		if i := position(theirs, own); i >= 0 {
			f := theirs[i]
			if same := slices.IndexFunc(theirs, func(f pdu.Format) bool {
				return compatible(f, own) && slices.ContainsFunc(ours, func(o pdu.Format) bool { return o.Codec == f.Codec })
			}); same >= 0 {
				f = theirs[same]
			}
			f.Milliseconds = min(own.Milliseconds, c.Formats.find(f.Codec).Milliseconds)
			f.SilenceSuppression = f.SilenceSuppression && own.SilenceSuppression
			return f, true
		}
	}
	return pdu.Format{}, false
}

// position returns the index of the first format that is compatible with f, or -1.
func position(formats []pdu.Format, f pdu.Format) int {
	return slices.IndexFunc(formats, func(other pdu.Format) bool { return compatible(other, f) })
}

// onControl handles an H.245 message.
func (c *call) onControl(m pdu.Control) {
	switch m.Kind {
	case pdu.MasterSlave:
		c.onMasterSlave(m)
	case pdu.MasterSlaveAck:
		if c.Determination != state.MasterDetermined {
			c.Master = m.Master
			c.Determination.On(state.MasterDecide)
			c.sendControl(pdu.Control{Kind: pdu.MasterSlaveAck, Master: !c.Master})
		}
	case pdu.MasterSlaveReject:
		c.Determination.On(state.MasterFail)
	case pdu.Capabilities:
		c.onCapabilities(m)
	case pdu.CapabilitiesReject:
		if !c.hasSendChannel() {
			c.rejectOffer()
			c.LocalCaps.On(state.LocalCapsReset)
		}
	case pdu.SendCapabilities:
		c.LocalCaps.On(state.LocalCapsReset)
	case pdu.RoundTrip:
		c.sendControl(pdu.Control{Kind: pdu.RoundTripResponse, Sequence: m.Sequence})
	case pdu.RoundTripResponse:
		c.probeAnswered()
	case pdu.UserInput:
		c.onDigits(m.Digits, m.Milliseconds)
	case pdu.EndSession:
		c.controlEnded()
	case pdu.UnknownRequest:
		c.sendControl(pdu.Control{Kind: pdu.NotSupported, Raw: m.Raw})
	default:
		c.onChannel(m)
	}
}

// onMasterSlave decides which side is the master (H.245 Annex C.2).
func (c *call) onMasterSlave(m pdu.Control) {
	if c.Determination == state.MasterIdle {
		c.Determination.On(state.MasterStart)
		c.random = rand.Uint32N(1 << 24)
	}
	difference := (m.Random - c.random) % (1 << 24)
	switch {
	case m.TerminalType != terminalType:
		c.Master = m.TerminalType < terminalType
	case difference%(1<<23) == 0:
		c.sendControl(pdu.Control{Kind: pdu.MasterSlaveReject})
		return
	default:
		c.Master = difference < 1<<23
	}
	c.Determination.On(state.MasterDecide)
	c.sendControl(pdu.Control{Kind: pdu.MasterSlaveAck, Master: !c.Master})
}

// onCapabilities handles the device's capabilities. An empty set holds the call, and the next set starts the
// negotiation again (H.323 section 8.4.6).
func (c *call) onCapabilities(m pdu.Control) {
	c.sendControl(pdu.Control{Kind: pdu.CapabilitiesAck, Sequence: m.Sequence})
	if m.Empty {
		c.RemoteCaps.On(state.RemoteCapsPause)
		c.closeChannel()
		return
	}
	if c.held() {
		c.restartNegotiation()
		if c.Receive == state.ReceiveExpected {
			c.expectChannel()
		}
		c.expectMedia()
	}
	c.RemoteCaps.On(state.RemoteCapsReceive)
	c.Send.On(state.SendResume)
	c.Events, c.Signals = m.Events, m.UserInput
	// Keep the stored proposals, which list the same audio codecs but not T.38.
	proposed := c.Incoming && c.Fast == state.FastProposed
	if !proposed {
		c.Formats = capabilities{}
	}
	for _, f := range m.Formats {
		if !proposed || f.Codec == pdu.T38 {
			c.Formats.add(f, proposal{})
		}
	}
	c.useFallback()
}

// controlEnded releases a call whose H.245 session has ended. If H.245 had started, it first waits briefly for the
// peer's Release Complete, which has a more accurate cause.
func (c *call) controlEnded() {
	c.controlState.On(state.ControlEnd)
	if c.Determination != state.MasterIdle || c.mayHaveMoved(0) {
		c.after(stepTimeout/4, func() { c.release(causeNormal) })
		return
	}
	c.release(causeNormal)
}

// openControl sets up a separate H.245 connection once the call needs it.
func (c *call) openControl() {
	switch {
	case c.Tunnelled || c.controlState == state.ControlSeparate && !c.offered.IsValid():
	case c.offered.IsValid() && c.dials == maxDials:
		c.limited()
		c.release(causeProtocol)
	case c.offered.IsValid():
		to := c.controlTarget()
		c.dials++
		c.offered = netip.AddrPort{}
		c.controlState.On(state.ControlConnect)
		c.tasks.Go(contain.Func(c.a.cfg.Logger, "H.323 call", func() {
			nc, err := c.a.connect(c.ctx, 0, to)
			if err != nil {
				c.a.cfg.Logger.Info("cannot open an H.245 connection", "peer", to, "err", err)
				return
			}
			c.deliverControl(nc)
		}))
	case c.Call == state.CallActive && (!c.hasSendChannel() || c.offer != nil):
		if at := c.listen(); at.IsValid() {
			c.send(&pdu.Message{Type: pdu.Facility, ControlAddress: at})
		}
	}
}

// controlTarget returns the address to connect to for H.245. It replaces a private, non-unicast or denied host with the
// peer's own IP address. A peer behind NAT announces its private address, and a malicious peer could announce a host
// that we must not connect to.
func (c *call) controlTarget() netip.AddrPort {
	host, peer := c.offered.Addr().Unmap(), c.signalling.remote.Addr()
	if !ipscope.Public(host) || c.a.cfg.Denied != nil && c.a.cfg.Denied(host) {
		host = peer
	}
	return netip.AddrPortFrom(host, c.offered.Port())
}

// listen opens a port for the H.245 connection and returns its address. It returns the zero value if the call does not
// need a port, or has one already.
func (c *call) listen() netip.AddrPort {
	if c.Tunnelled || c.control != nil || c.controlState == state.ControlSeparate || c.offered.IsValid() {
		return netip.AddrPort{}
	}
	l, err := c.a.cfg.Network.Listen()
	if err != nil {
		c.a.cfg.Logger.Warn("cannot listen for an H.245 connection", "err", err)
		return netip.AddrPort{}
	}
	c.controlState.On(state.ControlConnect)
	allowed := []netip.Addr{c.signalling.remote.Addr(), c.source}
	c.tasks.Go(contain.Func(c.a.cfg.Logger, "H.323 call", func() {
		defer context.AfterFunc(c.ctx, contain.Func(c.a.cfg.Logger, "H.323 call", func() { l.Close() }))()
		defer l.Close()
		for range maxRate {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			if slices.Contains(allowed, addrOf(nc.RemoteAddr()).Addr()) {
				c.deliverControl(nc)
				return
			}
			c.a.stats.Limited.Add(1)
			nc.Close()
		}
	}))
	return netip.AddrPortFrom(c.advertised().Addr(), addrOf(l.Addr()).Port())
}

// deliverControl hands a new H.245 connection to the call's goroutine.
func (c *call) deliverControl(nc net.Conn) {
	if !c.deliver(func() {
		if c.control != nil { // both sides have connected
			nc.Close()
			return
		}
		c.control, c.Tunnelled = c.attach(nc, true), false
		c.save.On(state.SaveForce)
		if c.kept() {
			c.keep()
		}
		for _, m := range c.queued {
			c.sendControl(m)
		}
		c.queued = nil
	}) {
		nc.Close()
	}
}
