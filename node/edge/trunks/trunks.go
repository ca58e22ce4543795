// Package trunks registers with gateways that want us registered: RFC 3261
// section 10.2, with digest.
//
// It is given the registrations that are this node's, one for each gateway in the whole
// cluster, and keeps each of them: refreshed at half of its time, tried again after a failure,
// and taken back when it is not wanted any more. One that another node goes on with is left
// alone: its contact is the same there.
//
// It decides nothing, and what it knows of a registration it reports.
//
//	r, err := trunks.New(trunks.Config{Send: send, Report: report})
//	r.Configure(wanted)             // whenever the state changes
//	go r.Run(ctx)
package trunks

import (
	"context"
	random "crypto/rand"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

const (
	defaultExpires = time.Hour
	// retryDelay is the pause after a failure (SS_SIP_USER_AGENT_RETRY_DELAY), and
	// maxRetry the longest one that a gateway may ask for.
	retryDelay = time.Minute
	maxRetry   = time.Hour
	// shortest is the least time between two REGISTERs, whatever a gateway grants.
	shortest = 10 * time.Second
	// answerWait is how long a REGISTER waits for its answer.
	answerWait = 32 * time.Second
	// maxTurns is how often one is sent in a row: as it is, with credentials, with a
	// fresh nonce, and with the expiry that the gateway wants.
	maxTurns = 4
	// hereAgain is the pause before an address is tried again that is not on this host yet.
	hereAgain = time.Second
)

// ErrNotHere says that a service address cannot speak from this node now.
var ErrNotHere = errors.New("trunks: the service address is not here")

// Trunk is a registration that this node has to keep. Two that are equal are one.
type Trunk struct {
	Gateway     string
	ServiceAddr netip.Addr     // service address that registers
	To          netip.AddrPort // the registrar
	Via         sip.Transport
	Domain      string // of our address there
	Contact     string // URI, by which calls come
	As          auth.Credentials
	Expires     time.Duration // asked for; 0: an hour
}

// Report is how a registration went.
type Report struct {
	Gateway     string
	ServiceAddr netip.Addr
	Status      int // final answer; 408: none came
	Reason      string
}

// Config is what the registrations work with. Send and Report are required.
type Config struct {
	// Send sends a request from a service address of this node and calls done once
	// with the final answer or an error. Its own error is ErrNotHere, or one of package
	// sip. It does not block.
	Send func(service netip.Addr, req *sip.Request, wait time.Duration, done func(*sip.Response, error)) error
	// Report hears of each answer. It must not block.
	Report func(Report)
	Logger *slog.Logger // nil discards
}

// Stats are counters since the start of the process.
type Stats struct {
	Sent   atomic.Uint64 // REGISTERs
	Failed atomic.Uint64 // registrations that were refused, or not answered
}

// Registrations are those of a node. Their methods may be called from any goroutine.
type Registrations struct {
	cfg    Config
	stats  Stats
	proofs auth.Trunks
	wake   chan struct{} // capacity 1: something is due

	mu   sync.Mutex // guards what follows; held for no I/O
	kept map[string]*registration
}

// former is behind the name of a gateway whose old contact is taken back while the new
// one is registered; no name has it.
const former = "\x00former"

// registration is one that is kept, or taken back.
type registration struct {
	Trunk
	key     string // in kept
	callID  string
	seq     uint32
	expires time.Duration // asked for, after a 423
	proof   *auth.Proof   // for the next REGISTER
	turn    int           // of REGISTERs in a row
	proved  bool          // one of them had a fresh proof
	next    time.Time     // when the next one is due; zero: one is under way
	leaving bool
}

// New makes registrations of which there are none yet.
func New(cfg Config) (*Registrations, error) {
	if cfg.Send == nil || cfg.Report == nil {
		return nil, errors.New("trunks: Send and Report are required")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Registrations{cfg: cfg, wake: make(chan struct{}, 1), kept: map[string]*registration{}}, nil
}

// Stats returns the live counters.
func (r *Registrations) Stats() *Stats { return &r.stats }

// Configure takes the registrations that are this node's from now on. mine says
// whether a service address still is: what is registered there and not wanted any
// more is taken back; elsewhere its new owner has it.
func (r *Registrations) Configure(wanted []Trunk, mine func(service netip.Addr) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	stay := map[string]bool{}
	for _, t := range wanted {
		stay[t.Gateway] = true
		if old := r.kept[t.Gateway]; old != nil && old.Trunk == t && !old.leaving {
			continue
		}
		if old := r.kept[t.Gateway]; old != nil && !old.leaving && old.Contact != t.Contact && mine(old.ServiceAddr) {
			// Our contact there is another one from now on: both at once would ring twice.
			old.key = t.Gateway + former
			old.leaving, old.turn, old.proved, old.next = true, 0, false, now
			r.kept[old.key] = old
		}
		r.kept[t.Gateway] = &registration{Trunk: t, key: t.Gateway, callID: random.Text(), next: now}
	}
	for id, old := range r.kept {
		switch {
		case stay[id] || old.leaving:
		case mine(old.ServiceAddr):
			old.leaving, old.turn, old.proved, old.next = true, 0, false, now
		default:
			delete(r.kept, id)
		}
	}
	r.poke()
}

func (r *Registrations) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run sends what is due until ctx ends.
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

// sendDue sends the REGISTERs whose time has come, and returns the time until the next.
func (r *Registrations) sendDue(now time.Time) time.Duration {
	r.mu.Lock()
	var due []*registration
	wait := time.Hour
	for _, k := range r.kept {
		switch {
		case k.next.IsZero():
		case k.next.After(now):
			wait = min(wait, k.next.Sub(now))
		default:
			k.next = time.Time{}
			due = append(due, k)
		}
	}
	requests := make([]*sip.Request, len(due))
	for i, k := range due {
		requests[i] = k.request(&r.proofs)
	}
	r.mu.Unlock()
	for i, k := range due {
		r.stats.Sent.Add(1)
		heard := func(res *sip.Response, err error) { r.heard(k, requests[i], res, err) }
		if err := r.cfg.Send(k.ServiceAddr, requests[i], answerWait, heard); err != nil {
			heard(nil, err)
		}
	}
	return wait
}

// request makes the next REGISTER (RFC 3261 section 10.2).
func (k *registration) request(proofs *auth.Trunks) *sip.Request {
	k.seq++
	k.turn++
	us := "<sip:" + k.As.User + "@" + k.Domain + ">"
	tag := random.Text()
	req := &sip.Request{
		Method: sip.REGISTER, URI: "sip:" + k.Domain, Dest: sip.Peer{Transport: k.Via, Addr: k.To},
		From: us + ";tag=" + tag, FromTag: tag, To: us, CallID: k.callID, CSeq: k.seq, MaxForwards: 70,
	}
	req.Headers.Add("Contact", "<"+k.Contact+">")
	req.Headers.Add("Expires", strconv.Itoa(int(k.asked()/time.Second)))
	if k.proof == nil {
		if p, ok := proofs.Ahead(k.Gateway, k.As, string(sip.REGISTER), req.URI); ok {
			k.proof = &p
		}
	}
	if k.proof != nil {
		req.Headers.Add(k.proof.Name, k.proof.Value)
		k.proof = nil
	}
	return req
}

// asked is the time that the next REGISTER asks for.
func (k *registration) asked() time.Duration {
	switch {
	case k.leaving:
		return 0
	case k.expires > 0:
		return k.expires
	case k.Expires > 0:
		return k.Expires
	}
	return defaultExpires
}

// heard takes the answer to a REGISTER.
func (r *Registrations) heard(k *registration, req *sip.Request, res *sip.Response, err error) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.poke()
	if r.kept[k.key] != k || !k.next.IsZero() {
		return // another one has taken its place
	}
	if res != nil && r.again(k, req, res) {
		k.next = now
		return
	}
	k.turn, k.proved = 0, false
	if k.leaving { // whatever the answer: it ends by itself
		delete(r.kept, k.key)
		return
	}
	out := Report{Gateway: k.Gateway, ServiceAddr: k.ServiceAddr, Status: 408, Reason: "no answer"}
	switch {
	case errors.Is(err, ErrNotHere):
		k.next = now.Add(hereAgain)
		return
	case res != nil:
		out.Status, out.Reason = res.Status, res.Reason
	}
	if out.Status/100 == 2 {
		out.Status, out.Reason = 200, ""
		k.next = now.Add(max(k.granted(res)/2, shortest))
	} else {
		r.stats.Failed.Add(1)
		k.next = now.Add(pause(res))
		r.cfg.Logger.Warn("registration failed", "gateway", k.Gateway, "status", out.Status, "reason", out.Reason, "again", k.next)
	}
	r.cfg.Report(out)
}

// again reports that a refused REGISTER has to be sent once more, in another way.
func (r *Registrations) again(k *registration, req *sip.Request, res *sip.Response) bool {
	if k.turn >= maxTurns {
		return false
	}
	switch res.Status {
	case 401, 407:
		asks := "WWW-Authenticate"
		if res.Status == 407 {
			asks = "Proxy-Authenticate"
		}
		refusal := auth.Refusal{Status: res.Status, Challenges: res.Headers.All(asks)}
		if res.Source.Addr.Addr().Unmap() != k.To.Addr().Unmap() || k.proved && !refusal.Stale() {
			return false
		}
		p, err := r.proofs.Answer(k.Gateway, k.As, refusal, string(sip.REGISTER), req.URI)
		if err != nil {
			return false
		}
		k.proof, k.proved = &p, true
		return true
	case 423: // RFC 3261 section 10.2.8
		least := seconds(res.Headers.Get("Min-Expires"))
		if least <= k.asked() || k.leaving {
			return false
		}
		k.expires = least
		return true
	}
	return false
}

// granted is for how long a registration stands, by our own contact in the answer.
func (k *registration) granted(res *sip.Response) time.Duration {
	for _, value := range res.Headers.List("Contact") {
		if a, err := sip.ParseAddress(value); err == nil && a.URI.String() == k.Contact {
			if text, ok := a.Param("expires"); ok && seconds(text) > 0 {
				return seconds(text)
			}
		}
	}
	if d := seconds(res.Headers.Get("Expires")); d > 0 {
		return d
	}
	return k.asked()
}

// pause is the time until a failed registration is tried again: what the gateway
// asks for, or a minute, not in step with others.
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
