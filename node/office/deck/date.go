package deck

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Errors from parsing dates.
var (
	errDate      = errors.New("not a recognized date, such as 2026-01-31")
	errDateOrder = errors.New("the day or the month could come first: set dates to day-month-year or month-day-year")
	errClock     = errors.New("not a recognized time of day, such as 18:30")
	errZone      = errors.New("not a recognized time zone, such as UTC or GMT+2")
)

// stamp is a date and time as written in a file. If it has no time zone, the caller supplies a default zone.
type stamp struct {
	wall  time.Time      // the wall clock time, stored as if it were UTC
	zone  *time.Location // nil if no time zone is given
	timed bool           // a time of day is given
}

// in converts the date and time s to a time.Time. It uses the given time zone if s has no time zone of its own.
func (s stamp) in(zone *time.Location) time.Time {
	if s.zone != nil {
		zone = s.zone
	}
	w := s.wall
	return time.Date(w.Year(), w.Month(), w.Day(), w.Hour(), w.Minute(), w.Second(), w.Nanosecond(), zone)
}

// stampOf parses a date that may be followed by a time of day and a time zone. The time of day may instead come from a
// separate cell, which is passed as clock.
func (s *style) stampOf(value, clock string) (out stamp, err error) {
	day, rest := splitDate(value)
	if out.wall, err = s.dayOf(day); err != nil {
		return out, err
	}
	out.timed = !out.wall.Equal(out.wall.Truncate(24 * time.Hour))
	if isClock(clock) && strings.Trim(rest, "0:") == "" { // programs often write a plain date with the time 00:00:00
		rest = ""
	}
	if !out.timed && !strings.Contains(rest, ":") {
		rest = strings.TrimSpace(clock + " " + rest)
	}
	if rest != "" && unicode.IsDigit(rune(rest[0])) {
		var since time.Duration
		if since, rest, err = s.clockOf(rest); err != nil {
			return out, err
		}
		out.wall, out.timed = out.wall.Add(since), true
	}
	if rest != "" {
		if out.zone = zoneOf(rest); out.zone == nil {
			return out, errZone
		}
	}
	return out, nil
}

// splitDate splits value into the date and the time of day or time zone that follows it.
func splitDate(value string) (day, rest string) {
	at := len(value)
	for space := strings.LastIndexByte(value, ' '); space > 0 && zoneOf(value[space+1:]) != nil; space = strings.LastIndexByte(value[:at], ' ') {
		at = space
	}
	if colon := strings.IndexByte(value[:at], ':'); colon >= 0 {
		at = len(strings.TrimRight(value[:colon], "0123456789"))
	}
	return strings.TrimRight(strings.TrimSuffix(value[:at], "T"), " ,"), strings.TrimSpace(value[at:])
}

// dayOf parses a date. A spreadsheet serial number and the form 20260131183000 also include a time of day.
func (s *style) dayOf(day string) (time.Time, error) {
	if t, err := time.Parse(time.DateOnly, day); err == nil {
		return t, nil
	}
	if a, b, ok := slashed(day); ok {
		if !s.givenDates && a >= 20 && strings.LastIndexByte(day, '-') == len(day)-3 { // as in 27-01-15
			return time.Time{}, errors.New("the first number may be the year: write the year with four digits, or set dates to day-month-year")
		}
		day = strings.ReplaceAll(day, "-", "/")
		switch {
		case s.dates == "mdy", s.dates == "" && b > 12:
			return parseDay(day, "1/2/2006", "1/2/06")
		case s.dates == "dmy", a > 12, a == b:
			return parseDay(day, "2/1/2006", "2/1/06")
		}
		return time.Time{}, errDateOrder
	}
	if n, err := strconv.ParseFloat(day, 64); err == nil && s.decimals.Sheet && n >= 1 && n < lastSerial {
		return time.Unix(int64(n*86_400+0.5)+firstSerial, 0).UTC(), nil
	}
	if t, err := parseDay(day, "1.2.2006", "1.2.06"); err == nil && s.dates == "mdy" {
		return t, nil
	}
	if !strings.ContainsFunc(day, unicode.IsLetter) {
		return parseDay(day, "2006/1/2", "2006-1-2", "2006.1.2", "2.1.2006", "2.1.06", "20060102", "20060102150405")
	}
	words := strings.FieldsFunc(day, func(c rune) bool { return strings.ContainsRune(" ,./-", c) })
	if words = slices.DeleteFunc(words, func(w string) bool { return w == "of" }); len(words) == 4 && weekday.MatchString(words[0]) {
		words = words[1:]
	}
	for i, w := range words {
		if unicode.IsDigit(rune(w[0])) {
			words[i] = strings.TrimRight(w, "stndrh") // remove ordinal suffixes, as in 1st or 22nd
		} else if strings.EqualFold(w, "Sept") {
			words[i] = "Sep"
		}
	}
	return parseDay(strings.Join(words, " "), "2 Jan 2006", "2 Jan 06", "2 January 2006", "Jan 2 2006", "January 2 2006", "2006 Jan 2", "2Jan2006", "2Jan06")
}

var weekday = regexp.MustCompile(`(?i)^(mon|tue|wed|thu|fri|sat|sun)`)

// Spreadsheets store a date as a number of days. firstSerial is day 0 (1899-12-30) in Unix seconds. lastSerial is the
// day number at the end of the year 9999.
const firstSerial, lastSerial = -2_209_161_600, 2_958_466

func parseDay(value string, layouts ...string) (time.Time, error) {
	for _, l := range layouts {
		if t, err := time.Parse(l, value); err == nil {
			return t, nil
		}
	}
	return time.Time{}, errDate
}

// clockOf parses the time of day at the start of text, such as 18:30, 6:30:00.5 PM or a spreadsheet's fraction of a
// day. It returns the time since midnight and the remaining text.
func (s *style) clockOf(text string) (since time.Duration, rest string, err error) {
	if n, err := strconv.ParseFloat(text, 64); err == nil && s.decimals.Sheet && n < 1 {
		return time.Duration(n*86_400+0.5) * time.Second, "", nil
	}
	rest = strings.TrimLeft(text, "0123456789:.")
	clock, hour := text[:len(text)-len(rest)], "15"
	if rest = strings.TrimSpace(rest); len(rest) >= 2 && (strings.EqualFold(rest[:2], "AM") || strings.EqualFold(rest[:2], "PM")) {
		clock, hour, rest = strings.ToUpper(rest[:2])+clock, "PM3", strings.TrimSpace(rest[2:])
	}
	if clock == "24:00" || clock == "24:00:00" {
		return 24 * time.Hour, rest, nil
	}
	layout := hour + ":04"
	if strings.Count(clock, ":") == 2 {
		layout += ":05"
	}
	t, err := time.Parse(layout, clock)
	if err != nil {
		return 0, "", errClock
	}
	return t.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC)), rest, nil
}

// zoneOf parses a time zone such as Z, UTC, GMT+2 or +05:30, or an abbreviation that is unambiguous worldwide (CST, BST
// and IST are not). It returns nil for anything else.
func zoneOf(text string) *time.Location {
	text = strings.ToUpper(strings.ReplaceAll(strings.Trim(text, "()"), " ", ""))
	if hours, ok := namedZones[text]; ok {
		return time.FixedZone("", hours*3600)
	}
	text = strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(text, "GMT"), "UTC"), "UTC")
	if len(text) < 2 || text[0] != '+' && text[0] != '-' {
		return nil
	}
	digits := strings.Replace(text[1:], ":", "", 1)
	if len(digits) <= 2 {
		digits += "00"
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || n/100 > 14 || n%100 > 59 {
		return nil
	}
	offset := int(n/100*3600 + n%100*60)
	if text[0] == '-' {
		offset = -offset
	}
	return time.FixedZone("", offset)
}

// namedZones maps time zone abbreviations to their offsets in hours east of UTC.
var namedZones = map[string]int{
	"Z": 0, "UTC": 0, "GMT": 0, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3, "HKT": 8, "SGT": 8, "JST": 9,
	"EST": -5, "EDT": -4, "PST": -8, "PDT": -7,
}

// zoneIn returns the time zone at the end of a column title such as "Effective Date (GMT+1)", and the title without the
// zone. If there is no zone, it returns nil and the whole title.
func zoneIn(title string) (zone *time.Location, rest string) {
	const longest = len(" (GMT + 05:30)")
	for i := max(len(title)-longest, 0); i < len(title); i++ {
		if strings.IndexByte(" (_", title[i]) >= 0 && strings.ContainsFunc(title[i:], unicode.IsLetter) { // require a letter, so "Interval -1" is not read as a UTC offset
			if zone = zoneOf(title[i+1:]); zone != nil {
				return zone, title[:i]
			}
		}
	}
	return nil, title
}

// anyDate matches any text that could contain a date.
var anyDate = regexp.MustCompile(`20\d\d|\d[./-]\w+[./-]\d\d`)

// timeOfDay reports whether a cell holds a time such as 18:30 without a date.
func timeOfDay(value string) bool {
	hour, minute, ok := strings.Cut(value, ":")
	return ok && len(hour) <= 2 && plainDigits(hour) && len(minute) >= 2 && !anyDate.MatchString(minute)
}

// isClock reports whether a cell holds a single time of day, either as text or as a spreadsheet's fraction of a day. It
// returns false for a range of times.
func isClock(value string) bool {
	return timeOfDay(value) && !strings.Contains(value, "-") || strings.HasPrefix(value, "0.")
}

// undated reports whether a cell is empty or holds a word such as "open" or "now" instead of a date.
func undated(value string) bool {
	return saysOneOf(value, "open", "now", "current", "immediate", "immediately", "indefinite") || unfilled(value)
}

// unfilled reports whether a cell is empty or holds a placeholder such as "N/A" or "none".
func unfilled(value string) bool { return value == "" || saysOneOf(value, "", "na", "none", "null") }

func saysOneOf(value string, words ...string) bool {
	return value != "" && !unicode.IsDigit(rune(value[0])) && slices.Contains(words, plain(value))
}

// orderOf returns "dmy" or "mdy" if a date shows whether the day or the month comes first, and otherwise "".
func orderOf(value string) string {
	a, b, ok := slashed(value)
	switch {
	case !ok || a == b:
		return ""
	case a > 12 && b <= 12:
		return "dmy"
	case b > 12 && a <= 12:
		return "mdy"
	}
	return ""
}

// slashed returns the first two numbers of a date such as 1/2/2026.
func slashed(value string) (a, b int, ok bool) {
	value, _, _ = strings.Cut(value, " ")
	parts := strings.FieldsFunc(value, func(c rune) bool { return c == '/' || c == '-' })
	if len(parts) != 3 || len(parts[0]) > 2 {
		return 0, 0, false
	}
	a, errA := strconv.Atoi(parts[0])
	b, errB := strconv.Atoi(parts[1])
	return a, b, errA == nil && errB == nil
}
