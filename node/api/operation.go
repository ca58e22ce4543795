package api

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

// The handlers are divided into areas. An area can use the helpers of server, but not the handlers of another area.
type (
	moneyAPI   struct{ *server } // accounts, payments, packages and the ledger
	ratesAPI   struct{ *server } // rate tables and calendars
	routingAPI struct{ *server } // gateways, phones, numbers, blacklists and fraud
	callsAPI   struct{ *server } // live calls, CDRs, traces and reports
	clusterAPI struct{ *server } // nodes, parameters, backups, alarms and sinks
	accessAPI  struct{ *server } // users, sessions, tokens and the audit trail
)

// addOperations adds all operations to mux and returns their document.
func (s *server) addOperations(mux *http.ServeMux) (*openapi.Document, error) {
	config := huma.DefaultConfig("Tandem", "1")
	config.Info.Description = "The API of a Tandem cluster. Any node answers; money is text, times are RFC 3339, durations are seconds. " +
		"A refusal is a problem (RFC 9457) with a code and a hint; 429 and 503 carry Retry-After."
	config.OpenAPIPath, config.DocsPath, config.SchemasPath = "", "", "" // huma's docs page loads its viewer from a CDN
	config.CreateHooks = nil                                             // no $schema in answers
	config.Transformers = []huma.Transformer{s.finish, redactAnswer}
	config.OnAddOperation = append(config.OnAddOperation, func(_ *huma.OpenAPI, op *huma.Operation) { s.operations = append(s.operations, op) })
	config.RejectUnknownQueryParameters = true
	config.Components.Schemas.RegisterTypeAlias(reflect.TypeFor[client.Time](), reflect.TypeFor[time.Time]())
	config.Components.Schemas.RegisterTypeAlias(reflect.TypeFor[client.Seconds](), reflect.TypeFor[float64]())
	config.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		"token": {Type: "http", Scheme: "bearer", Description: "tandem_<id>_<secret>"},
	}
	api := humago.NewWithPrefix(mux, client.Prefix, config)
	api.UseMiddleware(s.admit)
	money, rate, routing := moneyAPI{s}, ratesAPI{s}, routingAPI{s}
	call, nodes, users := callsAPI{s}, clusterAPI{s}, accessAPI{s}
	for _, add := range []func(huma.API){
		money.addAccounts, money.addPackages, money.addLedger,
		routing.addGateways, routing.addPhones, routing.addBlacklist, routing.addNumberLists, routing.addRoutes,
		routing.addFraud,
		rate.rateTables().serve, rate.addRates, rate.addCalendars,
		nodes.addParameters, nodes.addCluster, nodes.addNodes, nodes.addBackups, nodes.addChaos,
		nodes.addAlarms, nodes.addChannels, nodes.addSinks, nodes.addSchemas,
		call.addCalls, call.addCDRs, call.addReports, call.addTraces,
		users.addTokens, users.addAudit, users.addUsers, users.addSession,
	} {
		add(api)
	}
	return openapi.NewDocument(api.OpenAPI())
}

// Reading is what every read takes.
type Reading struct {
	Consistency string `query:"consistency" enum:"leader,stale" default:"leader" doc:"leader: sees everything that was acknowledged before; stale: as far as this node is, also without a leader"`
}

// Paging is what every list takes.
type Paging struct {
	Reading
	Cursor string `query:"cursor" maxLength:"512" doc:"next of the page before"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// after returns the key behind which the page begins.
func (p *Paging) after() (string, error) {
	b, err := base64.RawURLEncoding.DecodeString(p.Cursor)
	if err != nil {
		return "", problem.BadField("query.cursor", p.Cursor, "is no cursor of this API")
	}
	return string(b), nil
}

// number is after for lists in the order of a number; 0: the first page.
func (p *Paging) number() (uint64, error) {
	after, err := p.after()
	if after == "" {
		return 0, err
	}
	n, err := strconv.ParseUint(after, 10, 64)
	if err != nil {
		return 0, problem.BadField("query.cursor", p.Cursor, "is no cursor of this list")
	}
	return n, nil
}

// Keyed is what a mutation takes that may be repeated.
type Keyed struct {
	Key string `header:"Idempotency-Key" maxLength:"100" doc:"A retry with the same key changes nothing and gets the first answer; kept for 24 hours"`
}

// object is an answer with one object.
type object[T any] struct {
	Index uint64 `header:"X-Tandem-Index" doc:"Log index that the answer is as of"`
	ETag  string `header:"ETag" doc:"Of an object with settings: another one after each change of them"`
	Body  T
}

// page is an answer with a part of a list.
type page[T any] struct {
	Index uint64 `header:"X-Tandem-Index" doc:"Log index that the list is as of"`
	Link  string `header:"Link" doc:"The next page (RFC 8288)"`
	Body  client.List[T]
}

// listed makes a page. next is the key of its last object if there may be more,
// else empty.
func listed[T any](ctx context.Context, items []T, next string, index uint64) *page[T] {
	if items == nil {
		items = []T{}
	}
	p := &page[T]{Index: index, Body: client.List[T]{Items: items, Index: index}}
	if next != "" {
		p.Body.Next = base64.RawURLEncoding.EncodeToString([]byte(next))
		u := *asking(ctx).request.URL
		q := u.Query()
		q.Set("cursor", p.Body.Next)
		u.RawQuery = q.Encode()
		p.Link = fmt.Sprintf("<%s>; rel=\"next\"", u.RequestURI())
	}
	return p
}

// pageOf lists records of the state that are ordered by a name. keep may be nil;
// a page from which it drops something is short.
func pageOf[E, T any](
	ctx context.Context, s *server, in *Paging, get func(st *fsm.State, after string, limit int) []E,
	name func(*E) string, keep func(*E) bool, show func(*E) T,
) (*page[T], error) {
	after, err := in.after()
	if err != nil {
		return nil, err
	}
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

// remove commits a deletion, or another change that leaves no object to show.
func (s *server) remove(ctx context.Context, key string, body core.Body) (*object[client.Done], error) {
	return doneBy(s.commit(ctx, key, body))
}

func doneBy(r fsm.Result, err error) (*object[client.Done], error) {
	if err != nil {
		return nil, err
	}
	return &object[client.Done]{Index: r.Index, Body: client.Done{Index: r.Index, At: view.Time(r.At), Count: r.Count}}, nil
}

// authorOf is how the audit trail names who asks.
func authorOf(ctx context.Context) access.Author {
	who := asking(ctx)
	return access.Author{Token: who.token.ID, Name: who.token.Name, From: who.from, Reason: who.reason, Agent: who.token.Agent}
}

// commit proposes what an operator asked for, with who that is.
func (s *server) commit(ctx context.Context, key string, body core.Body) (fsm.Result, error) {
	return s.commitAs(ctx, key, fsm.Change{}, body)
}

// commitAs is commit for a change that has a precondition or a digest of its request.
func (s *server) commitAs(ctx context.Context, key string, change fsm.Change, body core.Body) (fsm.Result, error) {
	change.By = authorOf(ctx)
	return s.change(ctx, key, change, body)
}

// commitAt commits a change of a record, provided that it still has the revision that was read.
func (s *server) commitAt(ctx context.Context, key string, by access.Author, revision uint64, body core.Body) (*object[client.Done], error) {
	r, err := s.change(ctx, key, fsm.Change{By: by, If: fsm.IfCurrent, Revision: revision}, body)
	return &object[client.Done]{Index: r.Index, Body: client.Done{Index: r.Index, At: view.Time(r.At)}}, err
}

// change commits body within a change, and returns when it is in force.
func (s *server) change(ctx context.Context, key string, change fsm.Change, body core.Body) (r fsm.Result, err error) {
	if change.Do, err = fsm.AppendBody(nil, "", body); err != nil {
		return fsm.Result{}, s.unavailable(err)
	}
	r, err = s.propose(ctx, key, &change)
	s.note(ctx, body, r, err)
	if err == nil && setsUp(body) && asking(ctx).batch != client.BatchGoesOn {
		s.cfg.Operator.Spread(ctx)
	}
	return r, err
}

// setsUp reports whether a command changes what nodes look up in their own replicas before
// they take a call or a request. Money, prices and calls are read inside Apply or behind a read
// index, and so are in force with their commit (RULES.md, rule 13).
func setsUp(body core.Body) bool {
	switch body.(type) {
	case *fsm.Put, *fsm.Delete, *core.SetParameter, *lists.ActivateNumbers, *fraud.PutBlacklistEntry, *fraud.DeleteBlacklistEntry, *access.EndSession:
		return true
	}
	return false
}

// note writes a change into this node's log; the audit trail is in the state.
func (s *server) note(ctx context.Context, body core.Body, r fsm.Result, err error) {
	who := asking(ctx)
	log := s.log.With("command", body.Kind().String(), "path", who.request.URL.Path, "token", who.token.ID, "name", who.token.Name)
	if err != nil {
		log.Info("change refused", "err", err)
	} else {
		log.Info("change", "index", r.Index)
	}
}

// propose commits a command under a key scoped by the asker's token, and returns
// the state machine's result or the problem that it is.
func (s *server) propose(ctx context.Context, key string, body core.Body) (fsm.Result, error) {
	if key != "" {
		key = asking(ctx).token.ID + "/" + key
	}
	r, err := s.cfg.Proposer.Propose(ctx, cluster.PriorityStart, key, body)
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

// needKey refuses a mutation that must carry a key and does not.
func needKey(key string) error {
	if key != "" {
		return nil
	}
	return problem.New(http.StatusBadRequest, client.CodeKeyMissing, "header %s is missing: without it a retry could happen twice", client.HeaderKey).
		WithHint("send a fresh random text with each new request, and the same one with its retries")
}
