package deck

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"tandem/fsm/core"
)

var (
	// announcement matches a remark such as "Effective Date (GMT): 4 January 2027" and captures the label and the date.
	announcement = regexp.MustCompile(`(?i)(?:\b(?:effective|valid|g(?:ü|ue)ltig)|^\W*(?:start|activation))` +
		`((?:[_\s]?date\b|[\s:=/,-]|\([^)]*\)|\b(?:date|time|from|as|of|on|since|at|starting|ab)\b)+)(.*)`)
	// anyDate matches any text that could contain a date. dateStart matches a text that could begin with a date.
	anyDate   = regexp.MustCompile(`20\d\d|\d[./-]\w+[./-]\d\d`)
	dateStart = regexp.MustCompile(`(?i)^(\d|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec|mon|tue|wed|thu|fri|sat|sun)`)
	timeSpan  = regexp.MustCompile(`(?i)^\d+ (\w+ )?(hour|day|week|month)`)
	// laterClock matches a time of day that follows a date in a format that the date parser does not support.
	laterClock = regexp.MustCompile(`(?i)^\W*((from|effective|start|time)\W*)*(\d\d?(:\d\d| ?[ap]m\b|h\b)|\d{4} ?(GMT|UTC|Z|h)\b)`)
	// zoneRemark matches a remark such as "All times are in GMT" and captures the label and the time zone.
	zoneRemark = regexp.MustCompile(`(?i)(time ?zones?\b ?:?|all (?:times|dates)|(?:times|dates) are)[^\w+-]*(?:- +)?(?:(?:are|is|in) )*(.*)`)
	// notBeginning matches the end of the text before a date that is not an effective date, such as "issued on".
	notBeginning = regexp.MustCompile(`(?i)(\d -|\b(until|till|to|through|thru|before|by|than|due|end|ends|expir\w+|next \w+|bis|sent|issued?|generated)\b)` +
		`(\([^)]*\)|\W|date|on|the)*$`)
	// atOnce matches a remark that a deck takes effect immediately. ofHours matches a remark about time-of-day rates.
	atOnce  = regexp.MustCompile(`(?i)\b(effective|valid)( date| from)?\W+immediate`)
	ofHours = regexp.MustCompile(`(?i)peak|night|weekend|\d:\d\d\W*([ap]m\W*)?(-|to|until|till|and)\W*\d\d?:\d\d`)
)

// readCalendar sets r.calendar from the dates and time zones in the column titles and in the remarks above them.
func (r *reader) readCalendar() {
	h := &r.head
	c := r.remarked(h.remarks)
	c.zones[0] = cmp.Or(zoneOfTitle(h.name(from)), zoneOfTitle(h.name(clock)), c.zones[0])
	c.zones[1] = cmp.Or(zoneOfTitle(h.name(until)), c.zones[0])
	r.calendar = c
}

// datesBelow returns the footer remarks that give the effective date or the time zone of the rates. Most dates in a
// footer are about something else. A date is therefore accepted only if its remark consists of just a label and the
// date, and no remark above the rates says when they take effect.
func (r *reader) datesBelow() []string {
	open := r.calendar.announced == "" && !slices.ContainsFunc(r.head.remarks, atOnce.MatchString)
	return slices.DeleteFunc(r.footer, func(remark string) bool {
		label := announcement.FindStringIndex(remark)
		if label != nil && label[0] == 0 && open {
			c := r.remarked([]string{remark})
			last := remark[strings.LastIndexAny(remark, " :")+1:]
			return c.unread == nil && (c.announced == "" || !strings.HasSuffix(c.announced, strings.TrimRight(last, ".,;")))
		}
		return label != nil || zoneOfRemark(remark) == namedZone{}
	})
}

// remarked extracts the effective date and the time zone from remarks. It returns the zero calendar if they give
// neither.
func (r *reader) remarked(remarks []string) (c calendar) {
	var general, hourly namedZone
	coming, labelled := "", false
	for _, remark := range remarks {
		general = cmp.Or(general, zoneOfRemark(remark))
		if coming == "" && r.hasDateToCome(remark, labelled) {
			coming = remark
		}
		labelled = announcement.MatchString(remark)
		for m := announcement.FindStringSubmatch(remark); m != nil; m = announcement.FindStringSubmatch(m[2]) {
			if !ofHours.MatchString(remark) {
				hourly = cmp.Or(hourly, r.hourOf(m[2]))
			}
			if !r.o.Dated {
				r.announce(&c, remark, m[1], m[2])
			}
		}
	}
	if c.remark == "" && coming != "" && !r.o.Dated && !slices.ContainsFunc(remarks, atOnce.MatchString) {
		c.remark, c.unread = coming, errors.New("it is still to come, and may be that of the prices")
	}
	if c.zones[0] = cmp.Or(c.zones[0], general, namedZone{zone: hourly.zone}); !c.timed {
		c.zones[0].err = cmp.Or(c.zones[0].err, hourly.err)
	}
	return c
}

// zoneOfRemark returns the time zone that a remark declares for all dates.
func zoneOfRemark(remark string) namedZone {
	m := zoneRemark.FindStringSubmatch(remark)
	if m == nil {
		return namedZone{}
	}
	first, _, _ := strings.Cut(m[2], " ")
	named := cmp.Or(leadingZone(m[2]), namedZone{zone: zoneOf(first)})
	if named == (namedZone{}) && strings.HasSuffix(m[1], ":") && !unfilled(first) && !strings.HasSuffix(first, ":") {
		return unknownZone(m[2])
	}
	return named
}

// hourOf returns the time zone in a remark such as "Rates are effective at 00:00 EST on the date shown". The result
// holds an error if the remark gives a time other than midnight.
func (r *reader) hourOf(text string) namedZone {
	switch since, rest, err := r.style.clockOf(text); {
	case err != nil || !strings.Contains(text, ":") || anyDate.MatchString(text):
		return namedZone{}
	case since > time.Minute: // 00:01 is a way to say midnight
		return namedZone{err: fmt.Errorf("has its time of day in a remark (%s): write it beside the date, or name the column (from) in the layout to do without", clip(text))}
	default:
		return leadingZone(strings.TrimPrefix(rest, "hrs "))
	}
}

// hasDateToCome reports whether a remark contains a future date that could be the deck's effective date. If labelled is
// true, the previous remark had a label such as "Effective date", and the date may then also be a spreadsheet serial
// number.
func (r *reader) hasDateToCome(remark string, labelled bool) bool {
	if r.o.Now == 0 || !labelled && !anyDate.MatchString(remark) {
		return false
	}
	const longestDay = 5 // in words, as in "Monday 4th of January 2027"
	words := strings.Fields(remark)
	for i := 0; i < len(words); i++ {
		for n := min(len(words)-i, longestDay); n > 0; n-- {
			day, ok := r.meantDay(strings.Join(words[i:i+n], " "), labelled)
			if !ok {
				continue
			}
			if core.Time(day.UnixMicro()) > r.o.Now && day.Year() <= LastYear && !notBeginning.MatchString(strings.Join(words[:i], " ")) {
				return true
			}
			i += n - 1
			break
		}
	}
	return false
}

// meantDay parses text as a day. If the order of day and month is ambiguous, it prefers a day within the last 31 days,
// which is presumably when the deck was written, and otherwise the later day.
func (r *reader) meantDay(text string, serial bool) (meant time.Time, ok bool) {
	const recent = 31 * 24 * time.Hour
	text, _ = splitDate(strings.Trim(text, "().,;:"))
	if !dateStart.MatchString(text) {
		return meant, false
	}
	for _, order := range [...]string{"dmy", "mdy"} {
		s := style{dates: cmp.Or(r.style.dates, order), sheet: serial && r.style.sheet}
		day, err := s.dayOf(text)
		switch age := r.o.Now.Sub(core.Time(day.UnixMicro())); {
		case err != nil:
		case day.Year() >= firstYear && day.Year() <= LastYear && age >= 0 && age < recent:
			return day, true
		case day.After(meant):
			meant, ok = day, true
		}
	}
	return meant, ok
}

// maxRemark is the number of bytes of a remark that are kept.
const maxRemark = 1000

// announce records in c the effective date of the whole deck, which it parses from the text that follows a label in a
// remark.
func (r *reader) announce(c *calendar, remark, label, text string) {
	switch date, s, err := r.style.leadingDate(text); {
	case err != nil && !meantAsDate(label, text), err == nil && s.wall.Year() < firstYear:
	case c.remark == "":
		c.announced, c.wall, c.timed, c.remark, c.unread = date, s.wall, s.timed, remark, err
		c.zones[0] = cmp.Or(namedZone{zone: s.zone}, zoneNamedIn(label))
	case !s.wall.Equal(c.wall):
		c.unread = errors.New("another remark has another one")
	}
}

// meantAsDate reports whether text, which could not be parsed, was nevertheless meant as a date. It returns false for a
// sentence such as "valid 30 days from 1 May 2027".
func meantAsDate(label, text string) bool {
	first, _, _ := strings.Cut(text, " ")
	return anyDate.MatchString(text) && !undated(first) && !timeSpan.MatchString(text) &&
		(dateStart.MatchString(text) || strings.Contains(strings.ToLower(label), "date"))
}

// maxDateWords is the number of words in the longest date, such as "Monday 4 January 2027 6:00 PM GMT +1".
const maxDateWords = 8

// leadingDate returns the date at the start of text. It returns errClock or errZone if the date is followed by a time
// or a time zone that could not be parsed as part of it.
func (s *style) leadingDate(text string) (string, stamp, error) {
	words := slices.DeleteFunc(strings.Fields(text), func(w string) bool { return strings.EqualFold(w, "at") || w == "hrs" || w == "-" })
	why := errDate
	for n := min(len(words), maxDateWords); n > 0; n-- {
		date, rest := strings.TrimRight(strings.Join(words[:n], " "), ".,;"), strings.Join(words[n:], " ")
		switch at, err := s.stampOf(date, ""); {
		case errors.Is(err, errDateOrder):
			why = err
		case err != nil:
		case laterClock.MatchString(rest):
			return "", stamp{}, errClock
		case leadingZone(rest) != namedZone{}:
			return "", stamp{}, errZone
		default:
			return date, at, nil
		}
	}
	return "", stamp{}, why
}
