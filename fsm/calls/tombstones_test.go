package calls

import (
	"errors"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

func TestSettledCallNeedsItsCDR(t *testing.T) {
	for cdr, want := range map[*CDR]error{nil: wire.ErrMalformed, new(CDR): nil} {
		stored := core.Encode(nil, &tombstone{Ended: core.Encode(nil, &ended{CDR: cdr})})
		if err := core.Decode(stored, new(tombstone)); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
