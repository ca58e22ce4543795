package api

import (
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/node/client"
)

// choose returns the place of a name among those that are possible; the empty
// name is the first.
func choose(name string, names []string) int {
	return max(slices.Index(names, name), 0)
}

// now returns the present as log time, which is never far from it.
func now() core.Time { return core.Time(time.Now().UnixMicro()) }

// logTime converts to log time; the zero Time stays 0.
func logTime(t client.Time) core.Time {
	if t.IsZero() {
		return 0
	}
	return core.Time(t.UnixMicro())
}
