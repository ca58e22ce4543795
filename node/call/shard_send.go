package call

import (
	"time"

	"tandem/sip"
)

func (s *shard) dial(call *Call, a dial) {
	id, listener, t := call.id, call.listener, a.attempt
	opts := sip.Options{FirstResponse: a.first, Restored: t.restored, Resend: a.resend, DeferAck: true}
	opts.Remind, opts.Rerun = !call.hunt.barred && call.takeover.displaced == nil, call.hunt.inherited
	if invite := t.req; t.restored && call.takeover.displaced != nil {
		opts.Canceled = func(res *sip.Response, _ error) {
			if res != nil && res.Status == 200 {
				s.post(item{id: id, listener: listener, ev: cancelAccepted{invite, res}})
			}
		}
	} else if len(call.plan.Candidates) > 1 || len(call.hunt.redirects) > 0 {
		opts.Canceled = func(res *sip.Response, _ error) {
			if res != nil {
				s.post(item{id: id, listener: listener, ev: cancelSeen{t}})
			}
		}
	}
	ended := false // used only by the endpoint's goroutine; events after the final response may be dropped
	tx, err := t.from.endpoint.Load().Request(t.req, opts, func(res *sip.Response, err error) {
		final := err != nil || res.Status >= 200
		s.post(item{id: id, listener: listener, ev: response{attempt: t, res: res, err: err}, sure: final && !ended})
		ended = ended || final
	})
	if err != nil {
		s.local = append(s.local, item{id: id, listener: listener, ev: response{attempt: t, err: err}})
		return
	}
	t.tx = tx
}

func (s *shard) send(call *Call, req *sip.Request) {
	call.avoidFailedDetour(req)
	if err := call.endpointFor(req).Send(call.carry.SendRequest(req)); err != nil {
		s.control.log.Warn("sending a request failed", "call", idText(call.id), "method", req.Method, "err", err)
	}
}

func (s *shard) ask(call *Call, a ask) {
	id, listener, now := call.id, call.listener, time.Now()
	if !a.signed {
		call.legs[a.leg].routeToBinding(now, a.req)
	}
	call.avoidFailedDetour(a.req)
	brought := func(res *sip.Response, err error, first bool) item {
		ev := reply{leg: a.leg, to: a.to, probe: a.probe, req: a.req, sent: now, first: first, peer: a.peer, res: res, err: err}
		ev.timeout, ev.retries, ev.answerer = a.timeout, a.retries, a.answerer
		return item{id: id, listener: listener, call: call, sure: first, ev: ev}
	}
	opts := sip.Options{FirstResponse: a.timeout, Hangup: a.to == forBye && call.teardown.byeHeard}
	ended := false // as in dial
	tx, err := call.endpointFor(a.req).Request(call.carry.SendRequest(a.req), opts, func(res *sip.Response, err error) {
		final := err != nil || res.Status >= 200
		s.post(brought(res, err, final && !ended))
		ended = ended || final
	})
	if a.update != nil {
		a.update.tx = tx
	}
	if err != nil {
		s.local = append(s.local, brought(nil, err, true))
	}
}

func (s *shard) authenticate(call *Call, ev request) {
	if ev.subscriber, ev.checked = call.listener.Authenticate(ev.req, ev.tx); ev.checked {
		s.local = append(s.local, item{id: call.id, listener: call.listener, ev: ev})
	}
}
