package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/fsm/table"
	"tandem/node/api/internal/listing"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/objectfile"
)

func (s *server) addDIDs(api huma.API) {
	resource[*dids.DID, client.DIDSettings, client.DID]{
		server: s, tag: didTag, roles: []string{client.RoleBilling}, status: didStatus,
	}.serve(api)
	s.addDIDInventory(api)
}

// didTag is the OpenAPI tag of the operations on DIDs.
const didTag = "dids"

// addDIDInventory adds the operations to the API.
func (s *server) addDIDInventory(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged(didTag, openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, s.takingFile(op(http.MethodPost, "/dids/import", "import-dids", "Add or change DIDs from a file", client.RoleBilling),
		objectFileRules+"Importing a file again books no fee twice. "), s.importDIDs)
	s.addObjectExport(api, op(http.MethodGet, "/dids/export", "export-dids", "Export all DIDs as CSV"), objectfile.DIDs())
	openapi.Register(api, op(http.MethodGet, "/accounts/{id}/did-offers", "list-did-offers", "List the DIDs that a customer can pick"), s.didOffers)
	openapi.Register(api, op(http.MethodGet, "/accounts/{id}/did-targets", "list-did-targets",
		"List the gateways, phones and access numbers to which a customer can route its DIDs"), s.didTargets)
	openapi.Register(api, op(http.MethodPost, "/accounts/{id}/did-orders", "order-did",
		"Pick, route or release a DID within the limits of a customer's account", client.RoleBilling), s.orderDID)
}

// didStatus fills in the fields of a DID that are not settings.
func didStatus(st *fsm.State, n *dids.DID, out *client.DID) {
	status := st.DIDs.StatusOf(n)
	out.State = status.String()
	out.Size = n.Size()
	out.Since = view.Time(n.Since)
	out.Live = st.Calls.CountIncoming(n.Number)
	out.Unreachable = !st.DIDs.Reachable(n)
	out.Suspended = st.DIDs.Debtor(n) != ""
	if status == dids.Resting {
		out.RestsUntil = view.Time(st.DIDs.RestsUntil(n))
	}
	if n.RateTable == "" {
		out.Price = new(billing.Price)
	} else if row, _, ok := st.Rates.LookupRate(n.RateTable, rates.QueryFor(number.Plain(n.Number), ""), st.At()); ok {
		out.Price = new(row.Price)
	}
}

type listDIDOffers struct {
	Named
	Paging
	Prefix string `query:"prefix" maxLength:"18" doc:"Only numbers that start with these digits"`
}

// offerBatches limits how many batches of records one request for offers examines.
const offerBatches = 50

func (s *server) didOffers(ctx context.Context, in *listDIDOffers) (page *page[client.DID], err error) {
	if err := readNumber("query.prefix", &in.Prefix, number.ParsePrefix); err != nil {
		return nil, err
	}
	page = singlePage[client.DID](nil, 0)
	list, next := &page.Body, pageKey(ctx)
	var records []dids.DID
	for range offerBatches {
		s.cfg.State.View(func(st *fsm.State) {
			var found []dids.DID
			switch a := st.Ledger.FindAccount(in.ID); {
			case a == nil:
				next, err = "", problem.Missing(core.Subject{Kind: core.SubjectAccount, ID: in.ID})
			case a.MaxDIDs == 0:
				next = ""
			default:
				found, next = st.DIDs.Available(a, in.Prefix, next, in.Limit-len(records))
			}
			for i := range found {
				list.Items = append(list.Items, client.DID{})
				didStatus(st, &found[i], &list.Items[len(list.Items)-1])
			}
			records, page.Index, list.Index = append(records, found...), st.Index(), st.Index()
		})
		if next == "" || len(records) == in.Limit {
			break
		}
	}
	if next != "" {
		list.Next, page.Link = nextPage(ctx, next)
	}
	for i := 0; i < len(records) && err == nil; i++ {
		err = listing.ShowSettings(&records[i], schema.Of(&records[i]), &list.Items[i])
	}
	return page, err
}

type listDIDTargets struct {
	Named
	Reading
}

// didTargets returns at most [table.MaxPage] targets of each kind.
func (s *server) didTargets(_ context.Context, in *listDIDTargets) (page *page[client.DIDTarget], err error) {
	s.cfg.State.View(func(st *fsm.State) {
		if a := st.Ledger.FindAccount(in.ID); a == nil {
			err = problem.Missing(core.Subject{Kind: core.SubjectAccount, ID: in.ID})
			return
		} else if page = singlePage[client.DIDTarget](nil, st.Index()); !a.RouteDIDs {
			return
		}
		add := func(t client.DIDTarget) { page.Body.Items = append(page.Body.Items, t) }
		for _, id := range st.IDsOf(in.ID, core.SubjectRouting, table.MaxPage) {
			add(client.DIDTarget{Gateway: id})
		}
		for _, number := range st.IDsOf(in.ID, core.SubjectPhone, table.MaxPage) {
			add(client.DIDTarget{Phone: number})
		}
		for _, number := range st.IVR.MenusOf(in.ID) {
			add(client.DIDTarget{AccessNumber: number})
		}
	})
	return page, err
}

type placeOrder struct {
	Named
	Keyed
	Body client.DIDOrder
}

func (s *server) orderDID(ctx context.Context, in *placeOrder) (*object[client.Done], error) {
	target := func(t client.DIDTarget) dids.Target {
		return dids.Target{Gateway: t.Gateway, Phone: t.Phone, Menu: t.AccessNumber, Forward: t.Forward}
	}
	b := &in.Body
	if err := cmp.Or(readNumber("body.number", &b.Number, number.Parse), readNumber("body.target.forward", &b.Target.Forward, number.ParseKeys),
		readNumber("body.fallback.forward", &b.Fallback.Forward, number.ParseKeys)); err != nil {
		return nil, err
	}
	action := slices.Index([]string{dids.Pick: "pick", dids.Route: "route", dids.Release: "release"}, b.Action)
	return s.commitAndConfirm(ctx, in.Key, &dids.Order{Number: b.Number, Account: in.ID, Action: dids.Action(action), Target: target(b.Target), Fallback: target(b.Fallback)})
}
