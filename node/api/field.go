package api

import (
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/node/client"
)

// choose returns the index of name in names. The empty name selects index 0.
func choose(name string, names []string) int {
	return max(slices.Index(names, name), 0)
}

// now returns the wall clock time as a core.Time. Log time is always close to the wall clock.
func now() core.Time { return core.Time(time.Now().UnixMicro()) }

// logTime converts an API time to log time. The zero Time becomes 0.
func logTime(t client.Time) core.Time {
	if t.IsZero() {
		return 0
	}
	return core.Time(t.UnixMicro())
}
