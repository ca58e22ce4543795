package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Calendar names hours of the week in a time zone, and says which days count as
// another day of the week. Rate tables have prices by its periods.
type Calendar struct {
	ID      string
	Zone    Zone // without a name: that of TIME_ZONE
	Periods []Period
	Special []SpecialDay // by day
}

// Period is a name for some hours.
type Period struct{ Name, Hours string }

// SpecialDay is a day that counts as another one: a holiday as a Sunday.
type SpecialDay struct {
	Day  int32 // number of the zone's day since 1970-01-01
	As   uint8 // 1: Monday, to 7
	Name string
}

// Bounds of calendars.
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
	// People write the name of a zone; the node that is given it adds its table.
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

// admit keeps the names of periods while others may use them.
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

// hours returns the hours of a period, or "" when there is none of the name.
func (k *Calendar) hours(period string) string {
	for i := range k.Periods {
		if k.Periods[i].Name == period {
			return k.Periods[i].Hours
		}
	}
	return ""
}

// clock tells the time where a calendar is. It may lack one: then the zone is the
// system's, and no day is special.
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

// ZoneOf returns the time zone of a calendar; without one it is that of TIME_ZONE.
func (s *State) ZoneOf(calendar string) Zone { return *s.clock(calendar).zone }

// localTime is a time of the week somewhere, in minutes of its day.
type localTime struct {
	minute           int16
	today, yesterday uint8 // 0: Monday; special days are what they count as
}

// at returns the local time at a log time.
func (c clock) at(t Time) localTime {
	local, n := int64(t.Add(c.zone.At(t))), c.zone.Day(t)
	return localTime{
		minute: int16((local/1_000_000 - int64(n)*day) / 60), today: c.weekday(n), yesterday: c.weekday(n - 1),
	}
}

// weekday returns what a day counts as.
func (c clock) weekday(n int32) uint8 {
	if c.calendar != nil {
		i, ok := slices.BinarySearchFunc(c.calendar.Special, n, func(d SpecialDay, n int32) int { return int(d.Day) - int(n) })
		if ok {
			return c.calendar.Special[i].As - 1
		}
	}
	const thursday = 3 // 1970-01-01
	return uint8(((n+thursday)%7 + 7) % 7)
}

// hours returns the hours that a rate's period stands for. One that there is not has
// none.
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

// edge returns the first time behind another one at which some hours may begin or
// end: at one of their minutes, at midnight, or when the clocks change.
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
