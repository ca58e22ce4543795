package api

import (
	"time"
	_ "time/tzdata" // a node knows all time zones, whatever its machine has

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/problem"
	"tandem/node/client"
)

func (s ratesAPI) addCalendars(api huma.API) {
	resource[*rates.Calendar, client.CalendarSettings, client.Calendar]{
		server: s.server, tag: "calendars", roles: []string{client.RoleBilling, client.RoleRouting}, prepare: resolveZone,
	}.serve(api)
}

// resolveZone turns the name of a zone into data: the state asks no time zone database,
// whose versions differ between nodes.
func resolveZone(k *rates.Calendar, given map[string]any) (err error) {
	if name, _ := given["zone"].(string); name != "" {
		if k.Zone, err = zoneNamed(name, time.Now()); err != nil {
			return problem.BadField("body.zone", shown(name), "%v", err)
		}
	}
	return nil
}

// yearsAhead is how far the changes of a zone's clocks are written down. Setting the zone
// again renews them.
const yearsAhead = 25

// zoneNamed returns a time zone as data: by its name, or as package fsm reads it.
func zoneNamed(name string, at time.Time) (core.Zone, error) {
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
		if !end.After(t) { // on the last day of a leap year ZoneBounds stands still (Go 1.26)
			end = t.AddDate(0, 0, 1)
		}
		t = end
		if _, offset = t.Zone(); offset != last {
			z.Transitions = append(z.Transitions, core.Transition{At: core.Time(end.UnixMicro()), Offset: time.Duration(offset) * time.Second})
			last = offset
		}
	}
}
