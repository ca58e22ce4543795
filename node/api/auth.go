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
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

// asker is who makes a request.
type asker struct {
	token    access.Token // a user has one that is made of name and role
	signedIn *signedIn    // nil: an API token asks
	request  *http.Request
	from     string // IP address
	reason   string // the purpose, if one was given
	batch    string // as in [client.HeaderBatch]
}

func askerOf(r *http.Request) asker {
	host, _, _ := net.SplitHostPort(r.RemoteAddr) // none on a connection without addresses, in a test
	reason := strings.ToValidUTF8(r.Header.Get(client.HeaderReason), "")
	return asker{request: r, from: host, reason: reason[:min(len(reason), maxReason)], batch: r.Header.Get(client.HeaderBatch)}
}

type askerKey struct{}

// asking returns who makes the request. Every operation has passed [server.admit].
func asking(ctx context.Context) asker {
	a, _ := ctx.Value(askerKey{}).(asker)
	return a
}

// readTimeout bounds how long a read waits for a leader's confirmation, and
// retryAfter is what a client waits before it asks again.
const (
	readTimeout = 4 * time.Second
	retryAfter  = 2 * time.Second
)

// maxReason bounds what is kept of a reason.
const maxReason = 256

// admit is where rights are checked, for console, command line and programs alike. Only
// signing in is open to everybody.
func (s *server) admit(ctx huma.Context, next func(huma.Context)) {
	request, _ := humago.Unwrap(ctx)
	who := askerOf(request)
	if ctx.Operation().Security != nil {
		if p := s.check(ctx, &who); p != nil {
			s.refuse(ctx, p)
			return
		}
		s.cfg.Authenticated(ctx.Context())
		if who.batch == client.BatchEnds {
			s.cfg.Operator.Spread(ctx.Context())
		}
	}
	next(huma.WithValue(ctx, askerKey{}, who))
}

// check lets a request through whose token or session exists, has the role that the
// operation needs, and is within its rate. Unless the asker is content with a
// stale answer it then waits until the local replica has everything that was
// acknowledged before, and looks at the asker again: what was revoked
// anywhere is refused here (RULES.md, rule 13).
func (s *server) check(ctx huma.Context, who *asker) *problem.Error {
	if p := s.identify(who, ctx.Operation()); p != nil {
		return p
	}
	if !s.limits.Allow(who.token.ID, time.Now()) {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "token %q makes more than %d requests a second", who.token.ID, maxRate).
			WithHint("slow down")
		p.RetryAfter = time.Second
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

// catchUp waits until this node has all that the cluster has acknowledged. A witness
// does that for reads only.
func (s *server) catchUp(ctx context.Context, method string) *problem.Error {
	if s.cfg.Witness && method != http.MethodGet {
		return problem.New(http.StatusMisdirectedRequest, client.CodeElsewhere, "%s is a witness: it changes nothing", s.cfg.Node).
			WithHint("ask a full node: --addr HOST:PORT (TANDEM_ADDR takes several)")
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if _, err := s.cfg.Cluster.ReadIndex(ctx); err != nil {
		return s.unavailable(err)
	}
	return nil
}

// identify finds out who asks, and whether their role may use an operation.
func (s *server) identify(who *asker, op *huma.Operation) (p *problem.Error) {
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
	return cmp.Or(checkSource(&who.token, who.from), authorize(who.token, op))
}

// isStale reports whether the asker is content with what this node knows.
func isStale(ctx huma.Context) bool {
	local := ctx.Operation().Metadata[openapi.MetaLocal] == true
	return local || ctx.Method() == http.MethodGet && ctx.Query("consistency") == "stale"
}

// refuse writes a problem before huma has looked at the request.
func (s *server) refuse(ctx huma.Context, p *problem.Error) {
	p.Node = s.cfg.Node
	s.cfg.Limited.Count(ctx.Operation(), p)
	for name, values := range p.GetHeaders() {
		ctx.SetHeader(name, values[0])
	}
	if p.Status == http.StatusUnauthorized {
		ctx.SetHeader("WWW-Authenticate", `Bearer realm="tandem"`)
	}
	ctx.SetHeader("Content-Type", problem.MediaType)
	ctx.SetStatus(p.Status)
	if err := huma.DefaultJSONFormat.Marshal(ctx.BodyWriter(), &p.Problem); err != nil {
		s.log.Debug("answer not sent", "err", err)
	}
}

// authenticate finds the token of an Authorization header. Its secret is
// compared in constant time, also when there is no such token, so that neither
// ids nor secrets can be guessed by the clock.
func (s *server) authenticate(header string) (access.Token, *problem.Error) {
	scheme, text, _ := strings.Cut(header, " ")
	if header == "" || !strings.EqualFold(scheme, "Bearer") {
		return access.Token{}, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "no token").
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
		p := problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "this node cannot know the token yet: %v", s.ready()).
			WithHint("try again in a moment, or ask another node")
		p.RetryAfter = retryAfter
		return access.Token{}, p
	case !found || !same:
		return access.Token{}, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "the token is not known, or its secret is wrong").
			WithHint("it may have been revoked; an administrator makes another: tandem token create")
	case token.Expires != 0 && token.Expires <= now:
		return access.Token{}, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "token %q expired at %s", token.ID, view.Time(token.Expires)).
			WithHint("an administrator makes another: tandem token create")
	}
	return token, nil
}

// permitted reports whether a role may use an operation. One without roles is for all staff.
func permitted(role string, op *huma.Operation) bool {
	if role == access.RoleAgent {
		_, listed := agentOperations[op.OperationID]
		return listed || portalOperations[op.OperationID] == scopeNone // one's own login
	}
	if role == access.RolePortal {
		return portalOperations[op.OperationID] != 0
	}
	roles, _ := op.Metadata[openapi.MetaRoles].([]string)
	return len(roles) == 0 || role == client.RoleAdmin || slices.Contains(roles, role)
}

// authorize refuses a token whose role may not use an operation, and says which may.
func authorize(t access.Token, op *huma.Operation) *problem.Error {
	if permitted(t.Role, op) {
		return checkScopes(&t, op)
	}
	if t.Role == access.RolePortal || t.Role == access.RoleAgent {
		return problem.New(http.StatusForbidden, client.CodeForbidden, "%s %s is for the provider's staff", op.Method, client.Prefix+op.Path).WithHint("ask your provider")
	}
	roles, _ := op.Metadata[openapi.MetaRoles].([]string)
	return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q has the role %s; %s %s needs %s",
		t.ID, t.Role, op.Method, client.Prefix+op.Path, strings.Join(roles, " or ")).
		WithHint("an administrator makes one that may: tandem token create NAME --role %s", roles[0])
}

// The rate of requests of one token. A script that applies thousands of objects
// stays below it; one in an endless loop does not hurt calls.
const (
	maxRate  = 500
	maxBurst = 1000
)
