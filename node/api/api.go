// Package api serves a node's HTTP API. The resources are below /api/v1 and are described by an OpenAPI 3.1 document
// that is generated from the Go types. The package also serves /metrics, /healthz, /readyz and the console.
//
// A write request becomes a command of the state machine, and a rejected command becomes a problem response (RFC 9457).
// A read request uses the local replica, by default after the leader has confirmed that the replica is up to date. The
// package makes no decisions about money or calls, stores nothing, and shows a token's secret only at its creation.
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
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/time/rate"

	"tandem/cluster"
	"tandem/cluster/pace"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/node/api/console"
	"tandem/node/api/internal/intake"
	"tandem/node/api/internal/listing"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/progress"
	"tandem/node/api/internal/rights"
	"tandem/node/api/limit"
	"tandem/node/api/privacy"
	"tandem/node/api/reset"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/events"
	"tandem/node/data/export"
	"tandem/node/data/recording"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/edge/health"
	"tandem/node/host/budget"
	"tandem/node/host/vault"
	"tandem/node/notify/alarm"
)

// Proposer commits commands to the Raft log.
type Proposer interface {
	// Propose commits a command and returns its result after the local replica
	// has applied it. Key is its idempotency key, or empty.
	Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
}

// State is the local replica of the state machine.
type State interface {
	// View calls fn with the state, which must not be changed or kept.
	View(fn func(*fsm.State))
	// Freeze returns an immutable view of the state, which the caller must release.
	Freeze() *fsm.View
}

// Cluster is the part of the consensus layer that the API uses.
type Cluster interface {
	// ReadIndex waits until the local replica has applied all changes that any node acknowledged before the call.
	ReadIndex(ctx context.Context) (uint64, error)
	Status() cluster.Status
	// HostsTime returns the median of the hosts' clocks, and whether most of the clocks agree with it.
	HostsTime() (median time.Time, agreed bool)
	// AwaitsClock reports whether the cluster is waiting for the right time after a restart of all nodes.
	AwaitsClock() bool
}

// Operator performs the administrative operations on a cluster, such as taking a backup or removing a node. Its methods
// can be called on any node.
type Operator interface {
	// Backup writes a backup from which the cluster can be restored.
	Backup(ctx context.Context, w io.Writer) (backup.Manifest, error)
	// Export writes all data in open formats, with the secrets encrypted under the passphrase.
	Export(ctx context.Context, w io.Writer, passphrase string) (export.Manifest, error)
	// Transfer transfers Raft leadership to another voter.
	Transfer(ctx context.Context) error
	// Remove removes a node from consensus. With force, fewer than three voters may remain.
	Remove(ctx context.Context, node string, force bool) error
	// Spread waits, up to a timeout, until the changes that this node has applied are in effect on all serving nodes.
	Spread(ctx context.Context)
}

// Traces searches all nodes for the SIP messages of a call. A message matches if its Call-ID is listed in the query. If
// an internal call ID is given, the messages on our legs of that call also match. If some nodes do not respond, Trace
// returns the other nodes' messages and an error that names the missing nodes.
type Traces interface {
	Trace(ctx context.Context, call core.CallID, q trace.Query) ([]trace.Message, error)
}

// Config holds the API's settings and dependencies.
type Config struct {
	Node     string // name of this node
	Version  string // version of the build
	Witness  bool   // if true, write requests are directed to another node
	Proposer Proposer
	State    State
	Cluster  Cluster
	Operator Operator
	Keyring  Keyring // if nil, the nodes' keys cannot be changed
	Manual   Manual  // if nil, the manual is empty
	Resets   *reset.Mailer
	// IdentityTransport sends the requests to identity providers. If it is nil, the host's network is used.
	IdentityTransport http.RoundTripper
	CDRs              *cdr.Store
	History           History
	Branches          Branches
	Stats             *stats.Store
	Recordings        *recording.Store
	Traces            Traces        // if nil, SIP traces are not available
	Chaos             FaultInjector // if nil, fault injection is disabled on this node
	Vault             *vault.Vault  // encrypts the passwords that we use to authenticate to gateways
	// Enqueue is like Proposer.Propose, but calls queued as soon as a later command cannot overtake this one. If it is nil, a
	// batch commits one change at a time.
	Enqueue func(ctx context.Context, key string, change *fsm.Change, queued func()) (fsm.Result, error)
	// Lookups queries external number lookup servers. If it is nil, no server is queried.
	Lookups func(context.Context, []directory.Question) []directory.LookupAnswer
	// Ping sends OPTIONS to a gateway. It is nil if this node sends no SIP.
	Ping func(context.Context, *directory.RoutingGateway) ([]health.Ping, error)
	// Now returns the time on the cluster's clock (log time). If Now is nil, the time of the last log entry is used.
	Now func() core.Time
	// Ready returns nil if the node accepts calls, and otherwise an error that says why not. If this function is not
	// set, the node always counts as ready.
	Ready func() error
	// Events is the feed that event subscribers read. If it is nil, there are no events.
	Events *events.Feed
	// SinkStatus returns the delivery status of a sink. If it is nil, the status is unknown.
	SinkStatus func(*fsm.State, *exports.Sink) client.SinkStatus
	// Certificates returns the certificates that this node presents or trusts. It may be nil.
	Certificates func() []client.CertificateExpiry
	// Alarms returns the problems that all nodes have detected. It may be nil.
	Alarms func(ctx context.Context) []alarm.Alarm
	// Relay says where this node relays RTP.
	Relay client.Relay
	// Hosts returns the resource usage of all nodes. It may be nil.
	Hosts func(context.Context, client.HostQuery) []client.Host
	// MediaStats asks the node that owns a live call for the RTP statistics of both sides. It may be nil.
	MediaStats func(ctx context.Context, owner core.NodeID, id core.CallID) ([2]calls.MediaStats, error)
	// Authenticated is called for each authenticated request, with the account of the portal user or reseller who sent
	// it, or with "" for the staff. It may be nil.
	Authenticated func(request context.Context, tenant string)
	// RefusedSignIns counts sign-ins rejected for a wrong password, a lockout or a rate limit. It may be nil.
	RefusedSignIns *atomic.Uint64
	// RejectedNotices counts the notices of payment providers that were rejected. It may be nil.
	RejectedNotices *atomic.Uint64
	// Downloads counts the profiles and exports. It may be nil.
	Downloads *Downloads
	// Limited counts the requests that were rejected by a rate or size limit. It may be nil.
	Limited *limit.Limited
	// Budgets limits what each tenant uses of this node. If it is nil, the API has a meter of its own.
	Budgets *budget.Meter
	// SIPPort is the port for SIP over UDP and TCP, which is the same on all nodes.
	SIPPort uint16
	// WebSocket says where browser phones connect, and CredentialKey yields the passwords of their credentials.
	WebSocket     WebSocket
	CredentialKey []byte
	// H323Port is the port for H.323 calls, which is the same on all nodes.
	H323Port uint16
	// Repair is the reason why this node cannot move TCP connections between nodes, or nil if it can.
	Repair error
	// DataDir is the directory in which [Rescue] stores its token. If it is empty, rescue tokens are disabled.
	// It also holds the temporary files of reconciliations.
	DataDir string
	// Metrics serves /metrics. If it is nil, that path returns 404.
	Metrics http.Handler
	Logger  *slog.Logger // nil disables logging
	// Background, if not nil, paces the reading of rate decks.
	Background *pace.Background
}

// Validate returns an error for the first required field that is missing.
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
	case c.Resets == nil:
		return errors.New("api: Resets is missing")
	case c.CDRs == nil:
		return errors.New("api: CDRs is missing")
	case c.Recordings == nil:
		return errors.New("api: Recordings is missing")
	case c.Stats == nil:
		return errors.New("api: Stats is missing")
	}
	return nil
}

// server is the API of one node. It keeps nothing that a restart must preserve.
type server struct {
	cfg          Config
	log          *slog.Logger
	limits       *limit.Rates  // rate limits per token and user
	numberImport chan struct{} // capacity 1, so that only one number file is in memory at a time
	rendering    chan struct{} // capacity 1: only one PDF is made at a time, so that downloads cannot take the CPUs from calls
	turns        *intake.Turns
	forecast     view.Forecast
	orders       listing.Orders
	replaying    sync.Mutex   // allows only one blacklist dry run at a time
	streams      atomic.Int32 // number of open event streams
	exporting    atomic.Bool
	dryRuns      dryRuns
	// The staff and the resellers each make one preview at a time, because it copies the state. Both have capacity 1.
	staffPreview, tenantPreview chan struct{}
	within                      *dryRun // not nil if this server is the API of a dry run

	signIns       *rate.Limiter
	sourceSignIns *limit.Rates
	ownChanges    *limit.Rates
	hashing       sync.Mutex // one password is checked at a time

	// The following fields are filled in while the API operations are registered.
	mux        *http.ServeMux
	operations []*huma.Operation
	editors    map[core.SubjectKind]editor
	numberIDs  []string // the paths of the entities whose ID is a telephone number
}

// New returns the handler of the API.
func New(cfg Config) (http.Handler, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Authenticated == nil {
		cfg.Authenticated = func(context.Context, string) {}
	}
	cfg.Budgets = cmp.Or(cfg.Budgets, new(budget.Meter))
	cfg.RefusedSignIns = cmp.Or(cfg.RefusedSignIns, new(atomic.Uint64))
	cfg.Downloads = cmp.Or(cfg.Downloads, new(Downloads))
	cfg.RejectedNotices = cmp.Or(cfg.RejectedNotices, new(atomic.Uint64))
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := newServer(cfg)
	mux := http.NewServeMux()
	s.addOperations(mux)
	mux.HandleFunc(client.Prefix+"/dry-runs/{id}"+client.Prefix+"/", s.serveDryRun)
	mux.HandleFunc("GET /healthz", s.healthz)
	mux.HandleFunc("GET /readyz", s.readyz)
	if cfg.Metrics != nil {
		mux.HandleFunc("GET /metrics", s.metrics)
	}
	if err := console.Register(mux, s.consolePeers); err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	mux.HandleFunc("/", s.notFound(mux))
	return s.outer(s.crossOrigin(compressResponses(progress.Handler(s.contained(mux)), ticketPrefix))), nil
}

func newServer(cfg Config) *server {
	return &server{
		cfg: cfg, log: cfg.Logger, turns: intake.NewTurns(), editors: map[core.SubjectKind]editor{},
		limits:        limit.NewRates(0, 0), // set from API_RATE_LIMIT
		numberImport:  make(chan struct{}, 1),
		rendering:     make(chan struct{}, 1),
		staffPreview:  make(chan struct{}, 1),
		tenantPreview: make(chan struct{}, 1),
		signIns:       rate.NewLimiter(rate.Every(signInEvery), 2*signInBurst),
		sourceSignIns: limit.NewRates(rate.Every(sourceSignInEvery), signInBurst),
		ownChanges:    limit.NewRates(rate.Every(ownChangeEvery), signInBurst),
	}
}

// outer is the middleware that sets the headers common to all responses.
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

// notFound handles requests for unknown paths and methods.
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
		s.fail(w, problem.New(http.StatusMethodNotAllowed, "method-not-allowed", "method %s is not allowed for this path", r.Method))
	}
}

// metrics serves /metrics. It requires a token with a staff role, because the metrics name all gateways and their load.
func (s *server) metrics(w http.ResponseWriter, r *http.Request) {
	token, p := s.authenticate(r.Header.Get("Authorization"))
	p = cmp.Or(p, rights.CheckSource(&token, requesterOf(r).from), rights.CheckScopes(&token, rights.Metrics()),
		privacy.CheckOperation(&token, rights.Metrics()))
	if token.Tenant() != "" {
		p = problem.New(http.StatusForbidden, client.CodeForbidden, "only the provider's staff can read metrics").WithHint("ask your provider")
	}
	if p != nil {
		w.Header().Set("WWW-Authenticate", `Bearer realm="tandem"`)
		s.fail(w, p)
		return
	}
	s.cfg.Authenticated(r.Context(), "")
	s.cfg.Metrics.ServeHTTP(w, r)
}

// healthz is the liveness probe. It reports only that the process is running.
func (s *server) healthz(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "ok")
}

// readyz is the readiness probe for load balancers and rolling upgrades. It reports whether the node accepts calls,
// which requires that the node has a leader, has caught up and is not draining.
func (s *server) readyz(w http.ResponseWriter, _ *http.Request) {
	if err := s.ready(); err != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}

// readyLag is the number of log entries by which a node may lag behind the leader and still count as caught up. At full
// load, this is less than a tenth of a second.
const readyLag = 100

// ready returns nil if the node accepts calls, or else the reason why it does not.
func (s *server) ready() error {
	st := s.cfg.Cluster.Status()
	switch {
	case st.Leader == "":
		return errors.New("this node does not know of a cluster leader")
	case st.Commit > st.Applied+readyLag:
		return fmt.Errorf("this node is still catching up with the leader and is %d log entries behind", st.Commit-st.Applied)
	case s.cfg.Ready != nil:
		return s.cfg.Ready()
	}
	return nil
}
