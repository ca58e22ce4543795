// Package reset lets users who have forgotten their password set a new one, through a link that it mails to them. It also
// mails invitations.
//
// It never reveals whether a user exists, never takes the link's address from a request, and never stores or logs the
// link's secret. Create a [Mailer] and run it, then add its operations to the API with [API.Register].
package reset

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/time/rate"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/limit"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/sip"
)

// The rate limit for requesting and using reset links, per source address and node. A source may send sourceBurst
// requests at once, and then one request per sourceEvery.
const (
	sourceBurst = 10
	sourceEvery = time.Minute
)

const maxBodyBytes = 2 << 10

// API serves the password reset endpoints, which need no authentication. The API server fills in its function fields.
type API struct {
	Mailer *Mailer
	// From returns the IP address of the request.
	From func(context.Context) string
	// CatchUp waits until this node has applied all committed changes. The second argument is the HTTP method of the
	// request that is waiting.
	CatchUp func(ctx context.Context, method string) *problem.Error
	// Meter counts the rest of the request against the budget of an account, or rejects the request.
	Meter func(ctx context.Context, account string) *problem.Error
	// SetPassword checks that a password is strong enough, and stores its hash in the user.
	SetPassword func(*access.User, string) error
	// AcceptInvitation sets the first password of a user, with a token that begins with [InvitationPrefix].
	AcceptInvitation func(context.Context, *client.PasswordReset) (client.Done, error)
	// Commit commits a command and waits until it is in force on all nodes. It returns an error if the commit fails or
	// the state machine rejects the command.
	Commit func(context.Context, core.Body) (fsm.Result, error)

	sources *limit.Rates
}

// Register adds the operations to api.
func (x API) Register(api huma.API) {
	x.sources = limit.NewRates(rate.Every(sourceEvery), sourceBurst)
	op := func(method, id, summary string) huma.Operation {
		o := openapi.Tagged("users", openapi.Operation(api, method, "/password-reset", id, summary))
		o.Security, o.MaxBodyBytes = nil, maxBodyBytes
		return o
	}
	openapi.Register(api, op(http.MethodGet, "get-password-reset", "Show whether passwords can be reset by mail"), x.show)
	openapi.Register(api, op(http.MethodPost, "request-password-reset", "Mail a password reset link; the response is the same for all user names"), x.request)
	openapi.Register(api, op(http.MethodPut, "reset-password", "Set a new password with the token from a reset link or an invitation"), x.reset)
}

type offer struct{ Body client.ResetOffer }

func (x API) show(context.Context, *struct{}) (*offer, error) {
	out := new(offer)
	x.Mailer.cfg.View(func(st *fsm.State) {
		out.Body.Available = slices.ContainsFunc(st.Alarms.Channels(), func(c alarms.Channel) bool { return c.ResetURL != "" })
	})
	return out, nil
}

// request queues a reset mail. It does not look the user up, so neither response nor timing reveals who exists.
func (x API) request(ctx context.Context, in *struct{ Body client.ResetRequest }) (*offer, error) {
	if p := x.admit(ctx); p != nil {
		return nil, p
	}
	x.Mailer.enqueue(request{in.Body, x.From(ctx)})
	return x.show(ctx, nil)
}

func (x API) reset(ctx context.Context, in *struct{ Body client.PasswordReset }) (*struct{ Body client.Done }, error) {
	if p := x.admit(ctx); p != nil {
		return nil, p
	}
	if strings.HasPrefix(in.Body.Token, InvitationPrefix) {
		done, err := x.AcceptInvitation(ctx, &in.Body)
		return &struct{ Body client.Done }{done}, err
	}
	b := &access.ResetPassword{User: in.Body.User, Hash: client.Credential{Secret: in.Body.Token}.Hash(), From: x.From(ctx)}
	var user access.User
	var valid bool
	x.Mailer.cfg.View(func(st *fsm.State) {
		user, _ = st.Access.User(b.User)
		valid = st.Access.ValidReset(&user, b.Hash, b.From) // checked here too, because hashing a password is expensive
	})
	if !valid {
		return nil, problem.New(http.StatusForbidden, client.CodeForbidden, "this link has expired, has been used, or was replaced by a newer link").
			WithHint("request a new link on the sign-in screen")
	}
	if p := x.Meter(ctx, user.Account); p != nil {
		return nil, p
	}
	if err := x.SetPassword(&user, in.Body.Password); err != nil {
		return nil, err
	}
	b.Password = user.Password
	r, err := x.Commit(ctx, b)
	if err != nil {
		return nil, err
	}
	x.Mailer.cfg.Logger.Info("password reset", "user", b.User, "from", b.From)
	return &struct{ Body client.Done }{client.Done{Index: r.Index, At: view.Time(r.At)}}, nil
}

// admit applies the rate limit for password resets from the client's IP address. It then waits until this node has
// caught up with the replicated log.
func (x API) admit(ctx context.Context) *problem.Error {
	ip, _ := netip.ParseAddr(x.From(ctx)) // all requests without an address count as one source
	if !x.sources.Allow(sip.Network(ip).String(), time.Now()) {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "too many password reset attempts").WithHint("try again in %v", sourceEvery)
		p.RetryAfter = sourceEvery
		return p
	}
	return x.CatchUp(ctx, http.MethodPost)
}
