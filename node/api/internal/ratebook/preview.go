package ratebook

import (
	"context"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/office/replay"
)

// impact returns what a table's new rows would have done to the calls of the last week. It uses the prices that apply
// when the last of the dated changes has taken effect. An error means that not all CDRs could be read.
func (s Book) impact(ctx context.Context, table string, rows []rates.PackedRates, groups rates.Groups, from core.Time) (*client.Impact, error) {
	for i := range rows {
		for j := range rows[i].Len() {
			from = max(from, rows[i].Row(j).From.Time())
		}
	}
	draft, err := rates.NewDraft(rows, groups, from)
	if err != nil {
		return nil, nil // the import itself reports invalid rows
	}
	week := replay.Traffic{View: s.State.View, CDRs: s.CDRs}
	s.State.View(func(st *fsm.State) { week.From = st.At().Add(-calledFor) })
	return week.Impact(ctx, table, draft)
}
