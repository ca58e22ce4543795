package fsm

import "tandem/fsm/calls"

// JobNames returns the names of the jobs that change records.
func JobNames() []string {
	names := []string{calls.TakeoverJob, calls.AmendmentJob}
	for _, j := range blank(Config{}).jobs {
		names = append(names, j.name)
	}
	return names
}
