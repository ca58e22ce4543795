package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/budget"
)

// addOperations adds all operations and their OpenAPI document to mux.
func (s *server) addOperations(mux *http.ServeMux) {
	config := huma.DefaultConfig("Tandem", "1")
	config.Info.Description = "The API of a Tandem cluster. You can send any request to any node. " +
		"Amounts of money are decimal strings, times are in RFC 3339 format, and durations are in seconds. " +
		"Errors are problem details (RFC 9457) with a code and a hint. " +
		"Responses with status 429 or 503 include a Retry-After header. " +
		"After a change, the header X-Tandem-Outcome says created, changed, deleted, applied or unchanged, " +
		"X-Tandem-Changed names the changed settings, and X-Tandem-Warning describes harmful effects. " +
		"The examples show only the first two items of a list, and a text in parentheses stands for a file or a key."
	config.OpenAPIPath, config.DocsPath, config.SchemasPath = "", "", "" // huma's docs page loads its viewer from a CDN
	config.CreateHooks = nil                                             // omit $schema from responses
	config.Transformers = []huma.Transformer{s.reportOutcome, s.finish, redactAnswer, maskAnswer}
	config.OnAddOperation = append(config.OnAddOperation, func(_ *huma.OpenAPI, op *huma.Operation) { s.operations = append(s.operations, op) })
	config.RejectUnknownQueryParameters = true
	config.Components.Schemas = openapi.NewRegistry()
	config.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		"token": {Type: "http", Scheme: "bearer", Description: "tandem_<id>_<secret>"},
	}
	s.mux = mux
	api := humago.NewWithPrefix(mux, client.Prefix, config)
	api.UseMiddleware(s.admit)
	for _, add := range []func(huma.API){
		s.addAccounts, s.addPackages, s.addLedger, s.addCards, s.addDIDs, s.addOnlinePayments, s.addMenus,
		s.addGateways, s.addPhones, s.addBlacklist, s.addNumberLists, s.addRoutes,
		s.addFraud,
		s.addInvoices, s.addRatingRuns, s.addFonts, s.addReadiness,
		s.rateTables().serve, s.addRates, s.addCalendars,
		s.addParameters, s.addDryRuns, s.addBatches, s.addCluster, s.addNodes, s.addBackups, s.addClusterExport, s.addProfiles, s.addCertificates,
		s.addAlarms, s.addChannels, s.addSinks, s.addSchemas, s.addManual, s.addSearch,
		s.addCalls, s.addCDRs, s.addReports, s.addTraces, s.addHeaderRules, s.addRecordings, s.addStir,
		s.addTokens, s.addAudit, s.addUsers, s.addSession,
	} {
		add(api)
	}
	mux.Handle("GET /api/v1/openapi.json", openapi.Document(api.OpenAPI(), s.operations))
}

// pageOf returns one page of objects from the state, ordered by name. The optional filter keep is applied after paging,
// so a page may have fewer items than its limit.
func pageOf[E, T any](
	ctx context.Context, s *server, in *Paging, get func(st *fsm.State, after string, limit int) []E,
	name func(*E) string, keep func(*E) bool, show func(*E) T,
) (*page[T], error) {
	after := pageKey(ctx)
	var records []E
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		records, index = get(st, after, in.Limit), st.Index()
	})
	next := ""
	if len(records) == in.Limit {
		next = name(&records[len(records)-1])
	}
	items := make([]T, 0, len(records))
	for i := range records {
		if keep == nil || keep(&records[i]) {
			items = append(items, show(&records[i]))
		}
	}
	return listed(ctx, items, next, index), nil
}

// remove commits a deletion or a similar change. The API response confirms the commit and contains no object.
func (s *server) commitAndConfirm(ctx context.Context, key string, body core.Body) (*object[client.Done], error) {
	return confirmation(s.commit(ctx, key, body))
}

// authorOf returns the sender of the request in the form that the audit trail records.
func authorOf(ctx context.Context) access.Author {
	who := requesterFrom(ctx)
	by := access.Author{
		Token: who.token.ID, Name: who.token.Name, From: who.from, Reason: who.reason, Reseller: who.token.Reseller,
		NoSpending: !isAccountant(ctx), Account: who.tenant(),
	}
	if who.signedIn != nil {
		by.Role, by.Portal = who.signedIn.user.CustomRole, who.portal
	}
	return by
}

// commit commits an operator's command together with the operator's identity.
func (s *server) commit(ctx context.Context, key string, body core.Body) (fsm.Result, error) {
	return s.commitAs(ctx, key, fsm.Change{}, body)
}

// commitAs commits an operator's command and records the operator as its author. The Change argument may carry a
// precondition, or a hash of the request that is used to recognize retries.
func (s *server) commitAs(ctx context.Context, key string, change fsm.Change, body core.Body) (fsm.Result, error) {
	change.By = authorOf(ctx)
	return s.change(ctx, key, change, body)
}

// commitAt commits a change to an object, provided that the object still has the given revision.
func (s *server) commitAt(ctx context.Context, key string, by access.Author, revision uint64, body core.Body) (*object[client.Done], error) {
	r, err := s.change(ctx, key, fsm.Change{By: by, If: fsm.IfCurrent, Revision: revision}, body)
	return &object[client.Done]{Index: r.Index, Body: client.Done{Index: r.Index, At: view.Time(r.At)}}, err
}

// change wraps the command in an fsm.Change, commits it, and returns when it has taken effect.
func (s *server) change(ctx context.Context, key string, change fsm.Change, body core.Body) (r fsm.Result, err error) {
	var warnings []warning
	if err = cmp.Or(s.checkRights(change.By, body), s.checkWaiting(ctx, &change, body), s.checkClock(body)); err == nil {
		warnings, err = s.checkWarnings(ctx, key, body)
	}
	if err == nil {
		r, err = s.proposeChange(ctx, key, change, body)
	}
	p, rejected := errors.AsType[*problem.Error](err)
	if b, deletes := body.(*fsm.Delete); deletes && rejected && r.Code == core.Conflict {
		s.nameUsers(ctx, b, p)
	} else if err == nil {
		s.noteOutcome(ctx, body, r, warnings)
	}
	s.note(ctx, body, r, err)
	if err == nil && setsUp(body) && requesterFrom(ctx).batch != client.BatchGoesOn {
		defer budget.From(ctx).Waited(time.Now())
		s.cfg.Operator.Spread(ctx)
	}
	return r, err
}

// checkWaiting keeps everyone but administrators from releasing an account that waits for its move from VOS3000. It marks the
// change, so that Apply decides. Below the feature level for that mark, it decides by this node's replica.
func (s *server) checkWaiting(ctx context.Context, change *fsm.Change, body core.Body) (err error) {
	put, ok := body.(*fsm.Put)
	if !ok || put.Record.Subject().Kind != core.SubjectAccount || requesterFrom(ctx).token.Role == client.RoleAdmin {
		return nil
	}
	s.cfg.State.View(func(st *fsm.State) {
		if change.NotAdmin = st.Since(core.LevelWaitingAccounts); change.NotAdmin {
			return
		}
		if o := st.Access.CheckWaiting((*core.Update)(put)); o.Code != core.OK {
			err = problem.FromResult(calls.ResultOf(o))
		}
	})
	return err
}

// setsUp reports whether a command changes configuration that nodes read from their local replicas, which may lag. Such
// a change is in effect only when every node has applied it. Changes to money, rates and calls are different: they take
// effect as soon as they are committed (RULES.md, rule 13).
func setsUp(body core.Body) bool {
	switch body.(type) {
	case *fsm.Put, *fsm.Delete, *core.SetParameter, *lists.ActivateNumbers, *fraud.PutBlacklistEntry, *fraud.DeleteBlacklistEntry, *access.EndSession:
		return true
	}
	return false
}

// note writes a change to this node's log output. The audit trail is stored separately, in the replicated state.
func (s *server) note(ctx context.Context, body core.Body, r fsm.Result, err error) {
	who := requesterFrom(ctx)
	log := s.log.With("command", body.Kind().String(), "path", who.request.URL.Path, "token", who.token.ID, "name", who.token.Name)
	if err != nil {
		log.Info("change rejected", "err", err)
	} else {
		log.Info("change requested", "index", r.Index)
	}
}

// propose commits a command and returns the state machine's result, or a problem if the command failed. The idempotency
// key is scoped to the token that makes the request.
func (s *server) propose(ctx context.Context, key string, body core.Body) (fsm.Result, error) {
	if err := s.checkClock(body); err != nil {
		return fsm.Result{}, err
	}
	key = scopedKey(ctx, key)
	if budget.From(ctx).Tenant().Account != "" && body.Kind() != core.KindEndSession { // a user can always sign out
		encoded, _ := fsm.AppendBody(nil, key, body) // Propose reports the error
		if p := s.spendBytes(ctx, max(len(encoded), minCommandBytes)); p != nil {
			return fsm.Result{}, p
		}
	}
	defer budget.From(ctx).Waited(time.Now())
	var r fsm.Result
	var err error
	if queued, ok := ctx.Value(queuedKey{}).(func()); ok && s.cfg.Enqueue != nil {
		r, err = s.cfg.Enqueue(ctx, key, body.(*fsm.Change), queued)
	} else {
		r, err = s.cfg.Proposer.Propose(ctx, cluster.PriorityStart, key, body)
	}
	switch {
	case errors.Is(err, cluster.ErrTimeout) && !errors.Is(err, cluster.ErrUnsent):
		return r, s.inDoubt()
	case err != nil:
		return r, s.unavailable(err)
	case r.Code != core.OK:
		return r, problem.FromResult(r)
	}
	return r, nil
}

// scopedKey returns an idempotency key in the form in which the state stores it, or "" if the request has no key.
func scopedKey(ctx context.Context, key string) string {
	if key == "" {
		return ""
	}
	return requesterFrom(ctx).token.ID + "/" + key
}

// needKey returns an error if a write request lacks its required idempotency key.
func needKey(key string) error {
	if key != "" {
		return nil
	}
	return problem.New(http.StatusBadRequest, client.CodeKeyMissing, "header %s is required, so that a retry cannot apply the change twice", client.HeaderKey).
		WithHint("generate a new random key for each request, and reuse that key when you retry the request")
}

// confirmation converts the result of a commit to a response that confirms the commit.
func confirmation(r fsm.Result, err error) (*object[client.Done], error) {
	if err != nil {
		return nil, err
	}
	return &object[client.Done]{Index: r.Index, Body: client.Done{Index: r.Index, At: view.Time(r.At), Count: r.Count}}, nil
}

// Reading holds the parameters that all read operations accept.
type Reading struct {
	Consistency string `query:"consistency" enum:"leader,stale" default:"leader" doc:"leader includes every change that was confirmed before the request. stale reads this node's copy, which may be out of date, and works without a leader"`
}

// Named holds the object name from a URL path.
type Named struct {
	ID string `path:"id" minLength:"1" maxLength:"64"`
}

// Keyed holds the idempotency key of a write request, which makes retries safe.
type Keyed struct {
	Key string `header:"Idempotency-Key" maxLength:"100" doc:"Unique key of this request. For 24 hours, a retry with the same key changes nothing and returns the first response. The key of a payment does not expire"`
}

// object is a response that contains one object.
type object[T any] struct {
	Index uint64 `header:"X-Tandem-Index" doc:"Log index at which the data was read"`
	ETag  string `header:"ETag" doc:"Revision of the object's settings, for use in If-Match"`
	Body  T
}

// page is a response that contains one page of a list.
type page[T any] struct {
	Index uint64 `header:"X-Tandem-Index" doc:"Log index at which the data was read"`
	Link  string `header:"Link" doc:"The next page (RFC 8288)"`
	Body  client.List[T]
}

// singlePage returns a list that fits on one page. The index is the log index at which the items were read.
func singlePage[T any](items []T, index uint64) *page[T] {
	if items == nil {
		items = []T{}
	}
	return &page[T]{Index: index, Body: client.List[T]{Items: items, Index: index}}
}
