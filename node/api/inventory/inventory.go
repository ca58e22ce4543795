// Package inventory serves the operations on DIDs that go beyond editing one record: the import and export of CSV files,
// and the orders that customers place in the portal. It checks no permissions, and leaves every decision to package
// dids in the state machine. Fill in [Operations] and call its method Register.
package inventory

import (
	"context"
	"encoding/base64"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/fsm/table"
	"tandem/node/api/listing"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/rest"
	"tandem/node/api/view"
	"tandem/node/client"
)

// Tag is the OpenAPI tag of the operations on DIDs.
const Tag = "dids"

// Operations serves the import, the export and the customers' orders.
type Operations struct {
	rest.Server
	// TakingFile marks an operation as an upload and sets its description. Uploaded returns the file of such a request.
	TakingFile func(huma.Operation, string) huma.Operation
	Uploaded   func(ctx context.Context, limit int64) ([]byte, error)
}

// Register adds the operations to the API.
func (s Operations) Register(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged(Tag, openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, s.TakingFile(op(http.MethodPost, "/dids/import", "import-dids", "Add or change DIDs from a CSV file", client.RoleBilling),
		"The first line names the columns: number, and any settings of a DID. Existing DIDs keep the settings that have no column. "+
			"The whole file is checked before anything is changed. Importing a file again books no fee twice. "), s.importFile)
	export := op(http.MethodGet, "/dids/export", "export-dids", "Export all DIDs as CSV")
	export.Responses["200"] = &huma.Response{Description: "The file", Content: map[string]*huma.MediaType{"text/csv": {}}}
	huma.Register(api, export, s.exportFile)
	openapi.Register(api, op(http.MethodGet, "/accounts/{id}/did-offers", "list-did-offers", "List the DIDs that a customer can pick"), s.offers)
	openapi.Register(api, op(http.MethodGet, "/accounts/{id}/did-targets", "list-did-targets",
		"List the gateways, phones and access numbers to which a customer can route its DIDs"), s.targets)
	openapi.Register(api, op(http.MethodPost, "/accounts/{id}/did-orders", "order-did",
		"Pick, route or release a DID within the limits of a customer's account", client.RoleBilling), s.order)
}

// Status fills in the fields of a DID that are not settings.
func Status(st *fsm.State, n *dids.DID, out *client.DID) {
	status := st.DIDs.StatusOf(n)
	out.State, out.Size, out.Since, out.Live = status.String(), n.Size(), view.Time(n.Since), st.Calls.CountIncoming(n.Number)
	if out.Suspended = st.DIDs.Debtor(n) != ""; status == dids.Resting {
		out.RestsUntil = view.Time(st.DIDs.RestsUntil(n))
	}
	if n.RateTable == "" {
		out.Price = new(billing.Price)
	} else if row, _, ok := st.Rates.LookupRate(n.RateTable, rates.QueryFor(number.Plain(n.Number), ""), st.At()); ok {
		out.Price = new(row.Price)
	}
}

type listOffers struct {
	rest.Named
	rest.Reading
	Prefix string `query:"prefix" pattern:"^[0-9]*$" maxLength:"18" doc:"Only numbers that start with these digits"`
	Cursor string `query:"cursor" maxLength:"32" doc:"The value of next from the previous page"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// offerBatches limits how many batches of records one request for offers examines.
const offerBatches = 50

func (s Operations) offers(_ context.Context, in *listOffers) (page *rest.Page[client.DID], err error) {
	cursor, err := base64.RawURLEncoding.DecodeString(in.Cursor)
	if err != nil {
		return nil, problem.BadField("query.cursor", in.Cursor, "is invalid: use the cursor from the previous page of this list")
	}
	page = rest.Whole[client.DID](nil, 0)
	list, next := &page.Body, string(cursor)
	var records []dids.DID
	for range offerBatches {
		s.View(func(st *fsm.State) {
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
				Status(st, &found[i], &list.Items[len(list.Items)-1])
			}
			records, page.Index, list.Index = append(records, found...), st.Index(), st.Index()
		})
		if next == "" || len(records) == in.Limit {
			break
		}
	}
	list.Next = base64.RawURLEncoding.EncodeToString([]byte(next))
	for i := 0; i < len(records) && err == nil; i++ {
		err = listing.ShowSettings(&records[i], schema.Of(&records[i]), &list.Items[i])
	}
	return page, err
}

type listTargets struct {
	rest.Named
	rest.Reading
}

// targets returns at most [table.MaxPage] targets of each kind.
func (s Operations) targets(_ context.Context, in *listTargets) (page *rest.Page[client.DIDTarget], err error) {
	s.View(func(st *fsm.State) {
		if a := st.Ledger.FindAccount(in.ID); a == nil {
			err = problem.Missing(core.Subject{Kind: core.SubjectAccount, ID: in.ID})
			return
		} else if page = rest.Whole[client.DIDTarget](nil, st.Index()); !a.RouteDIDs {
			return
		}
		add := func(t client.DIDTarget) { page.Body.Items = append(page.Body.Items, t) }
		for _, g := range st.RecordsOf(in.ID, &directory.RoutingGatewayEntity, "", table.MaxPage) {
			add(client.DIDTarget{Gateway: g.Subject().ID})
		}
		for _, p := range st.RecordsOf(in.ID, &directory.PhoneEntity, "", table.MaxPage) {
			add(client.DIDTarget{Phone: p.Subject().ID})
		}
		for _, number := range st.IVR.MenusOf(in.ID) {
			add(client.DIDTarget{AccessNumber: number})
		}
	})
	return page, err
}

type placeOrder struct {
	rest.Named
	rest.Keyed
	Body client.DIDOrder
}

func (s Operations) order(ctx context.Context, in *placeOrder) (*rest.Object[client.Done], error) {
	target := func(t client.DIDTarget) dids.Target {
		return dids.Target{Gateway: t.Gateway, Phone: t.Phone, Menu: t.AccessNumber, Forward: t.Forward}
	}
	b := &in.Body
	action := slices.Index([]string{dids.Pick: "pick", dids.Route: "route", dids.Release: "release"}, b.Action)
	return s.Do(ctx, in.Key, &dids.Order{Number: b.Number, Account: in.ID, Action: dids.Action(action), Target: target(b.Target), Fallback: target(b.Fallback)})
}
