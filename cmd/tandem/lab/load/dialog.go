package load

import (
	"context"

	"github.com/emiago/sipgo/sip"
)

// dialog is implemented by sipgo's client and server sessions. TransactionRequest adds the tags, the route set and the
// next CSeq to a request, and sends the request within the dialog.
type dialog interface {
	TransactionRequest(context.Context, *sip.Request) (sip.ClientTransaction, error)
}

// send starts a request in the dialog of a call. The request carries the given SDP, unless the SDP is nil.
func (p *phone) send(l *leg, d dialog, method sip.RequestMethod, sdp []byte) (outgoing, error) {
	req := p.newRequest(method, p.retarget(l, nil))
	if sdp != nil {
		req.AppendHeader(sdpType())
		req.SetBody(sdp)
	}
	tx, err := d.TransactionRequest(context.Background(), req)
	return outgoing{req, tx}, err
}

// retarget returns the URI to which the requests of a call are sent. If contact is not nil, it becomes the new URI (RFC
// 3261 section 12.2). This lets a call move to another node of the switch. sipgo's sessions do not update the URI
// themselves.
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

// reinvited answers a re-INVITE with 200. It returns true if the ACK did not arrive in time.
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
