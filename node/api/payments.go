package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
	"tandem/node/api/internal/listing"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addPayments(api huma.API) {
	post := func(path, id, summary string) huma.Operation {
		return openapi.Once(openapi.Tagged("payments", openapi.Operation(api, http.MethodPost, path, id, summary, client.RoleBilling)))
	}
	openapi.Register(api, openapi.Tagged("payments", openapi.Operation(api, http.MethodGet, "/payments", "list-payments", "Search payments, newest first")), s.payments)
	openapi.Register(api, openapi.Tagged("accounts", openapi.Operation(api, http.MethodGet, "/accounts/{id}/instructions", "get-instructions",
		"Show how an account pays and connects, as in the portal")), s.instructions)
	openapi.Register(api, post("/payments/{number}/undo", "undo-payment", "Undo a payment by booking a reversal"), s.undoPayment)
	openapi.Register(api, post("/accounts/{id}/zero", "zero-account", "Set an account's balance to zero"), s.zeroAccount)
}

// maxScannedPayments is the maximum number of payments examined for one page. If the limit is reached, the page is returned
// with fewer items and a cursor to continue from.
const maxScannedPayments = 20_000

type searchPayments struct {
	Paging
	listing.PaymentQuery
}

func (s *server) payments(ctx context.Context, in *searchPayments) (*page[client.PaymentRecord], error) {
	next := pageSequence(ctx)
	own, confined := portalOf(requesterFrom(ctx))
	items, index, reseller := []client.PaymentRecord{}, uint64(0), confinedTo(ctx)
	offer := func(st *fsm.State, p ledger.Payment) {
		// A deleted account may have had the same ID as the portal user's account.
		if in.Matches(st, reseller, &p) && (!confined || p.At >= own.Created) {
			shown := view.Payment(&p)
			amount, refusal := st.Ledger.UndoOf(&p)
			shown.UndoAmount, shown.NoUndo = amount, refusal.Detail
			items = append(items, shown)
		}
	}
	s.cfg.State.View(func(st *fsm.State) {
		if index, next = st.Index(), cmp.Or(next, st.Ledger.NewestPayment()); in.Account != "" && in.Reference != "" {
			if p, ok := st.Ledger.Payment(st.Ledger.PaymentWith(in.Account, in.Reference)); ok {
				offer(st, p)
			}
			next = 0
		}
	})
	for scanned := 0; next != 0 && scanned < maxScannedPayments && len(items) < in.Limit; {
		s.cfg.State.View(func(st *fsm.State) { // commits wait meanwhile
			for end := scanned + table.MaxPage; next != 0 && scanned < end && len(items) < in.Limit; scanned++ {
				p, ok := st.Ledger.PaymentUpTo(next)
				if next = 0; ok {
					next = p.Number - 1
					offer(st, p)
				}
			}
		})
	}
	return listed(ctx, items, sequenceKey(next), index), nil
}

type undoPayment struct {
	Number uint64 `path:"number" minimum:"1"`
	Keyed
	Body client.Remark
}

func (s *server) undoPayment(ctx context.Context, in *undoPayment) (*object[client.PaymentRecord], error) {
	was, err := s.payment(ctx, in.Number)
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

func (s *server) zeroAccount(ctx context.Context, in *zeroAccount) (*object[client.PaymentRecord], error) {
	return s.counterEntry(ctx, in.Key, &ledger.TopUp{Account: in.ID, Type: ledger.PaymentZeroing, Memo: in.Body.Memo})
}

// counterEntry commits a payment that either reverses an earlier payment or brings an account's balance to zero. The
// state machine computes the amount.
func (s *server) counterEntry(ctx context.Context, key string, b *ledger.TopUp) (*object[client.PaymentRecord], error) {
	if err := needKey(key); err != nil {
		return nil, err
	}
	b.Actor = actorOf(requesterFrom(ctx).token)
	r, err := s.commit(ctx, key, b)
	if err != nil {
		return nil, err
	}
	p, err := s.payment(ctx, r.Count)
	return &object[client.PaymentRecord]{Index: r.Index, Body: view.Payment(&p)}, err
}

func (s *server) payment(ctx context.Context, number uint64) (p ledger.Payment, err error) {
	found := false
	if s.cfg.State.View(func(st *fsm.State) { p, found = listing.Payment(st, confinedTo(ctx), number) }); !found {
		return p, problem.NotFound("payment %d", number).WithHint("only the newest %d payments are kept: tandem account payment list", ledger.MaxPayments)
	}
	return p, nil
}
