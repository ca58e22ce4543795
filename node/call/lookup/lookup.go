// Package lookup asks servers about the numbers of a call, by HTTP or ENUM: where the callee
// was ported to, and whether a blacklist refuses the call.
//
// It decides nothing. The state says what to ask ([fsm.State.Questions]), and the answers go
// into StartCall as facts, failures included, so that all replicas decide alike.
package lookup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru"

	"tandem/fsm"
	"tandem/node/data/replica"
	"tandem/node/host/vault"
)

const (
	// maxWaiting bounds the calls that wait for servers. For a further one the lookup fails at
	// once, so that a slow server cannot take all the room that a node has for new calls.
	maxWaiting = 256
	// maxCached bounds the answers that are kept, at about 400 bytes each. The least recently used one goes.
	maxCached = 100_000

	defaultTimeout = 500 * time.Millisecond
	defaultCache   = time.Hour
)

// Client asks the servers of all lookups for one node.
type Client struct {
	state   *replica.Replica
	now     func() fsm.Time // log time
	vault   *vault.Vault
	http    *http.Transport
	cache   *lru.Cache                 // of cached, by query
	waiting chan struct{}              // has a value for each call that waits
	jobs    chan func(context.Context) // never full, since each has a value in waiting

	mu     sync.Mutex // guards counts
	counts map[Outcome]uint64
}

// Outcome is how queries of a lookup have ended: answered, cached, failed or overloaded.
type Outcome struct{ Lookup, Result string }

// query is what an answer depends on.
type query struct{ lookup, url, caller, callee string }

type cached struct {
	answer
	at time.Time
}

// answer is what a server says.
type answer struct {
	routing string
	blocked bool
}

// New returns a client, which asks servers while [Client.Run] runs.
func New(state *replica.Replica, now func() fsm.Time, passwords *vault.Vault) *Client {
	cache, _ := lru.New(maxCached) // fails only for a size below one
	return &Client{
		state: state, now: now, vault: passwords, cache: cache, counts: map[Outcome]uint64{},
		waiting: make(chan struct{}, maxWaiting), jobs: make(chan func(context.Context), maxWaiting),
		http: &http.Transport{
			Proxy: http.ProxyFromEnvironment, MaxConnsPerHost: maxWaiting, MaxIdleConnsPerHost: maxWaiting, IdleConnTimeout: time.Minute,
			TLSHandshakeTimeout: 5 * time.Second, MaxResponseHeaderBytes: maxAnswer,
		},
	}
}

// Run serves until the context ends, and returns after all queries have.
func (c *Client) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer c.http.CloseIdleConnections()
	defer running.Wait()
	for {
		select {
		case job := <-c.jobs:
			running.Go(func() { job(ctx) })
		case <-ctx.Done():
			return nil
		}
	}
}

// DiversionQuestions returns what has to be asked before a redirection is proposed.
func (c *Client) DiversionQuestions(b *fsm.DivertCall) (all []fsm.Question) {
	c.state.View(func(s *fsm.State) { all = b.Questions(s) })
	return all
}

// Questions returns what has to be asked before a call is proposed: mostly nothing.
func (c *Client) Questions(start *fsm.StartCall) (all []fsm.Question) {
	now := c.now()
	c.state.View(func(s *fsm.State) { all = s.Questions(start, now) })
	return all
}

// Ask puts all questions at once and calls done with an answer to each, within their
// timeouts. It never blocks; done may run before it returns.
func (c *Client) Ask(questions []fsm.Question, done func([]fsm.LookupAnswer)) {
	answers := make([]fsm.LookupAnswer, len(questions))
	var open []int
	for i := range questions {
		q := &questions[i]
		if kept, ok := c.cache.Get(queryOf(q)); ok && time.Since(kept.(cached).at) < cmp.Or(q.Cache, defaultCache) {
			answers[i] = c.conclude(q, "cached", kept.(cached).answer, nil)
		} else {
			open = append(open, i)
		}
	}
	if len(open) == 0 {
		done(answers)
		return
	}
	select {
	case c.waiting <- struct{}{}:
		c.jobs <- func(ctx context.Context) {
			var asking sync.WaitGroup
			for _, i := range open {
				asking.Go(func() { answers[i] = c.ask(ctx, &questions[i]) })
			}
			asking.Wait()
			<-c.waiting
			done(answers)
		}
	default:
		for _, i := range open {
			answers[i] = c.conclude(&questions[i], "overloaded", answer{}, fmt.Errorf("%d calls wait for servers already", maxWaiting))
		}
		done(answers)
	}
}

// Answers is Ask for those who can wait.
func (c *Client) Answers(ctx context.Context, questions []fsm.Question) []fsm.LookupAnswer {
	result := make(chan []fsm.LookupAnswer, 1)
	c.Ask(questions, func(answers []fsm.LookupAnswer) { result <- answers })
	select {
	case answers := <-result:
		return answers
	case <-ctx.Done():
		return nil
	}
}

// Waiting returns how many calls wait for a server.
func (c *Client) Waiting() int { return len(c.waiting) }

// Counts returns how many queries have ended in which way.
func (c *Client) Counts() map[Outcome]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.counts)
}

func queryOf(q *fsm.Question) query {
	k := query{lookup: q.ID, url: q.URL, callee: q.Callee}
	if strings.Contains(q.URL, "{caller}") {
		if k.caller = q.Caller; !strings.Contains(q.URL, "{callee}") {
			k.callee = ""
		}
	}
	return k
}

func (c *Client) ask(ctx context.Context, q *fsm.Question) fsm.LookupAnswer {
	timeout, ask := cmp.Or(q.Timeout, defaultTimeout), c.askHTTP
	if strings.HasPrefix(q.URL, "enum:") {
		ask = askENUM
	}
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	a, err := ask(ctx, q)
	if err != nil {
		if !time.Now().Before(deadline) {
			err = fmt.Errorf("no answer within %s", timeout)
		}
		return c.conclude(q, "failed", answer{}, err)
	}
	if a.routing == q.Callee { // how many servers say that it is not ported
		a.routing = ""
	}
	c.cache.Add(queryOf(q), cached{a, time.Now()})
	return c.conclude(q, "answered", a, nil)
}

// errUnreachable stands for errors of the network, whose texts have addresses and perhaps the
// password: a failure ends up in a CDR, which the customer can read.
var errUnreachable = errors.New("its server cannot be reached")

func (c *Client) conclude(q *fsm.Question, result string, a answer, err error) fsm.LookupAnswer {
	c.mu.Lock()
	c.counts[Outcome{q.ID, result}]++
	c.mu.Unlock()
	out := fsm.LookupAnswer{Lookup: q.ID, Callee: q.Callee, Routing: a.routing, Blocked: a.blocked}
	if err != nil {
		out.Failure = err.Error()
	}
	return out
}
