package export_test

import (
	"testing"

	"tandem/chaos/workload"
	"tandem/node/data/export"
)

func TestRandomStatesSurvive(t *testing.T) {
	export.CheckRandomStates(t, workload.Start(), func(seed uint64) export.Workload { return workload.New(seed) })
}
