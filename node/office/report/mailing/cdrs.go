package mailing

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/notify/mail"
	"tandem/node/office/cdrfile"
	"tandem/node/office/reconcile"
	"tandem/node/office/report"
	"tandem/node/office/tabular"
)

const (
	// A mail carries a file of up to maxPlainCDRs bytes as it is, and a larger file in a ZIP archive of up to maxZippedCDRs
	// bytes. With its encoding, such a mail stays below the common limit of 25 MB.
	maxPlainCDRs  = 2 << 20
	maxZippedCDRs = 15 << 20
	// uploadTime limits an upload. It may outlast the claim, because a second upload only replaces the file.
	uploadTime = 30 * time.Minute
	// invoicesAtOnce is the number of documents that one search for the next invoice reads.
	invoicesAtOnce = 1000
)

var errTooLargeForMail = errors.New("the CDRs exceed 15 MB after compression: send them daily, or to an SFTP server")

// nextInvoice returns the run for the oldest invoice whose CDRs have not been sent. Its invoice is empty if the run only
// passes over documents that do not concern the schedule.
func nextInvoice(s *fsm.State, schedule *exports.ReportSchedule) run {
	r := run{ReportSchedule: *schedule}
	issued, _, _ := s.Invoices.Counts()
	done := max(uint64(r.Done.Day), uint64(sort.Search(int(issued), func(i int) bool {
		d, _ := s.Invoices.Document(uint64(i + 1))
		return d.At >= r.Since
	})))
	for id := done + 1; id <= issued && r.due.IsZero(); id++ {
		d, _ := s.Invoices.Document(id)
		if r.coversInvoice(s, &d) {
			r.invoice, r.invoiced, r.Account = d.Number, cdrfile.InvoicedBy(s, &d), d.Account
		}
		if r.invoice != "" || id == done+invoicesAtOnce {
			r.day, r.due = int32(id), d.At.Std()
		}
	}
	return r
}

func (r *run) coversInvoice(s *fsm.State, d *invoices.Document) bool {
	switch {
	case d.IsCreditNote() || !s.Invoices.Current(d) || !slices.ContainsFunc(d.Lines, func(l invoices.Row) bool { return l.Item <= invoices.ItemCorrections }):
		return false
	case r.Account != "":
		return d.Account == r.Account
	}
	return d.Reseller == r.Reseller && len(s.Ledger.FindAccount(d.Account).Email) > 0
}

// callList is the file with a customer's CDRs.
type callList struct {
	*reconcile.Scratch
	report.CallList
}

// listCalls writes the customer's view of the calls that an account is charged for in a run. It fails rather than return a
// list that does not add up. The caller must close the list, also after an error.
func (s *Sender) listCalls(ctx context.Context, r *run, account *ledger.Account) (l callList, _ error) {
	if account.Type != ledger.Customer {
		return l, &report.QueryError{Field: "account", Value: r.Account, Problem: "is not a customer"}
	}
	var q client.ReportQuery
	if r.invoiced == nil {
		q = r.query(account.ID)
	} else {
		q = client.ReportQuery{Account: account.ID, From: r.invoiced.Since().Std().Format(time.RFC3339Nano)}
	}
	maker := s.Reports
	maker.ForReseller = r.Reseller != ""
	span, err := maker.Span(q)
	if err != nil {
		return l, err
	}
	j := &cdrfile.Journal{Zone: span.Zone, Customer: true, Invoice: r.invoiced}
	j.Query.Account, j.Query.BookedFrom, j.Query.BookedTo = account.ID, span.From, span.To
	l.Span, l.Invoice, l.File = span, r.invoice, fmt.Sprintf("cdrs-%s-%s.csv", account.ID, cmp.Or(strings.ReplaceAll(r.invoice, "/", "-"), span.Name))
	if l.Scratch, err = reconcile.NewScratch(s.Dir); err != nil {
		return l, err
	}
	file := j.NewFile("csv")
	err = j.Scan(ctx, s.Reports.CDRs, func(batch []cdrs.CDR) error {
		err := file.Add(s.chargedCalls(batch, account.ID))
		_, errWrite := file.WriteTo(l.Scratch)
		return cmp.Or(err, errWrite)
	})
	_, errWrite := file.WriteTo(l.Scratch)
	l.Net, l.Tax = file.Charged()
	return l, cmp.Or(err, errWrite)
}

// chargedCalls converts the CDRs of the calls that were answered or that cost the account something.
func (s *Sender) chargedCalls(batch []cdrs.CDR, account string) (shown []client.CDR) {
	s.Reports.State.View(func(st *fsm.State) {
		for i := range batch {
			r, out := &batch[i], client.CDR{}
			if charge, _ := cdrfile.ChargeOf(r, account); r.Answered != 0 || charge.Fee != 0 {
				s.ShowCDR(&out, r, st.Serials())
				out.AreaName = st.Lists.AreaName(r.Destination())
				shown = append(shown, out)
			}
		}
	})
	return shown
}

// attach makes m the mail that carries the list.
func (l *callList) attach(m *mail.Message, account *ledger.Account, seller string) error {
	file := mail.Attachment{Name: l.File, Type: cdrfile.MediaType("csv")}
	var err error
	if content := l.From(0); content.Size() <= maxPlainCDRs {
		file.Data, err = io.ReadAll(content)
	} else {
		file.Name, file.Type = strings.TrimSuffix(l.File, ".csv")+".zip", "application/zip"
		file.Data, err = zipped(l.File, tabular.ForExcel(content))
	}
	m.Subject, m.Text = l.Mail(account, seller)
	m.Attachments = []mail.Attachment{file}
	return err
}

func zipped(name string, content io.Reader) ([]byte, error) {
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	w, err := archive.Create(name)
	for err == nil && out.Len() <= maxZippedCDRs {
		_, err = io.CopyN(w, content, maxPlainCDRs)
	}
	if !errors.Is(err, io.EOF) {
		return nil, cmp.Or(err, errTooLargeForMail)
	}
	err = archive.Close()
	return out.Bytes(), err
}

// upload stores the list on the SFTP server of a channel.
func (s *Sender) upload(ctx context.Context, through string, l *callList) error {
	ctx, cancel := context.WithTimeout(ctx, uploadTime)
	defer cancel()
	server, err := s.Channels.SFTP(new(s.channel(through)))
	if err != nil {
		return err
	}
	return server.Put(ctx, l.File, l.From(0))
}

// ShowCDR converts a CDR to the form that the API uses.
type ShowCDR func(out *client.CDR, r *cdrs.CDR, serials core.Serials)
