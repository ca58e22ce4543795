package deck

import (
	"errors"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/node/client"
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
	timed     bool         // with a time of day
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
	if unfilled(begins) {
		begins = r.useAnnounced()
	}
	if row.From, f = r.date(from, written{begins, hour, h.at(cells, zone)}); f != nil {
		return f
	}
	if row.Until, f = r.date(until, written{ends, "", h.at(cells, zone)}); f != nil {
		return f
	}
	if row.Until != 0 && row.Until <= row.From {
		return &failure{until, ends, errors.New("is before it begins")}
	}
	return nil
}

// date is instant for the field from or until. Most rows have the dates of the one before.
func (r *reader) date(f field, w written) (fsm.Instant, *failure) {
	if undated(w.value) {
		return 0, nil
	}
	last := &r.dated[f-from]
	if last.written != w {
		t, err := r.instant(f, w)
		if err != nil {
			return 0, &failure{f, w.value, err}
		}
		*last = dated{written{strings.Clone(w.value), strings.Clone(w.clock), strings.Clone(w.zone)}, t}
	}
	return last.at, nil
}

// instant returns the time that a date of a column means; 0: none. The last day of a price is
// still its own.
func (r *reader) instant(f field, w written) (fsm.Instant, error) {
	s, err := r.style.stampOf(w.value, w.clock)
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
	case h+m+sec == 0 && !exact && !strings.Contains(w.value, "24:00"):
		s.wall = s.wall.AddDate(0, 0, 1)
	}
	named := r.calendar.zones[f-from]
	if named == (namedZone{}) && !unfilled(w.zone) {
		if named.zone = zoneOf(w.zone); named.zone == nil {
			named = unknownZone(w.zone)
		}
	}
	switch {
	case s.zone == nil && named.err != nil && !chosen(&r.o.Layout, from):
		return 0, named.err
	case s.zone != nil || named.zone != nil:
		return fsm.Instant(s.in(named.zone).Unix()), nil
	}
	return fsm.InstantOf(r.o.Zone.Time(fsm.Time(s.wall.UnixMicro()))), nil
}

// useAnnounced returns the date above the heading, or "". The first row that needs it has that
// noted, or what is wrong with it.
func (r *reader) useAnnounced() string {
	c := &r.calendar
	if c.remark != "" && !c.used {
		if c.used = true; c.unread != nil {
			r.problem(r.head.line, none, c.remark, "the date of the list: %v; --from can say when the list begins", c.unread)
			c.announced = ""
		} else {
			r.deck.Reading.Columns = append(r.deck.Reading.Columns, client.DeckColumn{Field: "from", Title: clip(c.remark)})
		}
	}
	return c.announced
}
