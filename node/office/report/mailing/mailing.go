// Package mailing sends scheduled reports, invoices, payment reminders and balance alarms by email. It also
// sends customers their CDRs, by email or SFTP.
//
// It stores nothing: the next mail to send is derived from the replicated state. The leader first commits a claim on
// the mail, which keeps other nodes from sending it. It then sends the mail and commits that it was sent, even if the
// node has lost leadership by then. A change of leader therefore neither loses nor duplicates a mail.
//
// A mail is sent twice only if the node dies or is cut off after the mail server has accepted the mail but before the
// second commit. This cannot be avoided, because SMTP offers no way to ask whether a message has arrived. The second
// copy has the same Message-ID.
//
// A claim on a report or an invoice lasts for two minutes, and the node sends the mail within one minute.
package mailing

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/notify/alarm"
	"tandem/node/notify/channel"
	"tandem/node/notify/mail"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
	"tandem/node/office/tabular"
)

const (
	// Every is how often the leader should check for mail that is due.
	Every = 10 * time.Second
	// maxRefusals is the number of attempts after which a mail that fails permanently is skipped, so that one wrong
	// address does not hold up the statements of all other customers.
	maxRefusals = 3
	// maxBodyRows is the maximum number of rows of each table shown in the body of a mail.
	maxBodyRows = 20
	// stopGrace is how long a node may delay its shutdown to finish a report e-mail that it has taken on.
	stopGrace = 5 * time.Second
)

// Proposer commits commands.
type Proposer interface {
	Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
}

// Sender sends scheduled reports and invoices.
type Sender struct {
	Reports  report.Maker
	Proposer Proposer
	Channels channel.Opener
	InCharge func() bool
	Alarms   *alarm.List
	Log      *slog.Logger
	ShowCDR  ShowCDR
	Dir      string // its disk holds temporary files

	afterAccount string // where SendBalanceAlarms continues
}

// SendDue sends all report emails that are due, if this node is the one responsible for sending them. It takes one
// email from each schedule in turn, so that a schedule with thousands of statements does not delay the others.
func (s *Sender) SendDue(ctx context.Context) {
	for progress := true; progress && ctx.Err() == nil; {
		progress = false
		var schedules []exports.ReportSchedule
		s.Reports.State.View(func(st *fsm.State) { schedules = st.Exports.ReportSchedules() })
		s.raiseAlarms(schedules)
		for i := range schedules {
			if s.InCharge() && s.advance(ctx, &schedules[i]) {
				progress = true
			}
		}
	}
}

func (s *Sender) raiseAlarms(schedules []exports.ReportSchedule) {
	var found []alarm.Alarm
	for _, r := range schedules {
		if problems := slices.Concat([]string{r.Error}, r.Undelivered); cmp.Or(problems...) != "" && !r.Paused {
			found = append(found, alarm.Alarm{Subject: r.ID, Text: "has undelivered mail: " + cmp.Or(problems...),
				Next: "check the schedule's recipients and mail channel: tandem report schedule show " + r.ID})
		}
	}
	s.Alarms.Report(alarm.Mailing, found...)
}

// advance emails the next report of a schedule if that report is due. It returns true if the schedule can move on to
// the following report.
func (s *Sender) advance(ctx context.Context, schedule *exports.ReportSchedule) bool {
	var r run
	var now core.Time
	var account ledger.Account
	s.Reports.State.View(func(st *fsm.State) {
		r, now = nextRun(st, schedule), st.At()
		account, _ = st.Ledger.Account(r.Account)
	})
	if r.Paused || r.due.IsZero() || now < r.Wait || now.Std().Before(r.due) {
		return false
	}
	step := exports.AdvanceMailing{Schedule: r.ID, Mailing: exports.Mailing{Day: r.day}}
	eachCustomer := r.ForEachCustomer() && r.Every != exports.EveryInvoice
	if eachCustomer {
		account = s.nextCustomer(&r)
		step.Mailing.Account = account.ID
	}
	if eachCustomer && account.ID == "" || r.Every == exports.EveryInvoice && r.invoice == "" {
		step.Step = exports.MailingSkipped
		return s.conclude(ctx, &step)
	}
	if s.unfinished(&r, account.ID, now) {
		return false
	}
	var calls callList
	var message mail.Message
	var err error
	defer func() { calls.Close() }() // a list can hold a file even after an error
	if r.Report == exports.CDRs {
		calls, err = s.listCalls(ctx, &r, &account)
	}
	uploads := new(s.channel(r.Channel)).IsSFTP()
	if err == nil && !uploads {
		message, err = s.compose(ctx, &r, &account, &calls)
	}
	// Claiming the mail stops other nodes from sending it, until exports.MailingLease has passed. Compute the sending
	// deadline first, so that this node always stops sending before its claim expires.
	deadline := time.Now().Add(exports.MailingLease / 2)
	claim, claimErr := s.Proposer.Propose(ctx, cluster.PriorityStart, "", new(step))
	if claimErr != nil || claim.Code != core.OK {
		return false
	}
	ctx, cancel := withGrace(ctx)
	defer cancel()
	if err == nil && uploads {
		err = s.upload(ctx, r.Channel, &calls)
	} else if err == nil {
		err = s.send(ctx, deadline, r.Channel, message)
	}
	step.Step, step.Claim = exports.MailingSent, uint32(claim.Count)
	if err != nil {
		s.Log.Warn("sending a report failed", "schedule", r.ID, "account", account.ID, "err", err)
		step.Step, step.Error = exports.MailingFailed, channel.Reason(fmt.Errorf("%s: %w", cmp.Or(account.ID, r.Report), err))
		// Retries for a customer without an address would shorten the notice that all later customers get.
		if isPermanent(err) && step.Claim >= maxRefusals || r.Report == exports.RateNotice && errors.Is(err, errNoRecipient) {
			step.Step = exports.MailingSkipped
		}
	}
	return s.conclude(ctx, &step)
}

// unfinished reports whether the period of a run has not ended yet in the customer's time zone.
func (s *Sender) unfinished(r *run, account string, now core.Time) bool {
	name := r.Report
	if r.Every == exports.EveryInvoice {
		return false
	} else if name == exports.CDRs {
		name = "statement"
	}
	end, err := s.Reports.Check(name, r.query(account))
	return err == nil && now.Std().Before(end)
}

func (s *Sender) channel(id string) (c alarms.Channel) {
	s.Reports.State.View(func(st *fsm.State) { c, _ = st.Alarms.Channel(id) })
	return c
}

// withGrace returns a context that ends stopGrace after its parent.
func withGrace(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	stop := context.AfterFunc(parent, func() { time.AfterFunc(stopGrace, cancel) })
	return ctx, func() {
		stop()
		cancel()
	}
}

// nextCustomer returns the next customer that should receive a mail, or the zero Account if there is none. A schedule
// covers only the direct customers of the operator or of one reseller. Mail from the operator to a reseller's customers
// would reveal who runs the switch.
func (s *Sender) nextCustomer(r *run) (next ledger.Account) {
	after, end := "", r.end
	if r.Report != exports.RateNotice {
		end = report.Midnight(r.end, r.zone)
	}
	if r.Done.Day == r.day {
		after = r.Done.Account
	}
	for more := true; more && next.ID == ""; {
		s.Reports.State.View(func(st *fsm.State) {
			page := st.Ledger.Accounts(after, table.MaxPage)
			more = len(page) > 0
			for i := 0; i < len(page) && next.ID == ""; i++ {
				a := &page[i]
				after = a.ID
				if a.Type == ledger.Customer && a.Created.Std().Before(end) && st.Ledger.SellerOf(a) == r.Reseller && r.concerns(st, a) {
					next = *a
				}
			}
		})
	}
	return next
}

// concerns reports whether a customer gets a mail in this run. A customer without an email address counts for rate
// notices, so that the operator learns that it was not told.
func (r *run) concerns(st *fsm.State, a *ledger.Account) bool {
	if r.Report == exports.RateNotice {
		return len(r.changedTables(st, a)) > 0
	}
	return len(a.Email) > 0 && (r.Report != exports.LowBalance || st.Ledger.LevelOf(a) >= ledger.BalanceLow)
}

var errNoRecipient = errors.New("the account has no email address")

func (s *Sender) compose(ctx context.Context, r *run, account *ledger.Account, calls *callList) (mail.Message, error) {
	if r.Report == exports.RateNotice {
		m, err := s.rateNotice(r, account)
		if m.To = account.RateEmail; len(m.To) == 0 {
			m.To = account.Email
		}
		if len(m.To) == 0 {
			err = errNoRecipient
		}
		return m, err
	}
	m := mail.Message{To: r.To}
	if len(m.To) == 0 {
		if m.To = account.Email; len(m.To) == 0 {
			return m, errNoRecipient
		}
	}
	if r.Report == exports.LowBalance || r.Report == exports.CDRs {
		var seller exports.Letterhead
		s.Reports.State.View(func(st *fsm.State) { seller = st.Exports.LetterheadFor(account) })
		m.ID = fmt.Sprintf("%s.%d.%s.%d", r.ID, r.Since, account.ID, r.day)
		if r.Report == exports.CDRs {
			err := calls.attach(&m, account, seller.Name)
			return m, err
		}
		m.Subject, m.Text = report.BalanceMail(account, ledger.BalanceLow, seller.Name)
		return m, nil
	}
	made, err := s.Reports.Make(ctx, r.Report, r.query(account.ID))
	if err != nil {
		return m, err
	}
	if made.Partial && !made.Lost && r.Claims < maxRefusals { // after maxRefusals attempts, send the partial report with its warning
		return m, report.ErrIncomplete
	}
	file, err := export.As(cmp.Or(r.Format, "pdf"), made)
	m.ID = fmt.Sprintf("%s.%d.%s", r.ID, r.Since, made.Name)
	m.Subject = strings.Join(strings.Fields(made.Title+" "+account.ID), " ") + ", " + made.Facts[0].Value
	m.Text, m.Attachments = export.Text(abridged(*made)), []mail.Attachment{mail.Attachment(file)}
	return m, err
}

func abridged(r client.Report) *client.Report {
	r.Tables = slices.Clone(r.Tables)
	for i, t := range r.Tables {
		if len(t.Rows) > maxBodyRows {
			r.Tables[i].Rows = append(t.Rows[:maxBodyRows:maxBodyRows], []string{"…"})
		}
	}
	return &r
}

func (s *Sender) send(ctx context.Context, deadline time.Time, through string, m mail.Message) error {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	server, err := s.Channels.Mail(new(s.channel(through)))
	if err != nil {
		return err
	}
	m.Attachments = slices.Clone(m.Attachments)
	for i, a := range m.Attachments {
		if strings.HasSuffix(a.Name, ".csv") {
			m.Attachments[i].Data, _ = io.ReadAll(tabular.ForExcel(io.NewSectionReader(bytes.NewReader(a.Data), 0, int64(len(a.Data))))) // it is in memory
		}
	}
	return server.Send(ctx, m)
}

// serverDown reports whether an error is likely to affect all mail through the same channel.
func serverDown(err error) bool {
	return err != nil && !isPermanent(err) && !mail.Rejected(err)
}

// isPermanent reports whether an error is permanent, so that retrying will not help.
func isPermanent(err error) bool {
	_, wrong := errors.AsType[*report.QueryError](err)
	return wrong || mail.Permanent(err) || errors.Is(err, errNoRecipient) || report.TooLarge(err) || errors.Is(err, export.ErrTooLong) ||
		errors.Is(err, tabular.ErrTooManyRows) || errors.Is(err, errTooLargeForMail) || cdr.OnlyLost(err)
}

// conclude commits the outcome of sending a mail and reports whether the command was accepted. It retries until ctx
// ends, so that the outcome is not lost during a leader election.
func (s *Sender) conclude(ctx context.Context, step core.Body) bool {
	for {
		if r, err := s.Proposer.Propose(ctx, cluster.PriorityExtend, "", step); err == nil && r.Code != core.StaleCommand {
			return r.Code == core.OK
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(time.Second):
		}
	}
}
