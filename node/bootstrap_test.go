package node

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"tandem/fsm"
	"tandem/fsm/core"
)

func TestBootstrapSurvivesFailedCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		steps := []core.Command{{Key: "user", Body: &fsm.Put{}}, {Key: "token", Body: &fsm.Put{}}}
		commitInOrder(t.Context(), slog.New(slog.DiscardHandler), steps, func(step core.Command) (r fsm.Result, err error) {
			if sent = append(sent, step.Key); len(sent)%2 == 1 {
				err = context.DeadlineExceeded
			}
			return r, err
		})
		if want := []string{"user", "user", "token", "token"}; !slices.Equal(sent, want) {
			t.Errorf("sent %v, want %v", sent, want)
		}
	})
}
