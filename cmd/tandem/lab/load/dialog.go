package load

import (
	"context"

	"github.com/emiago/sipgo/sip"
)

// dialog is the part of sipgo's client and server sessions that sends a request. The session adds the tags, the route
// set and the next CSeq.
type dialog interface {
	TransactionRequest(context.Context, *sip.Request) (sip.ClientTransaction, error)
}

// send starts a request in the dialog of a call, with an SDP unless that is nil.
func (p *phone) send(l *leg, d dialog, method sip.RequestMethod, sdp []byte) (outgoing, error) {
	req := p.newRequest(method, p.retarget(l, nil))
	if sdp != nil {
		req.AppendHeader(sdpType())
		req.SetBody(sdp)
	}
	tx, err := d.TransactionRequest(context.Background(), req)
	return outgoing{req, tx}, err
}

// retarget returns the URI that the requests of a call go to. A Contact that is not nil replaces the URI first
// (RFC 3261 section 12.2), which is how a call follows the switch to another node. sipgo's sessions do not do that.
func (p *phone) retarget(l *leg, contact *sip.ContactHeader) sip.Uri {
	p.mu.Lock()
	defer p.mu.Unlock()
	if contact != nil {
		l.target = *contact.Address.Clone()
	}
	return l.target
}

// bye sends the BYE of a call and reports whether it was answered with 200.
func (p *phone) bye(l *leg, d dialog) bool {
	o, err := p.send(l, d, sip.BYE, nil)
	if err != nil {
		return false
	}
	res := p.await(o, 0)
	return res != nil && res.StatusCode == sip.StatusOK
}

// reinvited answers a re-INVITE and reports whether the ACK for its 200 timed out.
func (p *phone) reinvited(l *leg, req *sip.Request, tx sip.ServerTransaction) (timedOut bool) {
	p.mu.Lock()
	stale := l.remoteSeq != 0 && req.CSeq().SeqNo <= l.remoteSeq
	l.remoteSeq = max(l.remoteSeq, req.CSeq().SeqNo)
	p.mu.Unlock()
	if stale { // RFC 3261 section 12.2.2
		respond(req, tx, sip.StatusInternalServerError)
		return false
	}
	p.retarget(l, req.Contact())
	sdp, err := p.answerOffer(l, req.Body())
	if err != nil {
		respond(req, tx, sip.StatusNotAcceptableHere)
		return false
	}
	awaitAck := p.accept(tx, p.response(req, sip.StatusOK, sdp))
	return awaitAck != nil && awaitAck()
}

// inDialog reports whether a request claims to belong to a dialog.
func inDialog(req *sip.Request) bool { return req.To().Params.Has("tag") }
