package api

import (
	"tandem/fsm/menu"
	"tandem/node/api/internal/problem"
)

// prepareMenu checks the steps of a menu. If the menu only lacks a paying account, the error names that setting. The state
// machine reports this as a fault of the steps.
func (s *server) prepareMenu(m *menu.Menu, given map[string]any) error {
	paid := *m
	paid.Account = "payer"
	if err := m.Check(); err != nil && paid.Check() == nil {
		return problem.BadField("body.account", "", "%v", err)
	}
	return s.checkSteps(m, given)
}
