// Package invoicing holds the API operations on invoices and credit notes. It decides which documents a customer or a
// reseller may see. It never computes an amount, because the state machine does that. Fill in an [API] and call its
// Register method.
package invoicing

import (
	"context"
	"mime"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/rest"
	"tandem/node/client"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
)

// API serves the operations on invoices.
type API struct {
	rest.Server
	// Viewer returns the user who makes the request.
	Viewer func(context.Context) Viewer
	// NeedKey returns an error if a request has no idempotency key.
	NeedKey func(key string) error
	// NextLink returns the Link header that leads to the page of a list with the given cursor.
	NextLink func(ctx context.Context, cursor string) string

	rendering chan struct{} // capacity 1: only one PDF is made at a time, so that downloads cannot take the CPUs from calls
}

// Viewer is the tenant that makes a request. It is zero for the staff.
type Viewer struct {
	Account  string
	Reseller bool // the user also sees the documents that the account and its sub-resellers have issued
}

// sees reports whether the viewer may read a document. It compares times to exclude the documents of a deleted account
// that had the same ID, and the documents that a sub-reseller issued while it belonged to another reseller.
func (v Viewer) sees(st *fsm.State, d *invoices.Document) bool {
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
func (v Viewer) redact(d client.Invoice) client.Invoice {
	if d.Account == v.Account {
		d.MailError = ""
	}
	return d
}

// Register adds the operations to api.
func (s API) Register(api huma.API) {
	s.rendering = make(chan struct{}, 1)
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
	openapi.Register(api, get("/invoices", "list-invoices", "Search invoices and credit notes, newest first"), s.list)
	huma.Register(api, file(get("/invoices/export", "export-invoices", "Export invoices and credit notes as CSV for accounting"), "csv"), s.export)
	openapi.Register(api, get("/invoices/{number}", "get-invoice", "Show an invoice or a credit note"), s.get)
	huma.Register(api, file(get("/invoices/{number}/pdf", "get-invoice-pdf", "Download an invoice or a credit note as PDF"), "pdf"), s.pdf)
	openapi.Register(api, get("/accounts/{id}/next-invoice", "preview-invoice", "Show the invoice that would be issued now"), s.preview)
	openapi.Register(api, openapi.Once(post("/accounts/{id}/invoices", "issue-invoice", "Issue an invoice for the charges that are on no invoice yet")), s.issue)
	openapi.Register(api, openapi.Once(post("/invoices/{number}/credit-notes", "credit-invoice", "Issue a credit note for an invoice")), s.credit)
	openapi.Register(api, post("/invoices/{number}/mails", "send-invoice", "Mail an invoice or a credit note to its account"), s.send)
}

// Numbered holds the number of a document from a URL path.
type Numbered struct {
	Number string `path:"number" minLength:"1" maxLength:"128"`
}

type getInvoice struct {
	Numbered
	rest.Reading
}

type answer = rest.Object[client.Invoice]

// find returns the document with a number and the seller's logo, if the user may see the document.
func (s API) find(ctx context.Context, number string) (out *answer, logo string, err error) {
	viewer := s.Viewer(ctx)
	s.View(func(st *fsm.State) {
		if d, found := st.Invoices.Numbered(number); found && viewer.sees(st, &d) {
			out = &answer{Index: st.Index()}
			out.Body, logo = report.WholeInvoiceOf(st, &d)
			out.Body = viewer.redact(out.Body)
		}
	})
	if out == nil {
		return nil, "", problem.NotFound("invoice %q", number).WithHint("tandem invoice list")
	}
	return out, logo, nil
}

func (s API) get(ctx context.Context, in *getInvoice) (*answer, error) {
	out, _, err := s.find(ctx, in.Number)
	return out, err
}

func (s API) pdf(ctx context.Context, in *getInvoice) (*huma.StreamResponse, error) {
	d, logo, err := s.find(ctx, in.Number)
	if err != nil {
		return nil, err
	}
	select {
	case s.rendering <- struct{}{}:
		defer func() { <-s.rendering }()
	case <-ctx.Done():
		return nil, s.Unavailable(ctx.Err())
	}
	file, err := export.As("pdf", report.Invoice(&d.Body, logo))
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		attach(ctx, file.Type, file.Name)
		_, _ = ctx.BodyWriter().Write(file.Data) // fails only if the client has disconnected
	}}, err
}

func attach(ctx huma.Context, mediaType, name string) {
	ctx.SetHeader("Content-Type", mediaType)
	ctx.SetHeader("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
}

// command converts a request to the command that issues the invoice. The location names the field of the period.
func (s API) command(account string, in client.InvoiceRequest, location string) (b *invoices.Issue, err error) {
	b = &invoices.Issue{Account: account}
	s.View(func(st *fsm.State) {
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
	rest.Named
	rest.Reading
	client.InvoiceRequest
}

func (s API) preview(_ context.Context, in *previewInvoice) (out *answer, err error) {
	b, err := s.command(in.ID, in.InvoiceRequest, "query.period")
	if err != nil {
		return nil, err
	}
	s.View(func(st *fsm.State) {
		d, o := st.Invoices.Preview(b)
		if o.Code != core.OK {
			err = problem.FromResult(fsm.Result{Code: o.Code, Detail: o.Detail})
			return
		}
		out = &answer{Index: st.Index()}
		out.Body, _ = report.WholeInvoiceOf(st, &d)
	})
	return out, err
}

type issueInvoice struct {
	rest.Named
	rest.Keyed
	Body client.InvoiceRequest
}

func (s API) issue(ctx context.Context, in *issueInvoice) (*answer, error) {
	b, err := s.command(in.ID, in.Body, "body.period")
	if err == nil {
		err = s.NeedKey(in.Key)
	}
	if err != nil {
		return nil, err
	}
	return s.commit(ctx, in.Key, b)
}

type creditInvoice struct {
	Numbered
	rest.Keyed
	Body client.CreditRequest
}

func (s API) credit(ctx context.Context, in *creditInvoice) (*answer, error) {
	if err := s.NeedKey(in.Key); err != nil {
		return nil, err
	}
	d, _, err := s.find(ctx, in.Number)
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
	return s.commit(ctx, in.Key, b)
}

type sendInvoice struct {
	Numbered
	rest.Keyed
}

func (s API) send(ctx context.Context, in *sendInvoice) (*answer, error) {
	d, _, err := s.find(ctx, in.Number)
	if err != nil {
		return nil, err
	}
	return s.commit(ctx, in.Key, &invoices.Send{Account: d.Body.Account, Invoice: in.Number})
}

// commit commits a command, and returns the document that it has issued or queued.
func (s API) commit(ctx context.Context, key string, b invoices.Command) (*answer, error) {
	r, err := s.Commit(ctx, key, b)
	if err != nil {
		return nil, err
	}
	var d invoices.Document
	s.View(func(st *fsm.State) { d, _ = st.Invoices.Document(r.Count) })
	out, _, err := s.find(ctx, d.Number)
	if err == nil {
		out.Index = r.Index
	}
	return out, err
}
