package api

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/node/client"
)

// TestGame checks that injected faults are visible to all roles, even on a node without a leader, and that only the
// chaos role may change them.
func TestGame(t *testing.T) {
	w := newWorld(t)
	chaos, viewer := w.as(client.RoleChaos), w.as(client.RoleViewer)
	w.breakWith(cluster.ErrNoLeader)
	game := client.GameRequest{Reason: "game day 12", For: client.Seconds(10 * time.Second), Faults: []string{"10s slowdisk n2 300ms for 5s"}}
	_, _, err := viewer.PlayGame(t.Context(), game)
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	if _, _, err := chaos.PlayGame(t.Context(), game); err != nil {
		t.Fatal(err)
	}
	s, _, err := viewer.Status(t.Context())
	if err != nil || s.Game == nil || s.Game.Reason != game.Reason || s.Game.Faults[0] != game.Faults[0] {
		t.Errorf("%v: %+v", err, s.Game)
	}
	if _, _, err := chaos.PlayGame(t.Context(), client.GameRequest{Faults: []string{}}); err != nil {
		t.Error(err)
	}
	if s, _, err = viewer.Status(t.Context()); err != nil || s.Game != nil {
		t.Errorf("%v: healed, and still %+v", err, s.Game)
	}
	for text, faults := range map[string][]string{"unknown kind": {"1s hug n1"}, "a reason is required": {"1s kill n1"}} {
		_, _, err := chaos.PlayGame(t.Context(), client.GameRequest{For: client.Seconds(time.Second), Faults: faults})
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%v: %v, want %s", faults, err, text)
		}
	}
}
