package core

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/unicode15"
)

// Hours is a weekly schedule, such as "mon-fri 08:00-18:00; sat 08:00-13:00". A time range whose end is before its
// start continues into the next day and belongs to the day on which it starts.
//
// The string holds the parsed ranges in binary form, so that rate tables can store them without pointers.
type Hours string

// spanSize is the number of bytes for each span in Hours.
const spanSize = 5

// spans yields the time ranges with their positions.
func (h Hours) spans(yield func(int, span) bool) {
	for i := 0; len(h) >= spanSize; i, h = i+1, h[spanSize:] {
		if !yield(i, span{h[0], int16(h[1])<<8 | int16(h[2]), int16(h[3])<<8 | int16(h[4])}) {
			return
		}
	}
}

// span is a time range on a set of weekdays.
type span struct {
	days     uint8 // bit set; bit 0 is Monday
	from, to int16 // minutes since midnight; equal values mean the whole day
}

// MinutesPerDay is the length of a day in minutes.
const MinutesPerDay = 24 * 60

const (
	maxSpans = 14
	everyDay = 1<<7 - 1
)

func weekdays() [7]string { return [...]string{"mon", "tue", "wed", "thu", "fri", "sat", "sun"} }

// ParseHours parses a weekly schedule of up to 14 parts separated by semicolons. Each part has days, a time range, or
// both, as in "mon-fri 08:00-18:00". Days may also be given as numbers, starting with 1 for Monday.
func ParseHours(text string) (Hours, error) {
	h := make([]byte, 0, maxSpans*spanSize)
	for part := range strings.SplitSeq(text, ";") {
		s := span{days: everyDay}
		words := strings.Fields(part)
		if len(words) == 0 || len(words) > 2 || len(h) == maxSpans*spanSize {
			return "", fmt.Errorf("invalid hours %.*q: write them like mon-fri 08:00-18:00, with at most %d ranges separated by semicolons", MaxName, text, maxSpans)
		}
		var err error
		last := words[len(words)-1]
		if strings.Contains(last, ":") {
			if s.from, s.to, err = parseSpan(last); err != nil {
				return "", err
			}
			words = words[:len(words)-1]
		} else if len(words) == 2 {
			return "", fmt.Errorf("invalid hours %.*q: %.*q is not a time range such as 08:00-18:00", MaxName, text, MaxName, last)
		}
		if len(words) == 1 {
			if s.days, err = parseDays(words[0]); err != nil {
				return "", err
			}
		}
		h = append(h, s.days, byte(s.from>>8), byte(s.from), byte(s.to>>8), byte(s.to))
	}
	return Hours(h), nil
}

func parseSpan(text string) (from, to int16, err error) {
	a, b, ok := strings.Cut(text, "-")
	if from, err = parseMinute(a); err == nil && ok {
		to, err = parseMinute(b)
	}
	if err != nil || !ok {
		return 0, 0, fmt.Errorf("invalid time range %.*q: write it like 08:00-18:00", MaxName, text)
	}
	return from % MinutesPerDay, to % MinutesPerDay, nil
}

func parseMinute(text string) (int16, error) {
	hour, minute, _ := strings.Cut(text, ":")
	h, err := strconv.ParseUint(hour, 10, 8)
	m, errM := strconv.ParseUint(minute, 10, 8)
	if err != nil || errM != nil || len(minute) != 2 || m > 59 || h*60+m > MinutesPerDay {
		return 0, strconv.ErrSyntax
	}
	return int16(h*60 + m), nil
}

// parseDays parses a set of weekdays, such as "mon-fri", "sat,sun" or "1-5".
func parseDays(text string) (days uint8, err error) {
	for part := range strings.SplitSeq(text, ",") {
		a, b, ok := strings.Cut(part, "-")
		if !ok {
			b = a
		}
		from, to := weekday(a), weekday(b)
		if from < 0 || to < 0 {
			return 0, fmt.Errorf("invalid days %.*q: write them like mon-fri or sat,sun", MaxName, text)
		}
		for d := from; ; d = (d + 1) % 7 {
			days |= 1 << d
			if d == to {
				break
			}
		}
	}
	return days, nil
}

// weekday returns the number of the named day, starting with 0 for Monday, or -1 if text is not a day.
func weekday(text string) int {
	names := weekdays()
	if i := slices.Index(names[:], text); i >= 0 { // fast path for the canonical form, which is parsed for every call
		return i
	}
	text = unicode15.ToLower(text)
	for i, name := range names {
		if text == strconv.Itoa(i+1) || len(text) >= len(name) && strings.HasPrefix(name+"day", text) ||
			strings.HasPrefix(text, name) && strings.HasSuffix(text, "day") && len(text) <= len("wednesday") {
			return i
		}
	}
	return -1
}

// String formats the hours in a canonical form that [ParseHours] accepts.
func (h Hours) String() string {
	var b strings.Builder
	for i, s := range h.spans {
		if i > 0 {
			b.WriteString("; ")
		}
		days := s.named()
		b.WriteString(days)
		if s.from == s.to {
			continue
		}
		if days != "" {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, "%02d:%02d-%02d:%02d", s.from/60, s.from%60, s.to/60, s.to%60)
	}
	return b.String()
}

// NormalHours returns a weekly schedule in its canonical form. It returns an error if [ParseHours] rejects the text or
// the canonical form is longer than [MaxMemo].
func NormalHours(text string) (string, error) {
	h, err := ParseHours(text)
	if err == nil && len(h.String()) > MaxMemo {
		err = fmt.Errorf("the list of hours exceeds the limit of %d bytes: enter fewer time ranges", MaxMemo)
	}
	return h.String(), err
}

// named formats the weekdays of a schedule entry, such as "mon-fri". The weekdays are omitted, and the result is "", if
// the entry covers the same time range on every day.
func (s span) named() string {
	if s.days == everyDay {
		if s.from == s.to {
			return "mon-sun"
		}
		return ""
	}
	var parts []string
	names := weekdays()
	for d := 0; d < 7; d++ {
		first := d
		for d < 7 && s.days&(1<<d) != 0 {
			d++
		}
		switch d - first {
		case 0:
		case 1:
			parts = append(parts, names[first])
		case 2:
			parts = append(parts, names[first], names[d-1])
		default:
			parts = append(parts, names[first]+"-"+names[d-1])
		}
	}
	return strings.Join(parts, ",")
}

// Week is a bit set with one bit for each minute of the week, starting at Monday 00:00.
type Week [(7*MinutesPerDay + 63) / 64]uint64

// Week returns the set of all minutes of the week that the schedule covers.
func (h Hours) Week() (w Week) {
	for _, s := range h.spans {
		from, length := int(s.from), int(s.to-s.from+MinutesPerDay)%MinutesPerDay
		if length == 0 {
			from, length = 0, MinutesPerDay
		}
		for day := range 7 {
			for i := 0; i < length && s.days&(1<<day) != 0; i++ {
				minute := (day*MinutesPerDay + from + i) % (7 * MinutesPerDay)
				w[minute/64] |= 1 << (minute % 64)
			}
		}
	}
	return w
}

// Has reports whether a local time is within the hours.
func (h Hours) Has(l LocalTime) bool {
	for _, s := range h.spans {
		today, yesterday := s.days&(1<<l.Today) != 0, s.days&(1<<l.Yesterday) != 0
		switch {
		case s.from == s.to && today,
			s.from < s.to && today && l.Minute >= s.from && l.Minute < s.to,
			s.from > s.to && (today && l.Minute >= s.from || yesterday && l.Minute < s.to):
			return true
		}
	}
	return false
}

// Edge returns the next minute of the day, after the given minute, at which the schedule may switch on or off. If there
// is no such minute, it returns midnight (MinutesPerDay).
func (h Hours) Edge(minute int16) int16 {
	next := int16(MinutesPerDay)
	for _, s := range h.spans {
		for _, m := range [...]int16{s.from, s.to} {
			if m > minute {
				next = min(next, m)
			}
		}
	}
	return next
}
