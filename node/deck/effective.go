package deck

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/node/api/client"
)

// LastYear is the last in which a price can begin. An end in it or later, such as 9999-12-31, is none.
const LastYear = 2099

// firstYear is the first in which a price can end. A beginning before it is none.
const firstYear = 2000

// calendar is what a file says of its dates as a whole. What cannot be read of it is an error only
// for a row that needs it: a date that is left out lets prices begin at once.
type calendar struct {
	zones     [2]namedZone // of beginnings and of ends
	announced string       // the date above the heading; empty: there is none
	wall      time.Time    // what it says
	remark    string       // that has it
	unread    error        // why it cannot be used
	used      bool
}

// namedZone is the time zone that a text names; neither field is set if it names none.
type namedZone struct {
	zone *time.Location
	err  error
}

// dates reads from when and until when a price holds. Two columns with times of the day are
// hours. A row without a date of its own counts from the one above the heading.
func (r *reader) dates(row *Row, cells []string) (f *failure) {
	h := &r.head
	begins, hour, ends := h.at(cells, from), h.at(cells, clock), h.at(cells, until)
	if h.anyTime && !isClock(hour) {
		hour = ""
	}
	switch {
	case timeOfDay(begins) && timeOfDay(ends):
		begins, ends = "", ""
	case timeOfDay(begins) && r.o.Dated:
		begins = ""
	case timeOfDay(begins):
		if r.calendar.remark == "" {
			return &failure{from, begins, errors.New("is a time of day without a date")}
		}
		begins, hour = "", begins
	}
	if begins == "" {
		begins = r.useAnnounced()
	}
	if row.From, f = r.date(from, begins, hour); f != nil {
		return f
	}
	if row.Until, f = r.date(until, ends, ""); f != nil {
		return f
	}
	if row.Until != 0 && row.Until <= row.From {
		return &failure{until, ends, errors.New("is before it begins")}
	}
	if row.Close && row.Until != 0 { // the row shows the price that ends then
		row.From, row.Until = row.Until, 0
	}
	return nil
}

// date is instant for the field from or until. Most rows have the dates of the one before.
func (r *reader) date(f field, value, clock string) (fsm.Instant, *failure) {
	if undated(value) {
		return 0, nil
	}
	last := &r.dated[f-from]
	if last.value != value || last.clock != clock {
		t, err := r.instant(f, value, clock)
		if err != nil {
			return 0, &failure{f, value, err}
		}
		*last = dated{strings.Clone(value), strings.Clone(clock), t}
	}
	return last.at, nil
}

// instant returns the time that a date of a column means; 0: none. The last day of a price is
// still its own.
func (r *reader) instant(f field, value, clock string) (fsm.Instant, error) {
	s, err := r.style.stampOf(value, clock)
	if err != nil {
		return 0, err
	}
	switch year := s.wall.Year(); {
	case f == from && year < firstYear, f == until && (year > LastYear || year == LastYear && !r.head.own):
		return 0, nil
	case year < firstYear || year > LastYear:
		return 0, errors.New("a year from 2000 to 2099 is possible")
	}
	h, m, sec := s.wall.Clock()
	switch exact := s.timed && s.zone != nil; { // as our exports have it
	case f != until:
	case h == 23 && m == 59 && (sec == 59 || !exact):
		s.wall = s.wall.Truncate(time.Minute).Add(time.Minute)
	case h+m+sec == 0 && !exact && !strings.Contains(value, "24:00"):
		s.wall = s.wall.AddDate(0, 0, 1)
	}
	switch named := r.calendar.zones[f-from]; {
	case s.zone != nil || named.zone != nil:
		return fsm.Instant(s.in(named.zone).Unix()), nil
	case named.err != nil && !chosen(&r.o.Layout, from):
		return 0, named.err
	}
	return fsm.InstantOf(r.o.Zone.Time(fsm.Time(s.wall.UnixMicro()))), nil
}

var (
	// announcement is a remark such as "Effective Date (GMT): 4 January 2027", in label and date.
	announcement = regexp.MustCompile(`(?i)\b(?:effective|valid)((?:[\s:=/,-]|\([^)]*\)|\b(?:date|time|from|as|of|on|since|at)\b)+)(.*)`)
	// anyDate is found in all that could be meant as a date, and dateStart begins it.
	anyDate   = regexp.MustCompile(`20\d\d|\d[./-]\w+[./-]\d\d`)
	dateStart = regexp.MustCompile(`(?i)^(\d|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec|mon|tue|wed|thu|fri|sat|sun)`)
	timeSpan  = regexp.MustCompile(`(?i)^\d+ (\w+ )?(hour|day|week|month)`)
	// laterClock is a time of day behind a date, in a form that is not read.
	laterClock = regexp.MustCompile(`(?i)^((from|effective|start|time)\W*)*\d\d?(:\d\d| ?[ap]m\b|h\b)`)
	// zoneRemark is one such as "All times are in GMT", up to the zone.
	zoneRemark = regexp.MustCompile(`(?i)(?:time ?zone|all (?:times|dates)|(?:times|dates) are)\W*(?:(?:are|is|in) )*(.*)`)
)

// readCalendar reads what the titles and the remarks above them say of dates.
func (r *reader) readCalendar() {
	c, h := &r.calendar, &r.head
	var general namedZone
	for _, remark := range h.remarks {
		remark = remark[:min(len(remark), maxRemark)]
		if m := zoneRemark.FindStringSubmatch(remark); m != nil {
			general = cmp.Or(general, leadingZone(m[1]))
		}
		for m := announcement.FindStringSubmatch(remark); m != nil && !r.o.Dated; m = announcement.FindStringSubmatch(m[2]) {
			r.announce(remark, m[1], m[2])
		}
	}
	c.zones[0] = cmp.Or(zoneOfTitle(h.name(from)), zoneOfTitle(h.name(clock)), c.zones[0], general)
	c.zones[1] = cmp.Or(zoneOfTitle(h.name(until)), c.zones[0])
}

// maxRemark is how many bytes of a remark are searched.
const maxRemark = 1000

// announce takes the date of the whole list from the text behind a label in a remark.
func (r *reader) announce(remark, label, text string) {
	c := &r.calendar
	switch date, s, err := r.style.leadingDate(text); {
	case err != nil && !meantAsDate(label, text), err == nil && s.wall.Year() < firstYear:
	case c.remark == "":
		c.announced, c.wall, c.remark, c.unread, c.zones[0] = date, s.wall, remark, err, zoneNamedIn(label)
	case !s.wall.Equal(c.wall):
		c.unread = errors.New("another remark has another one")
	}
}

// meantAsDate tells a date that cannot be read from a sentence such as "valid 30 days from 1 May 2027".
func meantAsDate(label, text string) bool {
	first, _, _ := strings.Cut(text, " ")
	return anyDate.MatchString(text) && !undated(first) && !timeSpan.MatchString(text) &&
		(dateStart.MatchString(text) || strings.Contains(strings.ToLower(label), "date"))
}

// maxDateWords is the length of "Monday 4 January 2027 6:00 PM GMT +1".
const maxDateWords = 8

// leadingDate returns the date that a text begins with. The rest must not begin with a time or a zone.
func (s *style) leadingDate(text string) (string, stamp, error) {
	words := slices.DeleteFunc(strings.Fields(text), func(w string) bool { return strings.EqualFold(w, "at") || w == "-" })
	why := errDate
	for n := min(len(words), maxDateWords); n > 0; n-- {
		date, rest := strings.TrimRight(strings.Join(words[:n], " "), ".,;"), strings.Join(words[n:], " ")
		switch at, err := s.stampOf(date, ""); {
		case errors.Is(err, errDateOrder):
			why = err
		case err != nil:
		case leadingZone(rest) != namedZone{}:
			return "", stamp{}, errZone
		case laterClock.MatchString(rest):
			return "", stamp{}, errClock
		default:
			return date, at, nil
		}
	}
	return "", stamp{}, why
}

// useAnnounced returns the date above the heading, or "". The first row that needs it has that
// noted, or what is wrong with it.
func (r *reader) useAnnounced() string {
	c := &r.calendar
	if c.remark != "" && !c.used {
		if c.used = true; c.unread != nil {
			r.problem(r.head.line, none, c.remark, "the date above the heading: %v; --from can say when the list begins", c.unread)
			c.announced = ""
		} else {
			r.deck.Reading.Columns = append(r.deck.Reading.Columns, client.DeckColumn{Field: "from", Title: clip(c.remark)})
		}
	}
	return c.announced
}
