package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Calendar defines named periods of the week in a time zone, and special days that count as another day of the week.
// Rate tables use its periods for time-of-day prices.
type Calendar struct {
	ID      string
	Zone    Zone // if Zone.Name is empty, TIME_ZONE applies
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

var calendarEntity = Entity{
	Kind: SubjectCalendar, Name: "calendar", Path: "/calendars", Key: "id",
	Help:  "Named hours of the week and special days, in a time zone",
	store: storeOf(maxCalendars, validName, func(s *State) table[string, Calendar] { return s.calendars }),
}

// Subject implements [Record].
func (k *Calendar) Subject() Subject { return Subject{SubjectCalendar, k.ID} }

func (k *Calendar) key() *string { return &k.ID }

// Describe implements [Record].
func (k *Calendar) Describe(d *schema.Description) {
	d.Group("hours")
	schema.Add(d, 1, "zone", &k.Zone, timeZone, "Time zone such as Europe/Berlin, or an offset such as +01:00").Common().Default("that of TIME_ZONE")
	schema.Add(d, 2, "periods", &k.Periods, periodList, "Names for hours of the week, such as peak=mon-fri 08:00-18:00").Common()
	schema.Add(d, 3, "special", &k.Special, specialDays, "Days that count as another day of the week, such as 2026-12-25,2026-12-26=sat").Common()
}

func (k *Calendar) fields(c *wire.Codec) {
	name(c, &k.ID)
	schema.Wire(c, k)
	c.Extra().End()
}

func (p *Period) describe(d *schema.Description) {
	schema.Add(d, 1, "name", &p.Name, nameText, "Name of the period").Required()
	schema.Add(d, 2, "hours", &p.Hours, weeklyHours, "Such as mon-fri 08:00-18:00; sat 08:00-13:00").Required()
}

func (s *SpecialDay) describe(d *schema.Description) {
	schema.Add(d, 1, "date", &s.Day, calendarDate, "Such as 2026-12-25").Required()
	schema.Add(d, 2, "as", &s.As, dayOfWeek, "The day that it counts as").Default("sun")
	schema.Add(d, 3, "name", &s.Name, shortText, "Name for people")
}

var (
	// Users give only the name of a time zone. The node that receives the request adds the zone's table of UTC offsets.
	timeZone = schema.Custom(schema.Shape{Kind: schema.KindString}, each[Zone], func(z *Zone) bool { return z.Name != "" },
		func(z Zone) string { return z.Name }, func(name string) (Zone, error) { return Zone{Name: name}, nil })
	calendarDate = schema.Scalar(schema.Shape{Kind: schema.KindString}, i32, printDate, parseDate)
	dayOfWeek    = schema.Enum[uint8]("", "mon", "tue", "wed", "thu", "fri", "sat", "sun")
	weeklyHours  = longText.Normalised(normalHours)
	periodList   = schema.List(schema.Object("Period", "=", 2, (*Period).describe), maxPeriods).Checked(validPeriods)
	specialDays  = schema.List(schema.Object("SpecialDay", "=", 1, (*SpecialDay).describe), maxSpecial).Normalised(normalDays)
)

func printDate(n int32) string {
	if n == 0 {
		return ""
	}
	return time.Unix(int64(n)*day, 0).UTC().Format(time.DateOnly)
}

func parseDate(text string) (int32, error) {
	t, err := time.Parse(time.DateOnly, text)
	if err != nil {
		return 0, fmt.Errorf("%.*q: want a date such as 2026-12-25", maxName, text)
	}
	return int32(t.Unix() / day), nil
}

func normalHours(text string) (string, error) {
	h, err := ParseHours(text)
	if err == nil && len(h.String()) > maxMemo {
		err = fmt.Errorf("written out these hours have more than %d bytes", maxMemo)
	}
	return h.String(), err
}

func validPeriods(periods []Period) error {
	for i, p := range periods {
		if _, err := ParseHours(p.Name); err == nil {
			return fmt.Errorf("%q is no name: letters, digits and . _ - only, and not a day", p.Name)
		}
		if slices.ContainsFunc(periods[:i], func(o Period) bool { return o.Name == p.Name }) {
			return fmt.Errorf("%q is there twice", p.Name)
		}
	}
	return nil
}

func normalDays(days []SpecialDay) ([]SpecialDay, error) {
	const sunday = 7
	days = slices.SortedFunc(slices.Values(days), func(a, b SpecialDay) int { return cmp.Compare(a.Day, b.Day) })
	for i := range days {
		if days[i].As = cmp.Or(days[i].As, sunday); i > 0 && days[i-1].Day == days[i].Day {
			return nil, fmt.Errorf("%s is there twice", printDate(days[i].Day))
		}
	}
	return days, nil
}

func (z *Zone) fields(c *wire.Codec) {
	name(c, &z.Name)
	wire.Int(c, &z.Offset)
	wire.Slice(c, &z.Transitions, maxTransitions, each)
	c.Extra().End()
}

func (t *Transition) fields(c *wire.Codec) {
	wire.Int(c, &t.At)
	wire.Int(c, &t.Offset)
}

// admit validates the time zone and rejects the removal of a period while another record uses the calendar.
func (k *Calendar) admit(s *State, old *Calendar) Result {
	if _, err := ParseZone(k.Zone.String()); k.Zone.Name != "" && err != nil {
		return invalid("zone", "%v", err)
	}
	if user := s.ix.referrers.first(k.Subject(), nil); user != "" && old != nil {
		for _, p := range old.Periods {
			if k.hours(p.Name) == "" {
				return refuse(Conflict, fmt.Sprintf("calendar %q is used by %s: its period %q stays, its hours may change", k.ID, user, p.Name))
			}
		}
	}
	return Result{}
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
	zone     *Zone
	calendar *Calendar // nil: none
}

func (s *State) clock(calendar string) clock {
	c := clock{zone: &s.set.Zone}
	if calendar == "" {
		return c
	}
	if c.calendar = s.calendars.get(calendar); c.calendar != nil && c.calendar.Zone.Name != "" {
		c.zone = &c.calendar.Zone
	}
	return c
}

// ZoneOf returns the time zone of a calendar. It returns TIME_ZONE if there is no such calendar or the calendar has no
// zone.
func (s *State) ZoneOf(calendar string) Zone { return *s.clock(calendar).zone }

// localTime is a local time of the week: a day of the week and the minutes since midnight.
type localTime struct {
	minute           int16
	today, yesterday uint8 // 0: Monday; a special day has the weekday that it counts as
}

// at returns the local time at a log time.
func (c clock) at(t Time) localTime {
	local, n := int64(t.Add(c.zone.At(t))), c.zone.Day(t)
	return localTime{
		minute: int16((local/1_000_000 - int64(n)*day) / 60), today: c.weekday(n), yesterday: c.weekday(n - 1),
	}
}

// weekday returns the day of the week that day number n counts as, where 0 is Monday.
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

// hours returns the hours of a rate's period, which is either the name of a calendar period or literal hours. It
// returns nil for an unknown period.
func (c clock) hours(period string) Hours {
	if c.calendar != nil {
		if text := c.calendar.hours(period); text != "" {
			period = text
		}
	}
	h, err := ParseHours(period)
	if err != nil {
		return nil
	}
	return h
}

// edge returns the first time after t at which any of the given hours may begin or end: at one of their boundaries, at
// midnight, or when the UTC offset changes.
func (c clock) edge(t Time, all []Hours) Time {
	minute, next := c.at(t).minute, int16(minutesDay)
	for _, h := range all {
		next = min(next, h.edge(minute))
	}
	const perMinute = 60 * 1_000_000
	local := int64(t.Add(c.zone.At(t)))
	end := t + Time(int64(next-minute)*perMinute-((local%perMinute)+perMinute)%perMinute)
	i, _ := slices.BinarySearchFunc(c.zone.Transitions, t+1, func(tr Transition, t Time) int { return int(min(max(tr.At-t, -1), 1)) })
	if i < len(c.zone.Transitions) {
		end = min(end, c.zone.Transitions[i].At)
	}
	return end
}

// checkPeriod rejects a rate's period unless it is empty, a period of the calendar, or hours in their canonical form.
func (c clock) checkPeriod(text string) error {
	if text == "" || c.calendar != nil && c.calendar.hours(text) != "" {
		return nil
	}
	h, err := ParseHours(text)
	if err != nil {
		return fmt.Errorf("period %.*q is neither one of the table's calendar nor hours such as mon-fri 08:00-18:00", maxName, text)
	}
	if h.String() != text {
		return fmt.Errorf("period %q: write %q", text, h)
	}
	return nil
}
