package api

import (
	"regexp"
	"time"
	_ "time/tzdata" // embeds all time zones, so that the node does not depend on the host's database

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
	"tandem/node/office/report"
)

// resolveCalendarZone replaces a time zone's name with its UTC offsets. The state machine must not use the time zone database,
// because its version can differ between nodes.
func (s *server) resolveCalendarZone(k *rates.Calendar, given map[string]any) (err error) {
	if name, _ := given["zone"].(string); name != "" {
		if k.Zone, err = ZoneOffsets(name, time.Now()); err != nil {
			if old, exists := s.stored(k).(*rates.Calendar); exists && old.Zone.Name == name {
				k.Zone = old.Zone // it was given with its own offsets, of which a GET shows only the name
				return nil
			}
			return problem.BadField("body.zone", problem.Shown(name), "%v", err)
		}
	}
	return nil
}

// usualZoneName matches the usual spelling of a time zone. The cluster stores each name once, so a reseller could fill that table
// with other spellings such as Europe//Berlin, or with offsets that no country uses.
var usualZoneName = regexp.MustCompile(`^([A-Z][\w+-]*(/[A-Z][\w+-]*)*|[+-]\d\d:(00|15|30|45))$`)

// resolveAccountZone validates the time zone of an account. If the request sets a zone by name, resolveAccountZone appends the
// zone's UTC offsets, from which the state machine computes the billing periods.
func (s *server) resolveAccountZone(a *ledger.Account, given map[string]any) error {
	if _, err := report.LoadZone(a.TimeZone); err != nil {
		return problem.BadField("body.time_zone", problem.Shown(a.TimeZone), "%v", err)
	}
	if name, _ := given["time_zone"].(string); name != "" {
		old, exists := s.stored(a).(*ledger.Account)
		if unchanged := exists && old.TimeZone == name; !unchanged && !usualZoneName.MatchString(name) {
			return problem.BadField("body.time_zone", problem.Shown(name), "is not a time zone such as Europe/Berlin or +05:30")
		}
		if zone, err := ZoneOffsets(a.TimeZone, time.Now()); err == nil {
			a.TimeZone = zone.String()
		}
	}
	return nil
}

// stored returns a copy of the stored version of a record, or nil.
func (s *server) stored(r core.Record) (old core.Record) {
	s.cfg.State.View(func(st *fsm.State) { old = st.Record(r.Subject()) })
	return old
}

// yearsAhead is the number of future years for which a time zone's clock changes are stored. Setting the zone again
// restarts this period.
const yearsAhead = 25

// ZoneOffsets returns the offsets of a time zone, which is given by name or in the text format of package fsm.
func ZoneOffsets(name string, at time.Time) (core.Zone, error) {
	location, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" {
		return core.ParseZone(name)
	}
	t := at.AddDate(-1, 0, 0).In(location)
	_, offset := t.Zone()
	z := core.Zone{Name: name, Offset: time.Duration(offset) * time.Second}
	for last := offset; ; {
		_, end := t.ZoneBounds()
		if end.IsZero() || end.After(at.AddDate(yearsAhead, 0, 0)) {
			return z, nil
		}
		if !end.After(t) { // ZoneBounds does not advance on the last day of a leap year
			end = t.AddDate(0, 0, 1)
		}
		t = end
		if _, offset = t.Zone(); offset != last {
			z.Transitions = append(z.Transitions, core.Transition{At: core.Time(end.UnixMicro()), Offset: time.Duration(offset) * time.Second})
			last = offset
		}
	}
}
