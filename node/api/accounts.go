package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addAccounts(api huma.API) {
	write := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("accounts", openapi.Operation(api, method, path, id, summary, roles...))
	}
	s.accounts().serve(api)
	s.addPayments(api)
	openapi.Register(api, write(http.MethodPost, "/accounts/{id}/lock", "lock-account",
		"Lock an account, so that all its calls are rejected", client.RoleOperator, client.RoleBilling), s.lock(true))
	openapi.Register(api, write(http.MethodPost, "/accounts/{id}/unlock", "unlock-account",
		"Unlock an account", client.RoleOperator, client.RoleBilling), s.lock(false))
	openapi.Register(api, openapi.Once(write(http.MethodPost, "/accounts/{id}/topups", "top-up",
		"Book a payment from a customer or to a carrier", client.RoleBilling)), s.pay(false))
	openapi.Register(api, openapi.Once(write(http.MethodPost, "/accounts/{id}/adjustments", "adjust",
		"Correct an account's balance", client.RoleBilling)), s.pay(true))
}

type accountResource = resource[*ledger.Account, client.AccountSettings, client.Account]

func (s *server) accounts() accountResource {
	return accountResource{
		server: s, tag: "accounts", roles: []string{client.RoleBilling}, prepare: s.resolveAccountZone,
		status: func(st *fsm.State, a *ledger.Account, out *client.Account) {
			if view.AccountStatus(st, a, out); a.Type == ledger.Carrier {
				out.Live = st.Directory.CallsSentTo(a.ID)
			}
		},
		forList: func(ctx context.Context) func(*fsm.State, *ledger.Account, *client.Account) {
			var now core.Time
			s.cfg.State.View(func(st *fsm.State) { now = st.At() })
			if err := s.forecast.Refresh(ctx, s.cfg.Stats, now); err != nil {
				s.log.Warn("cannot read past spending; days_left may be out of date", "err", err)
			}
			return s.forecast.Show
		},
	}
}

// lock returns a handler that locks or unlocks an account.
func (s *server) lock(locked bool) func(context.Context, *deleteNamed) (*object[client.Account], error) {
	return func(ctx context.Context, in *deleteNamed) (*object[client.Account], error) {
		return s.accounts().patch(ctx, &changing{Named: in.Named, Keyed: in.Keyed, Body: fmt.Appendf(nil, `{"locked": %t}`, locked)})
	}
}

type payment struct {
	Named
	Keyed
	Body client.Payment
}

// pay returns a handler that moves money between the operator's cash and an account. A retry gets the same response,
// because the response is built only from the request and the original result.
func (s *server) pay(adjust bool) func(context.Context, *payment) (*object[client.Posted], error) {
	kind := ledger.TransferPayment
	if adjust {
		kind = ledger.TransferAdjustment
	}
	return func(ctx context.Context, in *payment) (*object[client.Posted], error) {
		if err := needKey(in.Key); err != nil {
			return nil, err
		}
		currency, err := s.currencyOf(in.ID, in.Body.Currency)
		if err := cmp.Or(err, s.checkInvoice(in.ID, in.Body.Invoice)); err != nil {
			return nil, err
		}
		for _, text := range [...][2]string{{"memo", in.Body.Memo}, {"reference", in.Body.Reference}, {"method", in.Body.Method}} {
			if err := schema.CheckText(text[1]); err != nil { // Apply checks this too, but cannot name the field
				return nil, problem.BadField("body."+text[0], "", "%v", err)
			}
		}
		if unit := billing.MinorUnit(currency); !adjust && !in.Body.Opening && in.Body.Amount%unit != 0 {
			return nil, problem.BadField("body.amount", in.Body.Amount.String(), "must be a multiple of %s %s: only an adjustment or an opening balance can be finer", unit, currency)
		}
		var typ ledger.PaymentType
		if in.Body.Opening {
			typ = ledger.PaymentOpening
		}
		r, err := s.commit(ctx, in.Key, &ledger.TopUp{
			Type: typ, Method: in.Body.Method, Reference: in.Body.Reference, Invoice: in.Body.Invoice,
			Account: in.ID, Amount: in.Body.Amount, Adjust: adjust, Memo: in.Body.Memo, Actor: actorOf(requesterFrom(ctx).token),
		})
		if err != nil {
			return nil, err
		}
		var booked ledger.Payment
		s.cfg.State.View(func(st *fsm.State) { booked, _ = st.Ledger.Payment(r.Count) })
		return &object[client.Posted]{Index: r.Index, Body: client.Posted{
			Account: in.ID, Kind: kind.String(), Amount: cmp.Or(booked.Amount, in.Body.Amount), Currency: currency, Memo: cmp.Or(booked.Memo, in.Body.Memo),
			Number: r.Count, Index: r.Index, At: view.Time(cmp.Or(booked.At, r.At)), Duplicate: booked.Number != 0 && booked.At != r.At,
		}}, nil
	}
}

// currencyOf returns an account's currency. It returns an error if the payment names a different currency.
func (s *server) currencyOf(account, given string) (string, error) {
	var a ledger.Account
	var found bool
	s.cfg.State.View(func(st *fsm.State) { a, found = st.Ledger.Account(account) })
	switch {
	case !found:
		return "", problem.NotFound("account %q", account).WithHint("tandem account list")
	case given != "" && given != a.Currency:
		return "", problem.BadField("body.currency", given, "account %q is in %s", account, a.Currency)
	}
	return a.Currency, nil
}

// actorOf returns the name under which the ledger records the token or user that made a request.
func actorOf(t access.Token) string {
	if t.Name != "" {
		return t.Name
	}
	return t.ID
}
