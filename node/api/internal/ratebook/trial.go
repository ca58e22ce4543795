package ratebook

import (
	"context"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
)

// trial returns a book for the dry run of an import. It sends the import's commands to a private copy of the rate table.
func (s Book) trial(table string) Book {
	var copied rates.Trial
	var index uint64
	apply := func(ctx context.Context, _ string, body core.Body) (fsm.Result, error) {
		var o core.Outcome
		switch b := body.(type) {
		case *fsm.Tick: // begins the import
			at := s.Now()
			s.State.View(func(st *fsm.State) { copied, index = st.Rates.Trial(table, at), st.Index()+1 })
		case *rates.ImportRates:
			o = copied.Import(b)
		case *rates.ActivateRates:
			o = copied.Activate(b, s.ReviewStop(ctx))
		default:
			return fsm.Result{}, s.Permit(ctx, body)
		}
		if o.Code != core.OK {
			return fsm.Result{}, problem.FromResult(fsm.Result{Code: o.Code, Detail: o.Detail})
		}
		return fsm.Result{Index: index}, nil
	}
	s.Propose, s.Commit = apply, apply
	s.CommitWithRetry = func(ctx context.Context, key string, body core.Body) error {
		_, err := apply(ctx, key, body)
		return err
	}
	return s
}
