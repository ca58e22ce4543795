package call

import (
	"cmp"
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/internal/refer"
	"tandem/node/call/internal/saved"
	"tandem/node/call/leg"
	"tandem/node/notify/alarm"
	"tandem/sip"
)

// maxRefers limits the REFER requests of one call, because each of them costs a commit.
const maxRefers = 20

// referRetryTime is how long a ReferCall with an unknown result is retried. The REFER itself times out after 32 s.
const referRetryTime = 20 * time.Second

// refer handles a party's request to transfer the call (RFC 3515). The response waits for the commit.
func (st *steering) refer(now time.Time, ev request) {
	order, status := refer.Read(ev.req, st.kit.names)
	if st.orders == nil {
		st.orders = &ordersDone{}
	}
	switch st.orders.refers++; {
	case ev.leg == media.B && st.legs[media.B].phone() == "", st.orders.refers > maxRefers:
		status = 403
	case status != 0:
	case st.phase != talking || len(st.orders.referring) > 0:
		status = 491
	case !st.bridgeable(st.id), order.Replaces != core.CallID{} && !st.bridgeable(order.Replaces):
		status = 488
	case !st.affordsBridge(now, calls.CallLeg{Call: st.id, Leg: st.legs[ev.leg].bit()},
		saved.PartnerOf(st.kit.cfg.Records.Call, calls.CallLeg{Call: order.Replaces, Leg: order.Replaced}).Codec):
		status = 503
	}
	if status != 0 {
		st.count(TransfersRefused)
		st.do(respond{ev.tx, ev.req.Response(status, "")})
		return
	}
	st.commitRefer(now, ev, order)
}

// bridgeable reports whether the audio of a call can be connected to another call. It also returns true for an unknown
// or unanswered call, and leaves it to the state machine to reject that call.
func (st *steering) bridgeable(id core.CallID) bool {
	rec, ok := st.kit.cfg.Records.Call(id)
	_, err := saved.VoiceOf(&rec)
	return err == nil || !ok || rec.State != calls.CallAnswered
}

// affordsBridge reports whether the node has enough spare CPU to transcode after a call transfer. The last argument is
// the codec of the new party, which may differ from the codec of the party that stays in the call.
func (st *steering) affordsBridge(now time.Time, leaving calls.CallLeg, other codec.ID) bool {
	if st.listener.relay.AdmitsBridge(saved.PartnerOf(st.kit.cfg.Records.Call, leaving).Codec, other) {
		return true
	}
	st.listener.control.noCPU.raise(now, st.listener.control, alarm.Transcoding, "has no CPU left for calls that need transcoding")
	return false
}

// readReplaces copies an INVITE's Replaces header into StartCall. It returns a SIP status to reject the INVITE, or 0.
func (st *steering) readReplaces(req *sip.Request, start *calls.StartCall) int {
	status := refer.Replacing(req, st.kit.names, st.kit.cfg.Records.Call, start)
	switch offer, _ := sdp.MainStream(req.Body); {
	case status != 0:
	case !st.bridgeable(start.Replaces.Call):
		status = 488
	case !st.affordsBridge(st.setup.arrived, start.Replaces, offer.Known[0].Codec):
		status = 503
	}
	return status
}

func (st *steering) commitRefer(now time.Time, ev request, order *calls.ReferCall) {
	order.Call, order.Epoch, order.By = st.id, st.epoch, st.legs[ev.leg].bit()
	st.orders.referring = append(st.orders.referring, ev)
	st.journal.commit(now, cluster.PriorityExtend, order)
}

// leaves handles a BYE from a party that has asked for a transfer, and returns false for any other BYE. Many phones
// hang up as soon as their REFER is accepted, and that BYE must not end the transferred call.
func (st *steering) leaves(now time.Time, ev request) bool {
	o := st.orders
	if o == nil || st.phase != talking || len(o.referring) > 1 {
		return false
	}
	rec, _ := st.kit.cfg.Records.Call(st.id)
	r := rec.Controlled().Referral
	if (r.By != st.legs[ev.leg].bit() || r.Status > 200) && (len(o.referring) == 0 || o.referring[0].leg != ev.leg) {
		return false
	}
	o.left = true
	st.commitRefer(now, ev, &calls.ReferCall{Leave: true})
	return true
}

// referred handles the result of ReferCall.
func (st *steering) referred(now time.Time, order *calls.ReferCall, ev committed) {
	o := st.orders
	// A command that has timed out may still commit and dial the target, so the REFER must not be rejected (RULES.md, rule 4).
	unknown := ev.err != nil && !order.Leave && st.phase == talking &&
		(!o.timedOutAt.IsZero() || errors.Is(ev.err, cluster.ErrTimeout) && !errors.Is(ev.err, cluster.ErrUnsent))
	if o.timedOutAt = cmp.Or(o.timedOutAt, now); unknown && errors.Is(ev.err, cluster.ErrTimeout) && now.Sub(o.timedOutAt) < referRetryTime {
		st.journal.commit(now, cluster.PriorityExtend, order) // the state machine recognises the REFER's CSeq
		return
	}
	o.timedOutAt = time.Time{}
	asked := st.orders.referring[0]
	st.orders.referring = st.orders.referring[1:]
	status := refer.Status(ev.result.Code, ev.err)
	if unknown {
		status = 202 // a NOTIFY follows only if the command has committed
	}
	switch {
	case ev.err == nil && ev.result.Code == core.StaleEpoch:
		st.drop()
		return
	case order.Leave && status != 202:
		st.orders.left = false
		st.teardown.bye(now, asked)
	case order.Leave:
		st.do(respond{asked.tx, asked.req.Response(200, "")})
	default:
		res := asked.req.Response(status, "")
		res.Headers.Add("Contact", "<"+st.legs[asked.leg].Dialog().Contact+">")
		st.do(respond{asked.tx, res})
		if status == 202 {
			st.count(Transfers)
		} else {
			st.count(TransfersRefused)
			st.note(slog.LevelInfo, "transfer rejected", "code", ev.result.Code, "why", ev.result.Detail, "err", ev.err)
		}
	}
	st.follow(now)
}

// notify tells the transferring party the state of its transfer, if the state has changed.
func (st *steering) notify(r calls.Referral) {
	if l := &st.legs[partyWithout(r.By).Other()]; r != st.orders.notified && !l.Ended() && !st.orders.left {
		st.orders.notified = r
		req := refer.Notify(&l.Leg, r)
		if r.Status == 200 {
			st.orders.success = req
		}
		st.sendRequest(ask{leg: l.side, to: forNotify, req: req})
	}
}

// notifyReply handles the response to the NOTIFY that reported a successful transfer. It hangs up on the transferor.
func (st *steering) notifyReply(ev reply) {
	l := &st.legs[ev.leg]
	if ev.req != st.orders.success {
		return
	}
	st.orders.success = nil
	if l.State() == leg.ByeAfterNotify {
		l.sendDue(l.ResumeBye())
	}
}

// notifyRepeated notes that a request has been sent again with our credentials.
func (st *steering) notifyRepeated(first, again *sip.Request) {
	if st.orders != nil && st.orders.success == first {
		st.orders.success = again
	}
}

// relocated reports whether an attended transfer has moved a call to another service address of this node, or has given its
// voice agent another partner. The call must then be rebuilt from its record.
func (c *Call) relocated(rec *calls.Call) bool {
	ip, _ := netip.ParseAddr(rec.ServiceAddr)
	moved := rec.Epoch > c.epoch && ip != c.listener.ip && c.listener.control.listener(ip) != nil
	return c.phase == talking && (moved || c.steering.agentIsJoined(rec))
}
