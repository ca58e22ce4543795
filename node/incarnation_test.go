package node

import (
	"errors"
	"testing"
	"testing/synctest"

	"tandem/cluster"
)

// Who asks a node without a life for a change hears so, however long he would wait.
func TestChangeWithoutALife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := new(Node).awaitLife(t.Context()); !errors.Is(err, cluster.ErrUnsent) {
			t.Error(err)
		}
	})
}
