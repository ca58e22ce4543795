package exports

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// ReportSchedule sends a report by email after each day, week or month. It can also send CDRs to an SFTP server.
type ReportSchedule struct {
	ID       string
	Report   string
	By       string
	Account  string
	Every    string
	At       string // time of day
	Calendar string
	Workdays bool
	Paused   bool
	Format   string
	Channel  string
	To       []string
	Reseller string // the reseller whose customers receive the mail; empty: the operator's own customers

	// The state machine maintains the following fields. Editing the report schedule (fsm.Put) does not change them.
	Since       core.Time // mail that was due before this time is not sent
	Done        Mailing   // latest finished mailing; all earlier ones are finished too
	DayBefore   int32     // the Day of the mailings before those of Done.Day
	Wait        core.Time // no node may claim the next mailing before this time
	Claims      uint32    // how many times nodes have claimed the next mailing in order to send it
	Error       string    // why the next mailing could not be sent
	Sent        uint64
	LastSent    core.Time
	Undelivered []string // mails of the latest period that could not be delivered, with the reasons
}

// Mailing identifies one email of a report schedule.
type Mailing struct {
	Day     int32  // first day after the reported period, in days since 1970; for rate notices, their due time in minutes; or an invoice's ID
	Account string // the customer; empty if the period has only one mail, or all its mails are done
}

func (m Mailing) after(o Mailing) bool {
	if m.Day != o.Day {
		return m.Day > o.Day
	}
	return o.Account != "" && (m.Account == "" || m.Account > o.Account)
}

// Fields implements [core.Encodable].
func (m *Mailing) Fields(c *wire.Codec) {
	core.WireInt32(c, &m.Day)
	core.WireName(c, &m.Account)
}

const (
	// LowBalance is the report that reminds each customer whose balance is below its threshold.
	LowBalance = "low-balance"
	// RateNotice is the report that tells each customer about changes to its rates. It is sent after every change.
	RateNotice  = "rate-notice"
	everyChange = "change"
	// CDRs is the report that lists a customer's calls, in the customer's view.
	CDRs = "cdrs"
	// EveryInvoice sends CDRs after each invoice, instead of after a period.
	EveryInvoice = "invoice"

	maxReportSchedules = table.MaxPage
	maxUndelivered     = 50 // per schedule; the oldest entries are dropped
	longestMailPause   = 30 * time.Minute

	// MailingLease is how long a node that has claimed a mailing has the exclusive right to send it.
	MailingLease = 2 * time.Minute
)

// ReportScheduleEntity describes the report schedule as an entity.
var ReportScheduleEntity = core.Entity{
	Kind: core.SubjectReportSchedule, Path: "/report-schedules", Key: "id",
	Help: "A report schedule sends a report, statements or CDRs every day, week or month, CDRs with every invoice, or rate notices after every change",
	New:  func(id string) core.Record { return &ReportSchedule{ID: id} },
}

// audioReport is the name of the report about bad audio.
const audioReport = "audio"

var (
	reportName = schema.Extended([]string{
		"morning", "statement", "bill", "settlement", "balance", "profit", "traffic", "causes", "distribution", "fraud", "top", "worst",
		"carrier-prices", "illegal", "waivers", LowBalance, RateNotice, CDRs,
	}, audioReport)
	reportGrouping = schema.OneOf("customer", "carrier", "mapping_gateway", "gateway", "destination", "caller_country", "callee_country", "phone", "batch", "card", "day", "hour")
	reportInterval = schema.OneOf("day", "week", "month", everyChange, EveryInvoice)
	reportFormat   = schema.OneOf("pdf", "xlsx", "csv")
	timeOfDay      = core.ShortText.Checked(core.ParsedBy(ParseTimeOfDay))
)

// ParseTimeOfDay parses a time of day in hours and minutes, such as "07:30".
func ParseTimeOfDay(text string) (time.Time, error) {
	t, err := time.Parse("15:04", text)
	if err != nil {
		return t, fmt.Errorf("%q is not a time of day such as 07:30", text)
	}
	return t, nil
}

// Subject implements [core.Record].
func (r *ReportSchedule) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectReportSchedule, ID: r.ID}
}

// Describe implements [core.Record].
func (r *ReportSchedule) Describe(d *schema.Description) {
	d.Group("report contents")
	schema.Add(d, 1, "report", &r.Report, reportName,
		"The report that is attached to the mail. \"cdrs\" is a customer's list of calls, without carriers and costs").
		Label("Report to send").Required()
	schema.Add(d, 2, "by", &r.By, reportGrouping,
		"What each row of the report stands for, such as a customer, a carrier or a day").
		Label("Group rows by").Default("the report's usual grouping")
	schema.Add(d, 3, "account", &r.Account, core.AccountRef,
		"Limit the report to this customer or carrier. If empty, statements and CDRs go to every customer that has an email address").
		Label("Only this account").Default("all accounts").Basic()
	schema.Add(d, 4, "format", &r.Format, reportFormat,
		"The format of the attached file").
		Label("File format").Default("pdf, but xlsx for rate notices and csv for CDRs")
	schema.Add(d, 5, "to", &r.To, core.MailRecipients,
		"The addresses that receive the report. If empty, statements and CDRs go to the email address of their account").
		Label("Mail recipients").Example("billing@example.com").Basic()
	schema.Add(d, 6, "channel", &r.Channel, alarms.ChannelRef,
		"The channel whose mail server sends the report. The CDRs of one account can also go to an SFTP server").
		Label("Mail or SFTP channel").Required()
	schema.Add(d, 7, "reseller", &r.Reseller, core.AccountRef,
		"Statements, CDRs, rate notices or low-balance reminders go to the customers of this reseller instead of your own customers").
		Label("Customers of reseller").Naming("reseller").Default("your own customers")
	d.Group("sending schedule")
	schema.Add(d, 10, "every", &r.Every, reportInterval,
		"Send the report after the end of each day, week or month. Weeks start on Monday. For rate notices, choose \"change\". "+
			"For CDRs, you can also choose \"invoice\"").
		Label("Reporting period").Required()
	schema.Add(d, 11, "at", &r.At, timeOfDay,
		"The report is sent at this time, in the calendar's time zone").
		Label("Time of day").Example("07:30").Default("07:00").Basic()
	schema.Add(d, 12, "calendar", &r.Calendar, core.CalendarRef,
		"The calendar that supplies the time zone and holidays").
		Label("Calendar for sending").Default("the system time zone, no holidays")
	schema.Add(d, 13, "workdays", &r.Workdays, schema.Bool,
		"Delay a report that is due on a weekend or holiday until the next workday").
		Label("Send on workdays only")
	schema.Add(d, 14, "paused", &r.Paused, schema.Bool,
		"Send no reports. Reports that fall due during the pause are not sent later").
		Label("Sending is paused").Basic()
}

// Fields implements [core.Encodable].
func (r *ReportSchedule) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	wire.Int(c, &r.Since)
	r.Done.Fields(c)
	wire.Int(c, &r.Wait)
	c.U32(&r.Claims)
	core.WireMemo(c, &r.Error)
	c.Uint(&r.Sent)
	wire.Int(c, &r.LastSent)
	wire.Slice(c, &r.Undelivered, maxUndelivered, core.WireMemo)
	x := c.Extra()
	wire.Add(&x, 70, &r.DayBefore, core.WireInt32)
	x.End()
}

func (s *State) admitReportSchedule(_ *core.Tx, r, old *ReportSchedule) core.Outcome {
	c, _ := s.alarms.Channel(r.Channel)
	if o := cmp.Or(core.CheckLevel(r, s.env.Head.Level), s.admitCDRSchedule(r, &c)); o.Code != core.OK {
		return o
	}
	if !c.IsMail() && !c.IsSFTP() {
		return core.Invalidf("channel", "%q is not a mail channel", r.Channel)
	}
	switch notices := r.Report == RateNotice; {
	case (notices || r.Report == LowBalance) && (r.Account != "" || len(r.To) > 0):
		return core.Invalidf("report", "%s goes to each customer's own email address, so the settings account and to must be empty", r.Report)
	case notices != (r.Every == everyChange):
		return core.Invalidf("every", "must be %q for rate notices, and day, week or month for all other reports", everyChange)
	case notices && (r.Format == "pdf" || r.At != "" || r.Workdays):
		return core.Invalidf("report", "rate notices are sent at once, as xlsx or csv, so the settings at and workdays must be empty")
	}
	if a := s.ledger.FindAccount(r.Reseller); a != nil && !a.Resells() {
		return core.Invalidf("reseller", "account %q is not a reseller", r.Reseller)
	} else if a != nil && (!r.ForEachCustomer() || len(r.To) > 0) {
		return core.Invalidf("reseller", "a reseller's schedule can only send statements, rate notices or low-balance reminders to the email of each customer")
	}
	if len(r.To) == 0 && r.Report != "statement" && r.Report != CDRs && !r.ForEachCustomer() {
		return core.Invalidf("to", "is required, because only statements can be sent to the account's own email address")
	}
	if old == nil || old.Paused || old.Every != r.Every {
		r.Since = s.env.Now
	}
	if old != nil && ((old.Report == RateNotice) != (r.Report == RateNotice) || (old.Every == EveryInvoice) != (r.Every == EveryInvoice)) { // Mailing.Day changes its unit
		r.Done, r.DayBefore = Mailing{}, 0
	}
	if r.Error != "" {
		r.Wait = 0 // retry at once: the change may have fixed the error
	}
	r.Undelivered = nil // assume that the operator has dealt with the undelivered mail
	return core.Outcome{}
}

// ForEachCustomer reports whether the schedule sends a separate mail to each customer.
func (r *ReportSchedule) ForEachCustomer() bool {
	return r.Report == LowBalance || r.Report == RateNotice || (r.Report == "statement" || r.Report == CDRs) && r.Account == ""
}

// NeedsLevel implements [core.Levelled].
func (r *ReportSchedule) NeedsLevel() core.Gate {
	if r.Report == CDRs || r.Every == EveryInvoice {
		return core.LevelCustomerCDRs
	}
	if r.Report == audioReport {
		return core.LevelAudio
	}
	return 0
}

// admitCDRSchedule checks the settings that concern CDRs. The argument c is the schedule's channel.
func (s *State) admitCDRSchedule(r *ReportSchedule, c *alarms.Channel) core.Outcome {
	switch a := s.ledger.FindAccount(r.Account); {
	case r.Report != CDRs && c.IsSFTP():
		return core.Invalidf("channel", "%q is an SFTP server, which receives only the report %s", r.Channel, CDRs)
	case r.Report != CDRs && r.Every == EveryInvoice:
		return core.Invalidf("every", "can be %q only for the report %s", EveryInvoice, CDRs)
	case r.Report != CDRs:
	case a != nil && a.Type != ledger.Customer:
		return core.Invalidf("account", "%q is a carrier, but CDRs go only to customers", a.ID)
	case r.Account == "" && (c.IsSFTP() || len(r.To) > 0):
		return core.Invalidf("account", "is required, because the CDRs of all customers would go to the same recipient")
	case c.IsSFTP() && len(r.To) > 0:
		return core.Invalidf("to", "must be empty, because the channel is an SFTP server")
	case r.By != "" || r.Format != "" && r.Format != "csv":
		return core.Invalidf("report", "CDRs are sent as csv, one in each row, so the settings by and format must be empty")
	case r.Every == EveryInvoice && (r.At != "" || r.Calendar != "" || r.Workdays):
		return core.Invalidf("every", "the CDRs of an invoice are sent at once, so the settings at, calendar and workdays must be empty")
	}
	return core.Outcome{}
}

// ReportSchedules returns all report schedules, sorted by ID.
func (s *State) ReportSchedules() []ReportSchedule { return table.All(s.reportSchedules) }

// MailingStep is a step in sending a scheduled report by email, such as claiming the email or recording that it was
// sent.
type MailingStep uint8

// The steps in emailing a scheduled report.
const (
	MailingClaim   MailingStep = iota // reserves the mail for this node; rejected if already claimed or sent
	MailingSent                       // the mail server has accepted the mail
	MailingFailed                     // sending failed and will be retried
	MailingSkipped                    // there was nothing to send or, if Error is set, sending was given up
)

// AdvanceMailing records a step in emailing a scheduled report. A node must claim the email with this command before
// sending it. This prevents a duplicate email when two nodes each believe that they are the leader.
type AdvanceMailing struct {
	Schedule string
	Mailing  Mailing
	Step     MailingStep
	Claim    uint32 // for MailingFailed: the Result.Count of the claim
	Error    string
}

// Kind returns [core.KindAdvanceMailing].
func (*AdvanceMailing) Kind() core.Kind { return core.KindAdvanceMailing }

// Fields implements [core.Encodable].
func (b *AdvanceMailing) Fields(c *wire.Codec) {
	core.WireName(c, &b.Schedule)
	b.Mailing.Fields(c)
	wire.Enum(c, &b.Step, MailingSkipped)
	c.U32(&b.Claim)
	core.WireMemo(c, &b.Error)
	c.Extra().End()
}

// AdvanceMailing records the progress of a scheduled report email. A node must claim the email before sending it. The
// result is [core.LostRace] if the email was already sent or skipped, or if it is claimed too early or while the
// schedule is paused. The same applies to a failure report from a node that no longer holds the claim.
func (s *State) AdvanceMailing(_ *core.Tx, b *AdvanceMailing) core.Outcome {
	switch r := s.reportSchedules.Get(b.Schedule); {
	case r == nil:
		return core.Missing(core.Subject{Kind: core.SubjectReportSchedule, ID: b.Schedule})
	case !b.Mailing.after(r.Done),
		b.Step == MailingClaim && (r.Paused || s.env.Now < r.Wait),
		b.Step == MailingFailed && b.Claim != r.Claims:
		return core.Outcome{Code: core.LostRace}
	}
	r := s.reportSchedules.Edit(b.Schedule)
	switch b.Step {
	case MailingClaim:
		r.Claims, r.Wait, r.Error = r.Claims+1, s.env.Now.Add(MailingLease), ""
		return core.Outcome{Count: uint64(r.Claims)}
	case MailingFailed:
		r.Wait, r.Error = s.env.Now.Add(min(time.Duration(r.Claims)*time.Minute, longestMailPause)), b.Error
		return core.Outcome{}
	case MailingSent:
		r.Sent, r.LastSent = r.Sent+1, s.env.Now
	}
	if b.Mailing.Day != r.Done.Day {
		r.Undelivered, r.DayBefore = nil, r.Done.Day
	}
	if b.Error != "" {
		r.Undelivered = append(slices.Clip(r.Undelivered[max(len(r.Undelivered)+1-maxUndelivered, 0):]), b.Error)
	}
	r.Done, r.Wait, r.Claims, r.Error = b.Mailing, 0, 0, ""
	return core.Outcome{}
}
