package rates

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Calendar defines named periods of the week in a time zone, and special days that count as another day of the week.
// Rate tables use its periods for time-of-day prices.
type Calendar struct {
	ID      string
	Zone    core.Zone // if Zone.Name is empty, TIME_ZONE applies
	Periods []Period
	Special []SpecialDay // sorted by Day
}

// Period is a named set of hours of the week, such as "peak" for "mon-fri 08:00-18:00".
type Period struct{ Name, Hours string }

// SpecialDay is a date that counts as another day of the week, such as a holiday that counts as a Sunday.
type SpecialDay struct {
	Day  int32 // days since 1970-01-01 in the calendar's time zone
	As   uint8 // the day it counts as: 1 (Monday) to 7 (Sunday)
	Name string
}

// Limits on the number of calendars, and on the periods and special days in each.
const (
	maxCalendars = 1000
	maxPeriods   = 16
	maxSpecial   = 1000
)

// CalendarEntity describes the calendar as an entity.
var CalendarEntity = core.Entity{
	Kind: core.SubjectCalendar, Path: "/calendars", Key: "id",
	Help: "A calendar defines a time zone, holidays and named periods such as peak hours",
	New:  func(id string) core.Record { return &Calendar{ID: id} },
}

// Subject implements [core.Record].
func (k *Calendar) Subject() core.Subject { return core.Subject{Kind: core.SubjectCalendar, ID: k.ID} }

// Describe implements [core.Record].
func (k *Calendar) Describe(d *schema.Description) {
	d.Group("periods and holidays")
	schema.Add(d, 1, "zone", &k.Zone, timeZone,
		"The time zone of the calendar's hours and dates: a name, or an offset such as +01:00").
		Label("Time zone").Example("Europe/Berlin").Default("UTC").Inherit("TIME_ZONE").Basic()
	schema.Add(d, 2, "periods", &k.Periods, periodList,
		"Named periods of the week, such as peak and off-peak. Rates and rules can refer to a period by its name").
		Label("Named periods").Example("peak=mon-fri 08:00-18:00").Basic()
	schema.Add(d, 3, "special", &k.Special, specialDays,
		"Holidays and other dates that are treated as a different day of the week. Each date is treated as a Sunday unless you name another day").
		Label("Holidays and special days").Example("2026-12-25,2026-12-26=sat").Basic()
}

// Fields implements [core.Encodable].
func (k *Calendar) Fields(c *wire.Codec) {
	core.WireName(c, &k.ID)
	schema.Wire(c, k)
	c.Extra().End()
}

func (p *Period) describe(d *schema.Description) {
	schema.Add(d, 1, "name", &p.Name, core.NameText,
		"The name by which rates and rules refer to the period").
		Label("Period name").Example("peak").Required()
	schema.Add(d, 2, "hours", &p.Hours, weeklyHours,
		"The days and hours that belong to the period").
		Label("Weekly hours").Example("mon-fri 08:00-18:00; sat 08:00-13:00").Required()
}

func (s *SpecialDay) describe(d *schema.Description) {
	schema.Add(d, 1, "date", &s.Day, calendarDate,
		"The date of the holiday or special day").
		Label("Calendar date").Example("2026-12-25").Required()
	schema.Add(d, 2, "as", &s.As, dayOfWeek,
		"The day of the week whose hours apply on this date").
		Label("Treated as").Default("sun")
	schema.Add(d, 3, "name", &s.Name, core.ShortText,
		"A name for your own use").
		Label("Holiday name")
}

var (
	// Users give only the name of a time zone. The node that receives the request adds the zone's table of UTC offsets.
	timeZone = schema.Custom(schema.Shape{Kind: schema.KindString, Format: "time-zone"}, core.WireEach[core.Zone], func(z *core.Zone) bool { return z.Name != "" },
		func(z core.Zone) string { return z.Name }, func(name string) (core.Zone, error) { return core.Zone{Name: name}, nil })
	calendarDate = schema.Scalar(schema.Shape{Kind: schema.KindString}, core.WireInt32, core.FormatDate, core.ParseDate)
	dayOfWeek    = schema.Enum[uint8]("", "mon", "tue", "wed", "thu", "fri", "sat", "sun")
	weeklyHours  = core.LongText.Normalised(core.NormalHours)
	periodList   = schema.List(schema.Object("Period", "=", 2, (*Period).describe), maxPeriods).Checked(validPeriods)
	specialDays  = schema.List(schema.Object("SpecialDay", "=", 1, (*SpecialDay).describe), maxSpecial).Normalised(normalDays)
)

func validPeriods(periods []Period) error {
	for i, p := range periods {
		if _, err := core.ParseHours(p.Name); err == nil {
			return fmt.Errorf("%q cannot be the name of a period, because it could be mistaken for days or hours", p.Name)
		}
		if slices.ContainsFunc(periods[:i], func(o Period) bool { return o.Name == p.Name }) {
			return fmt.Errorf("%q is listed twice", p.Name)
		}
	}
	return nil
}

func normalDays(days []SpecialDay) ([]SpecialDay, error) {
	const sunday = 7
	days = slices.SortedFunc(slices.Values(days), func(a, b SpecialDay) int { return cmp.Compare(a.Day, b.Day) })
	for i := range days {
		if days[i].As = cmp.Or(days[i].As, sunday); i > 0 && days[i-1].Day == days[i].Day {
			return nil, fmt.Errorf("%s is listed twice", core.FormatDate(days[i].Day))
		}
	}
	return days, nil
}

// admitCalendar validates a calendar's time zone. While the calendar is in use, it also rejects any change that removes
// or renames one of the calendar's periods.
func (s *State) admitCalendar(_ *core.Tx, k, old *Calendar) core.Outcome {
	if _, err := core.ParseZone(k.Zone.String()); k.Zone.Name != "" && err != nil {
		return core.Invalidf("zone", "%v", err)
	}
	if user := s.env.FirstReferrer(k.Subject(), nil); user != "" && old != nil {
		for _, p := range old.Periods {
			if k.hours(p.Name) == "" {
				return core.Reject(core.Conflict, fmt.Sprintf("calendar %q is used by %s, so its period %q cannot be "+
					"removed or renamed; you can change the period's hours", k.ID, user, p.Name))
			}
		}
	}
	return core.Outcome{}
}

// hours returns the hours of the named period, or "" if there is no such period.
func (k *Calendar) hours(period string) string {
	for i := range k.Periods {
		if k.Periods[i].Name == period {
			return k.Periods[i].Hours
		}
	}
	return ""
}

// clock converts log time to the local time of a calendar. Without a calendar it uses the system time zone and has no
// special days.
type clock struct {
	zone     *core.Zone
	calendar *Calendar // nil: none
}

func (s *State) clock(calendar string) clock {
	c := clock{zone: &s.env.Params.Zone}
	if calendar == "" {
		return c
	}
	if c.calendar = s.calendars.Get(calendar); c.calendar != nil && c.calendar.Zone.Name != "" {
		c.zone = &c.calendar.Zone
	}
	return c
}

// ZoneOf returns the time zone of a calendar. It returns TIME_ZONE if there is no such calendar or the calendar has no
// zone.
func (s *State) ZoneOf(calendar string) core.Zone { return *s.clock(calendar).zone }

// at returns the local time at a log time.
func (c clock) at(t core.Time) core.LocalTime {
	local, n := int64(t.Add(c.zone.At(t))), c.zone.Day(t)
	return core.LocalTime{
		Minute: int16((local/1_000_000 - int64(n)*core.SecondsPerDay) / 60), Today: c.weekday(n), Yesterday: c.weekday(n - 1),
	}
}

// weekday returns the day of the week (0 is Monday) for day n, counted from 1970. For a special day such as a holiday,
// it returns the weekday that the calendar assigns to that day.
func (c clock) weekday(n int32) uint8 {
	if c.calendar != nil {
		i, ok := slices.BinarySearchFunc(c.calendar.Special, n, func(d SpecialDay, n int32) int { return int(d.Day) - int(n) })
		if ok {
			return c.calendar.Special[i].As - 1
		}
	}
	const thursday = 3 // 1970-01-01 was a Thursday
	return uint8(((n+thursday)%7 + 7) % 7)
}

// hours returns the weekly schedule of a rate's period. The period is either the name of a calendar period or a
// schedule such as "mon-fri 08:00-18:00". It returns "" for an unknown period.
func (c clock) hours(period string) core.Hours {
	if c.calendar != nil {
		if text := c.calendar.hours(period); text != "" {
			period = text
		}
	}
	h, _ := core.ParseHours(period)
	return h
}

// edge returns the first time after t at which any of the given weekly schedules may switch on or off. This can happen
// at the start or end of a time range, at midnight, or when the UTC offset changes.
func (c clock) edge(t core.Time, all []core.Hours) core.Time {
	minute, next := c.at(t).Minute, int16(core.MinutesPerDay)
	for _, h := range all {
		next = min(next, h.Edge(minute))
	}
	const perMinute = 60 * 1_000_000
	local := int64(t.Add(c.zone.At(t)))
	end := t + core.Time(int64(next-minute)*perMinute-((local%perMinute)+perMinute)%perMinute)
	i, _ := slices.BinarySearchFunc(c.zone.Transitions, t+1, func(tr core.Transition, t core.Time) int { return int(min(max(tr.At-t, -1), 1)) })
	if i < len(c.zone.Transitions) {
		end = min(end, c.zone.Transitions[i].At)
	}
	return end
}

// checkPeriod validates the period of a rate. The period must be empty, the name of a period in the calendar, or a
// weekly schedule in canonical form, such as "mon-fri 08:00-18:00".
func (c clock) checkPeriod(text string) error {
	if text == "" || c.calendar != nil && c.calendar.hours(text) != "" {
		return nil
	}
	h, err := core.ParseHours(text)
	if err != nil {
		return fmt.Errorf("unknown period %.*q: enter the name of a period in the rate table's calendar, or hours such "+
			"as mon-fri 08:00-18:00", core.MaxName, text)
	}
	if h.String() != text {
		return fmt.Errorf("period %q must be written as %q", text, h)
	}
	return nil
}

// Calendar returns the calendar with the given ID and reports whether it exists.
func (s *State) Calendar(id string) (Calendar, bool) { return table.Copy(s.calendars, id) }

// Workday reports whether the calendar treats a day as one of Monday to Friday. The day is given in days since 1970.
func (s *State) Workday(calendar string, day int32) bool {
	const saturday = 5
	return s.clock(calendar).weekday(day) < saturday
}

// CheckHours returns [core.Invalid] unless hours is empty, a weekly schedule or the name of a period in the calendar.
func (s *State) CheckHours(calendar, hours string) core.Outcome {
	if hours != "" && s.clock(calendar).hours(hours) == "" {
		return core.Invalidf("hours", "unknown period %q: enter the name of a period in the calendar, or hours such as mon-fri 08:00-18:00", hours)
	}
	return core.Outcome{}
}

// InHours reports whether a time falls within hours, which is either a weekly schedule or the name of a period in the
// calendar.
func (s *State) InHours(calendar, hours string, at core.Time) bool {
	c := s.clock(calendar)
	return c.hours(hours).Has(c.at(at))
}
