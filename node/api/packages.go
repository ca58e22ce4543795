package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addPackages(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("packages", openapi.Operation(api, method, path, id, summary, roles...))
	}
	resource[*ledger.Package, client.PackageSettings, client.Package]{
		server: s, tag: "packages", roles: []string{client.RoleBilling},
		status: func(_ *fsm.State, p *ledger.Package, out *client.Package) { out.Created = view.Time(p.Created) },
	}.serve(api)
	resource[*ledger.Subscription, client.SubscriptionSettings, client.Subscription]{
		server: s, tag: "packages", roles: []string{client.RoleBilling},
		status: func(_ *fsm.State, u *ledger.Subscription, out *client.Subscription) {
			out.Status, out.Began, out.Due = u.Status.String(), view.Time(u.Current.Began), view.Time(u.Due)
			out.Spent, out.GiftLeft = u.Current.Spent, u.Current.GiftLeft()
		},
	}.serve(api)
	openapi.Register(api, op(http.MethodGet, "/accounts/{id}/packages", "list-purchases",
		"List an account's purchased packages in the order in which they are used"), s.purchases)
	openapi.Register(api, openapi.Once(op(http.MethodPost, "/accounts/{id}/packages", "buy-package",
		"Buy a package for an account", client.RoleBilling)), s.buyPackage)
}

// purchases lists an account's purchased packages in a single page, because an account has only a few.
func (s *server) purchases(ctx context.Context, in *getNamed) (*page[client.Purchase], error) {
	var items []client.Purchase
	var index uint64
	var found bool
	s.cfg.State.View(func(st *fsm.State) {
		_, found = st.Ledger.Account(in.ID)
		for _, p := range st.Ledger.Purchases(in.ID) {
			items = append(items, view.Purchase(&p))
		}
		index = st.Index()
	})
	if !found {
		return nil, problem.NotFound("account %q", in.ID).WithHint("tandem account list")
	}
	return listed(ctx, items, "", index), nil
}

type purchase struct {
	Named
	Keyed
	Body client.Buy
}

// buyPackage buys a package for an account. A retry gets the same response, because the response is built only from the
// request and the original result.
func (s *server) buyPackage(ctx context.Context, in *purchase) (*object[client.Bought], error) {
	if err := needKey(in.Key); err != nil {
		return nil, err
	}
	r, err := s.commit(ctx, in.Key, &ledger.BuyPackage{
		Account: in.ID, Package: in.Body.Package, Memo: in.Body.Memo, Actor: actorOf(requesterFrom(ctx).token),
	})
	if err != nil {
		return nil, err
	}
	return &object[client.Bought]{Index: r.Index, Body: client.Bought{
		Account: in.ID, Package: in.Body.Package, Purchase: r.Count, Index: r.Index, At: view.Time(r.At),
	}}, nil
}
