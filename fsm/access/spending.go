package access

import (
	"fmt"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/rates"
)

// CheckSpending returns Forbidden if a command affects what customers pay and its author lacks the right to do so. This
// covers changes to selling prices and emergency numbers. It also covers placing a call at the expense of an account
// that is not marked for test calls. The argument put holds the new settings if the command changes settings, and is
// nil otherwise.
func (s *State) CheckSpending(by Author, do core.Body, about core.Subject, put *core.Update) core.Outcome {
	if !by.NoSpending {
		return core.Outcome{}
	}
	why := ""
	switch _, places := do.(*calls.Originate); {
	case places:
		if a, found := s.env.Record(about).(*ledger.Account); found && !a.TestCalls {
			why = "is not enabled for test calls (setting test_calls)"
		}
	case s.setsPrices(about):
		why = "affects the prices that customers pay"
	case about == core.Subject{Kind: core.SubjectNumberList, ID: lists.EmergencyList},
		emergencyArea(s.env.Record(about)), put != nil && emergencyArea(put.Record):
		why = "names emergency numbers, which can be called without a balance"
	}
	if why == "" {
		return core.Outcome{}
	}
	return core.Reject(core.Forbidden, fmt.Sprintf("%s %s, so this needs the role billing or admin", about, why))
}

// setsPrices reports whether a record determines selling prices. This is true of a rate table that is used to charge a
// customer or reseller, and of such a table's calendar.
func (s *State) setsPrices(about core.Subject) bool {
	switch about.Kind {
	case core.SubjectCalendar:
		return s.env.FirstReferrer(about, s.setsPrices) != ""
	case core.SubjectRateTable:
		if t, found := s.env.Record(about).(*rates.RateTable); found && t.Agent != "" {
			return true
		}
		for by := range s.env.ReferrersOf(about) {
			if a, account := s.env.Record(by).(*ledger.Account); !account || a.Type != ledger.Vendor {
				return true
			}
		}
	}
	return false
}

func emergencyArea(r core.Record) bool {
	a, area := r.(*lists.Area)
	return area && a.Type == lists.AreaEmergency
}
