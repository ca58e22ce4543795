package failover

import (
	"errors"
	"testing"
	"testing/synctest"

	"tandem/cluster"
)

// Who asks a node without an incarnation for a change hears so, however long he would wait.
func TestChangeWithoutAnIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := new(Agent).AwaitAnnounced(t.Context()); !errors.Is(err, cluster.ErrUnsent) {
			t.Error(err)
		}
	})
}
