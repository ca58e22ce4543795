package api

import (
	"context"
	"errors"
	"mime"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
)

// checkInvoice rejects a payment that names an invoice which the account does not have. The state machine would ignore
// the name, so a typing error would settle another invoice.
func (s *server) checkInvoice(account, number string) (err error) {
	s.cfg.State.View(func(st *fsm.State) {
		if d, _ := st.Invoices.Numbered(number); number != "" && (d.Account != account || d.IsCreditNote() || !st.Invoices.Current(&d)) {
			err = problem.BadField("body.invoice", problem.Shown(number), "is not an invoice of account %q", account)
		}
	})
	return err
}

// invoiceViewer is the tenant that makes a request. It is zero for the staff.
type invoiceViewer struct {
	Account  string
	Reseller bool // the user also sees the documents that the account and its sub-resellers have issued
}

func invoiceViewerOf(ctx context.Context) invoiceViewer {
	return invoiceViewer{Account: requesterFrom(ctx).tenant(), Reseller: confinedTo(ctx) != ""}
}

// sees reports whether the viewer may read a document. It compares times to exclude the documents of a deleted account
// that had the same ID, and the documents that a sub-reseller issued while it belonged to another reseller.
func (v invoiceViewer) sees(st *fsm.State, d *invoices.Document) bool {
	own := st.Ledger.FindAccount(v.Account)
	switch {
	case v.Account == "":
		return true
	case own == nil || d.At < own.Created:
		return false
	case d.Account == v.Account || v.Reseller && d.Reseller == v.Account:
		return true
	}
	return v.Reseller && st.Ledger.InBranch(v.Account, d.Reseller) && d.At >= st.Ledger.FindAccount(d.Reseller).CustomerSince()
}

// redact removes the mail server's responses from a document that the viewer has received.
func (v invoiceViewer) redact(d client.Invoice) client.Invoice {
	if d.Account == v.Account {
		d.MailError = ""
	}
	return d
}

// addInvoices adds the operations to api.
func (s *server) addInvoices(api huma.API) {
	get := func(path, id, summary string) huma.Operation {
		return openapi.Tagged("invoices", openapi.Operation(api, http.MethodGet, path, id, summary))
	}
	post := func(path, id, summary string) huma.Operation {
		return openapi.Tagged("invoices", openapi.Operation(api, http.MethodPost, path, id, summary, client.RoleBilling))
	}
	file := func(op huma.Operation, format string) huma.Operation {
		op.Responses["200"] = &huma.Response{Description: "The file", Content: map[string]*huma.MediaType{export.Types[format]: {}}}
		return op
	}
	openapi.Register(api, get("/invoices", "list-invoices", "Search invoices and credit notes, newest first"), s.listInvoices)
	huma.Register(api, file(get("/invoices/export", "export-invoices", "Export invoices and credit notes as CSV for accounting"), "csv"), s.exportInvoices)
	openapi.Register(api, get("/invoices/{number}", "get-invoice", "Show an invoice or a credit note"), s.getInvoice)
	huma.Register(api, file(get("/invoices/{number}/pdf", "get-invoice-pdf", "Download an invoice or a credit note as PDF"), "pdf"), s.invoicePDF)
	openapi.Register(api, get("/accounts/{id}/next-invoice", "preview-invoice", "Show the invoice that would be issued now"), s.previewInvoice)
	openapi.Register(api, openapi.Once(post("/accounts/{id}/invoices", "issue-invoice", "Issue an invoice for the charges that are on no invoice yet")), s.issueInvoice)
	openapi.Register(api, openapi.Once(post("/invoices/{number}/credit-notes", "credit-invoice", "Issue a credit note for an invoice")), s.creditInvoice)
	openapi.Register(api, post("/invoices/{number}/mails", "send-invoice", "Mail an invoice or a credit note to its account"), s.sendInvoice)
	openapi.Register(api, openapi.Tagged("invoices", openapi.Operation(api, http.MethodGet, "/invoice-numbers", "get-invoice-numbers",
		"Show the next number of each series", client.RoleBilling, client.RoleAuditor)), s.invoiceNumbers)
	openapi.Register(api, post("/invoice-numbers", "confirm-invoice-numbers", "Confirm the next numbers after a restore, and resume invoicing"), s.confirmNumbers)
}

func (s *server) invoiceNumbers(context.Context, *Reading) (*object[client.InvoiceNumbers], error) {
	out := new(object[client.InvoiceNumbers])
	s.cfg.State.View(func(st *fsm.State) {
		out.Index, out.Body = st.Index(), client.InvoiceNumbers{Paused: st.Invoices.Paused(), Next: st.Invoices.NextNumbers()}
	})
	return out, nil
}

type confirmNumbers struct {
	Keyed
	Body client.NumberConfirmation
}

func (s *server) confirmNumbers(ctx context.Context, in *confirmNumbers) (*object[client.Done], error) {
	for _, number := range in.Body.Next {
		if len(number) > invoices.MaxNumber {
			return nil, problem.BadField("body.next", problem.Shown(number), "must be at most %d bytes long", invoices.MaxNumber)
		}
	}
	return s.commitAndConfirm(ctx, in.Key, &invoices.SetNumbers{Next: in.Body.Next, Confirm: true})
}

// OneInvoice holds the number of a document from a URL path.
type OneInvoice struct {
	Number string `path:"number" minLength:"1" maxLength:"128"`
}

type getInvoice struct {
	OneInvoice
	Reading
}

type invoiceResponse = object[client.Invoice]

// findInvoice returns the document with a number and its artwork, if the user may see the document.
func (s *server) findInvoice(ctx context.Context, number string) (out *invoiceResponse, art report.Artwork, err error) {
	viewer := invoiceViewerOf(ctx)
	s.cfg.State.View(func(st *fsm.State) {
		if d, found := st.Invoices.Numbered(number); found && viewer.sees(st, &d) {
			out = &invoiceResponse{Index: st.Index()}
			out.Body, art = report.WholeInvoiceOf(st, &d)
			out.Body = viewer.redact(out.Body)
		}
	})
	if out == nil {
		return nil, art, problem.NotFound("invoice %q", number).WithHint("tandem invoice list")
	}
	return out, art, nil
}

func (s *server) getInvoice(ctx context.Context, in *getInvoice) (*invoiceResponse, error) {
	out, _, err := s.findInvoice(ctx, in.Number)
	return out, err
}

func (s *server) invoicePDF(ctx context.Context, in *getInvoice) (*huma.StreamResponse, error) {
	d, art, err := s.findInvoice(ctx, in.Number)
	if err != nil {
		return nil, err
	}
	select {
	case s.rendering <- struct{}{}:
		defer func() { <-s.rendering }()
	case <-ctx.Done():
		return nil, s.unavailable(ctx.Err())
	}
	file, err := export.As("pdf", report.Invoice(&d.Body, art))
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		attachFile(ctx, file.Type, file.Name)
		_, _ = ctx.BodyWriter().Write(file.Data) // fails only if the client has disconnected
	}}, err
}

func attachFile(ctx huma.Context, mediaType, name string) {
	ctx.SetHeader("Content-Type", mediaType)
	ctx.SetHeader("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
}

// invoiceCommand converts a request to the command that issues the invoice. The location names the field of the period.
func (s *server) invoiceCommand(account string, in client.InvoiceRequest, location string) (b *invoices.Issue, err error) {
	b = &invoices.Issue{Account: account}
	s.cfg.State.View(func(st *fsm.State) {
		a, valid := st.Ledger.FindAccount(account), true
		if a != nil && in.Period != "" {
			b.Until, valid = report.DayAfter(in.Period, st.At().Std().In(report.Location(*st.Invoices.Zone(a), st.At())))
		}
		if !valid {
			err = problem.BadField(location, in.Period, "is not a valid period: use today, yesterday, this-week, last-week, this-month, last-month, 2026-11 or 2026-11-15")
		}
	})
	return b, err
}

type previewInvoice struct {
	Named
	Reading
	client.InvoiceRequest
}

func (s *server) previewInvoice(ctx context.Context, in *previewInvoice) (out *invoiceResponse, err error) {
	b, err := s.invoiceCommand(in.ID, in.InvoiceRequest, "query.period")
	if err != nil {
		return nil, err
	}
	v := s.sightOf(ctx)
	s.cfg.State.View(func(st *fsm.State) {
		d, o := st.Invoices.Preview(b)
		if o.Code != core.OK {
			err = problem.FromResult(fsm.Result{Code: o.Code, Detail: o.Detail})
			return
		}
		out = &invoiceResponse{Index: st.Index()}
		out.Body, _ = report.WholeInvoiceOf(st, &d)
		out.Body.Gaps = v.gaps(st, st.Invoices.Gaps(st.Ledger.FindAccount(in.ID)))
	})
	return out, err
}

type issueInvoice struct {
	Named
	Keyed
	Body client.InvoiceRequest
}

func (s *server) issueInvoice(ctx context.Context, in *issueInvoice) (*invoiceResponse, error) {
	b, err := s.invoiceCommand(in.ID, in.Body, "body.period")
	if err == nil {
		err = needKey(in.Key)
	}
	if err != nil {
		return nil, err
	}
	return s.commitInvoice(ctx, in.Key, b)
}

type creditInvoice struct {
	OneInvoice
	Keyed
	Body client.CreditRequest
}

func (s *server) creditInvoice(ctx context.Context, in *creditInvoice) (*invoiceResponse, error) {
	if err := needKey(in.Key); err != nil {
		return nil, err
	}
	d, _, err := s.findInvoice(ctx, in.Number)
	if err != nil {
		return nil, err
	}
	b := &invoices.Credit{Account: d.Body.Account, Invoice: in.Number, Reason: in.Body.Reason, Rebill: in.Body.Rebill}
	if amount := in.Body.Amount; amount != nil {
		if b.Net = *amount; b.Net <= 0 { // in the command, zero stands for the whole invoice
			return nil, problem.BadField("body.amount", amount.String(), "must be more than zero; leave it out to credit the whole invoice")
		}
	}
	if rate := in.Body.Rate; rate != nil {
		b.Rate, b.HasRate = *rate, true
	}
	return s.commitInvoice(ctx, in.Key, b)
}

type sendInvoice struct {
	OneInvoice
	Keyed
}

func (s *server) sendInvoice(ctx context.Context, in *sendInvoice) (*invoiceResponse, error) {
	d, _, err := s.findInvoice(ctx, in.Number)
	if err != nil {
		return nil, err
	}
	return s.commitInvoice(ctx, in.Key, &invoices.Send{Account: d.Body.Account, Invoice: in.Number})
}

// commitInvoice commits a command, and returns the document that it has issued or queued.
func (s *server) commitInvoice(ctx context.Context, key string, b invoices.Command) (*invoiceResponse, error) {
	r, err := s.commit(ctx, key, b)
	if p, ok := errors.AsType[*problem.Error](err); ok && r.Code == core.Conflict {
		p.Gaps = s.invoiceBlockers(ctx, b)
	}
	if err != nil {
		return nil, err
	}
	var d invoices.Document
	s.cfg.State.View(func(st *fsm.State) { d, _ = st.Invoices.Document(r.Count) })
	out, _, err := s.findInvoice(ctx, d.Number)
	if err == nil {
		out.Index = r.Index
	}
	return out, err
}

// invoiceBlockers returns all gaps that keep a command from succeeding. Its rejection names only the first gap.
func (s *server) invoiceBlockers(ctx context.Context, b invoices.Command) (gaps []client.Gap) {
	v := s.sightOf(ctx)
	s.cfg.State.View(func(st *fsm.State) {
		find := st.Invoices.Gaps
		if b.Kind() == core.KindSendInvoice {
			find = st.Invoices.MailGaps
		}
		if a := st.Ledger.FindAccount(b.Subject().ID); a != nil {
			gaps = v.gaps(st, find(a))
		}
	})
	return slices.DeleteFunc(gaps, func(g client.Gap) bool { return !g.Blocks })
}
