package deck

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/node/client"
)

// LastYear is the last year in which a rate can take effect. An end date in this year or later, such as 9999-12-31,
// means that the rate does not expire.
const LastYear = 2099

// firstYear is the earliest year accepted in a rate deck's dates. An earlier effective date is ignored, and an earlier
// end date is an error.
const firstYear = 2000

// calendar holds the effective date and the time zones that apply to a whole rate deck.
type calendar struct {
	zones     [2]*time.Location // time zones of effective dates and of end dates; nil if the file names none
	noted     *time.Location    // time zone given in a note
	announced string            // effective date given in a note; empty if none
}

// zoneOfLayout returns the time zone in which the dates of a rate deck are read. This is the zone in the user's import
// settings, or the fallback zone if none is set.
func zoneOfLayout(l client.DeckLayout, fallback core.Zone) (core.Zone, error) {
	if l.Zone == "" {
		return fallback, nil
	}
	return core.ParseZone(l.Zone)
}

// dates reads the effective date and the end date of a row. If both columns hold only times of day, they define a time
// period and are not dates. A row without its own effective date uses the date from the notes above the header row.
func (r *reader) dates(row *Row, cells []string) (f *failure) {
	h := &r.head
	begins, hour, ends := h.at(cells, from), h.at(cells, clock), h.at(cells, until)
	switch {
	case begins == "" && ends == "" && r.calendar.announced == "": // fast path for rows without dates
		return nil
	case timeOfDay(begins) && timeOfDay(ends):
		begins, ends = "", ""
	case timeOfDay(begins) && r.o.Dated:
		begins = ""
	case timeOfDay(begins):
		if r.calendar.announced == "" {
			return &failure{from, begins, errors.New("is a time of day without a date")}
		}
		begins, hour = "", begins
	}
	if unfilled(begins) && !r.o.Dated {
		begins = r.calendar.announced
	}
	if row.From, f = r.date(from, written{begins, hour, h.at(cells, zone)}); f != nil {
		return f
	}
	if row.Until, f = r.date(until, written{ends, "", h.at(cells, zone)}); f != nil {
		return f
	}
	if row.Until != 0 && row.Until <= row.From {
		return &failure{until, ends, errors.New("is earlier than the effective date")}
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

// instant converts a row's effective date or end date, as selected by f, to a point in time. It returns 0 if the date
// is so far in the past or future that it means "no limit". An end date is inclusive: the rate still applies on that
// day.
func (r *reader) instant(f field, w written) (core.Instant, error) {
	s, err := r.style.stampOf(w.value, w.clock)
	if err != nil {
		return 0, err
	}
	switch year := s.wall.Year(); {
	case f == from && year < firstYear, f == until && (year > LastYear || year == LastYear && !r.head.own):
		return 0, nil
	case year < firstYear || year > LastYear:
		return 0, errors.New("the year must be between 2000 and 2099")
	}
	h, m, sec := s.wall.Clock()
	switch exact := s.timed && s.zone != nil; { // a time with a zone, as in our own exports, is taken literally
	case f != until:
	case h == 23 && m == 59 && (sec == 59 || !exact):
		s.wall = s.wall.Truncate(time.Minute).Add(time.Minute)
	case h+m+sec == 0 && !exact && !strings.Contains(w.value, "24:00"):
		s.wall = s.wall.AddDate(0, 0, 1)
	}
	named := cmp.Or(s.zone, r.calendar.zones[f-from])
	if named == nil && !unfilled(w.zone) {
		if named = zoneOf(w.zone); named == nil {
			return 0, fmt.Errorf("is in %s, which is %w", clip(w.zone), errZone)
		}
	}
	if named != nil {
		return core.Instant(s.in(named).Unix()), nil
	}
	return core.InstantOf(r.o.Zone.Time(core.Time(s.wall.UnixMicro()))), nil
}
