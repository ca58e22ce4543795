package main_test

import (
	"flag"
	"fmt"
	"testing"

	"tandem/chaos/workload"
	tandem "tandem/cmd/tandem"
)

var exportSeeds = flag.Uint64("export.seeds", 3, "number of clusters that TestExportOfEveryKind exports")

// The catalog of the random tests has objects of every kind, and the workload varies their settings.
func TestExportOfEveryKind(t *testing.T) {
	for seed := range *exportSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := workload.New(seed)
			tandem.CheckExport(t, g.Setup(), g.Next, int(min(seed, 1))*1500)
		})
	}
}
