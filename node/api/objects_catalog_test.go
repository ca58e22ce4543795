package api_test

import (
	"testing"

	"tandem/chaos/workload"
	"tandem/node/api"
)

// The catalog of the random tests has objects of every kind.
func TestEveryKindIsNeitherOverwrittenNorDeletedInUse(t *testing.T) {
	api.CheckEveryKind(t, workload.New(1).Setup())
}

func TestEveryKindTakesBackWhatItShows(t *testing.T) {
	api.CheckRoundTrips(t, workload.New(1).Setup())
}
