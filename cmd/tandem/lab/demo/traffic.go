package demo

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
)

// traffic runs the demo's simulated customers and carriers.
type traffic struct {
	duration time.Duration
	ends     time.Time // when the last new call is placed
	callers  []*load.Callers
	carriers []*load.Carrier
	cancel   context.CancelFunc
	running  sync.WaitGroup // goroutines of the callers
	serving  sync.WaitGroup // goroutines of the carriers
	errs     chan error     // buffered for one error from each caller and carrier
	hangup   context.CancelFunc
	begin    time.Time
	recorder chaos.Recorder
}

const (
	ring    = 150 * time.Millisecond
	byeWait = 5 * time.Second // how long the carriers wait for the last BYEs
)

// startTraffic starts the simulated carriers and customers. The customers place calls during the first part of the
// demo.
func startTraffic(ctx context.Context, cfg Config, c *local.Cluster) (*traffic, error) {
	t := &traffic{
		begin:    time.Now(),
		duration: time.Duration(trafficShare * float64(cfg.Duration)),
		errs:     make(chan error, len(cfg.Customers)+len(cfg.Carrier)),
	}
	for _, ip := range cfg.Carrier {
		carrier, err := load.NewCarrier(load.CarrierConfig{Listen: listen, Addr: netip.AddrPortFrom(ip, sipPort), Ring: ring, RTP: true, OnEnd: t.legEnded})
		if err != nil {
			return nil, err
		}
		t.carriers = append(t.carriers, carrier)
	}
	for i, ip := range cfg.Customers {
		offset := i * 1_000_000 / len(cfg.Customers) // each customer calls different numbers
		callers, err := load.NewCallers(load.CallersConfig{
			Listen: listen, Addr: netip.AddrPortFrom(ip, sipPort), Targets: targets(c),
			CPS: cfg.CPS / float64(len(cfg.Customers)), Talk: cfg.Talk, RTP: true,
			Callee: func(n int) string { return callee(n+offset, cfg.Rates) },
			Caller: caller, OnEnd: t.ended,
		})
		if err != nil {
			return nil, err
		}
		t.callers = append(t.callers, callers)
	}
	t.run(ctx)
	return t, nil
}

func targets(c *local.Cluster) (nodes []netip.AddrPort) {
	for i := range c.Nodes() {
		nodes = append(nodes, c.SIP(i))
	}
	return nodes
}

func (t *traffic) run(ctx context.Context) {
	// Carriers keep answering until the last call is over, even after an interrupt.
	carrying, cancel := context.WithCancel(context.WithoutCancel(ctx))
	t.cancel = cancel
	for _, carrier := range t.carriers {
		t.serving.Go(func() { t.errs <- carrier.Run(carrying) })
	}
	t.ends = time.Now().Add(t.duration)
	calling, hangup := context.WithTimeout(ctx, t.duration)
	t.hangup = hangup
	for _, callers := range t.callers {
		t.running.Go(func() {
			_, err := callers.Run(calling)
			t.errs <- err
		})
	}
}

// left returns how much longer the customers will place calls.
func (t *traffic) left() time.Duration { return max(0, time.Until(t.ends)) }

// wait returns when all calls are over.
func (t *traffic) wait(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		t.running.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, byeWait)
	defer cancel()
	for _, carrier := range t.carriers {
		carrier.AwaitIdle(ctx)
	}
	return t.stop()
}

// stop shuts down the simulated customers and carriers. It is safe to call more than once.
func (t *traffic) stop() error {
	t.hangup()
	t.running.Wait()
	t.cancel()
	t.serving.Wait()
	var err error
	for {
		select {
		case e := <-t.errs:
			err = errors.Join(err, e)
		default:
			return err
		}
	}
}

func (t *traffic) ended(o load.Outcome) { t.recorder.Call(o.Call(t.begin)) }

func (t *traffic) legEnded(o load.LegOutcome) { t.recorder.Leg(o.Leg(t.begin)) }

// totals returns the call statistics summed over all customers.
func (t *traffic) totals() (placed, answered, blocked, failed int) {
	for _, c := range t.callers {
		r := c.Report()
		placed += r.Placed
		answered += r.Answered
		failed += r.Failed() - r.Refused[403]
		blocked += r.Refused[403]
	}
	return placed, answered, blocked, failed
}

func (t *traffic) live() int {
	sum := 0
	for _, c := range t.callers {
		sum += c.Live()
	}
	return sum
}
