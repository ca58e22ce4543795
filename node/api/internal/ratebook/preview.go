package ratebook

import (
	"context"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/replay"
)

// preview completes the summary of an import. The argument lost lists all prefixes that lose their rate.
func (s Book) preview(ctx context.Context, in *Import, p *plan, lost []string) {
	out := &p.out
	out.Table, out.DryRun, out.Previous = in.ID, in.DryRun, p.old.Rows.Version
	out.Pending, out.Until = p.old.begins != 0, view.Time(replacedAt(&p.old.Table, p.old.begins))
	out.Called, out.Partial = s.called(ctx, in.ID, lost)
	if len(out.Lost) > 0 {
		draft := rates.NewSketch(p.rows, p.groups, p.first)
		s.State.View(func(st *fsm.State) {
			for _, prefix := range out.Lost {
				if to, ok := st.Rates.Replay().Fallback(in.ID, draft, prefix); ok {
					out.Fallbacks = append(out.Fallbacks, client.Fallback{Prefix: prefix, To: to.Prefix, Area: to.Area, Price: to.Rate.Price})
				}
			}
		})
	}
	if in.DryRun {
		impact, err := s.impact(ctx, in.ID, p.rows, p.groups, p.first)
		out.Impact, out.Partial = impact, out.Partial || err != nil
	}
}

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
