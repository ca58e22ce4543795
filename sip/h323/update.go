package h323

import (
	"slices"

	"tandem/sip"
	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
)

// update records what our re-INVITE or UPDATE has changed, so that a rejection can undo the change.
type update struct {
	before      stream       // the previous value of described
	stored      string       // the previous Contact
	sdpsSent    int          // the value of sdpsSent after the request was built
	peerRequest *pdu.Control // the device's request that the re-INVITE passes on, or nil
}

// earlyMediaChanged reports whether the switch lacks the address or the codec with which a caller receives early media.
func (c *call) earlyMediaChanged() bool {
	if c.early == (stream{}) {
		return c.RTP.get() != c.described.rtp || !c.local.supports(c.Format)
	}
	return c.RTP.get() != c.early.rtp || !compatible(c.Format, c.early.format)
}

// updateEarly tells the switch where and with which codec a caller receives early media. The response does not matter,
// because the re-INVITE after the answer repeats the offer. The new Contact is committed with the answer, and includes
// any H.245 connection.
func (c *call) updateEarly() {
	c.dialog.Contact = c.contact()
	req, before := c.dialog.Request(sip.UPDATE), c.described
	req.SetBody(sdpType, c.sdp(false))
	c.described, c.early = before, c.described
	c.beginRequest(req, func(*sip.Response) {})
}

// sendUpdate sends either a re-INVITE with the device's media, or an UPDATE that only saves the call state in the Contact.
func (c *call) sendUpdate(method sip.Method) {
	u := update{before: c.described, stored: c.stored}
	c.dialog.Contact = c.contact()
	req := c.dialog.Request(method)
	if method == sip.INVITE {
		req.SetBody(sdpType, c.sdp(false))
		u.peerRequest = c.peerRequest
	}
	c.stored, u.sdpsSent = c.dialog.Contact, c.sdpsSent
	c.save.On(state.SaveFinish)
	c.beginRequest(req, func(res *sip.Response) { c.onUpdateResponse(u, res) })
}

// beginRequest sends our one re-INVITE or UPDATE, and calls done once with its final response.
func (c *call) beginRequest(req *sip.Request, done func(*sip.Response)) {
	c.ownRequest.On(state.RequestSend)
	c.transact(req, func(res *sip.Response) {
		if res.Status < 300 && req.Method == sip.INVITE {
			_ = c.a.agent.Send(c.dialog.AckTo(res)) // if it is lost, the 2xx comes again
		}
		if done != nil {
			done(res)
			done = nil
			c.ownRequest.On(state.RequestFinish)
		}
	})
}

// onUpdateResponse handles the final response to the request that sendUpdate has sent.
func (c *call) onUpdateResponse(u update, res *sip.Response) {
	waiting := u.peerRequest != nil && u.peerRequest == c.peerRequest
	latest := u.sdpsSent == c.sdpsSent // false if we have answered an offer from the switch meanwhile
	switch local, ok := parseSDP(res.Body); {
	case res.Status < 300:
		switch { // the switch delays an answer until its commit, so a later offer can overtake the answer
		case !ok || !latest:
		case c.offer != nil:
			c.offer.before = local
		default:
			c.setLocal(local)
			c.tentative = false
		}
		if waiting && !c.local.supports(requestedFormat(c.peerRequest)) {
			c.rejectPeerRequest()
		}
	case res.Status == 408, res.Status == 491, res.Status == 500, res.Status == 503:
		if c.stored = u.stored; latest {
			c.described = u.before
		}
		c.ownRequest.On(state.RequestRetry)
		c.after(retryDelay, func() { c.ownRequest.On(state.RequestTimeout) })
	case res.CSeqMethod != sip.INVITE || !latest:
	case u.peerRequest != nil:
		if c.described = u.before; waiting {
			c.rejectPeerRequest()
		}
	default:
		c.keepSession(u.before)
	}
}

// keepSession returns to the previous session after the switch has rejected a change that the device has already made
// (RFC 3261 section 14.1). It releases the call if the media of that session cannot reach the device.
func (c *call) keepSession(before stream) {
	switch rejected := c.described; {
	case rejected.held != before.held:
	case rejected.rtp != before.rtp || !c.local.supports(before.format):
		c.release(causeIncompatible)
	case !compatible(rejected.format, before.format): // followSDP changes the channels back
		c.described = before
		c.local.formats = slices.DeleteFunc(slices.Clone(c.local.formats), func(f pdu.Format) bool {
			return !compatible(f, before.format)
		})
	}
}
