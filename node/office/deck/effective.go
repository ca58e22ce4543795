package deck

import (
	"errors"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/node/client"
)

// LastYear is the last year in which a rate can take effect. An end date in this year or later, such as 9999-12-31,
// means that the rate does not expire.
const LastYear = 2099

// firstYear is the first year in which a rate can expire. An earlier effective date is treated as no date.
const firstYear = 2000

// calendar holds the effective date and the time zones that apply to a whole rate deck. If one of these values cannot
// be parsed, an error is reported only when a row depends on it. The error cannot be ignored then, because the row's
// rates would take effect immediately.
type calendar struct {
	zones     [2]namedZone // time zones of effective dates and of end dates
	announced string       // effective date given above the heading; empty if none
	wall      time.Time    // the announced date, parsed as wall-clock time
	timed     bool         // the announced date includes a time of day
	remark    string       // the remark that contains the date
	unread    error        // why the announced date cannot be used
	used      bool
}

// namedZone is the result of looking for a time zone in a text. Neither field is set if the text names no zone.
type namedZone struct {
	zone *time.Location
	err  error
}

// dates reads the effective date and the end date of a row. If both columns hold only times of day, they define a time
// period and are not dates. A row without its own effective date uses the date announced above the heading.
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

// date parses the effective date or the end date of a row, depending on f. It caches the last result, because most rows
// have the same dates as the previous row.
func (r *reader) date(f field, w written) (core.Instant, *failure) {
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

// instant converts the date in column f to a point in time, or returns 0 if the date sets no limit. An end date is
// inclusive: the rate still applies on that day.
func (r *reader) instant(f field, w written) (core.Instant, error) {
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
	switch exact := s.timed && s.zone != nil; { // a time with a zone, as in our own exports, is taken literally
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
		return core.Instant(s.in(named.zone).Unix()), nil
	}
	return core.InstantOf(r.o.Zone.Time(core.Time(s.wall.UnixMicro()))), nil
}

// useAnnounced returns the effective date announced above the heading, or "". The first call records in the import
// report that the date was used, or why it is unusable.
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
