// Package dialler simulates a predictive dialler and two carriers, for benchmarks. Every call tries two routes: the
// first carrier is congested and responds with 503, and at the second carrier the callee rings and may answer.
//
// The package uses the switch's own SIP stack and sends the voice of all calls through two sockets, so that it leaves
// most of a small machine to the nodes. It therefore does not test interoperation; package load does that.
//
//	d, err := dialler.Start(dialler.Config{Customer: a, Congested: b, Carrier: c, Targets: nodes})
//	defer d.Close()
//	batch := d.Place(ctx, dialler.Load{CPS: 1200, Calls: 36000, AnswerEvery: 4, Talk: time.Second})
//	calls := d.Wait(ctx, batch)
package dialler

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"tandem/sip"
)

// Config holds the addresses of the switch under test and of three simulated peers: a customer, a congested carrier and
// a working carrier. The peers use SIP port 5060, or H.323 port 1720.
type Config struct {
	Customer, Congested, Carrier netip.Addr       // Congested may be zero
	Targets                      []netip.AddrPort // nodes to call, in round-robin order
	H323                         bool             // all three peers speak H.323, and Targets holds H.323 addresses
	// TLS, if not nil, makes the customer call over TLS.
	TLS  *tls.Config
	SRTP bool // the customer offers and sends SRTP
	// AtCarrier, if not nil, runs each function that opens a UDP socket of the carrier, such as in another network namespace.
	AtCarrier func(open func() error) error
}

// at runs a function that opens a socket of the party with the given address.
func (c *Config) at(ip netip.Addr, open func() error) error {
	if ip == c.Carrier && c.AtCarrier != nil {
		return c.AtCarrier(open)
	}
	return open()
}

func (c *Config) transport(party netip.Addr) sip.Transport {
	switch {
	case c.H323:
		return sip.H323
	case c.TLS != nil && party == c.Customer:
		return sip.TLS
	}
	return sip.UDP
}

// Load describes a batch of calls.
type Load struct {
	CPS         float64
	Calls       int
	AnswerEvery int           // one call in this many is answered; the others get NoAnswer after ringing
	Talk        time.Duration // time from the answer to the BYE; 0: until HangUp is called
}

// NoAnswer is the SIP status of a call that rang and was not answered.
const NoAnswer = 480

// Call records one test call, as observed by the simulated caller and carrier.
type Call struct {
	ID       string // Call-ID of the caller's leg
	Target   netip.AddrPort
	Status   int // final SIP status; 0: none was received
	Start    time.Time
	Setup    time.Duration // time from the INVITE to the final response
	HungUp   time.Time     // when the caller sent its BYE
	Finished time.Time     // zero while the call is in progress
	Dropped  bool          // the switch ended the answered call, or did not accept the caller's BYE
	Path     Path          // where the two parties send their voice; zero once the call has ended
}

// call is the stored form of a [Call]. It holds no pointers, because the garbage collector would need seconds to follow
// the pointers of a million calls, and would starve the nodes on the same machine.
type call struct {
	index, target, status   int
	start, hungUp, finished time.Duration // since the dialler started; 0 means not yet
	setup, talk             time.Duration
	answers                 bool // the callee will answer
	dropped                 bool
}

// Served reports whether the caller got the callee's response, as opposed to a rejection by the switch.
func (c *Call) Served() bool { return c.Status == 200 || c.Status == NoAnswer }

// Batch identifies the calls that were started together by [Dialler.Place].
type Batch struct{ calls []call }

// Dialler places test calls and also simulates the two carriers that receive them. It is safe for concurrent use.
type Dialler struct {
	cfg     Config
	caller  *sip.Endpoint
	prefix  string // makes the Call-IDs unique
	began   time.Time
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex            // guards the fields below and all calls
	calls   []*call               // indexed by the last digits of the called number
	legs    map[string]*call      // answered calls, by the Call-ID of either leg
	dialogs map[*call]*sip.Dialog // the caller's side of the calls in progress
	paths   map[*call]Path
	failed  error
}

const (
	sipPort      = 5060
	voicePort    = 10000
	socketBuffer = 4 << 20
	ringTime     = 20 * time.Millisecond
	pollEvery    = 50 * time.Millisecond
	calleePrefix = "8613" // followed by the eight digits of the call's index
)

// Start opens the sockets of the three parties and serves them until Close is called.
func Start(cfg Config) (*Dialler, error) {
	ctx, stop := context.WithCancel(context.Background())
	d := &Dialler{cfg: cfg, began: time.Now(), stop: stop, legs: map[string]*call{}, dialogs: map[*call]*sip.Dialog{}, paths: map[*call]Path{}}
	for _, ip := range []netip.Addr{cfg.Congested, cfg.Carrier, cfg.Customer} {
		if !ip.IsValid() {
			continue
		}
		p := &party{Dialler: d, ip: ip}
		if err := cfg.at(ip, p.open); err != nil {
			return nil, errors.Join(err, d.Close())
		}
		d.caller, d.prefix = p.endpoint, p.endpoint.NewIdentifier()
		d.running.Go(func() { d.fail(p.endpoint.Run(ctx)) })
		if !cfg.H323 {
			continue
		}
		if err := p.serveH323(ctx); err != nil {
			return nil, errors.Join(err, d.Close())
		}
	}
	return d, nil
}

func (p *party) open() error {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(p.ip, sipPort)))
	if err != nil {
		return err
	}
	cfg := sip.Config{Packet: conn, Handler: p, Shards: 1}
	if p.cfg.transport(p.ip) == sip.TLS {
		cfg.Dial = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: p.ip.AsSlice()}}).DialContext
		cfg.TLS.Client = func(to netip.AddrPort) (*tls.Config, error) {
			client := p.cfg.TLS.Clone()
			client.ServerName = to.Addr().String()
			return client, nil
		}
	}
	if err = conn.SetReadBuffer(socketBuffer); err == nil && p.cfg.H323 {
		err = p.newAdapter()
		cfg.H323 = p.adapter.Inject
	}
	if err == nil {
		p.endpoint, err = sip.New(cfg)
	}
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	return nil
}

// Close closes the sockets without hanging up. It returns the first error that occurred since Start.
func (d *Dialler) Close() error {
	d.stop()
	d.running.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failed
}

func (d *Dialler) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failed == nil {
		d.failed = err
	}
}

// Place starts calls at a constant rate. It returns when it has started the last call or when ctx ends.
func (d *Dialler) Place(ctx context.Context, l Load) (b Batch) {
	b.calls = make([]call, 0, l.Calls) // never reallocated, so pointers to its elements stay valid
	pace(ctx, l.CPS, l.Calls, func(i int) {
		b.calls = append(b.calls, call{target: i % len(d.cfg.Targets), answers: i%l.AnswerEvery == 0, talk: l.Talk})
		if err := d.invite(&b.calls[i]); err != nil {
			d.fail(fmt.Errorf("send INVITE: %w", err))
		}
	})
	return b
}

// pace calls a function the given number of times at a constant rate. It stops early if ctx ends.
func pace(ctx context.Context, perSecond float64, times int, do func(i int)) {
	began := time.Now()
	for i := 0; i < times && ctx.Err() == nil; i++ {
		time.Sleep(time.Until(began.Add(time.Duration(float64(i) / perSecond * float64(time.Second)))))
		do(i)
	}
}

func (d *Dialler) now() time.Duration { return time.Since(d.began) }

func (c *call) digits() string { return fmt.Sprintf("%08d", c.index) }

func (d *Dialler) callID(c *call) string { return d.prefix + c.digits() }

// finish records the end of a call. The caller must hold mu.
func (d *Dialler) finish(c *call, dropped bool) {
	c.dropped, c.finished = c.dropped || dropped, d.now()
	delete(d.dialogs, c)
	delete(d.paths, c)
}

func (d *Dialler) invite(c *call) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	c.index, c.start = len(d.calls), d.now()
	d.calls = append(d.calls, c)
	digits, id, target := c.digits(), d.callID(c), d.cfg.Targets[c.target]
	transport, offer := d.cfg.transport(d.cfg.Customer), SDP(d.cfg.Customer)
	if d.cfg.SRTP {
		offer = encrypted(offer)
	}
	uri := "sip:" + calleePrefix + digits + "@" + target.String()
	req, err := sip.NewInvite(sip.InviteSpec{
		URI: uri, To: "<" + uri + ">", From: "<sip:4420" + digits + "@" + d.cfg.Customer.String() + ">",
		Dest: sip.Peer{Transport: transport, Addr: target}, CallID: id, FromTag: digits, Branch: sip.Branch(id),
		Contact: d.caller.Contact("dialler", transport), MaxForwards: 70, ContentType: sdpType, Body: offer,
	})
	if err == nil {
		_, err = d.caller.Request(req, sip.Options{}, func(res *sip.Response, _ error) { d.responded(c, req, res) })
	}
	return err
}

// responded handles a response to the caller's INVITE. The response is nil if the INVITE has timed out.
func (d *Dialler) responded(c *call, invite *sip.Request, res *sip.Response) {
	if res != nil && res.Status < 200 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if res != nil && c.status == 0 {
		c.status, c.setup = res.Status, d.now()-c.start
	}
	if res == nil || res.Status >= 300 {
		d.finish(c, false)
		return
	}
	dialog, err := sip.NewClientDialog(invite, res)
	if err != nil {
		d.finish(c, true)
		return
	}
	if d.dialogs[c] == nil && c.finished == 0 {
		d.dialogs[c], d.legs[dialog.CallID] = &dialog, c
		d.paths[c] = Path{Caller: MediaAddr(res.Body), Callee: d.paths[c].Callee}
		if c.talk > 0 {
			time.AfterFunc(c.talk, func() { d.bye(c) })
		}
	}
	_ = d.caller.Send(dialog.AckTo(res)) // on failure, the switch retransmits its 200
}

// bye hangs up a call if it is established.
func (d *Dialler) bye(c *call) {
	d.mu.Lock()
	defer d.mu.Unlock()
	dialog := d.dialogs[c]
	if dialog == nil {
		return
	}
	c.hungUp = d.now()
	_, err := d.caller.Request(dialog.Request(sip.BYE), sip.Options{}, func(res *sip.Response, _ error) {
		if res != nil && res.Status < 200 {
			return
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.finish(c, res == nil || res.Status != 200)
		delete(d.legs, dialog.CallID)
	})
	if err != nil {
		d.finish(c, true)
	}
}

// HangUp hangs up the established calls of a batch at the given rate. It does not wait for the responses.
func (d *Dialler) HangUp(ctx context.Context, b Batch, perSecond float64) {
	pace(ctx, perSecond, len(b.calls), func(i int) { d.bye(&b.calls[i]) })
}

// Wait returns the calls of a batch when all of them have ended, or when ctx ends.
func (d *Dialler) Wait(ctx context.Context, b Batch) []Call {
	return d.await(ctx, b, func(c *call) bool { return c.finished != 0 })
}

// WaitAnswered returns the calls of a batch when all of them are answered or have ended, or when ctx ends.
func (d *Dialler) WaitAnswered(ctx context.Context, b Batch) []Call {
	return d.await(ctx, b, func(c *call) bool { return c.status != 0 || c.finished != 0 })
}

func (d *Dialler) await(ctx context.Context, b Batch, done func(*call) bool) []Call {
	calls := make([]Call, len(b.calls))
	for i := range b.calls {
		c := &b.calls[i]
		d.mu.Lock()
		for !done(c) && ctx.Err() == nil {
			d.mu.Unlock()
			time.Sleep(pollEvery)
			d.mu.Lock()
		}
		calls[i] = Call{
			ID: d.callID(c), Target: d.cfg.Targets[c.target], Status: c.status, Start: d.at(c.start), Setup: c.setup,
			HungUp: d.at(c.hungUp), Finished: d.at(c.finished), Dropped: c.dropped, Path: d.paths[c],
		}
		d.mu.Unlock() // the calls in progress must not wait for a whole batch
	}
	return calls
}

// at converts a result of now, or 0, to a time.
func (d *Dialler) at(t time.Duration) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return d.began.Add(t)
}

// called returns the call to which a carrier's INVITE belongs, or nil. It finds the call by the INVITE's Request-URI.
// The caller must hold mu.
func (d *Dialler) called(requestURI string) *call {
	uri, err := sip.ParseURI(requestURI)
	if err != nil || len(uri.User) < len(calleePrefix) {
		return nil
	}
	i, err := strconv.Atoi(uri.User[len(calleePrefix):])
	if err != nil || i < 0 || i >= len(d.calls) {
		return nil
	}
	return d.calls[i]
}
