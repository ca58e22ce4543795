package call

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// Listener is one service address of the node as call control sees it: the signalling
// endpoint and the media relay that stand behind it. It is the endpoint's handler.
type Listener struct {
	control  *Control
	ip       netip.Addr
	relay    *media.Relay
	endpoint atomic.Pointer[sip.Endpoint]
	ringing  ringing
}

// ListenerConfig describes a service address.
type ListenerConfig struct {
	IP    netip.Addr
	Relay *media.Relay
}

// Listener adds a service address. Serve must be called before its endpoint runs. A
// listener is added before the calls on it are adopted.
func (c *Control) Listener(cfg ListenerConfig) (*Listener, error) {
	switch {
	case !cfg.IP.IsValid():
		return nil, errors.New("call: IP of the listener is missing")
	case cfg.Relay == nil:
		return nil, errors.New("call: Relay of the listener is missing")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, there := c.listeners[cfg.IP]; there {
		return nil, fmt.Errorf("call: listener %s is there already", cfg.IP)
	}
	l := &Listener{control: c, ip: cfg.IP, relay: cfg.Relay}
	c.listeners[cfg.IP] = l
	return l, nil
}

// Remove takes a service address away. Calls that are still on it are dropped in
// silence: they have another owner, or will have.
func (c *Control) Remove(l *Listener) {
	c.mu.Lock()
	if c.listeners[l.ip] == l {
		delete(c.listeners, l.ip)
	}
	c.mu.Unlock()
	for _, s := range c.shards {
		s.post(item{ev: listenerGone{listener: l}, sure: true})
	}
}

// Extensions are the option tags that call control knows: an endpoint answers 420
// to requests that demand others (RFC 3261 section 8.2.2.3).
func Extensions() []string { return []string{sip.Tag100rel, tagTimer} }

// Serve names the endpoint that the listener answers through.
func (l *Listener) Serve(e *sip.Endpoint) { l.endpoint.Store(e) }

// contact is our Contact URI with a user part, under the name by which its reader knows
// us, if there is one.
func (l *Listener) contact(name, user string, transport sip.Transport) string {
	return l.endpoint.Load().ContactAs(name, user, transport)
}

// host is the address that From headers carry.
func (l *Listener) host() string {
	hostport := strings.TrimPrefix(l.endpoint.Load().Contact("", sip.UDP), "sip:@")
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		return hostport
	}
	if strings.Contains(host, ":") {
		return "[" + host + "]"
	}
	return host
}

// mediaNotify passes on what the relay says about a call's session.
func (l *Listener) mediaNotify(id core.CallID) func(media.Event) {
	return func(ev media.Event) {
		l.control.shard(id).post(item{id: id, listener: l, ev: mediaEvent{event: ev}, sure: ev.Kind == media.EventTimeout})
	}
}

// Request is the endpoint's: a new request, for the call that its tags name. An
// INVITE without a To-tag opens one.
func (l *Listener) Request(req *sip.Request, tx *sip.ServerTx) {
	c := l.control
	if req.ToTag == "" {
		l.outside(req, tx)
		return
	}
	nm, ok := c.names.parse(req.ToTag)
	if !ok {
		c.stats.add(Unmatched)
		if tx != nil { // an ACK, also that to a refusal by the endpoint, gets no answer
			l.rebuff(req, tx, 481)
		}
		return
	}
	ev := request{leg: nm.leg(), req: req, tx: tx}
	if !c.shard(nm.call).post(item{id: nm.call, listener: l, ev: ev}) {
		c.stats.add(Dropped) // the peer repeats it
	}
}

// outside answers requests that belong to no dialog.
func (l *Listener) outside(req *sip.Request, tx *sip.ServerTx) {
	switch req.Method {
	case sip.INVITE:
		l.invite(req, tx)
	case sip.OPTIONS:
		res := req.Response(200, l.endpoint.Load().NewIdentifier())
		if !l.control.serving() {
			res = req.Response(503, l.endpoint.Load().NewIdentifier())
			res.Headers.Add("Retry-After", strconv.Itoa(int(l.control.cfg.RetryAfter/time.Second)))
		}
		res.Headers.Add("Allow", sip.Allow)
		res.Headers.Add("Accept", acceptedTypes)
		l.answer(tx, res)
	case sip.ACK:
		l.control.stats.add(Unmatched)
	case sip.BYE, sip.CANCEL, sip.INFO, sip.UPDATE, sip.PRACK:
		l.control.stats.add(Unmatched)
		l.rebuff(req, tx, 481)
	default:
		l.control.stats.add(Denied)
		res := req.Response(405, "")
		res.Headers.Add("Allow", sip.Allow)
		l.answer(tx, res)
	}
}

// invite gives a new call to its shard, unless the node is full or going away.
func (l *Listener) invite(req *sip.Request, tx *sip.ServerTx) {
	c := l.control
	id := c.names.Call(req)
	refuse := func(why Counter) {
		c.stats.add(Received)
		c.stats.add(why)
		invite := req.Invite(c.names.toTag(id))
		l.answer(tx, refusalTo(&invite, 503, 0, c.cfg.RetryAfter))
		c.cfg.Observer.Refused(calls.Refused{
			Source: fsmAddr(req.Source.Addr), Reason: core.EndOverload, Count: 1, Status: 503,
			Caller: callerOf(req), Callee: calleeOf(req),
		})
	}
	switch {
	case !c.serving():
		refuse(RefusedServing)
	case !c.pending.room(req.Source.Addr.Addr()):
		refuse(RefusedPending)
	case !c.shard(id).post(item{id: id, listener: l, ev: invite{req: req, tx: tx}, fresh: true}):
		refuse(RefusedBusy)
	}
}

// Canceled is the endpoint's: the caller gave up, or one side the re-INVITE that it sent.
func (l *Listener) Canceled(tx *sip.ServerTx, cancel *sip.Request) {
	c := l.control
	if cancel.ToTag == "" {
		id := c.names.Call(cancel)
		c.shard(id).post(item{id: id, listener: l, ev: canceled{cancel: cancel}, sure: true})
		return
	}
	if nm, ok := c.names.parse(cancel.ToTag); ok {
		c.shard(nm.call).post(item{id: nm.call, listener: l, ev: withdrawn{leg: nm.leg(), cancel: cancel}, sure: true})
	}
}

// AckTimeout is the endpoint's: a 2xx was never acknowledged. The call has its own
// clock for that, which a survivor has as well, so this is only counted.
func (l *Listener) AckTimeout(*sip.ServerTx) { l.control.stats.add(AckTimeouts) }

// UnmatchedResponse is the endpoint's: a response to no transaction here. One to an INVITE
// of ours is for its call, which may have had another owner.
func (l *Listener) UnmatchedResponse(res *sip.Response) {
	c := l.control
	nm, ok := c.names.parse(res.FromTag)
	if !ok || res.CSeqMethod != sip.INVITE || res.Status == 100 {
		c.stats.add(Unmatched)
		return
	}
	c.shard(nm.call).post(item{id: nm.call, listener: l, ev: unmatched{to: nm, res: res}})
}

func (l *Listener) answer(tx *sip.ServerTx, res *sip.Response) {
	if err := tx.Respond(res); err != nil {
		l.control.log.Warn("cannot answer", "status", res.Status, "err", err)
	}
}

// rebuff refuses a source that is no peer of a call here. The refusal is not retransmitted, so
// that forged requests are not amplified (RFC 3261 section 26.3.2.4).
func (l *Listener) rebuff(req *sip.Request, tx *sip.ServerTx, status int) {
	res := req.Response(status, "")
	send := func() error { return tx.Once(res) }
	if !l.control.cfg.Policy.Answers(req, res.Len()) {
		send = tx.Drop
	}
	if err := send(); err != nil {
		l.control.log.Debug("refusal not sent", "to", req.Source, "err", err)
	}
}

// byeOnly ends a dialog of which nothing is known here but its 2xx.
func (l *Listener) byeOnly(res *sip.Response) {
	d, err := forkDialog(res)
	if err != nil {
		return
	}
	c, e := l.control, l.endpoint.Load()
	(&kit{cfg: &c.cfg}).aim(&d, "", false)
	if c.unmatched.Add(1) > maxUnmatched {
		c.unmatched.Add(-1)
		c.stats.add(Dropped) // it is repeated
		return
	}
	if err := e.Send(d.Ack()); err != nil {
		c.unmatched.Add(-1)
		return
	}
	_, err = e.Request(d.Request(sip.BYE), sip.Options{}, func(res *sip.Response, _ error) {
		if res == nil || res.Status >= 200 {
			c.unmatched.Add(-1)
		}
	})
	if err != nil {
		c.unmatched.Add(-1)
		c.log.Warn("cannot end an unmatched answer", "err", err)
	}
}

// maxUnmatched bounds the BYEs to answers of unknown calls that are under way: many after a
// takeover, but an attacker must not make us send without limit.
const maxUnmatched = 1024

var _ sip.Handler = (*Listener)(nil)
