package api

import (
	"cmp"
	"context"
	"crypto/subtle"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/intake"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/rights"
	"tandem/node/api/privacy"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/budget"
)

// requester identifies the API token or user that makes a request.
type requester struct {
	token    access.Token   // for a user, a token built from the user's name and role
	signedIn *signedIn      // nil if the request uses an API token
	account  ledger.Account // with the role portal: the account of the token or user
	request  *http.Request
	from     string // IP address
	reason   string // the reason given for the request, if any
	batch    string // as in [client.HeaderBatch]
	cursor   pageCursor

	rights access.Rights // the rights of the user's custom role, if any
	portal access.Rights // with a custom role: the result of [server.portalRights]
}

// lacks reports whether the API user has a custom role and that role has no access to the resource r.
func (a requester) lacks(r access.Resource) bool {
	return a.token.Role == access.RoleCustom && a.rights[r] == access.NoAccess
}

func requesterOf(r *http.Request) requester {
	host, _, _ := net.SplitHostPort(r.RemoteAddr) // empty for a test connection, which has no address
	reason := strings.ToValidUTF8(r.Header.Get(client.HeaderReason), "")
	return requester{request: r, from: host, reason: reason[:min(len(reason), maxReason)], batch: r.Header.Get(client.HeaderBatch)}
}

type requesterKey struct{}

// requesterFrom returns the token or user that makes the request. [server.admit] sets it for every operation.
func requesterFrom(ctx context.Context) requester {
	a, _ := ctx.Value(requesterKey{}).(requester)
	return a
}

// readTimeout is how long a read waits for the leader's confirmation. retryAfter is how long a client should wait
// before it retries.
const (
	readTimeout = 4 * time.Second
	retryAfter  = 2 * time.Second
)

// tenantAnswerTime is how long a portal user or a reseller may take to read a response.
const tenantAnswerTime = time.Minute

// tenant returns the account of a customer, carrier or reseller that makes the request, or "" for the staff.
func (a requester) tenant() string { return a.token.Tenant() }

// maxReason is the length in bytes to which the reason given for a request is truncated.
const maxReason = 256

// admit is the middleware that checks permissions for all clients: console, command line and programs. Only the sign-in
// operation needs no authentication.
func (s *server) admit(ctx huma.Context, next func(huma.Context)) {
	request, response := humago.Unwrap(ctx)
	who := requesterOf(request)
	tracked := ctx.Context()
	if !isPlanned(tracked) { // a planned request uses the budget of its preview
		var metered *budget.Request
		tracked, metered = s.cfg.Budgets.Track(tracked)
		defer metered.End()
	}
	ctx = huma.WithContext(intake.OneRequest(ctx), tracked)
	unreadable := s.readNumberID(ctx.Operation(), request) // first, so that the rights are checked for the object that is meant
	if s.within != nil {
		if p := s.within.admit(who, ctx.Operation()); p != nil {
			s.refuse(ctx, p)
			return
		}
	}
	if ctx.Operation().Security != nil {
		if p := s.check(ctx, &who); p != nil {
			s.refuse(ctx, p)
			return
		}
		if who.token.Role == access.RoleCustom {
			who.portal = s.portalRights()
		}
		s.cfg.Authenticated(ctx.Context(), who.tenant())
		if who.tenant() != "" { // an unread response would stay in memory; setting the deadline fails only in tests
			_ = http.NewResponseController(response).SetWriteDeadline(time.Now().Add(tenantAnswerTime))
		}
		if who.batch == client.BatchEnds {
			s.cfg.Operator.Spread(ctx.Context())
		}
	}
	var p *problem.Error
	if who.cursor, p = s.openCursor(ctx); p != nil || unreadable != nil {
		s.refuse(ctx, cmp.Or(unreadable, p))
		return
	}
	next(huma.WithValue(withOutcome(ctx), requesterKey{}, who))
}

// check accepts a request if its token or session exists, has the required role, and is within its rate limit. Unless
// the client accepts stale data, check then waits until the local replica is up to date and verifies the token or
// session again. Credentials that were revoked on any node are therefore rejected (RULES.md, rule 13).
func (s *server) check(ctx huma.Context, who *requester) *problem.Error {
	if p := s.identify(who, ctx.Operation()); p != nil {
		return p
	}
	if batchOf(ctx.Context()) != nil || isPlanned(ctx.Context()) { // the outer request has passed the rate limit, and has waited for the leader
		return s.confine(ctx, *who)
	}
	var perSecond int
	s.cfg.State.View(func(st *fsm.State) { perSecond = int(st.Params().APIRate) })
	if s.limits.Set(perSecond, 2*perSecond); !s.limits.Allow(who.token.ID, time.Now()) {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "token %q is sending more than %d requests per second", who.token.ID, perSecond).
			WithHint("send fewer requests, and retry after a second")
		p.RetryAfter = time.Second
		return p
	}
	if p := s.meter(ctx.Context(), who.tenant()); p != nil {
		return p
	}
	if !isStale(ctx) {
		if p := s.catchUp(ctx.Context(), ctx.Method()); p != nil {
			return p
		}
		if p := s.identify(who, ctx.Operation()); p != nil {
			return p
		}
	}
	return s.confine(ctx, *who)
}

// catchUp waits until this node has applied all changes that the cluster has acknowledged. On a witness (a node that
// serves no calls), it rejects every request other than GET.
func (s *server) catchUp(ctx context.Context, method string) *problem.Error {
	if s.cfg.Witness && method != http.MethodGet {
		return problem.New(http.StatusMisdirectedRequest, client.CodeElsewhere, "%s is a witness and cannot make changes", s.cfg.Node).
			WithHint("send the request to a node that is not a witness (--addr HOST:PORT)")
	}
	defer budget.From(ctx).Waited(time.Now())
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if _, err := s.cfg.Cluster.ReadIndex(ctx); err != nil {
		return s.unread(err)
	}
	return nil
}

// identify authenticates a request and checks that the role of its token or user permits the operation.
func (s *server) identify(who *requester, op *huma.Operation) (p *problem.Error) {
	header := who.request.Header.Get("Authorization")
	cookies := who.request.CookiesNamed(cookieName)
	switch ticket, isTicket := strings.CutPrefix(header, "Bearer "+ticketPrefix); {
	case isTicket:
		p = s.bySession(who, s.openTicket(ticket, who.from))
	case header == "" && len(cookies) > 0 && op.Metadata[openapi.MetaCookie] == true:
		p = s.bySession(who, cookies[0].Value)
	default:
		who.token, p = s.authenticate(header)
	}
	if p != nil {
		return p
	}
	if who.token.Role == access.RolePortal {
		s.cfg.State.View(func(st *fsm.State) { who.account, _ = st.Ledger.Account(who.token.Account) })
		if who.account.ID == "" { // an empty account would select every account
			return problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "account %q no longer exists", who.token.Account)
		}
	}
	return cmp.Or(rights.CheckSource(&who.token, who.from), who.authorize(op), rights.CheckListening(&who.token, op),
		rights.CheckCalling(&who.token, op), privacy.CheckRequest(&who.token, op, who.request.URL))
}

// maskAnswer masks the numbers in a JSON response if they are hidden from the requester.
func maskAnswer(ctx huma.Context, _ string, body any) (any, error) {
	who := requesterFrom(ctx.Context())
	return privacy.Response(&who.token, ctx.Operation(), body), nil
}

// isStale reports whether the client accepts possibly outdated data from this node's replica.
func isStale(ctx huma.Context) bool {
	local := ctx.Operation().Metadata[openapi.MetaLocal] == true
	return local || ctx.Method() == http.MethodGet && ctx.Query("consistency") == "stale"
}

// refuse writes an error response for a request that huma has not processed yet.
func (s *server) refuse(ctx huma.Context, p *problem.Error) {
	s.noteProblem(ctx.Operation(), p)
	for name, values := range p.GetHeaders() {
		ctx.SetHeader(name, values[0])
	}
	if p.Status == http.StatusUnauthorized {
		ctx.SetHeader("WWW-Authenticate", `Bearer realm="tandem"`)
	}
	ctx.SetHeader("Content-Type", problem.MediaType)
	ctx.SetStatus(p.Status)
	if err := huma.DefaultJSONFormat.Marshal(ctx.BodyWriter(), &p.Problem); err != nil {
		s.log.Debug("sending the response failed", "err", err)
	}
}

// authenticate finds the token named in an Authorization header. It compares the secret in constant time, even if the
// token does not exist, so that response times reveal neither token IDs nor secrets.
func (s *server) authenticate(header string) (access.Token, *problem.Error) {
	scheme, text, _ := strings.Cut(header, " ")
	if header == "" || !strings.EqualFold(scheme, "Bearer") {
		return access.Token{}, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "the request has no API token").
			WithHint("send Authorization: Bearer tandem_<id>_<secret> (--token or TANDEM_TOKEN)")
	}
	given, err := client.ParseCredential(strings.TrimSpace(text))
	if err != nil {
		return access.Token{}, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "%v", err).
			WithHint("check --token or TANDEM_TOKEN")
	}
	var token access.Token
	var found bool
	var now core.Time
	s.cfg.State.View(func(st *fsm.State) {
		token, found = st.Access.Token(given.ID)
		now = st.At()
	})
	if given.ID == rescueID {
		token, found = s.rescueToken()
	}
	hash := given.Hash()
	same := subtle.ConstantTimeCompare(hash[:], token.Hash[:]) == 1
	switch {
	case !found && s.ready() != nil:
		p := problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "this node cannot verify the token yet: %v", s.ready()).
			WithHint("try again in a moment, or use another node")
		p.RetryAfter = retryAfter
		return access.Token{}, p
	case !found || !same:
		return access.Token{}, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "the token is unknown or its secret is wrong").
			WithHint("the token may have been revoked; ask an administrator for a new token: tandem user token create")
	case token.Expires != 0 && token.Expires <= now:
		return access.Token{}, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "token %q expired at %s", token.ID, view.Time(token.Expires)).
			WithHint("ask an administrator for a new token: tandem user token create")
	}
	return token, nil
}

// permitted reports whether a role may use an operation. An operation that lists no roles is open to all staff.
func (a requester) permitted(op *huma.Operation) bool {
	role := a.token.Role
	if role == access.RoleCustom {
		return rights.Allow(a.rights, op)
	}
	if role == access.RoleReseller {
		_, listed := resellerOperations[op.OperationID]
		return listed || portalOperations[op.OperationID] == scopeNone // such as managing the user's own login
	}
	if role == access.RolePortal {
		return portalOperations[op.OperationID] != 0
	}
	roles, _ := op.Metadata[openapi.MetaRoles].([]string)
	return len(roles) == 0 || role == client.RoleAdmin || slices.Contains(roles, role)
}

// authorize rejects a token whose role may not use an operation. The error names the roles that may use it.
func (a requester) authorize(op *huma.Operation) *problem.Error {
	t := a.token
	if t.Role == access.RoleCustom {
		return rights.Check(a.rights, op)
	}
	if a.permitted(op) {
		return rights.CheckScopes(&t, op)
	}
	if t.Role == access.RolePortal || t.Role == access.RoleReseller {
		return problem.New(http.StatusForbidden, client.CodeForbidden, "only the provider's staff can use %s %s", op.Method, client.Prefix+op.Path).WithHint("ask your provider")
	}
	roles, _ := op.Metadata[openapi.MetaRoles].([]string)
	return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q has the role %s, but %s %s needs the role %s",
		t.ID, t.Role, op.Method, client.Prefix+op.Path, strings.Join(roles, " or ")).
		WithHint("ask an administrator for the required role: tandem user token create NAME --role %s", roles[0])
}
