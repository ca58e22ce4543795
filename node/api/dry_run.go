package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/scratch"
	"tandem/node/client"
)

// A dry run is a second API that serves a private copy of the state. A client sends it the requests of a real run, so that
// the same handlers and the same Apply decide about them.

// A dry run ends after this long without a request, and at the latest after its lifetime.
const (
	dryRunIdle           = time.Minute
	dryRunLifetime       = time.Hour
	tenantDryRunLifetime = 2 * time.Minute
)

// dryRunOperations lists the operations of a dry run, apart from imports and the standard operations on entities. They must
// have no effect outside the replicated state.
const dryRunOperations = `get-session get-readiness get-parameter set-parameter top-up list-payments account-ledger make-rate-deck reconcile-calls issue-invoice run-batch
	set-rate close-rate rollback-rates`

// dryRuns holds a node's dry run. There is only one at a time, because each costs as much as the check of a snapshot.
type dryRuns struct {
	starting sync.Mutex // held while the state is copied

	mu      sync.Mutex // guards current and its fields requests and timer
	current *dryRun
}

type dryRun struct {
	Operator // nil, because no operation of a dry run may use it, except through Spread

	id, owner string
	tenant    bool
	real      *server
	state     *scratch.State
	counts    fsm.Counts // of the history when the state was copied; the copy's own transfers are not stored
	handler   http.Handler
	ends      time.Time
	requests  int // that are being served
	timer     *time.Timer
}

// Spread implements [Operator]. No other node sees the changes of a dry run.
func (*dryRun) Spread(context.Context) {}

func (s *server) addDryRuns(api huma.API) {
	begin := openapi.Tagged("cluster", openapi.Operation(api, http.MethodPost, "/dry-runs", "begin-dry-run", "Begin a dry run on a private copy of the cluster's state"))
	begin.Description = "Send requests to the same node with /api/v1/dry-runs/{id} before their usual path, such as /api/v1/dry-runs/{id}/api/v1/accounts/acme. " +
		"They succeed or fail as they would in the cluster, and see each other's changes, but change only the copy. " +
		"A dry run supports objects with settings, parameters, imports, changes of rates, top-ups, rate decks, reconciliations and the issuing of invoices. " +
		"A node has one dry run at a time. It ends after a minute without requests, and at the latest after an hour, or two minutes for a reseller. "
	openapi.Register(api, begin, s.beginDryRun)
	openapi.Register(api, openapi.Tagged("cluster", openapi.Operation(api, http.MethodDelete, "/dry-runs/{id}", "end-dry-run", "End a dry run and discard its changes")), s.endDryRun)
}

func (s *server) beginDryRun(ctx context.Context, _ *struct{}) (*object[client.DryRunCopy], error) {
	who, runs := requesterFrom(ctx), &s.dryRuns
	busy := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "this node is busy with another dry run").WithHint("try again in a moment, or use another node")
	busy.RetryAfter = retryAfter
	if !runs.starting.TryLock() {
		return nil, busy
	}
	defer runs.starting.Unlock()
	d := &dryRun{id: client.NewKey(), owner: who.token.ID, tenant: who.tenant() != "", real: s}
	if !runs.end(func(old *dryRun) bool { return old.tenant && !d.tenant }) { // a reseller must not keep the staff waiting
		return nil, busy
	}
	inner, index, err := d.copyServer(ctx)
	if err != nil {
		return nil, err
	}
	out, mux := &object[client.DryRunCopy]{Index: index, Body: client.DryRunCopy{ID: d.id}}, http.NewServeMux()
	inner.addOperations(mux)
	d.handler, d.ends = http.StripPrefix(client.Prefix+"/dry-runs/"+d.id, mux), time.Now().Add(dryRunLifetime)
	if d.tenant {
		d.ends = time.Now().Add(tenantDryRunLifetime)
	}
	runs.mu.Lock()
	defer runs.mu.Unlock()
	runs.current = d
	d.timer = time.AfterFunc(dryRunIdle, contain.Func(s.log, "dry run", func() {
		runs.end(func(old *dryRun) bool { return old == d && (d.requests == 0 || !time.Now().Before(d.ends)) })
	}))
	return out, nil
}

// copyServer copies the state, and returns a server that changes only the copy. It also returns the log index of the copy.
func (d *dryRun) copyServer(ctx context.Context) (inner *server, index uint64, err error) {
	s := d.real
	if d.state, err = scratch.Copy(ctx, s.cfg.State.Freeze(), s.now, s.cfg.Background.Task()); err != nil {
		return nil, 0, s.unavailable(err)
	}
	d.state.View(func(st *fsm.State) { d.counts, index = st.Counts(), st.Index() })
	cfg := s.cfg
	cfg.State, cfg.Proposer, cfg.Operator, cfg.Logger = copiedState{s.cfg.State, d.state}, d.state, d, s.log.With("dry_run", true)
	// A secret must never equal the stored one, or a dry run would confirm guesses that leave no audit entry.
	cfg.Enqueue, cfg.Vault = nil, cfg.Vault.Salted()
	inner = newServer(cfg)
	inner.within, inner.limits, inner.turns, inner.numberImport = d, s.limits, s.turns, s.numberImport
	return inner, index, nil
}

// onCopy calls do with a server that changes only a private copy of the state, and returns the log index of that copy. The
// caller must have its turn among the imports or the previews, which limits the number of such copies.
func (s *server) onCopy(ctx context.Context, do func(*server) error) (index uint64, _ error) {
	if s.within != nil {
		return 0, problem.BadField("query.dry_run", "true", "is not possible inside a dry run: leave it out")
	}
	d := &dryRun{real: s, owner: requesterFrom(ctx).token.ID}
	inner, index, err := d.copyServer(ctx)
	if err != nil {
		return 0, err
	}
	defer d.state.Close()
	return index, do(inner)
}

// copiedState is the state of a dry run's API.
type copiedState struct {
	State
	copy *scratch.State
}

func (c copiedState) View(fn func(*fsm.State)) { c.copy.View(fn) }

// end ends the current dry run if the given function says so, and reports whether the node is free for a new dry run.
func (runs *dryRuns) end(should func(*dryRun) bool) bool {
	runs.mu.Lock()
	defer runs.mu.Unlock()
	if d := runs.current; d != nil && should(d) {
		runs.current = nil
		if d.timer.Stop(); d.requests == 0 {
			d.state.Close()
		}
	}
	return runs.current == nil
}

func (s *server) endDryRun(ctx context.Context, in *Named) (*object[client.DryRunCopy], error) {
	found := false
	s.dryRuns.end(func(d *dryRun) bool {
		found = d.id == in.ID && d.owner == requesterFrom(ctx).token.ID
		return found
	})
	if !found {
		return nil, problem.NotFound("dry run %q", in.ID).WithHint("it has already ended, or runs on another node")
	}
	return &object[client.DryRunCopy]{Body: client.DryRunCopy{ID: in.ID}}, nil
}

// serveDryRun passes a request to the API of the dry run that its path names.
func (s *server) serveDryRun(w http.ResponseWriter, r *http.Request) {
	d := s.dryRuns.enter(r.PathValue("id"))
	if d == nil { // not 404, which would say that the requested object does not exist
		s.fail(w, problem.New(http.StatusConflict, client.CodeConflict, "the dry run has ended, or runs on another node").
			WithHint("start it again, and send all its requests to one node"))
		return
	}
	defer s.dryRuns.leave(d)
	d.handler.ServeHTTP(w, r)
}

// enter returns the dry run with the given ID, or nil. Its copy of the state is kept until leave is called.
func (runs *dryRuns) enter(id string) *dryRun {
	runs.mu.Lock()
	defer runs.mu.Unlock()
	d := runs.current
	if d == nil || d.id != id {
		return nil
	}
	d.requests++
	d.timer.Reset(time.Until(d.ends))
	return d
}

func (runs *dryRuns) leave(d *dryRun) {
	runs.mu.Lock()
	defer runs.mu.Unlock()
	switch d.requests--; {
	case d.requests > 0:
	case runs.current == d:
		d.timer.Reset(min(dryRunIdle, time.Until(d.ends)))
	default:
		d.state.Close()
	}
}

// admit rejects a request to a dry run unless the dry run supports the operation, and the sender has begun the dry run and
// still has the right to the operation in the cluster.
func (d *dryRun) admit(who requester, op *huma.Operation) *problem.Error {
	ofEntity := slices.ContainsFunc(fsm.Entities(), func(e core.Entity) bool { return op.Path == e.Path || op.Path == e.Path+"/{id}" })
	if !(ofEntity && op.Method != http.MethodPost) && !strings.HasPrefix(op.OperationID, "import-") && !slices.Contains(strings.Fields(dryRunOperations), op.OperationID) {
		return problem.New(http.StatusForbidden, client.CodeForbidden, "%s %s is not possible in a dry run", op.Method, client.Prefix+op.Path).
			WithHint("see the description of POST %s/dry-runs", client.Prefix)
	}
	var foreign *problem.Error
	p := d.real.identify(&who, op)
	if who.token.ID != d.owner {
		foreign = problem.New(http.StatusForbidden, client.CodeForbidden, "this dry run belongs to another token or user").WithHint("begin a dry run of your own")
	}
	return cmp.Or(p, foreign)
}
