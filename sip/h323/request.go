package h323

import (
	"cmp"
	"strings"
	"time"

	"tandem/sip"
	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
)

const (
	dtmfKeys = "0123456789*#ABCD"
	// usualTone is the default duration of a key press, used if the sender gives none.
	usualTone = 160 * time.Millisecond
	// maxWaitingDigits limits the key presses that are queued for the switch's SIP call logic.
	maxWaitingDigits = 32
)

// digit is one key press.
type digit struct {
	key      byte
	duration time.Duration
}

// onRequest handles an in-dialog request from the switch's SIP call logic.
func (c *call) onRequest(req *sip.Request, tx *sip.ServerTx) {
	switch {
	case tx == nil: // an ACK
		if local, ok := parseSDP(req.Body); ok && c.dialogState == state.DialogAccepted {
			c.setLocal(local)
		} else if c.established() && !c.local.valid() {
			c.release(causeIncompatible)
		}
		c.dialogState.On(state.DialogAck)
	case c.ended():
		c.respond(tx, req.Response(481, ""))
	case req.Method == sip.BYE:
		c.respond(tx, req.Response(200, ""))
		if c.established() && c.Incoming && c.Call != state.CallActive {
			c.advanceSetup() // the call is charged, so the caller must see that it was answered
		}
		c.dialogState.On(state.DialogEnd)
		c.release(cmp.Or(sip.PeerCause(req.Headers), causeNormal))
	case req.Method == sip.INVITE, req.Method == sip.UPDATE:
		c.onOffer(req, tx)
	case req.Method == sip.INFO:
		c.sendDigit(req)
		c.respond(tx, req.Response(200, ""))
	case req.Method == sip.OPTIONS:
		c.sendProbe(req, tx)
	default:
		c.respond(tx, req.Response(405, ""))
	}
}

// onOffer handles a re-INVITE or UPDATE. If the offer only puts the call on hold, the channels stay open, so that the
// device receives the music on hold.
func (c *call) onOffer(req *sip.Request, tx *sip.ServerTx) {
	local, ok := parseSDP(req.Body)
	switch {
	case len(req.Body) == 0 && req.Method == sip.UPDATE:
		c.accept(tx, req.Response(200, ""), nil)
	case !c.established() || c.offer != nil || c.tentative || c.peerRequest != nil && !c.yields(&local):
		c.respond(tx, req.Response(491, ""))
	case len(req.Body) == 0:
		c.accept(tx, req.Response(200, ""), c.sdp(false))
	case !ok:
		c.respond(tx, req.Response(488, ""))
	default:
		if c.peerRequest != nil && !local.supports(requestedFormat(c.peerRequest)) {
			c.rejectPeerRequest()
		}
		o := &offer{req, tx, c.local}
		c.offer = o
		c.dialogState.On(state.DialogAck)
		c.setLocal(local)
		if !c.mediaReady() {
			c.after(sip.DefaultT2, func() { // the switch must not time out, but retransmits at first in case this node fails
				if c.offer == o && req.Method == sip.INVITE {
					c.respond(tx, req.Response(100, ""))
				}
			})
			c.after(mediaTimeout/2, func() {
				if c.offer == o {
					c.mode.On(state.ModeFinish)
					c.rejectOffer()
				}
			})
		}
	}
}

// setLocal stores the switch's latest SDP. RFC 2543 signals hold with the address 0.0.0.0, which H.245 cannot express.
// The channels then keep their address.
func (c *call) setLocal(local session) {
	if local.rtp.Addr().IsUnspecified() && c.local.valid() {
		local.rtp, local.rtcp, local.direction = c.local.rtp, c.local.rtcp, "sendonly"
	}
	c.local = local
}

// yields reports whether the switch's offer takes precedence over the device's pending OpenChannel or RequestMode. If
// both legs of a call use H.323, one leg must yield, or each would reject the other's re-INVITE forever.
func (c *call) yields(offered *session) bool {
	return offered.valid() && (!c.Incoming || offered.supports(requestedFormat(c.peerRequest)))
}

// rejectOffer handles an SDP from the switch that the device cannot support. If the SDP came in a re-INVITE, the
// re-INVITE is rejected and the call continues as before. Any other SDP cannot be rejected, so the call ends.
func (c *call) rejectOffer() {
	if c.offer == nil {
		c.release(causeIncompatible)
		return
	}
	c.failOffer(488)
}

// failOffer rejects the switch's pending offer with a SIP status, and returns to the previous SDP.
func (c *call) failOffer(status int) {
	c.respond(c.offer.tx, c.offer.req.Response(status, ""))
	c.local, c.offer = c.offer.before, nil
}

// sendProbe asks the device whether it is still in the call. The switch's OPTIONS request is answered only when the
// device responds. Some devices ignore a Status Enquiry, so H.245 is preferred.
func (c *call) sendProbe(req *sip.Request, tx *sip.ServerTx) {
	c.probe, c.prober = req, tx
	if c.negotiated() && c.hasControl() {
		c.request(pdu.Control{Kind: pdu.RoundTrip})
	} else {
		c.send(&pdu.Message{Type: pdu.StatusEnquiry})
	}
}

func (c *call) probeAnswered() {
	if c.probe != nil {
		c.respond(c.prober, c.probe.Response(200, ""))
		c.probe, c.prober = nil, nil
	}
}

// sendDigit passes the key press in an INFO to the device. Other bodies have no counterpart in H.323.
func (c *call) sendDigit(req *sip.Request) {
	key, duration, ok := sip.ReadDTMF(req.Headers.Get("Content-Type"), string(req.Body))
	mode := c.options.DTMF
	switch {
	case !ok || strings.IndexByte(dtmfKeys, key) < 0:
	case mode == DTMFKeypad || !c.hasControl():
		c.send(&pdu.Message{Type: pdu.Information, Keypad: string(key)})
	case mode == DTMFSignal || mode != DTMFAlphanumeric && c.Signals:
		milliseconds := uint16(cmp.Or(duration, usualTone).Milliseconds())
		c.sendControl(pdu.Control{Kind: pdu.UserInput, Digits: string(key), Milliseconds: milliseconds})
	default:
		c.sendControl(pdu.Control{Kind: pdu.UserInput, Digits: string(key)})
	}
}

// onDigits sends the device's key presses to the switch's SIP call logic, one INFO at a time to keep them in order.
func (c *call) onDigits(keys string, milliseconds uint16) {
	duration := cmp.Or(time.Duration(milliseconds)*time.Millisecond, usualTone)
	for _, key := range []byte(keys) {
		switch {
		case c.dialog.CallID == "" || strings.IndexByte(dtmfKeys, key) < 0:
		case len(c.digits) == maxWaitingDigits:
			c.limited()
		default:
			if c.digits = append(c.digits, digit{key, duration}); len(c.digits) == 1 {
				c.passDigit()
			}
		}
	}
}

func (c *call) passDigit() {
	req := c.dialog.Request(sip.INFO)
	req.SetDTMF(c.digits[0].key, c.digits[0].duration)
	c.transact(req, func(*sip.Response) {
		if c.digits = c.digits[1:]; len(c.digits) > 0 {
			c.passDigit()
		}
	})
}
