package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"tandem/cmd/tandem/lab/local"
	"tandem/cmd/tandem/lab/verdict"
	"tandem/node/client"
)

// EventResult holds the cost of committing commands at one rate, measured without calls.
type EventResult struct {
	Rate    float64       `json:"rate"` // requested events per second
	Events  int           `json:"events"`
	Failed  int           `json:"failed"`
	PerSec  float64       `json:"events_per_second"`
	Entries float64       `json:"entries_per_second"` // log entries per second
	P50     time.Duration `json:"latency_p50_ns"`     // time until the receiving node has applied the request
	P99     time.Duration `json:"latency_p99_ns"`
	CPU     time.Duration `json:"cpu_per_event_ns"`   // CPU time per commit, summed over all nodes
	API     time.Duration `json:"cpu_per_request_ns"` // CPU time per request that bypasses the log, plus idle load
}

// Events measures the cost of committing commands, without calls. At each rate, it sends all nodes requests that go
// through the log but change nothing, because they delete a package that does not exist. As a baseline, it first sends
// the same number of requests that the nodes reject locally. The difference is the cost of the log.
func Events(ctx context.Context, cfg Config, rates []float64, report func(EventResult)) (err error) {
	if cfg.Nodes == nil {
		cfg.Nodes = defaultNodes()
	}
	dir, err := os.MkdirTemp("", "tandem-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	c, err := local.Start(ctx, local.Config{Exe: cfg.Exe, Env: cfg.Env, Dir: dir, IPs: cfg.Nodes})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	if _, err := c.AwaitLeader(ctx); err != nil {
		return err
	}
	for _, rate := range rates {
		tokens, err := enough(ctx, c, rate)
		if err != nil {
			return err
		}
		r, err := events(ctx, c, tokens, rate, cfg.Each)
		if err != nil {
			return fmt.Errorf("%g events per second: %w", rate, err)
		}
		report(r)
	}
	return nil
}

// ofToken is the number of requests per second that one token sends to one node. It is below the API's rate limit, so
// that the limit does not affect the result.
const ofToken = 300

// enough creates as many API tokens as are needed for the given request rate.
func enough(ctx context.Context, c *local.Cluster, rate float64) ([]string, error) {
	tokens := make([]string, 1+int(rate)/c.Nodes()/ofToken)
	for i := range tokens {
		made, _, err := c.Client().CreateToken(ctx, client.TokenSettings{Name: "bench", Role: client.RoleBilling, Expires: client.Seconds(time.Hour)})
		if err != nil {
			return nil, err
		}
		tokens[i] = made.Secret
	}
	return tokens, nil
}

// events measures the cost of committing commands at the given number of API requests per second.
func events(ctx context.Context, c *local.Cluster, tokens []string, rate float64, each time.Duration) (EventResult, error) {
	refused := strings.Repeat("x", longestID+1)
	if _, err := burst(ctx, c, tokens, rate, each/10, "none", client.CodeNotFound); err != nil { // opens connections
		return EventResult{}, err
	}
	without, err := burst(ctx, c, tokens, rate, each, refused, client.CodeInvalid)
	if err != nil {
		return EventResult{}, err
	}
	before, err := commits(ctx, c)
	if err != nil {
		return EventResult{}, err
	}
	with, err := burst(ctx, c, tokens, rate, each, "none", client.CodeNotFound)
	if err != nil {
		return EventResult{}, err
	}
	after, err := commits(ctx, c)
	if err != nil {
		return EventResult{}, err
	}
	return EventResult{
		Rate: rate, Events: with.sent, Failed: with.failed, PerSec: float64(with.sent) / with.took.Seconds(),
		Entries: float64(after-before) / with.took.Seconds(), P50: verdict.Percentile(with.latencies, 50), P99: verdict.Percentile(with.latencies, 99),
		CPU: with.cpuEach() - without.cpuEach(), API: without.cpuEach(),
	}, nil
}

const (
	longestID = 64 // the API's limit on the length of an ID
	// maxInFlight is the maximum number of outstanding requests to one node. At this limit the achieved rate falls,
	// which shows in the result.
	maxInFlight = 256
)

// flood holds the results of sending requests at one rate.
type flood struct {
	sent, failed int
	took         time.Duration
	cpu          time.Duration
	latencies    []time.Duration // latencies of the requests that got the expected response
}

func (f *flood) cpuEach() time.Duration { return f.cpu / time.Duration(max(1, f.sent)) }

// burst loads the API with requests at the given rate, spread evenly over all nodes. Each request is a DELETE of a
// billing package that does not exist, so it changes nothing. The request must fail with the given error code.
func burst(ctx context.Context, c *local.Cluster, tokens []string, rate float64, d time.Duration, id, code string) (flood, error) {
	total := max(1, int(rate*d.Seconds()))
	f := flood{sent: total}
	var mu sync.Mutex // guards f
	var all sync.WaitGroup
	began, cpu := time.Now(), c.CPU()
	for i := range c.Nodes() {
		all.Go(func() {
			slots := make(chan struct{}, maxInFlight)
			var apis []*client.Client
			for _, token := range tokens {
				apis = append(apis, c.ClientAs(token, i))
			}
			var mine sync.WaitGroup
			defer mine.Wait()
			for n := i; n < total; n += c.Nodes() {
				if !pause(ctx, time.Until(began.Add(time.Duration(float64(n)/rate*float64(time.Second))))) {
					return
				}
				slots <- struct{}{}
				mine.Go(func() {
					sent := time.Now()
					_, err := apis[n/c.Nodes()%len(apis)].DeletePackage(ctx, id)
					took := time.Since(sent)
					<-slots
					var p *client.Problem
					mu.Lock()
					defer mu.Unlock()
					if !errors.As(err, &p) || p.Code != code {
						f.failed++
						return
					}
					f.latencies = append(f.latencies, took)
				})
			}
		})
	}
	all.Wait()
	f.took, f.cpu = time.Since(began), c.CPU()-cpu
	return f, ctx.Err()
}

// pause waits for the given time. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
