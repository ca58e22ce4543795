package api

import (
	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/rates"
	"tandem/node/client"
)

func (s *server) addCalendars(api huma.API) {
	resource[*rates.Calendar, client.CalendarSettings, client.Calendar]{
		server: s, tag: "calendars", roles: []string{client.RoleBilling, client.RoleRouting}, prepare: s.resolveCalendarZone,
	}.serve(api)
}
