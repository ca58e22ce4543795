package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/pay"
)

// addOnlinePayments adds the operations for online payments. Only administrators may change a provider, because whoever
// knows its secret can credit accounts, and the nodes connect to its URL.
func (s *server) addOnlinePayments(api huma.API) {
	resource[*checkout.Provider, client.PaymentProviderSettings, client.PaymentProvider]{
		server: s, tag: "payments", roles: []string{client.RoleAdmin}, status: providerStatus, prepare: s.prepareProvider,
	}.serve(api)
	s.addCheckout(api)
	op := openapi.Operation(api, http.MethodGet, "/online-payments", "list-online-payments", "List online payments, newest first")
	openapi.Register(api, openapi.Tagged("payments", op), s.onlinePayments)
}

type listOnlinePayments struct {
	Paging
	OnlinePaymentFilter
}

func (s *server) onlinePayments(ctx context.Context, in *listOnlinePayments) (out *page[client.OnlinePayment], _ error) {
	from := pageSequence(ctx)
	s.cfg.State.View(func(st *fsm.State) {
		items, next := in.search(st, confinedTo(ctx), from, in.Limit)
		out = listed(ctx, items, sequenceKey(next), st.Index())
	})
	return out, nil
}

const (
	maxNotice = 256 << 10 // bytes
	// A secret must be long enough that it cannot be guessed from a signed notice.
	minSecret, maxSecret = 16, 256
)

// addCheckout adds the operations to api.
func (s *server) addCheckout(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("payments", openapi.Operation(api, method, path, id, summary, roles...))
	}
	notice := op(http.MethodPost, "/payment-providers/{id}/notices", "receive-payment-notice", "Receive a payment provider's signed notice")
	notice.Security, notice.MaxBodyBytes = nil, maxNotice
	notice.Description = "The provider's signature authenticates the request. The manual page online-payments describes the body."
	openapi.Register(api, notice, s.receiveNotice)
	openapi.Register(api, op(http.MethodGet, "/accounts/{id}/payment-options", "list-payment-options", "List the providers through which an account can pay"), s.paymentOptions)
	openapi.Register(api, op(http.MethodPost, "/accounts/{id}/checkouts", "start-checkout", "Start an online payment and get the URL of its payment page", client.RoleBilling), s.startCheckout)
	openapi.Register(api, op(http.MethodPost, "/online-payments/{number}/assign", "assign-online-payment", "Credit an unmatched online payment to an account", client.RoleBilling), s.assignPayment)
	openapi.Register(api, op(http.MethodPost, "/online-payments/{number}/dismiss", "dismiss-online-payment", "Close an unmatched online payment without crediting it", client.RoleBilling), s.dismissPayment)
}

// prepareProvider encrypts the secrets that a request gives for a provider.
func (s *server) prepareProvider(v *checkout.Provider, given map[string]any) error {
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
		*secrets[i] = s.cfg.Vault.Seal(owner, text)
	}
	return nil
}

// providerStatus fills in the status fields of a provider.
func providerStatus(st *fsm.State, v *checkout.Provider, out *client.PaymentProvider) {
	out.WebhookPath, out.Unmatched = client.Prefix+"/payment-providers/"+v.ID+"/notices", st.Checkout.Unmatched(v.ID)
}

// paymentProvider returns a provider with its decrypted secrets.
func (s *server) paymentProvider(id string) (pay.Provider, error) {
	var v checkout.Provider
	var found bool
	if s.cfg.State.View(func(st *fsm.State) { v, found = st.Checkout.Provider(id) }); !found {
		return pay.Provider{}, problem.NotFound("payment provider %q", id)
	}
	opened, err := pay.Open(s.cfg.Vault, &v)
	if err != nil { // the details are only logged, because anyone can send a notice
		s.log.Error("opening a payment provider failed", "err", err)
		return opened, problem.New(http.StatusInternalServerError, client.CodeInternal, "the payment provider is not available").
			WithHint("see the node's log for details")
	}
	return opened, nil
}

type noticeRequest struct {
	Named
	RawBody []byte `contentType:"application/octet-stream"`
}

// receiveNotice answers with success only after the notice is committed. A provider repeats a notice until it gets that
// answer, so no payment is lost if this node dies.
func (s *server) receiveNotice(ctx context.Context, in *noticeRequest) (*object[client.Done], error) {
	v, err := s.paymentProvider(in.ID)
	if err != nil {
		return nil, err
	}
	n, unreadable := v.Read(requesterFrom(ctx).request.Header, in.RawBody, time.Now())
	if errors.Is(unreadable, pay.ErrSignature) { // not logged, because anyone can send such a request
		s.cfg.RejectedNotices.Add(1)
		return nil, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "%v", unreadable).
			WithHint("check the provider's webhook secret, and the clocks of both sides")
	}
	// A provider of the operator belongs to no account, so it has a budget of its own.
	if p := s.meter(ctx, cmp.Or(v.Reseller, "provider "+v.ID)); p != nil {
		s.cfg.RejectedNotices.Add(1)
		return nil, p
	}
	var r fsm.Result
	if unreadable != nil {
		err = problem.BadField("body", "", "%v", unreadable)
	} else if n != nil {
		r, err = s.bookNotice(ctx, &v, n)
	}
	if err != nil {
		s.cfg.RejectedNotices.Add(1)
		s.log.Warn("payment notice rejected", "provider", v.ID, "err", err)
	}
	return confirmation(r, err)
}

// bookNotice commits a notice. If the reseller is locked or a limit is reached, the response asks the provider to
// retry, because the customer has paid and the notice must not be lost.
func (s *server) bookNotice(ctx context.Context, v *pay.Provider, n *checkout.Notice) (r fsm.Result, err error) {
	if !s.since(core.LevelReturns) { // nodes of level 1 know only totals
		if n.Return != "" && n.Event == checkout.Refunded && v.Type == checkout.Stripe {
			return r, nil // Stripe also reports the total
		}
		if n.Return != "" && n.Event != checkout.Disputed && n.Event != checkout.Reinstated {
			return r, retryNotice("single refunds are booked only after the upgrade has been finished")
		}
		n.Return, n.At = "", 0
	}
	if s.cfg.State.View(func(st *fsm.State) { r = st.PermitsNotice(n) }); r.Code == core.OK {
		r, err = s.propose(ctx, "", n)
	}
	if r.Code == core.Forbidden || r.Code == core.Full {
		return r, retryNotice(r.Detail)
	}
	return r, err
}

// retryNotice asks a provider to send its notice again later.
func retryNotice(why string) error {
	p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "%s", why).WithHint("try again in %v", time.Hour)
	p.RetryAfter = time.Hour
	return p
}

type optionsRequest struct {
	Named
	Reading
}

func (s *server) paymentOptions(_ context.Context, in *optionsRequest) (out *page[client.PaymentOption], err error) {
	s.cfg.State.View(func(st *fsm.State) {
		a := st.Ledger.FindAccount(in.ID)
		if a == nil {
			err = problem.NotFound("account %q", in.ID)
			return
		}
		var items []client.PaymentOption
		for _, v := range st.Checkout.Offers(a) {
			items = append(items, client.PaymentOption{Provider: v.ID, Name: cmp.Or(v.Name, v.ID), Minimum: max(v.Minimum, st.Checkout.Least(&v, a.Currency)), Maximum: v.Maximum})
		}
		out = singlePage(items, st.Index())
	})
	return out, err
}

type startRequest struct {
	Named
	Keyed
	Body client.Checkout
}

func (s *server) startCheckout(ctx context.Context, in *startRequest) (*object[client.OnlinePayment], error) {
	r, err := s.propose(ctx, in.Key, &checkout.Start{Account: in.ID, Provider: in.Body.Provider, Amount: in.Body.Amount, Invoice: in.Body.Invoice})
	if err != nil {
		return nil, err
	}
	// If the request repeats an idempotency key, the customer may have paid in the meantime. The payment then has another
	// status, or it has been merged with the record of an earlier notice.
	p := s.onlinePayment(r.Count)
	if p.Number == 0 || p.Status > checkout.Failed {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "this payment has already been made").
			WithHint("check the list of online payments before you pay again")
	}
	out := &object[client.OnlinePayment]{Index: r.Index, Body: showOnlinePayment(&p)}
	v, err := s.paymentProvider(p.Provider)
	if err == nil {
		out.Body.URL, err = v.Page(ctx, &p)
	}
	if err == nil {
		return out, nil
	}
	s.log.Warn("creating a payment page failed", "provider", p.Provider, "account", p.Account, "err", err)
	// If this commit fails too, the payment stays pending until it expires.
	_, _ = s.propose(ctx, "", &checkout.Notice{Provider: p.Provider, Event: checkout.Declined, Checkout: p.Checkout})
	if errors.Is(err, pay.ErrTooSmall) {
		return nil, problem.BadField("body.amount", p.Amount.String(), "is too small for the payment provider: top up a larger amount, or pay in another way")
	}
	what := "the payment page could not be opened, and nothing was charged"
	// The provider's error can reveal part of the operator's API key, or the address of a proxy.
	if _, portal := portalOf(requesterFrom(ctx)); !portal && confinedTo(ctx) == "" {
		what += ": " + err.Error()
	}
	return nil, problem.New(http.StatusBadGateway, client.CodeInternal, "%s", what).WithHint("try again later, or pay in another way")
}

func (s *server) onlinePayment(number uint64) (p checkout.Payment) {
	s.cfg.State.View(func(st *fsm.State) { p, _ = st.Checkout.Payment(number) })
	return p
}

// PaymentDecision holds the parameters of a decision about an unmatched payment.
type PaymentDecision struct {
	Number uint64 `path:"number" minimum:"1"`
	Keyed
}

type assignRequest struct {
	PaymentDecision
	Body client.Assignment
}

func (s *server) assignPayment(ctx context.Context, in *assignRequest) (*object[client.OnlinePayment], error) {
	r, err := s.commit(ctx, in.Key, &checkout.Assign{Number: in.Number, Account: in.Body.Account})
	if err != nil {
		return nil, err
	}
	return &object[client.OnlinePayment]{Index: r.Index, Body: showOnlinePayment(new(s.onlinePayment(in.Number)))}, nil
}

func (s *server) dismissPayment(ctx context.Context, in *PaymentDecision) (*object[client.OnlinePayment], error) {
	return s.assignPayment(ctx, &assignRequest{PaymentDecision: *in})
}

// showOnlinePayment converts an online payment to its form in the API.
func showOnlinePayment(p *checkout.Payment) client.OnlinePayment {
	return client.OnlinePayment{
		Number: p.Number, At: view.Time(p.At), Provider: p.Provider, Reference: p.ID, Account: p.Account, Invoice: p.Invoice,
		Amount: p.Amount, Returned: p.Returned(), Currency: p.Currency, Status: p.Status.String(), Problem: p.Problem,
	}
}

// maxScannedOnlinePayments is the maximum number of payments examined for one page, because commits wait during the
// scan.
const maxScannedOnlinePayments = 20_000

// OnlinePaymentFilter selects online payments.
type OnlinePaymentFilter struct {
	Account string `query:"account" maxLength:"64" doc:"Only payments of this account"`
	Status  string `query:"status" enum:"pending,failed,credited,unmatched,dismissed" doc:"Only payments with this status"`
}

// search returns up to limit matching payments, newest first, and the number at which the next page starts, or 0. It
// starts at the number from, or at the newest payment if from is 0. If reseller is not empty, it returns only the
// payments of that reseller and of the accounts below it.
func (q *OnlinePaymentFilter) search(st *fsm.State, reseller string, from uint64, limit int) (items []client.OnlinePayment, next uint64) {
	next = cmp.Or(min(from, st.Checkout.Newest()), st.Checkout.Newest())
	for scanned := 0; next > 0 && scanned < maxScannedOnlinePayments && len(items) < limit; scanned, next = scanned+1, next-1 {
		p, _ := st.Checkout.Payment(next)
		own := p.BelongsTo(st.Ledger.FindAccount(p.Account))
		switch {
		case p.Amount == 0 && p.Status == checkout.Pending: // forgotten, or nothing has been paid or returned
		case q.Status != "" && q.Status != p.Status.String(), q.Account != "" && (q.Account != p.Account || !own):
		case reseller == "" || own && st.Ledger.InBranch(reseller, p.Account):
			shown := showOnlinePayment(&p)
			credit, _ := st.Ledger.Payment(p.Credit)
			shown.Undone = credit.UndoneBy != 0
			items = append(items, shown)
		}
	}
	return items, next
}
