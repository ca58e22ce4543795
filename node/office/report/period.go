package report

import (
	"cmp"
	"errors"
	"strings"
	"time"
	_ "time/tzdata" // embeds all time zones, so that the node does not depend on the host's database

	"tandem/fsm/core"
	"tandem/node/client"
)

const (
	day = 24 * time.Hour
	// maxSteps is the maximum number of rows in a report grouped by time. It allows for a month in steps of 5 minutes.
	maxSteps = 10_000
)

// period is the half-open interval [from, to), in the time zone of a report.
type period struct{ from, to time.Time }

func logTime(t time.Time) core.Time { return core.Time(t.UnixMicro()) }

func startOfDay(n int32) core.Time { return core.Time(0).Add(time.Duration(n) * day) }

// LoadZone returns the time zone with a name such as "Europe/Berlin" or an offset such as "+05:30".
func LoadZone(name string) (*time.Location, error) {
	if zone, err := time.LoadLocation(name); err == nil && name != "Local" {
		return zone, nil
	}
	if zone, err := core.ParseZone(name); err == nil && zone.Name == name {
		return time.FixedZone(name, int(zone.Offset.Seconds())), nil
	}
	return nil, errors.New("is not a time zone such as Europe/Berlin or +05:30")
}

// Location converts a time zone of the replicated state to a time.Location. If LoadZone does not know the zone,
// Location returns a fixed zone with the zone's current offset.
func Location(z core.Zone, now core.Time) *time.Location {
	if zone, err := LoadZone(z.Name); err == nil {
		return zone
	}
	return time.FixedZone(z.Name, int(z.At(now).Seconds()))
}

// Date returns the calendar date of t in its own time zone, represented as midnight UTC. Date arithmetic on the result
// is not affected by daylight saving time.
func Date(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC)
}

// Midnight returns the moment at which a date begins in a zone.
func Midnight(date time.Time, zone *time.Location) time.Time {
	t := time.Date(date.Year(), date.Month(), date.Day(), 0, 0, 0, 0, zone)
	if t.Day() != date.Day() { // daylight saving time skips 00:00, as in Chile
		_, t = t.ZoneBounds()
	}
	return t
}

// Around returns the first date of the day, week or month that contains date, and the first date of the following day,
// week or month. The unit is "day", "week" or "month". Weeks start on Monday.
func Around(date time.Time, unit string) (first, next time.Time) {
	switch unit {
	case "week":
		first = date.AddDate(0, 0, -(int(date.Weekday())+6)%7)
		return first, first.AddDate(0, 0, 7)
	case "month":
		first = date.AddDate(0, 0, 1-date.Day())
		return first, first.AddDate(0, 1, 0)
	}
	return date, date.AddDate(0, 0, 1)
}

func parsePeriod(q *client.ReportQuery, usual string, now time.Time) (p period, _ error) {
	const moments = "is not a valid time: use 2026-11-21, 2026-11-21T10:00, RFC 3339 or an age such as 24h"
	var ok bool
	switch {
	case q.From+q.To == "":
		if p, ok = namedPeriod(cmp.Or(q.Period, usual), now); !ok {
			return p, &QueryError{"period", q.Period, "is not a valid period: use today, yesterday, this-week, last-week, " +
				"this-month, last-month, 2026-11, 2026-11-21 or 24h"}
		}
	case q.Period != "":
		return p, &QueryError{"period", q.Period, "cannot be combined with from and to"}
	default:
		if p.from, ok = parseMoment(q.From, now); !ok {
			return p, &QueryError{"from", q.From, moments}
		}
		if p.to, ok = parseMoment(cmp.Or(q.To, now.Format(time.RFC3339Nano)), now); !ok {
			return p, &QueryError{"to", q.To, moments}
		}
	}
	if !p.from.Before(p.to) || p.from.Unix() < 0 {
		return p, &QueryError{"from", p.from.Format(time.RFC3339), "must be between 1970 and the end of the period"}
	}
	return p, nil
}

func namedPeriod(name string, now time.Time) (period, bool) {
	around := func(date time.Time, unit string) (period, bool) {
		first, next := Around(date, unit)
		return period{Midnight(first, now.Location()), Midnight(next, now.Location())}, true
	}
	switch _, unit, _ := strings.Cut(name, "-"); name {
	case "today", "this-week", "this-month":
		return around(Date(now), unit)
	case "yesterday", "last-week", "last-month":
		first, _ := Around(Date(now), unit)
		return around(first.AddDate(0, 0, -1), unit)
	}
	for unit, layout := range map[string]string{"month": "2006-01", "day": time.DateOnly} {
		if date, err := time.Parse(layout, name); err == nil {
			return around(date, unit)
		}
	}
	from, ok := parseMoment(name, now)
	return period{from, now}, ok
}

// parseMoment parses a date, a time, or an age such as "24h". Statistics are stored per time interval, so a time given
// as an age is rounded down to the start of an interval. Ages of a day or more are rounded to the hour, and shorter
// ages to the minute.
func parseMoment(text string, now time.Time) (time.Time, bool) {
	if age, err := time.ParseDuration(text); err == nil && age >= day {
		return now.Add(-age).Truncate(time.Hour), true
	} else if err == nil {
		return now.Add(-age).Truncate(time.Minute), true
	}
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return Midnight(date, now.Location()), true
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04", "2006-01-02T15:04:05"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t.In(now.Location()), true
		}
	}
	return time.Time{}, false
}

// days returns the first and last date of the period, and reports whether the period consists of whole days.
func (p period) days() (first, last time.Time, whole bool) {
	first, next, zone := Date(p.from), Date(p.to), p.from.Location()
	return first, next.AddDate(0, 0, -1), Midnight(first, zone).Equal(p.from) && Midnight(next, zone).Equal(p.to)
}

// text formats the period with the given date layout, adding the time of day unless the period consists of whole days.
func (p period) text(layout string) string {
	first, last, whole := p.days()
	if !whole {
		first, last, layout = p.from, p.to, layout+" 15:04"
	}
	if first.Equal(last) {
		return first.Format(layout)
	}
	return first.Format(layout) + " – " + last.Format(layout)
}

// code returns a compact name of the period, for use in file names and statement numbers.
func (p period) code() string {
	first, last, whole := p.days()
	if begin, next := Around(first, "month"); whole && begin.Equal(first) && next.Equal(last.Add(day)) {
		return first.Format("200601")
	}
	return strings.NewReplacer(" – ", "-", " ", "T", ":", "").Replace(p.text("20060102"))
}

// steps divides the period into steps of the given length (a day, an hour or 5 minutes) and returns their start times.
// It returns at most maxSteps+1 times.
func (p period) steps(length time.Duration) (starts []time.Time) {
	for t := p.from; t.Before(p.to) && len(starts) <= maxSteps; {
		starts = append(starts, t)
		if midnight := Midnight(Date(t), t.Location()); length < day {
			t = midnight.Add(t.Sub(midnight).Truncate(length) + length)
		} else {
			t = Midnight(Date(t).Add(day), t.Location())
		}
	}
	return starts
}
