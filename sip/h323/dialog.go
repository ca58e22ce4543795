package h323

import (
	"cmp"
	"time"

	"tandem/sip"
	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
)

const (
	// routeTimeout is how long an incoming call waits for the first response to its INVITE. It allows for a leader
	// election.
	routeTimeout = 8 * time.Second
	// unknownTimeout replaces routeTimeout for an unknown source, whose INVITE is usually dropped. It is shorter than
	// the SIP timer T1, so that the INVITE is not retransmitted and counted as a second illegal call.
	unknownTimeout = 400 * time.Millisecond
	// saveDelay is how long we delay saving a changed state while H.245 is still negotiating, so that one commit can
	// store both the change and the result of the negotiation.
	saveDelay = 300 * time.Millisecond
	// retryDelay is the pause before a re-INVITE or UPDATE is repeated after glare or a timeout.
	retryDelay = 500 * time.Millisecond
)

// sipSide is the state of a call's SIP user agent. Its peer is the switch's SIP call logic, called "the switch" below.
type sipSide struct {
	client      *sip.ClientTx   // the INVITE for a calling device, until its final response
	server      *sip.ServerTx   // the INVITE to a called device, until our final response
	inviteState sip.InviteState // belongs to server
	dialog      sip.Dialog      // valid once the call is answered, or a caller has an early dialog
	dialogState state.Dialog

	local     session  // the switch's latest SDP
	described stream   // the device's media, as last sent to the switch
	early     stream   // the media that we have sent in the early dialog
	fallback  []string // the codecs in FallbackHeader
	sdpsSent  int      // the number of SDPs that we have sent
	tentative bool     // we have offered codecs that the device may not have
	version   int      // the version of our last SDP
	direction string   // the direction attribute of our last SDP
	offer     *offer   // the switch's re-INVITE, while we negotiate it with the device

	stored     string // the Contact that we last sent to the switch
	ownRequest state.Request
	save       state.Save

	probe  *sip.Request  // the switch's OPTIONS, while we wait for the device's response
	prober *sip.ServerTx // the transaction of probe
	digits []digit       // key presses queued for the switch; the first has been sent
}

// established reports whether the dialog has been answered and has not ended.
func (s *sipSide) established() bool {
	return s.dialogState == state.DialogAccepted || s.dialogState == state.DialogConfirmed
}

// offer is a re-INVITE whose SDP is being negotiated with the device.
type offer struct {
	req    *sip.Request
	tx     *sip.ServerTx
	before session
}

// handler passes the events of the adapter's SIP endpoint to the calls.
type handler struct{ *Adapter }

// Request implements sip.Handler.
func (h handler) Request(req *sip.Request, tx *sip.ServerTx) {
	if req.ToTag != "" || tx == nil {
		if !h.post(req.CallID, func(c *call) { c.onRequest(req, tx) }) && tx != nil {
			_ = tx.Once(req.Response(481, "")) // if the response is lost, the request is retransmitted
		}
		return
	}
	c := h.newCall(req.CallID, req.Source.Addr, false)
	first := func() { c.dial(req, tx) }
	if req.Method != sip.INVITE {
		c.id, first = req.Branch, func() { c.ping(req, tx) }
	}
	if !h.start(c, first) {
		c.limited()
		_ = tx.Respond(req.Response(503, ""))
	}
}

// Canceled implements sip.Handler. The CANCEL of a re-INVITE has no effect, because H.245 cannot withdraw a request.
func (h handler) Canceled(tx *sip.ServerTx, cancel *sip.Request) {
	h.post(cancel.CallID, func(c *call) {
		if c.server == tx {
			cause := cmp.Or(sip.PeerCause(cancel.Headers), causeNormal)
			c.endDialog(487, cause)
			c.release(cause)
		}
	})
}

// AckTimeout implements sip.Handler.
func (h handler) AckTimeout(tx *sip.ServerTx) {
	h.post(tx.CallID(), func(c *call) {
		switch {
		case c.dialogState != state.DialogAccepted:
		case h.presentFor(64 * sip.DefaultT1):
			c.release(causeTimeout)
		default: // the switch could not send its ACK; if it does not have the call, our UPDATE gets a 481
			c.dialogState.On(state.DialogAck)
			c.stored = ""
		}
	})
}

// UnmatchedResponse implements sip.Handler. It acknowledges a 2xx to an INVITE that the call's previous node sent.
func (h handler) UnmatchedResponse(res *sip.Response) {
	h.post(res.CallID, func(c *call) {
		if res.CSeqMethod == sip.INVITE && res.Status/100 == 2 && c.established() {
			_ = h.agent.Send(c.dialog.AckTo(res)) // if it is lost, the 2xx comes again
		}
	})
}

// ping answers a request outside a dialog, such as a health check, by testing whether the gateway accepts a TCP
// connection.
func (c *call) ping(req *sip.Request, tx *sip.ServerTx) {
	c.Call.On(state.CallEnd)
	if nc, err := c.a.connect(c.ctx, 0, c.peer); err == nil {
		nc.Close()
		c.respond(tx, req.Response(200, ""))
	}
}

func (c *call) respond(tx *sip.ServerTx, res *sip.Response) {
	if err := tx.Respond(res); err != nil {
		c.a.cfg.Logger.Warn("sending a response to call control failed", "status", res.Status, "err", err)
	}
}

// invite translates the Setup of an incoming call to an INVITE for the switch's SIP call logic. Without Fast Connect,
// the device's codecs and media address are not known yet. The SDP offer then holds guessed values, and a re-INVITE
// corrects them later.
func (c *call) invite(setup *pdu.Message) {
	callee := uriOf(setup.Called, c.advertised())
	spec := sip.InviteSpec{
		URI: callee, To: "<" + callee + ">", From: displayName(setup.Name) + "<" + uriOf(setup.Calling, c.peer) + ">",
		Dest: sip.Peer{Transport: sip.H323, Addr: c.peer}, CallID: c.id, FromTag: c.a.agent.NewIdentifier(),
		MaxForwards: cmp.Or(int(setup.Hops), 70), Contact: c.contact(), ContentType: sdpType,
	}
	if setup.Calling.Restricted {
		spec.Pass.Add("Privacy", "id")
	}
	c.stored, c.tentative, spec.Body = spec.Contact, c.Fast != state.FastProposed, c.sdp(false)
	req, err := sip.NewInvite(spec)
	if err != nil {
		c.release(causeBadNumber)
		return
	}
	opts := sip.Options{FirstResponse: routeTimeout}
	if c.unknown {
		opts.FirstResponse = unknownTimeout
	}
	c.startInvite(req, opts)
}

// startInvite starts or restores the INVITE transaction of an incoming call.
func (c *call) startInvite(req *sip.Request, opts sip.Options) {
	a := c.a
	tx, err := a.agent.Request(req, opts, func(res *sip.Response, err error) {
		if !a.post(req.CallID, func(c *call) { c.onInviteResponse(req, res, err) }) && err == nil && res.Status/100 == 2 {
			a.hangUp(req, res)
		}
	})
	if c.client = tx; err != nil {
		c.client = nil
		c.release(causeCongestion)
	}
}

// hangUp ends the dialog of a 2xx that arrived after the device had released the call.
func (a *Adapter) hangUp(invite *sip.Request, res *sip.Response) {
	a.mu.Lock()
	left := a.left
	a.mu.Unlock()
	if d, err := sip.NewClientDialog(invite, res); err == nil && !left {
		d.Flow = true
		d.Jump(1)
		_ = a.agent.Send(d.Ack()) // if either is lost, the 2xx comes again
		_, _ = a.agent.Request(d.Request(sip.BYE), sip.Options{}, nil)
	}
}

// onInviteResponse handles the responses to the INVITE of an incoming call.
func (c *call) onInviteResponse(req *sip.Request, res *sip.Response, err error) {
	switch {
	case c.ended():
		if err == nil && res.Status/100 == 2 {
			c.a.hangUp(req, res)
		}
		return
	case err != nil && c.unknown:
		c.release(causeRejected)
		return
	case err != nil && c.mayHaveMoved(routeTimeout):
		c.after(stepTimeout, func() { c.release(causeTemporary) })
		return
	case err != nil:
		c.release(causeTemporary)
		return
	case res.Status >= 300:
		c.client = nil
		c.release(cmp.Or(sip.PeerCause(res.Headers), sip.CauseOf(res.Status), causeUnspecified))
		return
	case res.Status >= 200:
		if !c.established() {
			c.openDialog(req, res)
			c.dialogState.On(state.DialogAnswer)
		}
		_ = c.a.agent.Send(c.dialog.AckTo(res)) // if it is lost, the 2xx comes again
		if c.client == nil {
			return
		}
		c.client = nil
	case res.Status > 100 && !c.established():
		c.openDialog(req, res)
		c.dialogState.On(state.DialogProgress)
		c.early = stream{} // an announcement starts with the address from the INVITE
	}
	c.keep()
	if c.Call < state.CallProceeding {
		c.send(&pdu.Message{Type: pdu.CallProceeding, FastStartRefused: c.Fast == state.FastRefused})
		c.Call.On(state.CallProceed)
	}
	if res.Status == 180 {
		c.ringing.On(state.ProgressReceive)
	}
	if local, ok := parseSDP(res.Body); ok && !(c.Call == state.CallActive && c.local.valid()) {
		c.setLocal(local)
		if _, ok := c.common(false); ok && c.hasSendChannel() && !local.supports(c.Format) {
			c.tentative = false // after a route failover, change the codec of the channels instead of the carrier's codec
		}
	} else if c.established() && !c.local.valid() {
		c.release(causeIncompatible)
	}
}

// openDialog creates the early or confirmed dialog of an incoming call. It continues the CSeq numbers of an early dialog.
func (c *call) openDialog(req *sip.Request, res *sip.Response) {
	sent := c.dialog.LocalSeq
	c.dialog, _ = sip.NewClientDialog(req, res) // our own Contact is short enough
	c.dialog.Flow, c.dialog.LocalSeq = true, max(c.dialog.LocalSeq, sent)
}

// sdp returns an SDP that describes the device's media, and records that media in c.described.
func (c *call) sdp(answer bool) []byte {
	formats := c.Formats.audio()
	if len(formats) == 0 {
		formats = allFormats()
	}
	direction := ""
	if answer {
		direction = map[string]string{"sendonly": "recvonly", "recvonly": "sendonly", "inactive": "inactive"}[c.local.direction]
	}
	if now := c.describe(); now != c.described || direction != c.direction {
		c.described, c.direction = now, direction
		c.version++
	}
	c.sdpsSent++
	return c.described.sdp(c.version, formats, direction, c.local.sections)
}

// accept completes a response that establishes or refreshes the dialog, and sends it.
func (c *call) accept(tx *sip.ServerTx, res *sip.Response, body []byte) {
	c.stored = c.contact()
	res.Headers.Add("Contact", "<"+c.stored+">")
	res.Headers.Add("Allow", sip.Allow)
	if body != nil {
		res.SetBody(sdpType, body)
	}
	if res.Status == 200 && res.CSeqMethod == sip.INVITE {
		c.dialogState.On(state.DialogAccept)
	}
	c.respond(tx, res)
}

// advanceDialog reports changes on the H.323 side to the switch's SIP call logic.
func (c *call) advanceDialog() {
	settled := c.settled()
	switch {
	case c.server != nil:
		c.advanceInvite()
	case c.offer != nil && settled:
		c.accept(c.offer.tx, c.offer.req.Response(200, ""), c.sdp(true))
		c.offer = nil
		c.advanceDialog() // a request from the device may have waited, and no ACK follows an UPDATE
	case c.ownRequest != state.RequestIdle:
	case c.dialogState == state.DialogEarly && c.mediaReady() && c.earlyMediaChanged():
		c.updateEarly()
	case c.dialogState != state.DialogConfirmed || c.offer != nil:
	case (settled || c.peerRequest != nil) && c.local.valid() && c.describe() != c.described:
		c.sendUpdate(sip.INVITE)
	case !c.resumable() || c.Send == state.SendOpening:
	case c.contact() == c.stored:
		c.save.On(state.SaveFinish)
	case c.save == state.SaveDue,
		settled && c.Receive == state.ReceiveOpen && (c.negotiated() || !c.hasControl() && c.controlState != state.ControlSeparate):
		c.sendUpdate(sip.UPDATE)
	case c.save == state.SaveIdle:
		c.save.On(state.SaveDelay)
		c.after(saveDelay, func() { c.save.On(state.SaveForce) })
	}
}

// advanceInvite responds to the INVITE of an outgoing call. The 200 waits until the channel to the callee is open, so a
// call that connects without a common codec fails and is not charged.
func (c *call) advanceInvite() {
	early := c.earlyMedia != state.ProgressNone && c.mediaReady()
	switch {
	case c.Call == state.CallActive && (c.mediaReady() || !c.local.valid()):
		c.keep()
		c.dialog, _ = c.inviteState.Dialog("") // the switch's INVITE always has a Contact
		c.dialog.Flow, c.tentative = true, !c.local.valid()
		c.accept(c.server, c.inviteState.Response(200), c.sdp(true))
		c.server, c.inviteState = nil, sip.InviteState{}
	case c.ringing == state.ProgressDue, early && c.earlyMedia != state.ProgressSent:
		status, body := 183, []byte(nil)
		if c.ringing == state.ProgressDue {
			status = 180
			c.ringing.On(state.ProgressSend)
		}
		if early {
			body = c.sdp(true)
			c.earlyMedia.On(state.ProgressSend)
		} else {
			c.earlyMedia.On(state.ProgressRepeat)
		}
		c.keep()
		c.accept(c.server, c.inviteState.Response(status), body)
	}
}

// transact sends a request in the dialog, and calls done with each final response. A timeout is reported as 408.
func (c *call) transact(req *sip.Request, done func(*sip.Response)) {
	a, confirmed := c.a, c.established()
	handle := func(res *sip.Response, err error) {
		if err != nil {
			res = &sip.Response{Status: 408}
		}
		a.post(req.CallID, func(to *call) {
			switch {
			case to != c || c.ended() || res.Status < 200:
			case res.Status == 481 && confirmed: // an early dialog ends with the final response, which has the cause
				c.dialogState.On(state.DialogEnd)
				c.release(causeTemporary)
			default:
				done(res)
			}
		})
	}
	if _, err := a.agent.Request(req, sip.Options{}, handle); err != nil {
		handle(nil, err)
	}
}

// endDialog ends the SIP side of the call. The status applies if the INVITE of an outgoing call is still unanswered.
func (c *call) endDialog(status int, cause uint8) {
	reason := sip.ReasonHeader(cause)
	if c.offer != nil {
		c.respond(c.offer.tx, c.offer.req.Response(487, ""))
	}
	switch {
	case c.server != nil:
		res := c.inviteState.Response(status)
		res.Headers = append(res.Headers, reason)
		if text := cmp.Or(c.failure, causeTexts[cause]); text != "" && !c.releasedByPeer && status != 487 {
			res.Headers.Add(ErrorHeader, text)
		}
		c.respond(c.server, res)
	case c.established():
		bye := c.dialog.Request(sip.BYE)
		bye.Headers = append(bye.Headers, reason)
		if _, err := c.a.agent.Request(bye, sip.Options{}, nil); err != nil {
			c.a.cfg.Logger.Debug("sending a BYE to call control failed", "err", err) // the next OPTIONS gets a 481
		}
	case c.client != nil:
		_ = c.client.Cancel(reason) // if the CANCEL is lost, hangUp ends the answered dialog
	}
	c.offer, c.server, c.client = nil, nil, nil
	c.dialogState.On(state.DialogEnd)
}

// resumeDialog rebuilds the adapter's end of the SIP dialog from the switch's end, by swapping local and remote.
func (c *call) resumeDialog(leg Leg) {
	c.version = int(leg.Dialog.LocalSeq) // grows with each node failover
	if d := leg.Dialog; leg.Answered {
		c.dialogState.On(state.DialogAnswer)
		c.dialog = sip.Dialog{
			Transport: sip.H323, Flow: true, Peer: d.Peer, CallID: d.CallID, RemoteTarget: d.Contact,
			Local: d.Remote, LocalTag: d.RemoteTag, Remote: d.Local, RemoteTag: d.LocalTag, LocalSeq: d.RemoteSeq + sip.CSeqJump,
		}
	} else if in := leg.Invite; in != nil {
		// Resend the INVITE. It matches the switch's restored server transaction, which then repeats its last response.
		c.dialog.LocalSeq = d.RemoteSeq + sip.CSeqJump // the previous node may have sent requests in the early dialog
		c.startInvite(&sip.Request{
			Method: sip.INVITE, URI: in.URI, From: in.From, FromTag: in.FromTag, To: in.To, CallID: in.CallID, CSeq: in.CSeq,
			Branch: in.Branch, MaxForwards: in.MaxForwards, Dest: in.Source,
		}, sip.Options{Restored: true})
	}
}
