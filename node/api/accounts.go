package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/ledger"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s moneyAPI) addAccounts(api huma.API) {
	write := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("accounts", openapi.Operation(api, method, path, id, summary, roles...))
	}
	s.accounts().serve(api)
	s.addPayments(api)
	openapi.Register(api, write(http.MethodPost, "/accounts/{id}/lock", "lock-account",
		"Refuse all calls of an account", client.RoleOperator, client.RoleBilling), s.lock(true))
	openapi.Register(api, write(http.MethodPost, "/accounts/{id}/unlock", "unlock-account",
		"Lift a lock", client.RoleOperator, client.RoleBilling), s.lock(false))
	openapi.Register(api, openapi.Once(write(http.MethodPost, "/accounts/{id}/topups", "top-up",
		"Pay money into an account", client.RoleBilling)), s.pay(false))
	openapi.Register(api, openapi.Once(write(http.MethodPost, "/accounts/{id}/adjustments", "adjust",
		"Correct an account's balance", client.RoleBilling)), s.pay(true))
}

type accountResource = resource[*ledger.Account, client.AccountSettings, client.Account]

func (s moneyAPI) accounts() accountResource {
	return accountResource{
		server: s.server, tag: "accounts", roles: []string{client.RoleBilling}, prepare: checkTimeZone,
		status: func(st *fsm.State, a *ledger.Account, out *client.Account) {
			out.Balance, out.Reserved, out.Available, out.Spent = a.Balance.Funds, a.Balance.Reserved, a.Balance.Available(), st.Ledger.SpentToday(a)
			out.Arrears = a.Arrears
			out.Live, out.CallsTotal, out.Created = a.Live, a.CallsTotal, view.Time(a.Created)
		},
	}
}

// lock changes one setting of an account.
func (s moneyAPI) lock(locked bool) func(context.Context, *deleteNamed) (*object[client.Account], error) {
	return func(ctx context.Context, in *deleteNamed) (*object[client.Account], error) {
		return s.accounts().patch(ctx, &changing{Named: in.Named, Keyed: in.Keyed, Body: fmt.Appendf(nil, `{"locked": %t}`, locked)})
	}
}

type payment struct {
	Named
	Keyed
	Body client.Payment
}

// pay moves money between the house's cash and an account. The answer is made
// of the request and the state machine's first result alone, so that a retry
// gets the same one.
func (s moneyAPI) pay(adjust bool) func(context.Context, *payment) (*object[client.Posted], error) {
	kind := ledger.TransferPayment
	if adjust {
		kind = ledger.TransferAdjustment
	}
	return func(ctx context.Context, in *payment) (*object[client.Posted], error) {
		if err := needKey(in.Key); err != nil {
			return nil, err
		}
		currency, err := s.currencyOf(in.ID, in.Body.Currency)
		if err != nil {
			return nil, err
		}
		var typ ledger.PaymentType
		if in.Body.Opening {
			typ = ledger.PaymentOpening
		}
		r, err := s.commit(ctx, in.Key, &ledger.TopUp{
			Type: typ, Method: in.Body.Method, Reference: in.Body.Reference,
			Account: in.ID, Amount: in.Body.Amount, Adjust: adjust, Memo: in.Body.Memo, Actor: actorOf(asking(ctx).token),
		})
		if err != nil {
			return nil, err
		}
		return &object[client.Posted]{Index: r.Index, Body: client.Posted{
			Account: in.ID, Kind: kind.String(), Amount: in.Body.Amount, Currency: currency, Memo: in.Body.Memo,
			Number: r.Count, Index: r.Index, At: view.Time(r.At),
		}}, nil
	}
}

// currencyOf returns an account's currency. If the payment names one, it has to
// be that.
func (s moneyAPI) currencyOf(account, given string) (string, error) {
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

// actorOf is how the ledger names who asked.
func actorOf(t access.Token) string {
	if t.Name != "" {
		return t.Name
	}
	return t.ID
}
