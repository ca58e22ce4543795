package main_test

import (
	"testing"

	"tandem/chaos/workload"
	tandem "tandem/cmd/tandem"
)

// The catalog of the random tests has objects of every kind, and the workload varies their settings.
func TestExportOfEveryKind(t *testing.T) {
	seeds := uint64(6)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		g := workload.New(seed)
		tandem.CheckExport(t, g.Setup(), g.Next, int(min(seed, 1))*1500)
	}
}
