package api

import (
	"cmp"
	"context"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/fsm/table"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
	"tandem/node/office/tabular"
)

// maxScannedInvoices is the maximum number of documents that one read of the state examines, because commits wait meanwhile.
const maxScannedInvoices = 5000

// invoiceSearch finds the documents that match a filter, newest first.
type invoiceSearch struct {
	client.InvoiceFilter
	viewer   invoiceViewer
	from, to int32
	before   uint64 // the ID of the last document that was examined; 0: none yet
	done     bool
	index    uint64
}

func (s *server) searchInvoices(ctx context.Context, f client.InvoiceFilter) (*invoiceSearch, error) {
	var wrong problem.Fields
	q := &invoiceSearch{InvoiceFilter: f, viewer: invoiceViewerOf(ctx)}
	q.from = problem.ParsedQuery(&wrong, "from", cmp.Or(f.From, "1970-01-01"), core.ParseDate)
	q.to = problem.ParsedQuery(&wrong, "to", cmp.Or(f.To, "9999-12-31"), core.ParseDate)
	q.Search = strings.ToLower(f.Search)
	if q.viewer.Account != "" && !q.viewer.Reseller {
		q.Account = q.viewer.Account
	}
	if q.Account == "" {
		q.Reseller = cmp.Or(q.Reseller, q.viewer.Account)
	}
	return q, wrong.Err()
}

// nextInvoices returns up to limit further matches.
func (s *server) nextInvoices(ctx context.Context, q *invoiceSearch, limit int) (found []client.Invoice) {
	for !q.done && len(found) < limit && ctx.Err() == nil {
		s.cfg.State.View(func(st *fsm.State) {
			scanned := 0
			q.index, q.done = cmp.Or(q.index, st.Index()), true
			st.Invoices.Each(q.Account, q.before, func(d *invoices.Document) bool {
				if q.done = scanned < maxScannedInvoices && len(found) < limit; !q.done {
					return false
				}
				scanned, q.before = scanned+1, d.ID
				if q.matches(st, d) {
					found = append(found, q.viewer.redact(report.InvoiceOf(st, d)))
				}
				return true
			})
		})
	}
	return found
}

func (q *invoiceSearch) matches(st *fsm.State, d *invoices.Document) bool {
	has := func(text string) bool { return strings.Contains(strings.ToLower(text), q.Search) }
	switch {
	case d.Reseller != q.Reseller && (q.Account == "" || q.Reseller != ""),
		d.Date < q.from || d.Date > q.to,
		!q.viewer.sees(st, d),
		q.Search != "" && !has(d.Number) && !has(d.Account) && !has(d.Buyer.Name):
		return false
	}
	switch q.State {
	case "":
		return true
	case "open":
		return d.Open() > 0
	case "credit-note":
		return d.IsCreditNote()
	case "undelivered":
		mail, _ := st.Invoices.Mail(d.ID)
		return mail.Error != "" || d.MailError != ""
	}
	return report.InvoiceState(st, d) == q.State
}

type listInvoices struct {
	Paging
	client.InvoiceFilter
}

func (s *server) listInvoices(ctx context.Context, in *listInvoices) (*page[client.Invoice], error) {
	q, err := s.searchInvoices(ctx, in.InvoiceFilter)
	if err != nil {
		return nil, err
	}
	if last := pageKey(ctx); last != "" {
		s.cfg.State.View(func(st *fsm.State) {
			if d, found := st.Invoices.Numbered(last); found && q.viewer.sees(st, &d) {
				q.before = d.ID
			}
		})
		if q.before == 0 {
			return nil, problem.BadCursor()
		}
	}
	found := s.nextInvoices(ctx, q, in.Limit+1)
	page := singlePage(found[:min(len(found), in.Limit)], q.index)
	if len(found) > in.Limit {
		page.Body.Next, page.Link = nextPage(ctx, found[in.Limit-1].Number)
	}
	return page, ctx.Err()
}

type exportInvoices struct {
	Reading
	client.InvoiceFilter
}

func (s *server) exportInvoices(ctx context.Context, in *exportInvoices) (*huma.StreamResponse, error) {
	q, err := s.searchInvoices(ctx, in.InvoiceFilter)
	return &huma.StreamResponse{Body: func(out huma.Context) {
		attachFile(out, export.Types["csv"], "invoices.csv")
		_ = tabular.WriteCSV(out.BodyWriter(), func(yield func([]any) bool) { // fails only if the client has disconnected
			for more := yield(report.AccountingColumns()); more && !q.done && ctx.Err() == nil; {
				for _, d := range s.nextInvoices(ctx, q, table.MaxPage) {
					for _, row := range report.AccountingRows(&d) {
						more = more && yield(row)
					}
				}
			}
		})
	}}, err
}
