package api

import (
	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/lists"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

func (s *server) addNumberLists(api huma.API) {
	s.addNumberTrials(api)
	resource[*lists.NumberList, client.NumberListSettings, client.NumberList]{
		server: s, tag: "number lists", roles: []string{client.RoleOperator, client.RoleRouting, client.RoleBilling},
		status: func(_ *fsm.State, l *lists.NumberList, out *client.NumberList) { out.Count = len(l.Numbers) },
		prepare: func(l *lists.NumberList, _ map[string]any) (err error) {
			if s.cfg.State.View(func(st *fsm.State) { err = st.Lists.CheckPatterns(l) }); err != nil {
				return problem.BadField("body.numbers", "", "%v", err)
			}
			return nil
		},
	}.serve(api)
	resource[*lists.NumberGroup, client.NumberGroupSettings, client.NumberGroup]{
		server: s, tag: "number lists", roles: []string{client.RoleOperator, client.RoleRouting},
	}.serve(api)
	s.addNumbers(api)
}
