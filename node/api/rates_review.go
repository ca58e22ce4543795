package api

import (
	"context"
	"crypto/sha256"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/host/budget"
)

// maxReviews is how often a change of rates is reviewed while other changes to the same table keep overtaking it.
const maxReviews = 16

// proposeChange encodes a command into an fsm.Change and commits it. If the command changes rates, proposeChange first
// compares the old and the new prices, which would take too long inside Apply.
func (s *server) proposeChange(ctx context.Context, key string, change fsm.Change, body core.Body) (r fsm.Result, err error) {
	if change.Do, err = fsm.AppendBody(nil, "", body); err != nil {
		return r, s.unavailable(err)
	}
	b, ok := body.(rates.Reviewed)
	if !ok {
		return s.propose(ctx, key, &change)
	}
	sum := sha256.Sum256(change.Do)
	change.Request = core.Hash(sum[:]) // a retry of the request has a different review
	began, limited := time.Now(), change.By.Tenant() != ""
	for try := 1; ; try++ {
		var now core.Time
		if s.cfg.Now != nil {
			now = s.cfg.Now()
		}
		var reviewer *rates.Reviewer
		s.cfg.State.View(func(st *fsm.State) { reviewer = st.Rates.Reviewer(b, now) })
		reviewer.Run(func() bool { return ctx.Err() != nil || limited && time.Since(began) > budget.MaxWork })
		if err := ctx.Err(); err != nil {
			return r, s.unavailable(err)
		}
		if change.Do, err = fsm.AppendBody(nil, "", b); err != nil {
			return r, s.unavailable(err)
		}
		if r, err = s.propose(ctx, key, &change); r.Code != core.StaleCommand || try == maxReviews {
			return r, err
		}
	}
}
