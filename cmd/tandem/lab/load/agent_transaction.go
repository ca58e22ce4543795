package load

// This file implements the SIP behaviour that sipgo leaves to the user of its transactions. It avoids sipgo's blocking
// dialog calls. WaitAnswer gives up after ten responses and loses a 200 that crosses a CANCEL. Respond retransmits a
// 200 at the wrong intervals and without a time limit.

import (
	"context"
	"net/netip"
	"time"

	"github.com/emiago/sipgo/sip"
)

// outgoing is a request with its client transaction.
type outgoing struct {
	req *sip.Request
	tx  sip.ClientTransaction
}

// begin returns a request outside a dialog, with a new From tag.
func (a *agent) begin(method sip.RequestMethod, to, from sip.Uri, callID string, seq uint32) *sip.Request {
	req, id := a.newRequest(method, to), sip.CallIDHeader(callID)
	req.AppendHeader(&sip.FromHeader{Address: from, Params: sip.HeaderParams{{K: "tag", V: sip.GenerateTagN(16)}}})
	req.AppendHeader(&id)
	req.AppendHeader(&sip.CSeqHeader{SeqNo: seq, MethodName: method})
	return req
}

// await returns the final response to a request, or nil if the transaction times out or the agent shuts down. It
// cancels the request if it is still unanswered after the given duration; 0 means no limit.
//
// Call await right after sending the request, because sipgo holds the transaction's lock while it waits to deliver a
// response.
func (a *agent) await(o outgoing, ringing time.Duration) (final *sip.Response) {
	defer func() {
		// Keep the transaction only for an accepted INVITE, in order to receive retransmissions of the 200. End all
		// other transactions. If a failure response were retransmitted, sipgo would take 4 s to resend the ACK, so
		// ackRepeatedFailure resends it instead.
		if final == nil || !final.IsSuccess() || !o.req.IsInvite() {
			o.tx.Terminate()
		}
	}()
	var proceeding, overdue bool
	var abandon <-chan time.Time
	for giveUp := after(ringing); ; {
		select {
		case res := <-o.tx.Responses():
			if !res.IsProvisional() {
				return res
			}
			proceeding = true
		case <-giveUp:
			overdue = true
		case <-abandon:
			return nil
		case <-o.tx.Done():
			return nil
		case <-a.closed:
			return nil
		}
		// A CANCEL may be sent only after a provisional response. The INVITE transaction then ends within 64*T1 (RFC
		// 3261 section 9.1).
		if proceeding && overdue && abandon == nil {
			abandon = time.After(64 * sip.T1)
			a.cancel(o.req)
		}
	}
}

// cancel sends the CANCEL for an INVITE.
func (a *agent) cancel(invite *sip.Request) {
	req := a.derive(sip.CANCEL, invite.Recipient, invite, "Via")
	req.SetDestination(invite.Destination())
	a.spawn(func() {
		if tx, err := a.dialogs.Client.TransactionRequest(context.Background(), req); err == nil {
			a.await(outgoing{req, tx}, 0)
		}
	})
}

// derive builds an ACK or a CANCEL for the INVITE that the message m belongs to. It copies the headers that identify
// the INVITE. The argument extra names one more header to copy.
func (a *agent) derive(method sip.RequestMethod, to sip.Uri, m sip.Message, extra string) *sip.Request {
	req, hops := a.newRequest(method, to), sip.MaxForwardsHeader(70)
	for _, name := range []string{extra, "From", "To", "Call-ID"} {
		sip.CopyHeaders(name, m, req)
	}
	req.AppendHeader(&sip.CSeqHeader{SeqNo: m.CSeq().SeqNo, MethodName: method})
	req.AppendHeader(&hops)
	req.SetBody(nil)
	return req
}

// ackRepeatedFailure is called for a response that matches no transaction. If the response is a retransmitted failure
// response to an INVITE, our ACK was lost, and is sent again (RFC 3261 section 17.1.1.2).
func (a *agent) ackRepeatedFailure(res *sip.Response) {
	if res.StatusCode < 300 || res.CSeq().MethodName != sip.INVITE || res.To() == nil {
		return
	}
	ack := a.derive(sip.ACK, res.To().Address, res, "Via")
	ack.SetDestination(res.Source())
	a.conn.WriteMsg(ack)
}

// repeatAck sends an ACK again whenever the 200 that it acknowledged is repeated (RFC 3261 section 13.2.2.4).
func (a *agent) repeatAck(invite sip.ClientTransaction, ack *sip.Request) {
	invite.OnRetransmission(func(*sip.Response) { a.conn.WriteMsg(ack) })
}

// ackKey identifies the ACK for an accepted INVITE.
type ackKey struct {
	callID string
	seq    uint32
}

func ackKeyOf(m sip.Message) ackKey { return ackKey{m.CallID().Value(), m.CSeq().SeqNo} }

// accept sends the 200 for an INVITE. It returns nil if the INVITE can no longer be accepted. Otherwise the caller must
// call the returned function, which repeats the 200 until its ACK arrives (RFC 3261 section 13.3.1.4) and reports
// whether the ACK timed out.
func (a *agent) accept(tx sip.ServerTransaction, ok *sip.Response) (awaitAck func() (timedOut bool)) {
	key, acked := ackKeyOf(ok), make(chan struct{})
	a.state.Lock()
	a.acks[key] = acked
	a.state.Unlock()
	if tx.Respond(ok) != nil {
		a.stopRepeating(key)
		return nil
	}
	return func() bool {
		defer a.stopRepeating(key)
		for interval := sip.T1; ; interval = min(2*interval, sip.T2) {
			select {
			case <-time.After(interval):
				tx.Respond(ok)
			case <-tx.Done(): // timer L, 64*T1 after the first 200
				return true
			case <-acked:
				return false
			case <-a.closed:
				return false
			}
		}
	}
}

// stopRepeating stops the retransmissions of a 200.
func (a *agent) stopRepeating(key ackKey) {
	a.state.Lock()
	defer a.state.Unlock()
	if acked, ok := a.acks[key]; ok {
		close(acked)
		delete(a.acks, key)
	}
}

// response builds a response to an INVITE. The response carries our Contact header, and the given SDP if there is one.
func (a *agent) response(invite *sip.Request, status int, sdp []byte) *sip.Response {
	res := sip.NewResponseFromRequest(invite, status, phrase(status), sdp)
	res.AppendHeader(a.dialogs.ContactHDR.Clone())
	if sdp != nil {
		res.AppendHeader(sdpType())
	}
	return res
}

// respond sends a response without a body. The peer retransmits its request if the response cannot be sent.
func respond(req *sip.Request, tx sip.ServerTransaction, status int) {
	tx.Respond(sip.NewResponseFromRequest(req, status, phrase(status), nil))
}

// phrase returns a reason phrase for the class of a status code.
func phrase(status int) string {
	switch {
	case status < 200:
		return "Ringing"
	case status < 300:
		return "OK"
	}
	return "Rejected"
}

func sdpType() sip.Header { return sip.NewHeader("Content-Type", "application/sdp") }

// withoutPort returns an address with port 0, for a URI that names only a host.
func withoutPort(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr(), 0) }
