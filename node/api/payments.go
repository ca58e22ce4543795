package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s moneyAPI) addPayments(api huma.API) {
	post := func(path, id, summary string) huma.Operation {
		return openapi.Once(openapi.Tagged("payments", openapi.Operation(api, http.MethodPost, path, id, summary, client.RoleBilling)))
	}
	openapi.Register(api, openapi.Tagged("payments", openapi.Operation(api, http.MethodGet, "/payments", "list-payments", "Search payments, newest first")), s.payments)
	openapi.Register(api, post("/payments/{number}/undo", "undo-payment", "Undo a payment by a counter-entry"), s.undoPayment)
	openapi.Register(api, post("/accounts/{id}/zero", "zero-account", "Make an account's balance zero"), s.zeroAccount)
}

// maxScannedPayments bounds what one page looks at, since Apply waits meanwhile. A page that
// reaches it is short, and has a cursor.
const maxScannedPayments = 20_000

type searchPayments struct {
	Paging
	Account   string `query:"account" maxLength:"64"`
	Type      string `query:"type" enum:"recharge,debit,opening,adjustment,zeroing,reversal"`
	Method    string `query:"method" maxLength:"64"`
	Reference string `query:"reference" maxLength:"64"`
	Actor     string `query:"actor" maxLength:"64" doc:"Who made it"`

	since core.Time
}

func (q *searchPayments) match(p *ledger.Payment) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	return p.At >= q.since && is(q.Account, p.Account) && is(q.Type, p.Type.String()) && is(q.Method, p.Method) && is(q.Reference, p.Reference) && is(q.Actor, p.Actor)
}

func (s moneyAPI) payments(ctx context.Context, in *searchPayments) (*page[client.PaymentRecord], error) {
	next, err := in.sequence()
	if err != nil {
		return nil, err
	}
	in.since = s.visibleSince(ctx, in.Account)
	items, index := []client.PaymentRecord{}, uint64(0)
	s.cfg.State.View(func(st *fsm.State) {
		if index = st.Index(); in.Account != "" && in.Reference != "" {
			if p, ok := st.Ledger.Payment(st.Ledger.PaymentWith(in.Account, in.Reference)); ok && in.match(&p) {
				items = append(items, view.Payment(&p))
			}
			next = 0
			return
		}
		next = cmp.Or(next, st.Ledger.NewestPayment())
		for scanned := 0; scanned < maxScannedPayments && len(items) < in.Limit; scanned++ {
			p, ok := st.Ledger.Payment(next)
			if !ok {
				next = 0
				return
			}
			if next--; in.match(&p) {
				items = append(items, view.Payment(&p))
			}
		}
	})
	return listed(ctx, items, sequenceKey(next), index), nil
}

type undoPayment struct {
	Number uint64 `path:"number" minimum:"1"`
	Keyed
	Body client.Remark
}

func (s moneyAPI) undoPayment(ctx context.Context, in *undoPayment) (*object[client.PaymentRecord], error) {
	was, err := s.payment(in.Number)
	if err != nil {
		return nil, err
	}
	return s.counterEntry(ctx, in.Key, &ledger.TopUp{Account: was.Account, Type: ledger.PaymentReversal, Undoes: in.Number, Memo: in.Body.Memo})
}

type zeroAccount struct {
	Named
	Keyed
	Body client.Remark
}

func (s moneyAPI) zeroAccount(ctx context.Context, in *zeroAccount) (*object[client.PaymentRecord], error) {
	return s.counterEntry(ctx, in.Key, &ledger.TopUp{Account: in.ID, Type: ledger.PaymentZeroing, Memo: in.Body.Memo})
}

// counterEntry commits a payment whose amount the state machine works out.
func (s moneyAPI) counterEntry(ctx context.Context, key string, b *ledger.TopUp) (*object[client.PaymentRecord], error) {
	if err := needKey(key); err != nil {
		return nil, err
	}
	b.Actor = actorOf(asking(ctx).token)
	r, err := s.commit(ctx, key, b)
	if err != nil {
		return nil, err
	}
	p, err := s.payment(r.Count)
	return &object[client.PaymentRecord]{Index: r.Index, Body: view.Payment(&p)}, err
}

func (s moneyAPI) payment(number uint64) (p ledger.Payment, err error) {
	found := false
	if s.cfg.State.View(func(st *fsm.State) { p, found = st.Ledger.Payment(number) }); !found {
		return p, problem.NotFound("payment %d", number).WithHint("the newest %d are kept: tandem payment list", ledger.MaxPayments)
	}
	return p, nil
}
