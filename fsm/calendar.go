package fsm

import (
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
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

func (k *Calendar) fields(c *wire.Codec) {
	name(c, &k.ID)
	k.Zone.fields(c)
	wire.Slice(c, &k.Periods, maxPeriods, each)
	wire.Slice(c, &k.Special, maxSpecial, each)
	c.Extra().End()
}

func (p *Period) fields(c *wire.Codec) {
	name(c, &p.Name)
	memo(c, &p.Hours)
}

func (d *SpecialDay) fields(c *wire.Codec) {
	i32(c, &d.Day)
	c.U8(&d.As)
	name(c, &d.Name)
}

func (z *Zone) fields(c *wire.Codec) {
	name(c, &z.Name)
	wire.Int(c, &z.Offset)
	wire.Slice(c, &z.Transitions, maxTransitions, each)
}

func (t *Transition) fields(c *wire.Codec) {
	wire.Int(c, &t.At)
	wire.Int(c, &t.Offset)
}

// putCalendar creates or replaces a calendar. What its periods are called stays while
// rates may name them.
func (s *State) putCalendar(k *Calendar) Result {
	if !isName(k.ID) {
		return invalid("id", "%q: letters, digits and . _ - only", k.ID)
	}
	if _, err := ParseZone(k.Zone.String()); k.Zone.Name != "" && err != nil {
		return invalid("zone", "%v", err)
	}
	n := *k
	if r := n.checkPeriods(); r.Code != OK {
		return r
	}
	for i, d := range n.Special {
		if d.As < 1 || d.As > 7 || i > 0 && n.Special[i-1].Day >= d.Day {
			return invalid("special", "day %d: 1 to 7 as the day of the week, each day once and in order", d.Day)
		}
	}
	old := s.calendars.get(n.ID)
	if old == nil && s.calendars.count >= maxCalendars {
		return refuse(Full, fmt.Sprintf("%d calendars", maxCalendars))
	}
	if old != nil {
		for _, p := range old.Periods {
			if user := s.calendarUser(n.ID); user != "" && n.hours(p.Name) == "" {
				return refuse(Conflict, fmt.Sprintf("calendar %q is used by %s: its period %q stays, its hours may change", n.ID, user, p.Name))
			}
		}
	}
	s.calendars.put(n.ID, n)
	s.event(Event{Kind: EventConfig, ID: n.ID})
	return Result{}
}

// checkPeriods brings the hours of all periods in their usual form.
func (k *Calendar) checkPeriods() Result {
	k.Periods = slices.Clone(k.Periods)
	for i := range k.Periods {
		p := &k.Periods[i]
		if _, err := ParseHours(p.Name); err == nil || !isName(p.Name) {
			return invalid("periods", "%q is no name: letters, digits and . _ - only, and not a day", p.Name)
		}
		if slices.ContainsFunc(k.Periods[:i], func(o Period) bool { return o.Name == p.Name }) {
			return invalid("periods", "%q is there twice", p.Name)
		}
		h, err := ParseHours(p.Hours)
		if err != nil {
			return invalid("periods", "%s: %v", p.Name, err)
		}
		p.Hours = h.String()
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

// calendarUser returns a rate table that uses a calendar, or "".
func (s *State) calendarUser(id string) (user string) {
	s.prices.each(func(_ string, t *RateTable) {
		if t.Calendar == id {
			user = earlier(user, "rate table "+t.ID)
		}
	})
	return user
}

// deleteCalendar removes a calendar that no rate table uses.
func (s *State) deleteCalendar(id string) Result {
	if s.calendars.get(id) == nil {
		return refuse(NotFound, fmt.Sprintf("calendar %q is not there", id))
	}
	if user := s.calendarUser(id); user != "" {
		return refuse(Conflict, fmt.Sprintf("calendar %q is used by %s", id, user))
	}
	s.calendars.remove(id)
	s.event(Event{Kind: EventConfig, ID: id})
	return Result{}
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

// period brings a rate's period in its usual form, and refuses one that its table's
// calendar does not have.
func (c clock) period(text string) (string, error) {
	text = strings.TrimSpace(text)
	if text == "" || c.calendar != nil && c.calendar.hours(text) != "" {
		return text, nil
	}
	h, err := ParseHours(text)
	if err != nil {
		return "", fmt.Errorf("period %.*q is neither one of the table's calendar nor hours such as mon-fri 08:00-18:00", maxName, text)
	}
	return h.String(), nil
}
