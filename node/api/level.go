package api

import (
	"context"
	"net/http"

	"tandem/fsm"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/notify/alarm"
)

func (s *server) level(context.Context, *Reading) (*object[client.Level], error) {
	out := new(object[client.Level])
	s.cfg.State.View(func(st *fsm.State) { out.Index, out.Body = st.Index(), view.Level(st, st.PossibleLevel()) })
	return out, nil
}

type putLevel struct {
	Keyed
	Body client.LevelSetting
}

// raiseLevel raises the feature level, if all nodes have the same state and the request confirms the current list of
// changes. [fsm.RaiseFeatureLevel] explains why Apply does not check the confirmation.
func (s *server) raiseLevel(ctx context.Context, in *putLevel) (*object[client.Done], error) {
	for _, a := range s.findings(ctx) {
		if a.Kind == alarm.State {
			return nil, problem.New(http.StatusConflict, client.CodeConflict, "the feature level cannot rise now, because %s %s", a.Subject, a.Text).
				WithHint("repair the node first, while you can still go back: tandem help cluster")
		}
	}
	var now client.Level
	s.cfg.State.View(func(st *fsm.State) {
		if in.Body.Level <= st.PossibleLevel() { // otherwise Apply names the node that is too old
			now = view.Level(st, in.Body.Level)
		}
	})
	if len(now.Changes) > 0 && in.Body.Confirm != now.Confirmation {
		return nil, problem.New(http.StatusConflict, client.CodeConflict,
			"feature level %d changes the behaviour of existing objects, and the current list of them has not been confirmed", in.Body.Level).
			WithHint("review the list, and send its confirmation as confirm: tandem cluster upgrade finish")
	}
	return s.commitAndConfirm(ctx, in.Key, &fsm.RaiseFeatureLevel{Level: in.Body.Level})
}
