// Package lookup queries external servers about the numbers of a call, over HTTP, ENUM or SIP: whether the called
// number was ported and to which routing number, and whether a blacklist blocks the call. It also asks STIR/SHAKEN
// signing services and the HTTP services of voice menus.
//
// The package makes no decisions. The state machine says which queries are needed ([calls.State.Questions]). The answers,
// including failures, become part of the StartCall command, so that all replicas reach the same decision.
package lookup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"tandem/chaos/contain"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/node/data/replica"
	"tandem/node/host/outbound"
	"tandem/node/host/vault"
	"tandem/sip/redirect"
)

const (
	// maxWaiting is the maximum number of calls that wait for lookup servers. For any further call the lookup fails
	// immediately, so that a slow server cannot use up the node's capacity for new calls.
	maxWaiting = 256
	// maxCached is the maximum number of cached answers, of about 400 bytes each. The least recently used answer is
	// evicted first.
	maxCached = 100_000

	defaultTimeout = 500 * time.Millisecond
	defaultCache   = time.Hour
)

// Client performs all number lookups of one node and caches the answers.
type Client struct {
	log       *slog.Logger
	state     *replica.Replica
	now       func() core.Time // returns the log time
	vault     *vault.Vault
	http      *http.Transport
	menus     *http.Transport                  // reuses no connection, because net/http repeats a GET if a reused connection breaks
	redirects func() (*redirect.Client, error) // creates the SIP client on first use
	cache     *lru.Cache[query, cached]
	waiting   chan struct{}              // semaphore with one slot per waiting call
	jobs      chan func(context.Context) // never full, because each job holds a slot in waiting

	askedSIP atomic.Bool

	mu     sync.Mutex // guards counts
	counts map[Outcome]uint64
}

// Outcome is the key under which number lookups are counted: the name of the lookup and its result. Result is
// "answered", "cached", "failed" or "overloaded".
type Outcome struct{ Lookup, Result string }

// query is the cache key. It holds everything that an answer depends on.
type query struct{ lookup, url, caller, callee string }

type cached struct {
	answer
	at time.Time
}

// answer is the parsed response of a lookup server.
type answer struct {
	routing        string
	blocked        bool
	categories     []string
	caller, callee string // rewritten numbers
	identity       string
	passing        bool // the answer must not be cached
}

// New returns a Client. It queries servers only while [Client.Run] is running. It connects to HTTP servers through
// dial, or through the kernel's network if dial is nil.
func New(state *replica.Replica, now func() core.Time, passwords *vault.Vault,
	dial func(ctx context.Context, network, address string) (net.Conn, error), log *slog.Logger) *Client {
	cache, _ := lru.New[query, cached](maxCached) // fails only for a size below one
	transport := outbound.Transport(outbound.Config{Dial: dial, Proxy: true, Idle: maxWaiting})
	transport.MaxConnsPerHost, transport.MaxResponseHeaderBytes = maxWaiting, maxAnswer
	menus := transport.Clone()
	menus.DisableKeepAlives = true
	return &Client{
		log: log, state: state, now: now, vault: passwords, cache: cache, counts: map[Outcome]uint64{},
		redirects: sync.OnceValues(redirect.New),
		waiting:   make(chan struct{}, maxWaiting), jobs: make(chan func(context.Context), maxWaiting),
		http: transport, menus: menus,
	}
}

// Run executes queries until ctx is done. It returns after all queries in progress have finished.
func (c *Client) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer c.http.CloseIdleConnections()
	defer func() {
		if running.Wait(); c.askedSIP.Load() {
			if client, err := c.redirects(); err == nil {
				_ = client.Close() // the node is stopping
			}
		}
	}()
	for {
		select {
		case job := <-c.jobs:
			running.Go(contain.Func(c.log, "number lookup", func() { job(ctx) }))
		case <-ctx.Done():
			return nil
		}
	}
}

// Ask runs all lookups concurrently, each with its own timeout, and calls done with one answer per question. It never
// blocks. It may call done before it returns.
func (c *Client) Ask(questions []directory.Question, done func([]directory.LookupAnswer)) {
	answers := make([]directory.LookupAnswer, len(questions))
	var open []int
	for i := range questions {
		q := &questions[i]
		if kept, ok := c.cache.Get(queryOf(q)); ok && time.Since(kept.at) < lifetime(q) {
			answers[i] = c.conclude(q, "cached", kept.answer, nil)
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
				asking.Go(func() {
					if err := contain.Do(c.log, "number lookup", func() { answers[i] = c.ask(ctx, &questions[i]) }); err != nil {
						answers[i] = c.conclude(&questions[i], "failed", answer{}, err)
					}
				})
			}
			asking.Wait()
			<-c.waiting
			done(answers)
		}
	default:
		for _, i := range open {
			answers[i] = c.conclude(&questions[i], "overloaded", answer{}, fmt.Errorf("%d calls are already waiting for lookups", maxWaiting))
		}
		done(answers)
	}
}

// Answers sends queries to the lookup servers and waits for the answers. It returns nil if ctx is done first.
func (c *Client) Answers(ctx context.Context, questions []directory.Question) []directory.LookupAnswer {
	result := make(chan []directory.LookupAnswer, 1)
	c.Ask(questions, func(answers []directory.LookupAnswer) { result <- answers })
	select {
	case answers := <-result:
		return answers
	case <-ctx.Done():
		return nil
	}
}

// Waiting returns the number of calls that are waiting for a lookup server. These calls put no load on the
// cluster. A nil Client has none.
func (c *Client) Waiting() int {
	if c == nil {
		return 0
	}
	return len(c.waiting)
}

// Counts returns the number of finished queries by lookup and result.
func (c *Client) Counts() map[Outcome]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.counts)
}

// lifetime returns how long the answers of a lookup are cached. A SIP server is asked about every call by default,
// because a fraud service counts the calls that it sees.
func lifetime(q *directory.Question) time.Duration {
	if q.BySIP() {
		return q.Cache
	}
	return cmp.Or(q.Cache, defaultCache)
}

// password returns the decrypted password of a lookup, or "" if it has none.
func (c *Client) password(q *directory.Question) (string, error) {
	owner, sealed := q.Sealed()
	if *sealed == "" {
		return "", nil
	}
	password, err := c.vault.Open(owner, *sealed)
	if err != nil {
		return "", errors.New("the lookup password cannot be decrypted: set it again")
	}
	return password, nil
}

func queryOf(q *directory.Question) query {
	k := query{lookup: q.ID, url: q.URL, callee: q.Callee}
	if q.BySIP() && q.RoutingFrom == directory.RoutingNone {
		k.caller = q.Caller // a fraud service evaluates both numbers
	}
	if strings.Contains(q.URL, "{caller}") {
		if k.caller = q.Caller; !strings.Contains(q.URL, "{callee}") {
			k.callee = ""
		}
	}
	return k
}

func (c *Client) ask(ctx context.Context, q *directory.Question) directory.LookupAnswer {
	timeout, ask := cmp.Or(q.Timeout, defaultTimeout), c.askHTTP
	if strings.HasPrefix(q.URL, "enum:") {
		ask = askENUM
	} else if q.BySIP() {
		ask = c.askSIP
		c.askedSIP.Store(true)
	}
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var a answer
	err := contain.Try(c.log, "number lookup", func() (err error) {
		a, err = ask(ctx, q)
		return err
	})
	if err != nil {
		if !time.Now().Before(deadline) {
			err = fmt.Errorf("no answer within %s", timeout)
		}
		return c.conclude(q, "failed", answer{}, err)
	}
	if lifetime(q) > 0 && !a.passing {
		c.cache.Add(queryOf(q), cached{a, time.Now()})
	}
	return c.conclude(q, "answered", a, nil)
}

// errUnreachable replaces network errors, whose messages contain addresses and possibly the password. The error message
// ends up in a CDR, which the customer can read.
var errUnreachable = errors.New("the server is unreachable")

// errServerFailure marks an attempt that a DNS or SIP server has answered with a temporary failure.
var errServerFailure = errors.New("the server has failed")

func temporary(err error) bool { return err == errServerFailure || outbound.Broken(err) }

// conclude counts a query and converts its answer. The cache holds routing numbers as the server has sent them.
func (c *Client) conclude(q *directory.Question, result string, a answer, err error) directory.LookupAnswer {
	routing, abroad := number.Routing(a.routing, q.Callee)
	if abroad != nil && !a.blocked {
		result, err = "failed", abroad
	}
	c.count(q.ID, result)
	out := directory.LookupAnswer{
		Lookup: q.ID, Callee: q.Callee, Routing: routing, Blocked: a.blocked,
		Categories: a.categories, NewCaller: a.caller, NewCallee: a.callee, Identity: a.identity,
	}
	if err != nil {
		out.Failure = err.Error()
	}
	return out
}
