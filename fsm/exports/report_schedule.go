package exports

import (
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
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

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Since       core.Time // mail that was due before this time is not sent
	Done        Mailing   // latest finished mailing; all earlier ones are finished too
	Wait        core.Time // no node may claim the next mailing before this time
	Claims      uint32    // how many times nodes have claimed the next mailing in order to send it
	Error       string    // why the next mailing could not be sent
	Sent        uint64
	LastSent    core.Time
	Undelivered []string // mails abandoned in the latest period, with the reasons
}

// Mailing identifies one email of a report schedule.
type Mailing struct {
	Day     int32  // first day after the reported period, in days since 1970
	Account string // the customer; empty for a period's only mail, or after its last mail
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
	maxReportSchedules = table.MaxPage
	maxUndelivered     = 50 // per schedule; the oldest entries are dropped
	longestMailPause   = 30 * time.Minute

	// MailingLease is how long a node that has claimed a mailing has the exclusive right to send it.
	MailingLease = 2 * time.Minute
)

// ReportScheduleEntity describes the report schedule as an entity.
var ReportScheduleEntity = core.Entity{
	Kind: core.SubjectReportSchedule, Path: "/report-schedules", Key: "id",
	Help: "A report or statements by mail, each day, week or month",
	New:  func(id string) core.Record { return &ReportSchedule{ID: id} },
}

var (
	reportName     = schema.OneOf("morning", "statement", "bill", "settlement", "balance", "profit", "traffic", "causes", "distribution", "fraud", "top", "worst")
	reportGrouping = schema.OneOf("customer", "carrier", "ingress", "gateway", "destination", "caller-country", "callee-country", "day", "hour")
	reportInterval = schema.OneOf("day", "week", "month")
	reportFormat   = schema.OneOf("pdf", "xlsx", "csv")
	timeOfDay      = core.ShortText.Checked(core.ParsedBy(ParseTimeOfDay))
)

// ParseTimeOfDay parses a time of day in hours and minutes, such as "07:30".
func ParseTimeOfDay(text string) (time.Time, error) {
	t, err := time.Parse("15:04", text)
	if err != nil {
		return t, fmt.Errorf("%q: want a time of day such as 07:30", text)
	}
	return t, nil
}

// Subject implements [core.Record].
func (r *ReportSchedule) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectReportSchedule, ID: r.ID}
}

// Describe implements [core.Record].
func (r *ReportSchedule) Describe(d *schema.Description) {
	d.Group("report")
	schema.Add(d, 1, "report", &r.Report, reportName, "What is sent").Required()
	schema.Add(d, 2, "by", &r.By, reportGrouping, "What its rows are").Default("as usual for the report")
	schema.Add(d, 3, "account", &r.Account, core.AccountRef, "Only this customer or carrier").Common().Default("all; statements for each customer with an email")
	schema.Add(d, 4, "format", &r.Format, reportFormat, "Of the attachment").Default("pdf")
	schema.Add(d, 5, "to", &r.To, core.MailRecipients, "Mail addresses").Common().Default("for a statement, the email of its account")
	schema.Add(d, 6, "channel", &r.Channel, alarms.ChannelRef, "The mail server").Required()
	d.Group("hours")
	schema.Add(d, 10, "every", &r.Every, reportInterval, "The period that is reported when it is over; weeks begin on Monday").Required()
	schema.Add(d, 11, "at", &r.At, timeOfDay, "Time of day at which it is sent").Common().Default("07:00")
	schema.Add(d, 12, "calendar", &r.Calendar, core.CalendarRef, "Gives the time zone and the holidays").Default("TIME_ZONE, no holidays")
	schema.Add(d, 13, "workdays", &r.Workdays, schema.Bool, "Mail waits for a day that counts as Monday to Friday")
	schema.Add(d, 14, "paused", &r.Paused, schema.Bool, "Nothing is sent, now or later, of what comes due meanwhile").Common()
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
	c.Extra().End()
}

func (s *State) admitReportSchedule(_ *core.Tx, r, old *ReportSchedule) core.Outcome {
	if c, _ := s.alarms.Channel(r.Channel); !c.IsMail() {
		return core.Invalidf("channel", "%q is no mail server", r.Channel)
	}
	if len(r.To) == 0 && r.Report != "statement" {
		return core.Invalidf("to", "is required: only statements go to the email of their account")
	}
	if old == nil || old.Paused || old.Every != r.Every {
		r.Since = s.env.Now
	}
	if r.Error != "" {
		r.Wait = 0 // retry at once: the change may have fixed the error
	}
	r.Undelivered = nil // assume that the operator has dealt with the undelivered mail
	return core.Outcome{}
}

// ReportSchedules returns all report schedules, sorted by ID.
func (s *State) ReportSchedules() []ReportSchedule { return table.All(s.reportSchedules) }

// MailingStep is a step that a node takes in sending a mailing.
type MailingStep uint8

// The mailing steps.
const (
	MailingClaim   MailingStep = iota // reserves the mail for this node; rejected if already claimed or sent
	MailingSent                       // the mail server has accepted the mail
	MailingFailed                     // sending failed and will be retried
	MailingSkipped                    // there was nothing to send or, if Error is set, sending was given up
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

// AdvanceMailing records one step in sending a mailing. It returns [core.LostRace] if the mailing is already finished
// or cannot be claimed now, or if a failure belongs to an older claim.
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
		r.Undelivered = nil
	}
	if b.Error != "" {
		r.Undelivered = append(slices.Clip(r.Undelivered[max(len(r.Undelivered)+1-maxUndelivered, 0):]), b.Error)
	}
	r.Done, r.Wait, r.Claims, r.Error = b.Mailing, 0, 0, ""
	return core.Outcome{}
}
