package api

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/node/api/internal/listing"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/search"
	"tandem/node/api/privacy"
	"tandem/node/client"
)

func (s *server) addSearch(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/search", "search", "Find objects, invoices, screens, settings and manual pages"))
	op.Description = "Returns up to five matches of each type that you may list, the best first. If a type has more than 5,000 objects, " +
		"the remaining objects are found only by their ID, and the result is marked as partial. "
	openapi.Register(api, op, s.searchAll)
}

type searchAll struct {
	Reading
	Text string `query:"q" maxLength:"100" example:"acme" doc:"An ID, name, number or address, or words that describe a feature"`
}

func (s *server) searchAll(ctx context.Context, in *searchAll) (*page[client.SearchHit], error) {
	who, text := requesterFrom(ctx), strings.TrimSpace(in.Text)
	if text == "" {
		return singlePage[client.SearchHit](nil, 0), nil
	}
	may := func(method, path string) bool { return s.allows(who, method, path) }
	found := search.New(text)
	found.Screens(may)
	for _, e := range fsm.Entities() {
		if ctx.Err() == nil && may(http.MethodGet, e.Path) {
			found.Objects(&e, who.searchable(&e), s.readerFor(who, &e))
			found.Settings(&e, who.searchable(&e))
		}
	}
	if may(http.MethodGet, "/invoices") {
		if err := s.findInvoices(ctx, text, found); err != nil {
			return nil, err
		}
	}
	if may(http.MethodGet, "/params") {
		found.Parameters()
	}
	if may(http.MethodGet, "/manual") {
		found.Manual(s.manual(text))
	}
	var index uint64
	s.cfg.State.View(func(st *fsm.State) { index = st.Index() })
	out := singlePage(found.Hits(), index)
	out.Body.Partial = found.Partial
	return out, ctx.Err()
}

// allows reports whether a requester may use the operation with the given method and path.
func (s *server) allows(who requester, method, path string) bool {
	return slices.ContainsFunc(s.operations, func(op *huma.Operation) bool {
		return op.Method == method && op.Path == path && who.authorize(op) == nil && privacy.CheckOperation(&who.token, op) == nil
	})
}

// readerFor returns a reader of the records that the requester sees in the entity's list.
func (s *server) readerFor(who requester, e *core.Entity) search.Reader {
	account := ""
	if p, confined := portalOf(who); confined {
		account = p.ID
	}
	return (&listing.Scope{View: s.cfg.State.View, Kind: e.Kind, Reseller: who.token.Reseller, Account: account}).Page
}

// findInvoices adds the invoice or credit note whose number is text, or else the recent documents that match text.
func (s *server) findInvoices(ctx context.Context, text string, found *search.Results) error {
	q, err := s.searchInvoices(ctx, client.InvoiceFilter{Search: text})
	if err != nil {
		return err
	}
	s.cfg.State.View(func(st *fsm.State) {
		for _, number := range []string{text, strings.ToUpper(text)} {
			if d, ok := st.Invoices.Numbered(number); ok && q.viewer.sees(st, &d) {
				found.Invoice(d.Number, d.Buyer.Name)
				return
			}
		}
		scanned := 0
		st.Invoices.Each(q.Account, 0, func(d *invoices.Document) bool {
			if scanned++; scanned > maxScannedInvoices {
				found.Partial = true
				return false
			}
			if q.matches(st, d) {
				found.Invoice(d.Number, d.Buyer.Name)
			}
			return true
		})
	})
	return nil
}
