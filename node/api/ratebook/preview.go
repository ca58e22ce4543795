package ratebook

import (
	"context"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/office/replay"
)

// Review checks a planned activation or rollback against the notice period of its rate table, if the table has one. It
// commits as many steps as the table needs. The error says which price would rise too early.
func (s Book) Review(ctx context.Context, b *rates.ReviewRates) error {
	var t rates.RateTable
	if s.State.View(func(st *fsm.State) { t, _ = st.Rates.RateTable(b.Table) }); t.NoticeDays == 0 {
		return nil
	}
	for {
		if r, err := s.Propose(ctx, "", b); err != nil || r.Count == 0 {
			return err
		}
		time.Sleep(chunkEvery)
	}
}

// impact returns what a table's new rows would have done to the calls of the last week. It uses the prices that apply
// when the last of the dated changes has taken effect. The result is only advisory, so it is nil after an error.
func (s Book) impact(ctx context.Context, table string, rows []rates.PackedRates, groups rates.Groups, from core.Time) *client.Impact {
	for i := range rows {
		for j := range rows[i].Len() {
			from = max(from, rows[i].Row(j).From.Time())
		}
	}
	draft, err := rates.NewDraft(rows, groups, from)
	if err != nil {
		return nil
	}
	week := replay.Traffic{View: s.State.View, CDRs: s.CDRs}
	s.State.View(func(st *fsm.State) { week.From = st.At().Add(-calledFor) })
	out, err := week.Impact(ctx, table, draft)
	if err != nil {
		return nil
	}
	return out
}
