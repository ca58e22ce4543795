package api

import (
	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/node/client"
)

func (s *server) addNumberLists(api huma.API) {
	s.addNumberTrials(api)
	resource[*fsm.NumberList, client.NumberListSettings, client.NumberList]{
		server: s, tag: "number lists", roles: []string{client.RoleOperator, client.RoleRouting},
		status: func(_ *fsm.State, l *fsm.NumberList, out *client.NumberList) { out.Count = len(l.Numbers) },
	}.serve(api)
	resource[*fsm.NumberGroup, client.NumberGroupSettings, client.NumberGroup]{
		server: s, tag: "number lists", roles: []string{client.RoleOperator, client.RoleRouting},
	}.serve(api)
	s.addNumbers(api)
}
