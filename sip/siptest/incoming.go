package siptest

import (
	"errors"
	"time"

	"tandem/sip"
)

// invitation is a received INVITE whose ACK has not arrived yet.
type invitation struct {
	req           *sip.Request
	tx            *sip.ServerTx
	local, remote []section // remote is nil if the INVITE has no offer
}

// handler implements [sip.Handler] for an Agent.
type handler struct{ *Agent }

// Request responds to every request except an acceptable first INVITE, which waits for Answer.
func (a handler) Request(req *sip.Request, tx *sip.ServerTx) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.received = append(a.received, req)
	status := 200
	switch {
	case req.Method == sip.ACK:
		if in := a.incoming; in != nil && in.req.CallID == req.CallID && in.req.CSeq == req.CSeq {
			if a.incoming = nil; in.remote == nil {
				a.readAnswer(in.local, req.Body)
			}
		}
		return
	case req.ToTag != "" && req.CallID != a.dialog.CallID:
		status = 481
	case req.ToTag != "" && !a.check(a.dialog.Receive(req)):
		status = 500
	case req.Method == sip.INVITE && req.ToTag == "" && a.device.Challenges && req.Headers.Get("Proxy-Authorization") == "":
		res := req.Response(407, "")
		res.Headers.Add("Proxy-Authenticate", `Digest realm="siptest", nonce="1", qop="auth"`)
		a.check(tx.Respond(res))
		return
	case req.Method == sip.INVITE:
		status = a.invited(req, tx)
	case req.Method == sip.UPDATE:
		status = 405
	case req.Method == sip.BYE:
		a.status.Ended = true
	case req.Method == sip.INFO:
		a.status.Keys = append(a.status.Keys, Key{infoKey(req.Body), Signalling, time.Now()})
	}
	if status != 0 {
		a.check(tx.Respond(req.Response(status, "")))
	}
}

// invited handles an INVITE or re-INVITE. It returns a status to reject the request, or 0.
func (a *Agent) invited(req *sip.Request, tx *sip.ServerTx) int {
	first := req.ToTag == ""
	if first {
		a.reset()
	}
	in := &invitation{req: req, tx: tx}
	switch {
	case a.inviting:
		return 491
	case len(req.Body) == 0 && first && a.device.NeedsOffer:
		return 488
	case len(req.Body) == 0:
		in.local = a.session.offer(a.session.stream.Fax)
	default:
		previous := a.session.remote
		offer, err := a.session.read(req.Body)
		a.check(err)
		answer, ok := a.session.answer(offer)
		if !ok {
			a.session.remote = previous
			return 488
		}
		in.local, in.remote = answer, offer
	}
	a.incoming, a.status.Invited = in, first
	if !first || a.device.AutoAnswer {
		a.respond(200)
	}
	return 0
}

// Alert responds to the waiting INVITE with 180, or with 183 and an SDP if earlyMedia is true.
func (a *Agent) Alert(earlyMedia bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if earlyMedia {
		a.respond(183)
	} else {
		a.respond(180)
	}
}

// Answer responds to the waiting INVITE with 200.
func (a *Agent) Answer() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.respond(200)
}

func (a *Agent) respond(status int) {
	in := a.incoming
	if in == nil {
		a.check(errors.New("no INVITE is waiting for a response"))
		return
	}
	state, contact := in.req.Invite("callee"), a.Endpoint.Contact(a.device.User, in.req.Source.Transport)
	res := state.Response(status)
	res.Headers.Add("Contact", "<"+contact+">")
	res.Headers.Add("Allow", "INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, NOTIFY")
	if status == 200 || status == 183 && in.remote != nil {
		res.SetBody(sdpType, a.session.write(in.local))
		if in.remote != nil {
			a.session.complete(in.local, in.remote)
		}
	}
	if status == 200 && a.status.Invited {
		d, err := state.Dialog(contact)
		a.dialog, a.status.Invited, a.status.Connected = d, false, a.check(err)
	}
	a.check(in.tx.Respond(res))
}

// Canceled rejects the waiting INVITE with 487.
func (a handler) Canceled(tx *sip.ServerTx, _ *sip.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.status.Invited && a.incoming.tx == tx {
		a.respond(487)
		a.incoming, a.status.Invited = nil, false
	}
}

// AckTimeout fails the test.
func (a handler) AckTimeout(*sip.ServerTx) { a.check(errors.New("a response to an INVITE got no ACK")) }

// UnmatchedResponse ignores the response.
func (handler) UnmatchedResponse(*sip.Response) {}
