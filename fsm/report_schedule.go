package fsm

import (
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// ReportSchedule sends a report by email after each day, week or month.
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

	// The state machine maintains the following fields. A [Put] does not change them.
	Since       Time    // mail that was due before this time is not sent
	Done        Mailing // latest finished mailing; all earlier ones are finished too
	Wait        Time    // end of the current claim, or of the delay after a failure
	Claims      uint32  // number of claims on the mailing after Done
	Error       string  // why the mailing after Done failed
	Sent        uint64
	LastSent    Time
	Undelivered []string // mails abandoned in the latest period, with the reasons
}

// Mailing identifies one email of a report schedule.
type Mailing struct {
	Day     int32  // first day after the reported period, in days since 1970
	Account string // for per-customer mail; empty: the period's only mail, or end of its mails
}

func (m Mailing) after(o Mailing) bool {
	if m.Day != o.Day {
		return m.Day > o.Day
	}
	return o.Account != "" && (m.Account == "" || m.Account > o.Account)
}

func (m *Mailing) fields(c *wire.Codec) {
	i32(c, &m.Day)
	name(c, &m.Account)
}

const (
	maxReportSchedules = MaxPage
	maxUndelivered     = 50 // per schedule; the oldest entries are dropped
	longestMailPause   = 30 * time.Minute

	// MailingLease is how long a node that has claimed a mailing has the exclusive right to send it.
	MailingLease = 2 * time.Minute
)

var reportScheduleEntity = Entity{
	Kind: SubjectReportSchedule, Name: "report schedule", Path: "/report-schedules", Key: "id",
	Help:  "A report or statements by mail, each day, week or month",
	store: storeOf(maxReportSchedules, validName, func(s *State) table[string, ReportSchedule] { return s.reportSchedules }),
}

var (
	reportName     = schema.OneOf("morning", "statement", "bill", "settlement", "balance", "profit", "traffic", "causes", "distribution", "fraud", "top", "worst")
	reportGrouping = schema.OneOf("customer", "carrier", "ingress", "gateway", "destination", "caller-country", "callee-country", "day", "hour")
	reportInterval = schema.OneOf("day", "week", "month")
	reportFormat   = schema.OneOf("pdf", "xlsx", "csv")
	timeOfDay      = shortText.Checked(readBy(ParseTimeOfDay))
)

// ParseTimeOfDay parses a time of day in hours and minutes, such as "07:30".
func ParseTimeOfDay(text string) (time.Time, error) {
	t, err := time.Parse("15:04", text)
	if err != nil {
		return t, fmt.Errorf("%q: want a time of day such as 07:30", text)
	}
	return t, nil
}

// Subject implements [Record].
func (r *ReportSchedule) Subject() Subject { return Subject{SubjectReportSchedule, r.ID} }

func (r *ReportSchedule) key() *string { return &r.ID }

// Describe implements [Record].
func (r *ReportSchedule) Describe(d *schema.Description) {
	d.Group("report")
	schema.Add(d, 1, "report", &r.Report, reportName, "What is sent").Required()
	schema.Add(d, 2, "by", &r.By, reportGrouping, "What its rows are").Default("as usual for the report")
	schema.Add(d, 3, "account", &r.Account, accountRef, "Only this customer or carrier").Common().Default("all; statements for each customer with an email")
	schema.Add(d, 4, "format", &r.Format, reportFormat, "Of the attachment").Default("pdf")
	schema.Add(d, 5, "to", &r.To, mailRecipients, "Mail addresses").Common().Default("for a statement, the email of its account")
	schema.Add(d, 6, "channel", &r.Channel, channelRef, "The mail server").Required()
	d.Group("hours")
	schema.Add(d, 10, "every", &r.Every, reportInterval, "The period that is reported when it is over; weeks begin on Monday").Required()
	schema.Add(d, 11, "at", &r.At, timeOfDay, "Time of day at which it is sent").Common().Default("07:00")
	schema.Add(d, 12, "calendar", &r.Calendar, calendarRef, "Gives the time zone and the holidays").Default("TIME_ZONE, no holidays")
	schema.Add(d, 13, "workdays", &r.Workdays, schema.Bool, "Mail waits for a day that counts as Monday to Friday")
	schema.Add(d, 14, "paused", &r.Paused, schema.Bool, "Nothing is sent, now or later, of what comes due meanwhile").Common()
}

func (r *ReportSchedule) fields(c *wire.Codec) {
	name(c, &r.ID)
	schema.Wire(c, r)
	wire.Int(c, &r.Since)
	r.Done.fields(c)
	wire.Int(c, &r.Wait)
	c.U32(&r.Claims)
	memo(c, &r.Error)
	c.Uint(&r.Sent)
	wire.Int(c, &r.LastSent)
	wire.Slice(c, &r.Undelivered, maxUndelivered, memo)
	c.Extra().End()
}

func (r *ReportSchedule) admit(s *State, old *ReportSchedule) Result {
	if c, _ := s.Channel(r.Channel); !c.IsMail() {
		return invalid("channel", "%q is no mail server", r.Channel)
	}
	if len(r.To) == 0 && r.Report != "statement" {
		return invalid("to", "is required: only statements go to the email of their account")
	}
	if old == nil || old.Paused || old.Every != r.Every {
		r.Since = s.now
	}
	if r.Error != "" {
		r.Wait = 0 // retry at once: the change may have fixed the error
	}
	r.Undelivered = nil // assume that the operator has dealt with them
	return Result{}
}

func (s *State) buildReports() {
	s.letterheads = addTable(s, text(recordLetterhead, (*Letterhead).fields))
	s.reportSchedules = addTable(s, text(recordReportSchedule, (*ReportSchedule).fields))
}

// ReportSchedules returns all report schedules, sorted by ID.
func (s *State) ReportSchedules() []ReportSchedule { return allOf(s.reportSchedules) }

// Workday reports whether the calendar treats a day as one of Monday to Friday. The day is given in days since 1970.
func (s *State) Workday(calendar string, day int32) bool {
	const saturday = 5
	return s.clock(calendar).weekday(day) < saturday
}

// MailingStep is a step that a node takes in sending a mailing.
type MailingStep uint8

// The mailing steps.
const (
	MailingClaim   MailingStep = iota // about to send; rejected if another node is sending or has sent it
	MailingSent                       // the mail server has accepted the mail
	MailingFailed                     // sending failed and will be retried
	MailingSkipped                    // nothing to send or, if Error is set, abandoned
)

// AdvanceMailing records a step in sending a scheduled report. A node claims a mailing before sending it, so that two
// nodes that both believe they are the leader do not both send it.
type AdvanceMailing struct {
	Schedule string
	Mailing  Mailing
	Step     MailingStep
	Claim    uint32 // for MailingFailed: the Result.Count of the claim
	Error    string
}

// Kind returns [KindAdvanceMailing].
func (*AdvanceMailing) Kind() Kind { return KindAdvanceMailing }

func (b *AdvanceMailing) fields(c *wire.Codec) {
	name(c, &b.Schedule)
	b.Mailing.fields(c)
	wire.Enum(c, &b.Step, MailingSkipped)
	c.U32(&b.Claim)
	memo(c, &b.Error)
	c.Extra().End()
}

func (s *State) advanceMailing(b *AdvanceMailing) Result {
	switch r := s.reportSchedules.get(b.Schedule); {
	case r == nil:
		return notFound(Subject{SubjectReportSchedule, b.Schedule})
	case !b.Mailing.after(r.Done),
		b.Step == MailingClaim && (r.Paused || s.now < r.Wait),
		b.Step == MailingFailed && b.Claim != r.Claims:
		return Result{Code: LostRace}
	}
	r := s.reportSchedules.edit(b.Schedule)
	switch b.Step {
	case MailingClaim:
		r.Claims, r.Wait, r.Error = r.Claims+1, s.now.Add(MailingLease), ""
		return Result{Count: uint64(r.Claims)}
	case MailingFailed:
		r.Wait, r.Error = s.now.Add(min(time.Duration(r.Claims)*time.Minute, longestMailPause)), b.Error
		return Result{}
	case MailingSent:
		r.Sent, r.LastSent = r.Sent+1, s.now
	}
	if b.Mailing.Day != r.Done.Day {
		r.Undelivered = nil
	}
	if b.Error != "" {
		r.Undelivered = append(slices.Clip(r.Undelivered[max(len(r.Undelivered)+1-maxUndelivered, 0):]), b.Error)
	}
	r.Done, r.Wait, r.Claims, r.Error = b.Mailing, 0, 0, ""
	return Result{}
}
