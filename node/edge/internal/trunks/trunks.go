// Package trunks registers with gateways that require registration, following RFC 3261 section 10.2 with digest
// authentication.
//
// Each gateway has one registration in the whole cluster, and the package is given the registrations that belong to
// this node. It refreshes each registration after half of its lifetime, retries it after a failure, and unregisters it
// when it is no longer wanted. A registration that moves to another node is not unregistered, because that node uses
// the same contact.
//
// For each gateway, the replicated state names one service address. The owner of that address registers, and commits
// the outcome only when it changes.
//
// The package makes no decisions of its own, and only reports the status of each registration.
//
//	r, err := trunks.New(trunks.Config{Send: send, Report: report})
//	r.Set("telco", wanted, mine) // whenever the gateway or its service address changes
//	go r.Run(ctx)
package trunks

import (
	"cmp"
	"context"
	random "crypto/rand"
	"errors"
	"html"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tandem/fsm/table"
	"tandem/sip"
	"tandem/sip/auth"
)

const (
	defaultExpires = time.Hour
	// retryDelay is the delay before a failed registration is retried (SS_SIP_USER_AGENT_RETRY_DELAY), and maxRetry is
	// the longest delay that a gateway may request with Retry-After.
	retryDelay = time.Minute
	maxRetry   = time.Hour
	// shortest is the minimum interval between refreshes, however short an expiry the gateway grants.
	shortest = 10 * time.Second
	// answerWait is the timeout for the response to a REGISTER.
	answerWait = 32 * time.Second
	// maxTurns is the maximum number of REGISTERs in one registration attempt. It allows the initial request, three
	// retries with credentials, and one retry with the expiry that the gateway requires.
	maxTurns = 5
	// hereAgain is the delay before a retry when the service address is not on this host yet.
	hereAgain = time.Second
)

// ErrNotHere means that this node cannot currently send from a service address.
var ErrNotHere = errors.New("trunks: this node does not serve the service address")

// Trunk describes a registration that this node has to maintain.
type Trunk struct {
	Gateway     string
	ServiceAddr netip.Addr       // service address from which the REGISTER is sent
	Epoch       uint64           // the epoch of ServiceAddr; after a move, the trunk registers again
	Servers     []netip.AddrPort // the carrier's registrars in order of preference; at least one
	Current     netip.AddrPort   // the server that has the registration according to the replicated state, if any
	User        string           // user part of our address of record
	Via         sip.Transport
	Domain      string // domain of our address of record at the registrar
	Contact     string // contact URI at which we receive calls
	As          auth.Credentials
	Expires     time.Duration // requested expiry; 0 means one hour
	Port        sip.Conn      // our additional UDP port from which to send, or 0
	Stay        bool          // never unregister
	Clear       bool          // remove all contacts of our user before the first registration
	// Publish replaces the registration with a publication of our presence (RFC 3903), which is refreshed and removed in
	// the same way. Its outcome is logged, but not reported.
	Publish bool
}

// published is the suffix in the key of a publication.
const published = "\x00publish"

// name returns the key of the trunk's current registration.
func (t *Trunk) name() string {
	if t.Publish {
		return t.Gateway + published
	}
	return t.Gateway
}

// Report is the outcome of a registration attempt.
type Report struct {
	Gateway     string
	ServiceAddr netip.Addr
	Server      netip.AddrPort
	Status      int // status of the final response; 408 if there was no response
	Reason      string
}

// Config holds the dependencies of Registrations. Send and Report are required.
type Config struct {
	// Send sends a request from a service address of this node and calls done once, with the final response or an
	// error. If it cannot send the request, it returns ErrNotHere or an error of package sip. It must not block.
	Send func(service netip.Addr, req *sip.Request, wait time.Duration, done func(*sip.Response, error)) error
	// Report is called with the outcome of each registration attempt. It must not block.
	Report func(Report)
	// Down, if not nil, reports whether a server fails its health checks. It must not block.
	Down func(server netip.AddrPort, transport string) bool
	// Retries returns the limit and the timeout for [auth.Retries.Allow]. If it is nil, they are 3 and 32 s.
	Retries func() (uint32, time.Duration)
	Logger  *slog.Logger // nil disables logging
}

// Stats holds the counters of outbound registrations since the process started.
type Stats struct {
	Sent   atomic.Uint64 // REGISTER requests sent
	Failed atomic.Uint64 // registration attempts that were rejected or timed out
}

// Registrations maintains the outbound registrations of a node. Its methods may be called from any goroutine.
type Registrations struct {
	cfg     Config
	stats   Stats
	proofs  auth.Trunks
	repeats sync.Map      // the gateways that were passed to Repeat
	wake    chan struct{} // capacity 1; signals that a REGISTER may be due

	mu      sync.Mutex // guards the fields below; never held during I/O
	kept    map[string]*registration
	planned table.Heap[time.Time, *registration] // an entry is outdated if its time differs from registration.next
}

// former marks the map key of an outdated registration. When our Contact address at a gateway changes, the old
// registration must still be removed from the gateway. Until then, its key is the gateway's name plus this suffix. No
// real gateway name contains the suffix.
const former = "\x00former"

// registration tracks one of our contacts at a gateway, while we refresh its registration or unregister it.
type registration struct {
	Trunk
	key      string           // key in Registrations.kept
	server   netip.AddrPort   // where the next REGISTER goes
	failed   []netip.AddrPort // the servers that have failed in the current attempt
	callID   string
	seq      uint32
	expires  time.Duration // expiry to request after a 423 response
	proof    *auth.Proof   // digest credentials for the next REGISTER
	turn     int           // number of REGISTERs sent in the current attempt
	retries  auth.Retries  // the challenges that the current attempt has answered
	clearing bool          // the next REGISTER removes all contacts of our user
	etag     string        // entity tag of the current publication
	next     time.Time     // when the next REGISTER is due; zero while a REGISTER is in progress
	leaving  bool
}

// New returns an empty set of registrations. It returns an error if cfg.Send or cfg.Report is nil.
func New(cfg Config) (*Registrations, error) {
	if cfg.Send == nil || cfg.Report == nil {
		return nil, errors.New("trunks: Send and Report are required")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Retries == nil {
		cfg.Retries = func() (uint32, time.Duration) { return 3, answerWait }
	}
	return &Registrations{
		cfg: cfg, wake: make(chan struct{}, 1), kept: map[string]*registration{},
		planned: table.Heap[time.Time, *registration]{Order: time.Time.Compare},
	}, nil
}

// Stats returns the live counters.
func (r *Registrations) Stats() *Stats { return &r.stats }

// Set replaces the registration and the publication that this node maintains with a gateway. If one of them is no longer
// wanted, this node unregisters it, unless its service address has moved to another node. The last argument is a function
// that reports whether this node still owns a service address.
func (r *Registrations) Set(gateway string, wanted []Trunk, mine func(service netip.Addr) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	stay := map[string]bool{}
	for _, t := range wanted {
		name := t.name()
		stay[name] = true
		old := r.kept[name]
		if old != nil && !old.leaving && old.continues(t) {
			old.Servers = t.Servers
			continue
		}
		if old != nil && !old.leaving && old.Contact != t.Contact && old.removable() && mine(old.ServiceAddr) {
			// The contact has changed. Unregister the old contact, or each call would ring at both contacts.
			old.key = name + former
			r.leave(old, now)
			r.kept[old.key] = old
		}
		r.kept[name] = &registration{Trunk: t, server: t.first(), key: name, callID: random.Text(), clearing: t.Clear && !t.Publish}
		r.plan(r.kept[name], now)
	}
	for _, id := range [...]string{gateway, gateway + published} {
		switch old := r.kept[id]; {
		case old == nil || stay[id] || old.leaving:
		case old.removable() && mine(old.ServiceAddr):
			r.leave(old, now)
		default:
			delete(r.kept, id)
		}
	}
}

// Gateways returns the gateways with which this node maintains a registration, in no particular order.
func (r *Registrations) Gateways() (all []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.kept {
		all = append(all, k.Gateway)
	}
	return all
}

func (r *Registrations) leave(k *registration, now time.Time) {
	k.leaving, k.turn, k.retries = true, 0, auth.Retries{}
	r.plan(k, now)
}

// plan sets the time of the next REGISTER.
func (r *Registrations) plan(k *registration, at time.Time) {
	k.next = at
	r.planned.Push(at, k)
	r.wakeUp()
}

// removable reports whether a request must remove the registration when it is no longer wanted.
func (k *registration) removable() bool { return !k.Stay && (!k.Publish || k.etag != "") }

func (r *Registrations) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run sends REGISTER requests as they become due, until ctx ends.
func (r *Registrations) Run(ctx context.Context) error {
	clock := time.NewTimer(time.Hour)
	defer clock.Stop()
	for {
		clock.Reset(r.sendDue(time.Now()))
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-clock.C:
		}
	}
}

// sendDue sends the REGISTERs that are due and returns the time until the next REGISTER is due.
func (r *Registrations) sendDue(now time.Time) time.Duration {
	due, requests, wait := r.takeDue(now)
	for i, k := range due {
		r.stats.Sent.Add(1)
		heard := func(res *sip.Response, err error) { r.heard(k, requests[i], res, err) }
		if err := r.cfg.Send(k.ServiceAddr, requests[i], answerWait, heard); err != nil {
			heard(nil, err)
		}
	}
	return wait
}

// takeDue returns the registrations that are due, their REGISTERs, and the time until the next REGISTER is due.
func (r *Registrations) takeDue(now time.Time) (due []*registration, requests []*sip.Request, wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for gateway := range r.repeats.Range {
		r.repeats.Delete(gateway)
		if k := r.kept[gateway.(string)]; k != nil && k.next.Sub(now) > shortest {
			r.plan(k, now.Add(shortest))
		}
	}
	for at, k := range r.planned.PopUntil(now) {
		if r.kept[k.key] == k && k.next.Equal(at) {
			k.next = time.Time{}
			due = append(due, k)
		}
	}
	if wait = time.Hour; r.planned.Len() > 0 {
		first, _ := r.planned.Top()
		wait = min(wait, first.Sub(now))
	}
	requests = make([]*sip.Request, len(due))
	for i, k := range due {
		requests[i] = k.request(&r.proofs)
	}
	return due, requests, wait
}

// request builds the next REGISTER (RFC 3261 section 10.2).
func (k *registration) request(proofs *auth.Trunks) *sip.Request {
	k.seq++
	k.turn++
	us := "<sip:" + k.User + "@" + k.Domain + ">"
	tag := random.Text()
	req := &sip.Request{
		Method: sip.REGISTER, URI: "sip:" + k.Domain, Dest: sip.Peer{Transport: k.Via, Addr: k.server},
		From: us + ";tag=" + tag, FromTag: tag, To: us, CallID: k.callID, CSeq: k.seq, MaxForwards: 70, FlowConn: k.Port,
	}
	switch {
	case k.Publish:
		k.publish(req)
	case k.clearing && !k.leaving:
		req.Headers.Add("Contact", "*")
	default:
		req.Headers.Add("Contact", "<"+k.Contact+">")
	}
	req.Headers.Add("Expires", strconv.Itoa(int(k.asked()/time.Second)))
	if k.proof == nil {
		if p, ok := proofs.Ahead(k.Gateway, k.As, string(req.Method), req.URI); ok {
			k.proof = &p
		}
	}
	if k.proof != nil {
		req.Headers.Add(k.proof.Name, k.proof.Value)
		k.proof = nil
	}
	return req
}

// publish turns a REGISTER into a PUBLISH. Only the first PUBLISH has a body (RFC 3903 section 4).
func (k *registration) publish(req *sip.Request) {
	req.Method, req.URI = sip.PUBLISH, "sip:"+k.User+"@"+k.Domain
	req.Headers.Add("Event", "presence")
	if k.etag != "" {
		req.Headers.Add("SIP-If-Match", k.etag)
		return
	}
	req.SetBody("application/pidf+xml", []byte(`<?xml version="1.0" encoding="UTF-8"?>`+
		`<presence xmlns="urn:ietf:params:xml:ns:pidf" entity="`+html.EscapeString(req.URI)+`">`+
		`<tuple id="trunk"><status><basic>open</basic></status></tuple></presence>`))
}

// asked returns the Expires value to send in the next REGISTER.
func (k *registration) asked() time.Duration {
	switch {
	case k.leaving, k.clearing:
		return 0
	case k.expires > 0:
		return k.expires
	case k.Expires > 0:
		return k.Expires
	}
	return defaultExpires
}

// heard handles the response to a REGISTER, or the error if there was no response.
func (r *Registrations) heard(k *registration, req *sip.Request, res *sip.Response, err error) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kept[k.key] != k || !k.next.IsZero() || req.CSeq != k.seq {
		return // the registration has been replaced, removed or moved to another server
	}
	if res != nil && r.again(k, req, res) {
		r.plan(k, now)
		return
	}
	k.turn, k.retries = 0, auth.Retries{}
	if k.leaving { // an unregistration is not retried; the contact expires anyway
		delete(r.kept, k.key)
		return
	}
	out := Report{Gateway: k.Gateway, ServiceAddr: k.ServiceAddr, Server: k.server, Status: 408, Reason: "no answer"}
	switch {
	case errors.Is(err, ErrNotHere):
		r.plan(k, now.Add(hereAgain))
		return
	case (res == nil || serverFailed(res.Status)) && r.failOver(k):
		r.plan(k, now)
		return
	case res != nil && k.clearing: // register even if the gateway has refused to remove the contacts
		k.clearing = false
		r.plan(k, now)
		return
	case res != nil:
		out.Status, out.Reason, k.etag = res.Status, res.Reason, res.Headers.Get("SIP-ETag")
	}
	if k.failed = nil; out.Status/100 == 2 {
		out.Status, out.Reason = 200, ""
		r.plan(k, now.Add(max(k.granted(res)/2, shortest)))
	} else {
		r.stats.Failed.Add(1)
		k.server = k.Servers[0]
		r.plan(k, now.Add(pause(res)))
		r.cfg.Logger.Warn("registration failed", "gateway", k.Gateway, "method", req.Method, "status", out.Status, "reason", out.Reason, "again", k.next)
	}
	if !k.Publish {
		r.cfg.Report(out)
	}
}

// again reports whether a rejected REGISTER should be retried at once, with credentials or with a longer expiry. If so,
// it prepares k for the retry.
func (r *Registrations) again(k *registration, req *sip.Request, res *sip.Response) bool {
	if k.turn >= maxTurns {
		return false
	}
	switch res.Status {
	case 401, 407:
		refusal, _ := auth.RefusalOf(res)
		limit, timeout := r.cfg.Retries()
		if res.Source.Addr.Addr().Unmap() != k.server.Addr().Unmap() || !k.retries.Allow(time.Now(), refusal, limit, timeout) {
			return false
		}
		p, err := r.proofs.Answer(k.Gateway, k.As, refusal, string(req.Method), req.URI)
		if err != nil {
			return false
		}
		k.proof = &p
		return true
	case 412: // the gateway has forgotten our publication (RFC 3903 section 5)
		known := k.etag != ""
		k.etag, k.retries = "", auth.Retries{}
		return known && !k.leaving
	case 423: // RFC 3261 section 10.2.8
		least := seconds(res.Headers.Get("Min-Expires"))
		if least <= k.asked() || k.leaving || k.clearing {
			return false
		}
		k.expires = least
		return true
	}
	return false
}

// granted returns the lifetime of a registration. A contact's lifetime is its own, or else that of the Expires header, or else
// the requested one. A registrar or a NAT helper may rewrite our contact. The shortest lifetime is then the safe choice.
func (k *registration) granted(res *sip.Response) time.Duration {
	usual := cmp.Or(seconds(res.Headers.Get("Expires")), k.asked())
	var ours, all []time.Duration
	for _, value := range res.Headers.List("Contact") {
		a, err := sip.ParseAddress(value)
		if err != nil {
			continue
		}
		text, _ := a.Param("expires")
		lifetime := cmp.Or(seconds(text), usual)
		if all = append(all, lifetime); sip.SameURI(a.URI.String(), k.Contact) {
			ours = append(ours, lifetime)
		}
	}
	if len(ours) > 0 {
		return slices.Min(ours)
	}
	return slices.Min(append(all, usual))
}

// pause returns the delay before a failed registration is retried: the gateway's Retry-After value, up to maxRetry, or
// else one minute plus random jitter.
func pause(res *sip.Response) time.Duration {
	if res != nil {
		text, _, _ := strings.Cut(res.Headers.Get("Retry-After"), ";")
		text, _, _ = strings.Cut(text, "(")
		if d := seconds(text); d > 0 {
			return min(d, maxRetry)
		}
	}
	return retryDelay + rand.N(retryDelay/10)
}

func seconds(text string) time.Duration {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
	if err != nil {
		return 0
	}
	return time.Duration(n) * time.Second
}
