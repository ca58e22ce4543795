// Package online holds the API operations for online payments: starting a payment, receiving a provider's notices, and
// deciding about unmatched payments. It books nothing itself, and it commits a notice only if its signature is valid.
// Fill in an [API] and call its Register method.
package online

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/rest"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/vault"
	"tandem/node/office/pay"
)

const (
	maxNotice = 256 << 10 // bytes
	// A secret must be long enough that it cannot be guessed from a signed notice.
	minSecret, maxSecret = 16, 256
)

// API serves the operations on online payments. All fields are required.
type API struct {
	rest.Server
	// Propose commits a command without an entry in the audit trail. Use it for changes that no operator has made.
	Propose func(ctx context.Context, key string, body core.Body) (fsm.Result, error)
	// Meter counts the rest of the request against the budget of an account, or rejects the request.
	Meter func(ctx context.Context, account string) *problem.Error
	// Header returns the headers of the request.
	Header func(context.Context) http.Header
	// Confined reports whether the request comes from a customer or a reseller.
	Confined func(context.Context) bool
	Vault    *vault.Vault
	Rejected *atomic.Uint64 // counts the notices that were rejected
	Log      *slog.Logger
}

// Register adds the operations to api.
func (s API) Register(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("payments", openapi.Operation(api, method, path, id, summary, roles...))
	}
	notice := op(http.MethodPost, "/payment-providers/{id}/notices", "receive-payment-notice", "Receive a payment provider's signed notice")
	notice.Security, notice.MaxBodyBytes = nil, maxNotice
	notice.Description = "The provider's signature authenticates the request. The manual page online-payments describes the body."
	openapi.Register(api, notice, s.receive)
	openapi.Register(api, op(http.MethodGet, "/accounts/{id}/payment-options", "list-payment-options", "List the providers through which an account can pay"), s.options)
	openapi.Register(api, op(http.MethodPost, "/accounts/{id}/checkouts", "start-checkout", "Start an online payment and get the URL of its payment page", client.RoleBilling), s.start)
	openapi.Register(api, op(http.MethodPost, "/online-payments/{number}/assign", "assign-online-payment", "Credit an unmatched online payment to an account", client.RoleBilling), s.assign)
	openapi.Register(api, op(http.MethodPost, "/online-payments/{number}/dismiss", "dismiss-online-payment", "Close an unmatched online payment without crediting it", client.RoleBilling), s.dismiss)
}

// Prepare encrypts the secrets that a request gives for a provider.
func (s API) Prepare(v *checkout.Provider, given map[string]any) error {
	owner, secrets := core.SecretsOf(v)
	for i, name := range []string{"webhook_secret", "api_key"} {
		text, _ := given[name].(string)
		switch {
		case text == "":
			continue
		case len(text) < minSecret || len(text) > maxSecret || strings.ContainsAny(text, " \t\r\n"):
			return problem.BadField("body."+name, "", "must have %d to %d characters and no spaces", minSecret, maxSecret)
		case name == "api_key" && !strings.HasPrefix(text, "sk_") && !strings.HasPrefix(text, "rk_"):
			return problem.BadField("body."+name, "", "must be a secret or restricted key, which starts with sk_ or rk_")
		}
		*secrets[i] = s.Vault.Seal(owner, text)
	}
	return nil
}

// Status fills in the status fields of a provider.
func Status(st *fsm.State, v *checkout.Provider, out *client.PaymentProvider) {
	out.WebhookPath, out.Unmatched = client.Prefix+"/payment-providers/"+v.ID+"/notices", st.Checkout.Unmatched(v.ID)
}

// provider returns a provider with its decrypted secrets.
func (s API) provider(id string) (pay.Provider, error) {
	var v checkout.Provider
	var found bool
	if s.View(func(st *fsm.State) { v, found = st.Checkout.Provider(id) }); !found {
		return pay.Provider{}, problem.NotFound("payment provider %q", id)
	}
	opened, err := pay.Open(s.Vault, &v)
	if err != nil { // the details are only logged, because anyone can send a notice
		s.Log.Error("opening a payment provider failed", "err", err)
		return opened, problem.New(http.StatusInternalServerError, client.CodeInternal, "the payment provider is not available").
			WithHint("see the node's log for details")
	}
	return opened, nil
}

type noticeRequest struct {
	rest.Named
	RawBody []byte `contentType:"application/octet-stream"`
}

// receive answers with success only after the notice is committed. A provider repeats a notice until it gets that
// answer, so no payment is lost if this node dies.
func (s API) receive(ctx context.Context, in *noticeRequest) (*rest.Object[client.Done], error) {
	v, err := s.provider(in.ID)
	if err != nil {
		return nil, err
	}
	n, unreadable := v.Read(s.Header(ctx), in.RawBody, time.Now())
	if errors.Is(unreadable, pay.ErrSignature) { // not logged, because anyone can send such a request
		s.Rejected.Add(1)
		return nil, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "%v", unreadable).
			WithHint("check the provider's webhook secret, and the clocks of both sides")
	}
	// A provider of the operator belongs to no account, so it has a budget of its own.
	if p := s.Meter(ctx, cmp.Or(v.Agent, "provider "+v.ID)); p != nil {
		s.Rejected.Add(1)
		return nil, p
	}
	var r fsm.Result
	if unreadable != nil {
		err = problem.BadField("body", "", "%v", unreadable)
	} else if n != nil {
		r, err = s.book(ctx, n)
	}
	if err != nil {
		s.Rejected.Add(1)
		s.Log.Warn("payment notice rejected", "provider", v.ID, "err", err)
	}
	return rest.Done(r, err)
}

// book commits a notice. If the reseller is locked or a limit is reached, the response asks the provider to retry,
// because the customer has paid and the notice must not be lost.
func (s API) book(ctx context.Context, n *checkout.Notice) (r fsm.Result, err error) {
	if s.View(func(st *fsm.State) { r = st.PermitsNotice(n) }); r.Code == core.OK {
		r, err = s.Propose(ctx, "", n)
	}
	if r.Code == core.Forbidden || r.Code == core.Full {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "%s", r.Detail).WithHint("try again in %v", time.Hour)
		p.RetryAfter = time.Hour
		return r, p
	}
	return r, err
}

type optionsRequest struct {
	rest.Named
	rest.Reading
}

func (s API) options(_ context.Context, in *optionsRequest) (out *rest.Page[client.PaymentOption], err error) {
	s.View(func(st *fsm.State) {
		a := st.Ledger.FindAccount(in.ID)
		if a == nil {
			err = problem.NotFound("account %q", in.ID)
			return
		}
		var items []client.PaymentOption
		for _, v := range st.Checkout.Offers(a) {
			items = append(items, client.PaymentOption{Provider: v.ID, Name: cmp.Or(v.Name, v.ID), Minimum: v.Minimum, Maximum: v.Maximum})
		}
		out = rest.Whole(items, st.Index())
	})
	return out, err
}

type startRequest struct {
	rest.Named
	rest.Keyed
	Body client.Checkout
}

func (s API) start(ctx context.Context, in *startRequest) (*rest.Object[client.OnlinePayment], error) {
	r, err := s.Propose(ctx, in.Key, &checkout.Start{Account: in.ID, Provider: in.Body.Provider, Amount: in.Body.Amount, Invoice: in.Body.Invoice})
	if err != nil {
		return nil, err
	}
	// If the request repeats an idempotency key, the customer may have paid in the meantime. The payment then has another
	// status, or it has been merged with the record of an earlier notice.
	p := s.payment(r.Count)
	if p.Number == 0 || p.Status > checkout.Failed {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "this payment has already been made").
			WithHint("check the list of online payments before you pay again")
	}
	out := &rest.Object[client.OnlinePayment]{Index: r.Index, Body: Show(&p)}
	v, err := s.provider(p.Provider)
	if err == nil {
		out.Body.URL, err = v.Page(ctx, &p)
	}
	if err == nil {
		return out, nil
	}
	s.Log.Warn("creating a payment page failed", "provider", p.Provider, "account", p.Account, "err", err)
	// If this commit fails too, the payment stays pending until it expires.
	_, _ = s.Propose(ctx, "", &checkout.Notice{Provider: p.Provider, Event: checkout.Declined, Checkout: p.Checkout})
	what := "the payment page could not be opened, and nothing was charged"
	if !s.Confined(ctx) { // the provider's error can reveal part of the operator's API key, or the address of a proxy
		what += ": " + err.Error()
	}
	return nil, problem.New(http.StatusBadGateway, client.CodeInternal, "%s", what).WithHint("try again later, or pay in another way")
}

func (s API) payment(number uint64) (p checkout.Payment) {
	s.View(func(st *fsm.State) { p, _ = st.Checkout.Payment(number) })
	return p
}

// Decision holds the parameters of a decision about an unmatched payment.
type Decision struct {
	Number uint64 `path:"number" minimum:"1"`
	rest.Keyed
}

type assignRequest struct {
	Decision
	Body client.Assignment
}

func (s API) assign(ctx context.Context, in *assignRequest) (*rest.Object[client.OnlinePayment], error) {
	r, err := s.Commit(ctx, in.Key, &checkout.Assign{Number: in.Number, Account: in.Body.Account})
	if err != nil {
		return nil, err
	}
	return &rest.Object[client.OnlinePayment]{Index: r.Index, Body: Show(new(s.payment(in.Number)))}, nil
}

func (s API) dismiss(ctx context.Context, in *Decision) (*rest.Object[client.OnlinePayment], error) {
	return s.assign(ctx, &assignRequest{Decision: *in})
}

// Show converts an online payment to its form in the API.
func Show(p *checkout.Payment) client.OnlinePayment {
	return client.OnlinePayment{
		Number: p.Number, At: view.Time(p.At), Provider: p.Provider, Reference: p.ID, Account: p.Account, Invoice: p.Invoice,
		Amount: p.Amount, Returned: p.Returned(), Currency: p.Currency, Status: p.Status.String(), Problem: p.Problem,
	}
}

// maxScanned is the maximum number of payments examined for one page, because commits wait during the scan.
const maxScanned = 20_000

// Query selects online payments.
type Query struct {
	Account string `query:"account" maxLength:"64" doc:"Only payments of this account"`
	Status  string `query:"status" enum:"pending,failed,credited,unmatched,dismissed" doc:"Only payments with this status"`
}

// Search returns up to limit matching payments, newest first, and the number at which the next page starts, or 0. It
// starts at the number from, or at the newest payment if from is 0. If reseller is not empty, it returns only the
// payments of that reseller and of the accounts below it.
func (q *Query) Search(st *fsm.State, reseller string, from uint64, limit int) (items []client.OnlinePayment, next uint64) {
	next = cmp.Or(min(from, st.Checkout.Newest()), st.Checkout.Newest())
	for scanned := 0; next > 0 && scanned < maxScanned && len(items) < limit; scanned, next = scanned+1, next-1 {
		p, _ := st.Checkout.Payment(next)
		own := p.BelongsTo(st.Ledger.FindAccount(p.Account))
		switch {
		case p.Amount == 0: // forgotten, or only a refund has been reported
		case q.Status != "" && q.Status != p.Status.String(), q.Account != "" && (q.Account != p.Account || !own):
		case reseller == "" || own && st.Ledger.InBranch(reseller, p.Account):
			items = append(items, Show(&p))
		}
	}
	return items, next
}
