package h323

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"time"

	"tandem/sip"
	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
)

// Timeouts of call signalling.
const (
	dialTimeout  = 4 * time.Second // for admission by a gatekeeper, and again for opening a connection
	setupTimeout = 4 * time.Second // T303 for the first response to a Setup; also for a Setup on a new connection
)

// The progress descriptions that announce tones or speech before the answer (Q.931 section 4.5.23).
const (
	progressInterworking = 1
	progressInBand       = 8
)

// The values of the Call state element (Q.931 section 4.5.7).
const (
	stateNull               = 0
	stateOutgoingProceeding = 3
	stateIncomingProceeding = 9
	stateActive             = 10
)

// progress tracks the set-up of a call.
type progress struct {
	ringing, earlyMedia state.Progress

	restored     [2][]byte // the descriptions from which the two connections were restored
	restoring    bool      // the first write to a restored connection is in progress
	reconnecting bool      // the signalling connection was lost in a node failover, and the device has not confirmed the call yet
	forgotten    bool      // Adapter.Forget was called for this call
}

// awaitSetup starts an incoming call.
func (c *call) awaitSetup(nc net.Conn) {
	c.signalling = c.attach(nc, false)
	c.expect(setupTimeout, func() bool { return c.Call != state.CallNull })
}

// send sends a call signalling message. Waiting H.245 messages are tunnelled in it.
func (c *call) send(m *pdu.Message) {
	if c.signalling == nil {
		return
	}
	m.Reference, m.FromCallee, m.CallID, m.ConferenceID = c.Reference, c.Incoming, c.CallID, c.ConferenceID
	if m.Tunnelling = c.Tunnelled; c.mayTunnel() {
		m.Control, c.queued = c.queued, nil
	}
	c.write(c.signalling, m)
}

// onMessage handles a call signalling message.
func (c *call) onMessage(m *pdu.Message) {
	switch {
	case c.Call == state.CallNull && m.Type == pdu.Setup:
		c.onSetup(m)
	case c.Call == state.CallNull:
		c.end(causeProtocol)
	case m.Reference != c.Reference, m.Type == pdu.Setup: // we never offer to carry several calls on one connection
		return
	case m.Type == pdu.ReleaseComplete:
		c.releasedByPeer = true
		c.end(cmp.Or(m.Cause, causeNormal))
	case m.Type == pdu.StatusEnquiry:
		c.send(&pdu.Message{Type: pdu.Status, Cause: causeEnquiry, State: c.callState()})
	case m.Type == pdu.Status && m.Cause == causeEnquiry && m.State == stateNull:
		c.release(causeTemporary) // Q.931 section 5.8.11
	case m.Type == pdu.Status:
		c.reconnected(m)
		c.probeAnswered()
	case m.Forwarded: // the new destination would bypass our checks
		c.failure = "the gateway forwarded the call to another address"
		c.release(causeTemporary)
	case m.Type == pdu.Information:
		c.onDigits(m.Keypad, 0)
	case !c.Incoming && c.Call != state.CallActive:
		c.onResponse(m)
	}
	if m.ControlAddress.IsValid() {
		c.offered = m.ControlAddress
		c.Tunnelled = c.Tunnelled && m.Type != pdu.Facility // an address in a Facility ends tunnelling
	}
	for _, control := range m.Control {
		if !c.options.NoTunnelling && c.withinRate() {
			c.onControl(control)
		}
	}
}

func (c *call) callState() uint8 {
	switch {
	case c.Call == state.CallActive:
		return stateActive
	case c.Incoming:
		return stateIncomingProceeding
	}
	return stateOutgoingProceeding
}

// onSetup handles the Setup of an incoming call.
func (c *call) onSetup(m *pdu.Message) {
	c.Call.On(state.CallSetup)
	c.source = m.Source.Addr()
	c.Device = addressOf(netip.AddrPortFrom(c.peer.Addr(), cmp.Or(m.Source.Port(), Port)))
	c.Reference, c.CallID, c.ConferenceID = m.Reference, m.CallID, m.ConferenceID
	c.Tunnelled, c.WaitForConnect = m.Tunnelling && !c.options.NoTunnelling, m.MediaWaitForConnect
	if m.Called.Digits == "" { // we do not support overlap receiving
		c.release(causeBadNumber)
		return
	}
	if _, ok := c.admit(m); !ok {
		return
	}
	if len(m.FastStart) > 0 {
		c.Fast.On(state.FastPropose)
	}
	if !c.options.SlowStart {
		c.readProposals(m.FastStart)
	}
	if len(c.Formats.audio()) == 0 {
		c.Fast.On(state.FastRefuse)
	}
	if !c.unknown {
		c.keep() // the call may be answered and charged before this node can send another message
	}
	c.invite(m)
}

// admit asks Config.Admit for permission, and releases the call if it is denied. It returns the address to dial.
func (c *call) admit(setup *pdu.Message) (to netip.AddrPort, ok bool) {
	if c.a.cfg.Admit == nil {
		return c.peer, true
	}
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	to, done, err := c.a.cfg.Admit(ctx, Admission{Peer: c.peer, Incoming: c.Incoming, Setup: setup})
	if err != nil {
		c.a.cfg.Logger.Info("an H.323 call was not admitted", "peer", c.peer, "err", err)
		c.failure = "not admitted by the gatekeeper: " + sip.Explain(err)
		cause := uint8(causeRejected)
		if !c.Incoming {
			cause = causeTemporary // route failover tries the next gateway
		}
		c.release(cause)
		return to, false
	}
	c.admitted = done
	return to, true
}

// readProposals stores the Fast Connect proposals that we can accept. Their codec must be proposed in both directions.
func (c *call) readProposals(proposals []pdu.Channel) {
	for _, reverse := range proposals {
		i := slices.IndexFunc(proposals, func(forward pdu.Channel) bool {
			return !forward.Reverse && forward.Format.Codec == reverse.Format.Codec
		})
		if !reverse.Reverse || i < 0 || !isAudio(reverse.Format.Codec) || !reverse.RTP.IsValid() {
			continue
		}
		if c.RTP == (address{}) {
			c.RTP, c.RTCP = addressOf(reverse.RTP), addressOf(reverse.RTCP)
		}
		c.Formats.add(reverse.Format, proposal{proposals[i].Number, proposals[i].Format.Milliseconds, reverse.RTP.Port(), reverse.RTCP.Port()})
	}
}

// advanceSetup sends Alerting, Progress or Connect to a calling device when the call reaches that stage.
func (c *call) advanceSetup() {
	if !c.Incoming || c.Call == state.CallActive {
		return
	}
	m := &pdu.Message{FastStartRefused: c.Fast == state.FastRefused}
	early := c.local.valid() && !c.WaitForConnect
	switch {
	case c.established():
		m.Type = pdu.Connect
		c.Call.On(state.CallConnect)
		c.expectMedia()
	case c.ringing == state.ProgressDue:
		m.Type = pdu.Alerting
		c.ringing.On(state.ProgressSend)
	case early && c.earlyMedia != state.ProgressSent:
		m.Type = pdu.Progress
	default:
		return
	}
	if early && c.Call != state.CallActive {
		m.Progress = progressInBand
		c.earlyMedia.On(state.ProgressSend)
	}
	if early || c.Call == state.CallActive {
		if c.Fast == state.FastProposed {
			m.FastStart = c.acceptProposal()
			m.FastStartRefused = m.FastStart == nil
		}
		if c.Call == state.CallActive || !c.hasSendChannel() {
			m.ControlAddress = c.listen()
		}
	}
	c.send(m)
}

// acceptProposal opens the Fast Connect channels for the codec in the switch's SDP, and returns them. It returns nil if
// the caller did not propose that codec. The codec must then be negotiated by H.245.
func (c *call) acceptProposal() []pdu.Channel {
	c.Fast.On(state.FastAnswer)
	format, ok := c.common(false)
	if !ok || !isAudio(format.Codec) {
		return nil
	}
	proposed, received := c.Formats.find(format.Codec).Proposal, format
	c.Format, c.Ours, c.Sending, c.Receiving = format, addressOf(c.local.rtp), 1, proposed.Number
	c.Send.On(state.SendAccept)
	c.Receive.On(state.ReceiveAccept)
	c.described = c.describe() // the offer had the ports of the first proposal; other ports need a re-INVITE
	c.RTP.Port, c.RTCP.Port, received.Milliseconds = proposed.RTP, proposed.RTCP, proposed.Milliseconds
	return []pdu.Channel{c.channel(c.Receiving, received, true, false), c.channel(c.Sending, format, false, true)}
}

// channel describes a logical channel. It includes our RTP address if we receive on the channel.
func (c *call) channel(number uint16, format pdu.Format, receive, reverse bool) pdu.Channel {
	ch := pdu.Channel{Number: number, Session: sessionOf(format), Reverse: reverse, Format: format, RTCP: c.local.rtcp}
	if receive {
		ch.RTP = c.local.rtp
	}
	return ch
}

// dial starts an outgoing call for an INVITE.
func (c *call) dial(req *sip.Request, tx *sip.ServerTx) {
	c.inviteState, c.server = req.Invite(c.a.agent.NewIdentifier()), tx
	setup, ok := setupFor(req)
	if !ok {
		c.end(causeBadNumber)
		return
	}
	if len(req.Body) > 0 {
		if c.local, ok = parseSDP(req.Body); !ok {
			c.end(causeIncompatible)
			return
		}
	}
	c.fallback = req.Headers.List(FallbackHeader)
	random := sha256.Sum256([]byte(c.inviteState.ToTag))
	c.CallID, c.ConferenceID = pdu.GUID(random[:16]), pdu.GUID(random[16:])
	c.Reference, c.Tunnelled = binary.BigEndian.Uint16(random[:])%0x7fff+1, !c.options.NoTunnelling
	setup.Reference, setup.CallID, setup.ConferenceID, setup.Source = c.Reference, c.CallID, c.ConferenceID, c.advertised()
	if !c.awaitRelease() {
		return
	}
	if setup.Destination, ok = c.admit(setup); !ok {
		return
	}
	c.Device = addressOf(setup.Destination)
	nc, err := c.a.connect(c.ctx, c.sourcePort(), setup.Destination)
	if err != nil {
		c.a.cfg.Logger.Info("cannot connect to an H.323 gateway", "peer", setup.Destination, "err", err)
		c.failure = sip.Explain(err)
		c.end(causeOutOfOrder)
		return
	}
	c.signalling = c.attach(nc, false)
	c.Call.On(state.CallSetup)
	if !c.options.SlowStart && c.local.valid() && !c.local.isFax() {
		c.Fast.On(state.FastPropose)
		for i, format := range c.options.offered(c.local.formats) {
			number := uint16(i + 1)
			setup.FastStart = append(setup.FastStart, c.channel(number, format, true, true), c.channel(number, format, false, false))
		}
	}
	c.send(setup)
	c.expect(setupTimeout, func() bool { return c.Call >= state.CallProceeding })
}

// sourcePort returns the TCP port from which every node dials this leg. If a host loses power before the leg is committed,
// the next owner's SYN therefore resets the dead connection (RFC 9293 section 3.5.1), and the callee never has two calls.
func (c *call) sourcePort() uint16 {
	hash := sha256.Sum256([]byte(c.id))
	return 1<<15 | binary.BigEndian.Uint16(hash[:])
}

func (a *Adapter) connect(ctx context.Context, port uint16, to netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return a.cfg.Network.Dial(ctx, port, to)
}

// onResponse handles a message from the callee before the call is connected.
func (c *call) onResponse(m *pdu.Message) {
	if m.Type == pdu.SetupAcknowledge { // the callee wants more digits, but the number is complete
		c.release(causeBadNumber)
		return
	}
	if c.Call < state.CallProceeding {
		c.Call.On(state.CallProceed)
		c.respond(c.server, c.inviteState.Response(100))
	}
	if m.Type != pdu.Facility && m.Type != pdu.Notify && !m.TunnellingUnknown {
		tunnelled := m.Tunnelling && !c.options.NoTunnelling && c.control == nil
		if c.Tunnelled && !tunnelled { // the callee has ignored our tunnelled messages (H.323 section 8.2.1)
			c.restartNegotiation()
			c.queued = nil
		}
		c.Tunnelled = tunnelled
	}
	if m.Type == pdu.Alerting {
		c.ringing.On(state.ProgressReceive)
	}
	if m.Progress == progressInBand || m.Progress == progressInterworking {
		c.earlyMedia.On(state.ProgressReceive)
	}
	if m.Type == pdu.Connect {
		c.Call.On(state.CallConnect)
		c.expectMedia()
	}
	if c.Fast == state.FastProposed {
		c.readAccepted(m.FastStart)
		if len(m.FastStart) > 0 || m.FastStartRefused || c.Call == state.CallActive {
			c.Fast.On(state.FastAnswer)
		}
	}
}

// readAccepted opens the Fast Connect channels that the callee has accepted.
func (c *call) readAccepted(channels []pdu.Channel) {
	for _, ch := range channels {
		if !c.local.supports(ch.Format) || c.Format.Codec != pdu.UnknownCodec && !compatible(c.Format, ch.Format) {
			continue
		}
		c.Format, c.Ours = ch.Format, addressOf(c.local.rtp)
		if ch.Reverse {
			c.Receive.On(state.ReceiveAccept)
			c.Receiving = max(ch.Number, 1)
		} else if ch.RTP.IsValid() {
			c.Send.On(state.SendAccept)
			c.Sending, c.RTP, c.RTCP = max(ch.Number, 1), addressOf(ch.RTP), addressOf(ch.RTCP)
		}
	}
}
