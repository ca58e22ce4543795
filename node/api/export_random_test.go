package api_test

import (
	"flag"
	"fmt"
	"testing"

	"tandem/chaos/workload"
	"tandem/node/api"
)

var exportSeeds = flag.Uint64("export.seeds", 2, "the number of random states that TestImportKeepsEveryListing exports")

func TestImportKeepsEveryListing(t *testing.T) {
	for seed := range *exportSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { api.CheckImportedListings(t, workload.New(seed)) })
	}
}
