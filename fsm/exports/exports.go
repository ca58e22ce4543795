// Package exports owns the configuration and progress of everything that leaves the cluster: sinks for CDRs and events,
// scheduled reports, and the letterheads of statements.
//
// It sends nothing itself. Nodes do the sending and report their progress with [AdvanceSink] and [AdvanceMailing], so
// that another node can continue after a failover.
package exports

import (
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/table"
)

// State holds the sinks, report schedules and letterheads.
type State struct {
	env     *core.Env
	members *members.State
	ledger  *ledger.State
	alarms  *alarms.State
	history History

	sinks           table.Table[string, Sink]
	reportSchedules table.Table[string, ReportSchedule]
	letterheads     table.Table[string, Letterhead]
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, members *members.State, ledger *ledger.State, alarms *alarms.State) *State {
	s := &State{env: env, members: members, ledger: ledger, alarms: alarms}
	s.sinks = core.AddStore(env, core.RecordSink, SinkEntity, core.StoreRules[Sink]{
		Limit: maxSinks, ValidID: validSinkName, Admit: s.admitSink, Release: s.releaseSink,
	})
	s.reportSchedules = core.AddStore(env, core.RecordReportSchedule, ReportScheduleEntity, core.StoreRules[ReportSchedule]{
		Limit: maxReportSchedules, ValidID: core.ValidName, Admit: s.admitReportSchedule,
	})
	s.letterheads = core.AddStore(env, core.RecordLetterhead, LetterheadEntity, core.StoreRules[Letterhead]{
		Limit: maxLetterheads, ValidID: core.ValidName, Admit: s.admitLetterhead,
	})
	return s
}
