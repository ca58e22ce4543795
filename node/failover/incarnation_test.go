package failover

import (
	"errors"
	"testing"
	"testing/synctest"

	"tandem/cluster"
)

// A change on a node without an incarnation fails with ErrUnsent, even if the caller would wait forever.
func TestChangeWithoutAnIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := new(Agent).AwaitAnnounced(t.Context()); !errors.Is(err, cluster.ErrUnsent) {
			t.Error(err)
		}
	})
}
