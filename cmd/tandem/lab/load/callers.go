package load

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"tandem/media"
)

// CallersConfig describes the load of one customer.
type CallersConfig struct {
	Listen  Listen
	Streams *Streams         // nil: signalling over UDP
	Addr    netip.AddrPort   // the customer's signalling address
	Targets []netip.AddrPort // nodes to call, in round-robin order
	CPS     float64          // new calls per second
	Calls   int              // total number of calls; 0: until ctx ends
	Rush    int              // the first Rush calls are placed at five times the rate
	MaxLive int              // maximum number of concurrent calls; 0: no limit
	Talk    time.Duration    // time from answer to BYE; 0: until the switch ends the call
	Drain   time.Duration    // how much longer than Talk to wait for the last calls; 0: 10 s
	RTP     bool
	Change  time.Duration      // interval of re-INVITEs that hold and resume a call; 0: none
	Ringing time.Duration      // time after which an unanswered call is cancelled; 0: never
	Caller  func(n int) string // returns the caller number of the nth call; nil: generated
	Callee  func(n int) string
	// EndsAtBye makes a caller stop its RTP as soon as it sends its BYE (RFC 3261 section 15.1.1), instead of when the BYE
	// has been answered. Either way, the caller accepts probes until then.
	EndsAtBye bool
	// OnEnd is called when each call ends. It may be called from several goroutines and must not block. It may be nil.
	OnEnd func(Outcome)
	// Skip reports whether a target should be left out for now. It may be nil.
	Skip func(netip.AddrPort) bool
}

// Outcome is the result of one call.
type Outcome struct {
	CallID   string
	Target   netip.AddrPort
	Caller   string
	Callee   string
	Start    time.Time     // when the INVITE was sent
	Setup    time.Duration // time from the INVITE to the 200; 0: not answered
	Talk     time.Duration // time from the answer to the end of the call
	Status   int           // final SIP status; 0: none was received
	Reason   string        // Reason header of a refusal
	Later    string        // Retry-After header of a refusal
	Cut      bool          // the switch sent the BYE
	ByeLost  bool          // our BYE was not answered with 200
	ByeTook  time.Duration // time until our BYE was answered
	Changes  int           // re-INVITEs sent
	Refused  int           // re-INVITEs that were rejected
	Voice    bool          // the caller expected RTP
	RTP      media.StreamReport
	Finished time.Time
}

// Answered reports whether the call was answered.
func (o Outcome) Answered() bool { return o.Status >= 200 && o.Status < 300 }

// Callers places calls.
type Callers struct {
	*phone
	cfg    CallersConfig
	report report
	placed atomic.Int64
}

// NewCallers opens the customer's socket.
func NewCallers(cfg CallersConfig) (*Callers, error) {
	if len(cfg.Targets) == 0 || cfg.CPS <= 0 {
		return nil, fmt.Errorf("load: need at least one target and more than 0 calls per second, got %d and %v", len(cfg.Targets), cfg.CPS)
	}
	if cfg.Caller == nil {
		cfg.Caller = func(n int) string { return fmt.Sprintf("4420%07d", n%10_000_000) }
	}
	if cfg.Callee == nil {
		cfg.Callee = func(n int) string { return fmt.Sprintf("8613%08d", n%100_000_000) }
	}
	c := &Callers{cfg: cfg}
	c.report.init()
	var err error
	c.phone, err = newPhone(cfg.Listen, cfg.Streams, cfg.Addr, "caller", c.handle)
	return c, err
}

// drainTime is the default of CallersConfig.Drain.
const drainTime = 10 * time.Second

// Run places calls until the configured number is reached or ctx ends. It then waits for the calls in progress and
// returns the report.
func (c *Callers) Run(ctx context.Context) (Report, error) {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	var failure error
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		failure = c.run(running)
	}()
	err := c.place(ctx)
	if err == nil {
		c.drain()
	}
	stop()
	<-stopped
	// The test is over. Calls still waiting for a final response count as failed. Answered calls that are still
	// connected are left out of the report.
	for _, l := range c.takeAll() {
		if l.out.Setup == 0 {
			c.finish(l, time.Now(), func(*Outcome) {})
		} else {
			l.stop()
		}
	}
	return c.Report(), cmp.Or(err, failure)
}

// Report returns the statistics so far.
func (c *Callers) Report() Report { return c.report.snapshot(int(c.placed.Load()), c.Live()) }

// place starts calls at the configured rate.
func (c *Callers) place(ctx context.Context) error {
	next := time.Now()
	every := time.Duration(float64(time.Second) / c.cfg.CPS)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for n := 0; c.cfg.Calls == 0 || n < c.cfg.Calls; n++ {
		timer.Reset(time.Until(next))
		select {
		case <-ctx.Done():
			return nil
		case <-c.closed:
			return nil
		case <-timer.C:
		}
		if n < c.cfg.Rush {
			next = next.Add(every / 5)
		} else {
			next = next.Add(every)
		}
		if c.cfg.MaxLive > 0 && c.Live() >= c.cfg.MaxLive {
			n--
			continue
		}
		if err := c.call(n); err != nil {
			return err
		}
	}
	return nil
}

// drain waits until all calls have ended or the drain timeout expires.
func (c *Callers) drain() {
	ctx, cancel := context.WithTimeout(context.Background(), c.cfg.Talk+cmp.Or(c.cfg.Drain, drainTime))
	defer cancel()
	c.AwaitIdle(ctx)
}

// target returns the address of the node to which the nth call is sent. It skips the nodes for which CallersConfig.Skip
// returns true, unless that would leave no node.
func (c *Callers) target(n int) netip.AddrPort {
	for i := range c.cfg.Targets {
		t := c.cfg.Targets[(n+i)%len(c.cfg.Targets)]
		if c.cfg.Skip == nil || !c.cfg.Skip(t) {
			return t
		}
	}
	return c.cfg.Targets[n%len(c.cfg.Targets)]
}
