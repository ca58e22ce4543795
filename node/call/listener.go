package call

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/callerid"
	"tandem/node/call/leg"
	"tandem/node/call/sipbody"
	"tandem/node/call/verdict"
	"tandem/node/host/topology"
	"tandem/sip"
	"tandem/sip/auth"
	"tandem/sip/h323"
)

// Listener is one service address of the node, with its SIP endpoint and media relay. It implements sip.Handler for the
// endpoint.
type Listener struct {
	// Authenticate checks the password in a request, and returns the name under which its sender registers.
	// If it returns false, it has responded. It must be set before [Listener.Serve], or stay nil.
	Authenticate func(*sip.Request, *sip.ServerTx) (subscriber string, ok bool)

	control  *Control
	ip       netip.Addr
	group    topology.Group
	fixed    bool
	relay    *media.Relay
	h323     *h323.Adapter
	endpoint atomic.Pointer[sip.Endpoint]
	ringing  ringing
	reached  func() bool
	arrived  func() time.Time
}

// ListenerConfig describes a service address.
type ListenerConfig struct {
	IP    netip.Addr
	Group topology.Group // nil if the address is in no group and has no NAT
	Relay *media.Relay
	H323  *h323.Adapter // required only if the address has H.323 calls
	Fixed bool          // the address cannot move, so its calls continue at another address after a node failover
	// Reached reports whether the traffic of the address may still reach this host after a hand-over. It may be nil.
	Reached func() bool
	// Arrived returns when the traffic of the address was found to reach this host, or the zero time while the address is
	// still moving. It may be nil.
	Arrived func() time.Time
}

// arrival returns when the traffic of the address began to reach this host, at the latest. It is zero if that is unknown.
func (l *Listener) arrival(now time.Time) time.Time {
	if l.arrived == nil {
		return time.Time{}
	}
	return cmp.Or(l.arrived(), now)
}

func (l *Listener) stillReceives() bool { return !l.fixed && l.reached != nil && l.reached() }

// Listener adds a service address. It must be called before the calls on that address are adopted. [Listener.Serve]
// must then be called before the SIP endpoint runs.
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
		return nil, fmt.Errorf("call: listener %s already exists", cfg.IP)
	}
	if cfg.Group == nil {
		cfg.Group = topology.Group{{IP: cfg.IP, Public: cfg.IP}}
	}
	l := &Listener{control: c, ip: cfg.IP, group: cfg.Group, fixed: cfg.Fixed, reached: cfg.Reached, arrived: cfg.Arrived, relay: cfg.Relay, h323: cfg.H323}
	c.listeners[cfg.IP] = l
	return l, nil
}

// Remove stops serving a service address. The calls on that address are dropped from this node without sending any SIP
// message, because another node has taken them over or will do so.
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

// Extensions returns the option tags that call control supports. The endpoint responds with 420 to requests that
// require any other tag (RFC 3261 section 8.2.2.3).
func Extensions() []string {
	return []string{sip.Tag100rel, leg.TagTimer, "replaces", "resource-priority", "geolocation", "geolocation-sip", "geolocation-http"}
}

// Serve sets the SIP endpoint that the listener uses to send messages.
func (l *Listener) Serve(e *sip.Endpoint) { l.endpoint.Store(e) }

// at returns the listener of an address in the group of l. While that listener is closed, it returns l.
func (l *Listener) at(a *topology.Address) *Listener {
	if a.IP == l.ip {
		return l
	}
	return cmp.Or(l.control.listener(a.IP), l)
}

// facing returns the listener through which the calls of l reach a peer that has no service address of its own choice.
func (l *Listener) facing(peer netip.AddrPort) *Listener { return l.at(l.group.Facing(peer.Addr())) }

// contact returns our Contact URI for a peer on a connection or port. If name is not empty, it is used as the host.
func (l *Listener) contact(name, user string, peer sip.Peer, conn sip.Conn) string {
	return l.endpoint.Load().ContactAt(name, user, peer, conn)
}

// host returns the host part for our From headers.
func (l *Listener) host(peer netip.AddrPort) string {
	own := &l.group[0]
	return cmp.Or(own.Name, hostOf(own.Advertised(peer.Addr())))
}

// mediaNotify returns a callback that posts the relay's events to the call's shard.
func (l *Listener) mediaNotify(id core.CallID) func(media.Event) {
	return func(ev media.Event) {
		sure := ev.Kind == media.EventTimeout || ev.Kind == media.EventRenumbered // these are not repeated
		l.control.shard(id).post(item{id: id, listener: l, ev: mediaEvent{event: ev}, sure: sure})
	}
}

// Request implements sip.Handler. It posts a request to the call that its To-tag identifies. An INVITE without a To-tag
// starts a new call.
func (l *Listener) Request(req *sip.Request, tx *sip.ServerTx) {
	c := l.control
	if req.ToTag == "" {
		l.outside(req, tx)
		return
	}
	nm, ok := c.names.Parse(req.ToTag)
	if !ok && c.recorders.Deliver(req, tx) {
		return
	}
	if !ok {
		c.stats.add(Unmatched)
		if tx != nil { // an ACK never gets a response
			l.rejectOnce(req, tx, 481)
		}
		return
	}
	req.ToTag = strings.ToLower(req.ToTag) // the peer may have changed the case of our tag (RFC 3261 section 7.3.1)
	s, it := c.shard(nm.Call), item{id: nm.Call, listener: l, ev: request{leg: nm.Leg(), req: req, tx: tx}}
	if s.post(it) {
		return
	}
	if _, live := c.cfg.Records.Call(nm.Call); live && s.reserve.Take(sip.ClaimOf(req.ToTag, req.Method)) {
		it.sure = true
		s.post(it)
		return
	}
	if c.stats.add(Dropped); tx != nil {
		_ = tx.Drop() // so that a retransmission counts as new; on failure, the transaction times out
	}
}

// outside responds to requests that belong to no dialog.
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
		res.Headers.Add("Accept", sipbody.AcceptedTypes)
		l.answer(tx, res)
	case sip.ACK:
		l.control.stats.add(Unmatched)
	case sip.BYE, sip.CANCEL, sip.INFO, sip.UPDATE, sip.PRACK:
		l.control.stats.add(Unmatched)
		l.rejectOnce(req, tx, 481)
	default:
		l.control.stats.add(Denied)
		res := req.Response(405, "")
		res.Headers.Add("Allow", sip.Allow)
		l.answer(tx, res)
	}
}

// invite posts a new call to its shard, or rejects it with 503 if the node is full or not serving.
func (l *Listener) invite(req *sip.Request, tx *sip.ServerTx) {
	c := l.control
	id := c.names.Call(req)
	refuse := func(why Counter) {
		c.stats.add(Received)
		c.stats.add(why)
		invite := req.Invite(c.names.ToTag(id))
		l.answer(tx, verdict.Response(&invite, 503, 0, c.cfg.RetryAfter))
		c.cfg.Observer.Refused(calls.Refused{
			Source: fsmAddr(req.Source.Addr), Reason: core.EndOverload, Count: 1, Status: 503,
			Caller: callerid.CallerOf(req), Callee: callerid.CalleeOf(req), Protocol: directory.ProtocolOf(req.Source.Transport.Name()),
		})
	}
	switch {
	case !c.serving():
		refuse(RefusedServing)
	case !c.pending.HasCapacity(req.Source.Addr.Addr()):
		refuse(RefusedPending)
	case !c.shard(id).post(item{id: id, listener: l, ev: invite{req: req, tx: tx}, fresh: true}):
		refuse(RefusedBusy)
	}
}

// Canceled implements sip.Handler. It handles the CANCEL of an initial INVITE or of a re-INVITE.
func (l *Listener) Canceled(tx *sip.ServerTx, cancel *sip.Request) {
	c := l.control
	if cancel.ToTag == "" {
		tx.DeferCancel()
		id := c.names.Call(cancel)
		c.shard(id).post(item{id: id, listener: l, ev: canceled{cancel: cancel}, sure: true})
		return
	}
	if nm, ok := c.names.Parse(cancel.ToTag); ok {
		c.shard(nm.Call).post(item{id: nm.Call, listener: l, ev: withdrawn{leg: nm.Leg(), cancel: cancel}, sure: true})
	}
}

// AckTimeout implements sip.Handler. It only counts the unacknowledged 2xx, because the call has its own ACK timer,
// which also works after a node failover.
func (l *Listener) AckTimeout(*sip.ServerTx) { l.control.stats.add(AckTimeouts) }

// UnmatchedResponse implements sip.Handler. A response to an INVITE is passed to its call even without a matching
// transaction, because another node may have sent the INVITE before a node failover.
func (l *Listener) UnmatchedResponse(res *sip.Response) {
	c := l.control
	nm, ok := c.names.Parse(res.FromTag)
	if !ok || res.CSeqMethod != sip.INVITE || res.Status == 100 {
		c.stats.add(Unmatched)
		return
	}
	c.shard(nm.Call).post(item{id: nm.Call, listener: l, ev: unmatched{to: nm, res: res}})
}

func (l *Listener) answer(tx *sip.ServerTx, res *sip.Response) {
	if err := tx.Respond(res); err != nil {
		l.control.log.Warn("sending a response failed", "status", res.Status, "err", err)
	}
}

// rejectOnce rejects a request whose source is not the peer of a call on this node. The response is not retransmitted, so
// that forged requests are not amplified (RFC 3261 section 26.3.2.4).
func (l *Listener) rejectOnce(req *sip.Request, tx *sip.ServerTx, status int, headers ...sip.Header) {
	res := req.Response(status, "")
	res.Headers = append(res.Headers, headers...)
	send := func() error { return tx.Once(res) }
	if !l.control.cfg.Policy.Answers(req, res.Len()) {
		send = tx.Drop
	}
	if err := send(); err != nil {
		l.control.log.Debug("sending a rejection failed", "to", req.Source, "err", err)
	}
}

// byeOnly acknowledges a 2xx whose call is unknown on this node, and then ends its dialog with a BYE.
func (l *Listener) byeOnly(res *sip.Response) {
	d, err := forkDialog(res)
	if err != nil {
		return
	}
	c, e := l.control, l.facing(d.Peer).endpoint.Load()
	(&kit{cfg: &c.cfg}).aim(&d, "", false)
	if c.unmatched.Add(1) > maxUnmatched {
		c.unmatched.Add(-1)
		c.stats.add(Dropped) // the peer will retransmit the 2xx
		return
	}
	if err := e.Send(d.Ack()); err != nil {
		c.unmatched.Add(-1)
		return
	}
	login := func(bye *sip.Request, challenge *sip.Response) (string, auth.Credentials, bool) {
		gateway, owns := loginAt(c.cfg.Gateways, res.Source.Addr)
		as, ok := c.cfg.Gateways.Login(gateway)
		return gateway, as, ok && owns.MaySign(e, res.Source.Addr, bye, challenge)
	}
	err = c.trunks.Request(e, d.Request(sip.BYE), sip.Options{}, login, func(res *sip.Response, _ error) {
		if res == nil || res.Status >= 200 {
			c.unmatched.Add(-1)
		}
	})
	if err != nil {
		c.unmatched.Add(-1)
		c.log.Warn("cannot hang up an answered leg that belongs to no call", "err", err)
	}
}

// maxUnmatched limits the BYEs in progress that we send in reply to a 2xx for an unknown call. Such responses are
// common after a node failover, but an attacker must not be able to trigger unlimited BYEs by forging them.
const maxUnmatched = 1024

var _ sip.Handler = (*Listener)(nil)
