// Package api is a node's HTTP API: resources below /api/v1, described by an
// OpenAPI 3.1 document that is made from the Go types, and beside them /metrics,
// /healthz, /readyz and the console.
//
// It translates. A mutation becomes a command of the state machine, whose
// refusal becomes a problem (RFC 9457); a read looks at the local replica, by
// default after the leader has confirmed how far that has to be. It never
// decides anything about money or calls itself, never stores anything, and never
// shows a token's secret after it was made.
//
//	handler, err := api.New(api.Config{Node: "n1", Proposer: n, State: n, ...})
//
// Each resource has a file with its operations. Package view converts the records of fsm into the objects of package
// client.
package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/time/rate"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/node/api/compress"
	"tandem/node/api/console"
	"tandem/node/api/limit"
	"tandem/node/api/problem"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/events"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/edge/health"
	"tandem/node/host/vault"
	"tandem/node/notify/alarm"
)

// Proposer commits commands.
type Proposer interface {
	// Propose commits a command and returns its result after the local replica
	// has applied it. Key is its idempotency key, or empty.
	Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
}

// State is the local replica of the state machine.
type State interface {
	// View calls fn with the state, which must not be changed or kept.
	View(fn func(*fsm.State))
}

// Cluster is what the API asks of consensus.
type Cluster interface {
	// ReadIndex waits until the local replica has everything that was
	// acknowledged anywhere before the call.
	ReadIndex(ctx context.Context) (uint64, error)
	Status() cluster.Status
}

// Traces finds the SIP messages of a call on all nodes: those with one of the
// Call-IDs, and those of our legs of the call, unless it is zero. What is found is
// good even with an error, which says which nodes did not answer.
type Traces interface {
	Trace(ctx context.Context, call core.CallID, callIDs []string) ([]trace.Message, error)
}

// Config is what the API is made of.
type Config struct {
	Node     string // name of this node
	Version  string // of the build
	Witness  bool   // it changes nothing: such requests are sent to another node
	Proposer Proposer
	State    State
	Cluster  Cluster
	Operator Operator
	Keyring  Keyring // nil: the nodes' keys cannot be changed
	CDRs     *cdr.Store
	Stats    *stats.Store
	Traces   Traces       // nil: no messages are kept
	Chaos    Breaker      // nil: this node is not to be broken on purpose
	Vault    *vault.Vault // seals passwords towards gateways
	// Lookups asks the servers of lookups; nil: none is asked.
	Lookups func(context.Context, []calls.Question) []calls.LookupAnswer
	// Ping sends OPTIONS to a gateway; nil: this node sends no SIP.
	Ping func(context.Context, *directory.RoutingGateway) ([]health.Ping, error)
	// Now returns the present log time; nil: that of the last entry.
	Now func() core.Time
	// Ready says why the node takes no calls at the moment; nil: it does. A nil
	// func is always ready.
	Ready func() error
	// Events is what subscribers follow; nil: there is nothing.
	Events *events.Feed
	// SinkStatus says how a sink is doing; nil: nobody knows.
	SinkStatus func(*fsm.State, *exports.Sink) client.SinkStatus
	// Certificates returns those that this node shows or relies on; nil: none.
	Certificates func() []client.Certificate
	// Alarms returns what is wrong, as all nodes see it; nil: nobody knows.
	Alarms func(ctx context.Context) []alarm.Alarm
	// MediaStats asks the owner of a live call what each side has sent. It may be nil.
	MediaStats func(ctx context.Context, owner core.NodeID, id core.CallID) ([2]calls.MediaStats, error)
	// Authenticated hears of each request that is authenticated. It may be nil.
	Authenticated func(request context.Context)
	// RefusedSignIns counts passwords that were wrong, locked out or too many. It may be nil.
	RefusedSignIns *atomic.Uint64
	// Limited counts the requests that have met a limit. It may be nil.
	Limited *limit.Limited
	// DataDir is where [Rescue] leaves its token; empty: there is none.
	DataDir string
	// Metrics answers /metrics; nil: 404.
	Metrics http.Handler
	Logger  *slog.Logger // nil discards
}

// Validate reports the first field that is missing.
func (c *Config) Validate() error {
	switch {
	case c.Node == "":
		return errors.New("api: Node is empty")
	case c.Proposer == nil:
		return errors.New("api: Proposer is missing")
	case c.State == nil:
		return errors.New("api: State is missing")
	case c.Cluster == nil:
		return errors.New("api: Cluster is missing")
	case c.Operator == nil:
		return errors.New("api: Operator is missing")
	case c.Vault == nil:
		return errors.New("api: Vault is missing")
	case c.CDRs == nil:
		return errors.New("api: CDRs is missing")
	case c.Stats == nil:
		return errors.New("api: Stats is missing")
	}
	return nil
}

// server is the API of one node. It has no state of its own but request rates.
type server struct {
	cfg          Config
	log          *slog.Logger
	limits       *limit.Rates  // of tokens and users
	portalLimits *limit.Rates  // of accounts
	numberImport chan struct{} // capacity 1: one file of numbers is in memory at a time
	turns        turns
	replaying    sync.Mutex   // one dry run of the blacklist at a time
	streams      atomic.Int32 // of events

	signIns       *rate.Limiter
	sourceSignIns *limit.Rates
	ownChanges    *limit.Rates
	hashing       sync.Mutex // one password is checked at a time

	// Filled while the operations are registered.
	operations []*huma.Operation
	editors    map[core.SubjectKind]editor
}

// New returns the handler of the API.
func New(cfg Config) (http.Handler, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Authenticated == nil {
		cfg.Authenticated = func(context.Context) {}
	}
	if cfg.RefusedSignIns == nil {
		cfg.RefusedSignIns = new(atomic.Uint64)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &server{
		cfg: cfg, log: cfg.Logger, turns: newTurns(), editors: map[core.SubjectKind]editor{},
		limits:        limit.NewRates(maxRate, maxBurst),
		portalLimits:  limit.NewRates(portalRate, portalBurst),
		numberImport:  make(chan struct{}, 1),
		signIns:       rate.NewLimiter(rate.Every(signInEvery), 2*signInBurst),
		sourceSignIns: limit.NewRates(rate.Every(sourceSignInEvery), signInBurst),
		ownChanges:    limit.NewRates(rate.Every(ownChangeEvery), signInBurst),
	}
	mux := http.NewServeMux()
	document, err := s.addOperations(mux)
	if err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	mux.HandleFunc("GET /api/v1/openapi.json", document.Serve)
	mux.HandleFunc("GET /healthz", s.healthz)
	mux.HandleFunc("GET /readyz", s.readyz)
	if cfg.Metrics != nil {
		mux.HandleFunc("GET /metrics", s.metrics)
	}
	if err := console.Register(mux, s.origins); err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	mux.HandleFunc("/", s.notFound(mux))
	return s.outer(s.crossOrigin(compress.Handler(mux, ticketPrefix))), nil
}

// outer is around every request: headers that all answers have.
func (s *server) outer(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set(client.HeaderNode, s.cfg.Node)
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		start := time.Now()
		next.ServeHTTP(w, r)
		s.log.Debug("request", "method", r.Method, "path", r.URL.Path, "took", time.Since(start))
	})
}

// notFound answers for paths and methods that are not there.
func (s *server) notFound(mux *http.ServeMux) http.HandlerFunc {
	methods := []string{http.MethodGet, http.MethodPut, http.MethodPatch, http.MethodPost, http.MethodDelete}
	return func(w http.ResponseWriter, r *http.Request) {
		allowed := slices.DeleteFunc(slices.Clone(methods), func(m string) bool {
			_, pattern := mux.Handler(&http.Request{Method: m, URL: r.URL, Host: r.Host})
			return pattern == "/"
		})
		if len(allowed) == 0 {
			s.fail(w, problem.NotFound("path %q", r.URL.Path).WithHint("see /api/v1/openapi.json"))
			return
		}
		for _, m := range allowed {
			w.Header().Add("Allow", m)
		}
		s.fail(w, problem.New(http.StatusMethodNotAllowed, "method-not-allowed", "%s is not possible here", r.Method))
	}
}

// metrics is for whoever has a token, of any staff role: it names all gateways with their load.
func (s *server) metrics(w http.ResponseWriter, r *http.Request) {
	token, p := s.authenticate(r.Header.Get("Authorization"))
	p = cmp.Or(p, checkSource(&token, askerOf(r).from), checkScopes(&token, metricsOperation()))
	if token.Agent != "" {
		p = problem.New(http.StatusForbidden, client.CodeForbidden, "metrics are for the provider's staff").WithHint("ask your provider")
	}
	if p != nil {
		w.Header().Set("WWW-Authenticate", `Bearer realm="tandem"`)
		s.fail(w, p)
		return
	}
	s.cfg.Authenticated(r.Context())
	s.cfg.Metrics.ServeHTTP(w, r)
}

// healthz says that the process is there.
func (s *server) healthz(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "ok")
}

// readyz says whether the node takes calls: it has a leader, has caught up and
// is not draining. Load balancers and rolling upgrades wait for it.
func (s *server) readyz(w http.ResponseWriter, _ *http.Request) {
	if err := s.ready(); err != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}

// readyLag is how many entries behind the leader's commit a node may be and
// still count as caught up: less than a tenth of a second of full load.
const readyLag = 100

// ready says why the node takes no calls.
func (s *server) ready() error {
	st := s.cfg.Cluster.Status()
	switch {
	case st.Leader == "":
		return errors.New("no leader is known")
	case st.Commit > st.Applied+readyLag:
		return fmt.Errorf("catching up: %d entries behind", st.Commit-st.Applied)
	case s.cfg.Ready != nil:
		return s.cfg.Ready()
	}
	return nil
}
