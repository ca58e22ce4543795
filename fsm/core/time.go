package core

import (
	"fmt"
	"time"
)

// Time is log time, in microseconds since the Unix epoch (UTC). The leader stamps it on each log entry. It never
// decreases, and it is the only clock that the state machine uses.
type Time int64

// Std returns t as a time.Time in UTC, for display.
func (t Time) Std() time.Time { return time.UnixMicro(int64(t)).UTC() }

// Add returns t+d, at microsecond resolution.
func (t Time) Add(d time.Duration) Time { return t + Time(d.Microseconds()) }

// Sub returns t-u.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t-u) * time.Microsecond }

// LatestTime is the end of the year 9999. Capping log time there keeps sums of times and durations from overflowing.
const LatestTime Time = 253_402_300_799_999_999

// Instant is a log time in whole seconds since the Unix epoch. It can represent times up to the year 2106. Zero means
// no time.
type Instant uint32

// InstantOf truncates a log time to whole seconds.
func InstantOf(t Time) Instant { return Instant(max(t, 0) / 1_000_000) }

// Time converts i from whole seconds to a log time, which is in microseconds.
func (i Instant) Time() Time { return Time(i) * 1_000_000 }

// SecondsPerDay is the length of a day in seconds.
const SecondsPerDay = 86_400

// DayOf returns the number of the UTC day of a log time.
func DayOf(t Time) int32 {
	const length = Time(24 * time.Hour / time.Microsecond)
	if t < 0 {
		t -= length - 1
	}
	return int32(t / length)
}

// DateOf converts a number of days since 1970 to a date in UTC.
func DateOf(n int32) time.Time { return time.Unix(int64(n)*SecondsPerDay, 0).UTC() }

// FormatDate formats a number of days since 1970 as a date, such as "2026-12-25". It returns "" for day 0.
func FormatDate(n int32) string {
	if n == 0 {
		return ""
	}
	return DateOf(n).Format(time.DateOnly)
}

// ParseDate parses a date such as "2026-12-25" and returns the number of days since 1970.
func ParseDate(text string) (int32, error) {
	t, err := time.Parse(time.DateOnly, text)
	if err != nil {
		return 0, fmt.Errorf("%.*q is not a date such as 2026-12-25", MaxName, text)
	}
	return int32(t.Unix() / SecondsPerDay), nil
}

// LocalTime is a local time of the week: a day of the week and the minutes since midnight.
type LocalTime struct {
	Minute           int16
	Today, Yesterday uint8 // weekdays, 0 is Monday; a calendar may treat a date as another weekday
}

// Today returns the day number of the current log time in the system time zone.
func (s *Env) Today() int32 { return s.Params.Zone.Day(s.Now) }

// LongestAge is the upper limit applied to Command.Age. A greater age only shows that the sending node was offline for
// a very long time.
const LongestAge = 366 * 24 * time.Hour

// EventTime returns the time at which the event reported by cmd happened: the time of the log entry minus cmd.Age. The
// result is never in the future and never earlier than notBefore (RULES.md, rule 2). For example, pass the time of a
// call's previous event as notBefore to keep its events in order.
func (s *Env) EventTime(cmd *Command, notBefore Time) Time {
	age := min(max(cmd.Age, 0), LongestAge)
	return min(max(s.Now.Add(-age), notBefore), s.Now)
}

// RateWindow counts the calls that have arrived since the start of a rate limit's current window.
type RateWindow struct {
	Start Time
	Calls uint32
}

// After returns a copy of the window with one more call counted. The argument now is the call's arrival time. If the
// period has elapsed by then, the call starts a new window. A period of zero means one second.
func (w RateWindow) After(now Time, period time.Duration) RateWindow {
	if period <= 0 {
		period = time.Second
	}
	if now.Sub(w.Start) >= period {
		return RateWindow{Start: now, Calls: 1}
	}
	w.Calls++
	return w
}
