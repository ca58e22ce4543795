package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

func (s *server) addPackages(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return tagged("packages", operation(api, method, path, id, summary, roles...))
	}
	resource[*ledger.Package, client.PackageSettings, client.Package]{
		server: s, tag: "packages", roles: []string{client.RoleBilling},
		status: func(_ *fsm.State, p *ledger.Package, out *client.Package) { out.Created = timeOf(p.Created) },
	}.serve(api)
	resource[*ledger.Subscription, client.SubscriptionSettings, client.Subscription]{
		server: s, tag: "packages", roles: []string{client.RoleBilling},
		status: func(_ *fsm.State, u *ledger.Subscription, out *client.Subscription) {
			out.Status, out.Began, out.Due = u.Status.String(), timeOf(u.Current.Began), timeOf(u.Due)
			out.Spent, out.GiftLeft = u.Current.Spent, u.Current.GiftLeft()
		},
	}.serve(api)
	register(api, op(http.MethodGet, "/accounts/{id}/packages", "list-purchases",
		"List what an account has bought, in the order of use"), s.purchases)
	register(api, once(op(http.MethodPost, "/accounts/{id}/packages", "buy-package",
		"Buy a package for an account", client.RoleBilling)), s.buyPackage)
}

// purchases lists everything at once: an account has a few.
func (s *server) purchases(ctx context.Context, in *getNamed) (*page[client.Purchase], error) {
	var items []client.Purchase
	var index uint64
	var found bool
	s.cfg.State.View(func(st *fsm.State) {
		_, found = st.Ledger.Account(in.ID)
		for _, p := range st.Ledger.Purchases(in.ID) {
			items = append(items, showPurchase(&p))
		}
		index = st.Index()
	})
	if !found {
		return nil, notThere("account %q", in.ID).hint("tandem account list")
	}
	return listed(ctx, items, "", index), nil
}

type purchase struct {
	Named
	Keyed
	Body client.Buy
}

// buyPackage answers from the request and the state machine's first result alone,
// so that a retry gets the same answer.
func (s *server) buyPackage(ctx context.Context, in *purchase) (*object[client.Bought], error) {
	if err := needKey(in.Key); err != nil {
		return nil, err
	}
	r, err := s.commit(ctx, in.Key, &ledger.BuyPackage{
		Account: in.ID, Package: in.Body.Package, Memo: in.Body.Memo, Actor: actorOf(asking(ctx).token),
	})
	if err != nil {
		return nil, err
	}
	return &object[client.Bought]{Index: r.Index, Body: client.Bought{
		Account: in.ID, Package: in.Body.Package, Purchase: r.Count, Index: r.Index, At: timeOf(r.At),
	}}, nil
}

func showPurchase(p *ledger.Purchase) client.Purchase {
	return client.Purchase{
		ID: p.ID, Package: p.Package, Left: client.Seconds(billing.SecondsOf(p.Balance.Funds)),
		Reserved: client.Seconds(billing.SecondsOf(p.Balance.Reserved)), Prefixes: p.Prefixes, Priority: p.Priority,
		Hours: p.Hours, BoughtAt: timeOf(p.Bought), ValidTill: timeOf(p.Until),
	}
}

func showPrepaid(list []ledger.Prepaid) []client.PackageUse {
	out := make([]client.PackageUse, 0, len(list))
	for _, p := range list {
		out = append(out, client.PackageUse{Package: p.Package, Purchase: p.Purchase, Time: client.Seconds(p.Time)})
	}
	return out
}
