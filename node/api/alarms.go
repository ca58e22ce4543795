package api

import (
	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/node/api/client"
)

func (s *server) addAlarms(api huma.API) {
	resource[*fsm.AlarmRule, client.AlarmRuleSettings, client.AlarmRule]{server: s, tag: "alarms", roles: []string{client.RoleOperator}}.serve(api)
}
