package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/checkout"
	"tandem/node/api/online"
	"tandem/node/api/openapi"
	"tandem/node/client"
)

// addOnlinePayments adds the operations for online payments. Only administrators may change a provider, because whoever
// knows its secret can credit accounts, and the nodes connect to its URL.
func (s moneyAPI) addOnlinePayments(api huma.API) {
	x := online.API{
		Server: s.rest(), Propose: s.propose, Meter: s.meter, Vault: s.cfg.Vault, Rejected: s.cfg.RejectedNotices, Log: s.log,
		Header: func(ctx context.Context) http.Header { return asking(ctx).request.Header },
		Confined: func(ctx context.Context) bool {
			_, portal := portalOf(asking(ctx))
			return portal || confinedTo(ctx) != ""
		},
	}
	resource[*checkout.Provider, client.PaymentProviderSettings, client.PaymentProvider]{
		server: s.server, tag: "payments", roles: []string{client.RoleAdmin}, status: online.Status, prepare: x.Prepare,
	}.serve(api)
	x.Register(api)
	op := openapi.Operation(api, http.MethodGet, "/online-payments", "list-online-payments", "List online payments, newest first")
	openapi.Register(api, openapi.Tagged("payments", op), s.onlinePayments)
}

type listOnlinePayments struct {
	Paging
	online.Query
}

func (s moneyAPI) onlinePayments(ctx context.Context, in *listOnlinePayments) (out *page[client.OnlinePayment], _ error) {
	from, err := in.sequence()
	if err != nil {
		return nil, err
	}
	s.cfg.State.View(func(st *fsm.State) {
		items, next := in.Search(st, confinedTo(ctx), from, in.Limit)
		out = listed(ctx, items, sequenceKey(next), st.Index())
	})
	return out, nil
}
