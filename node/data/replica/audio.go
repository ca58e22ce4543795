package replica

import (
	"sync/atomic"

	"tandem/fsm/cdrs"
)

// Audio counts the directions of answered calls by their verdicts. Its methods are safe for concurrent use.
type Audio struct {
	directions [cdrs.AudioVerdicts][cdrs.BothSides + 1]atomic.Uint64
}

func (a *Audio) count(r *cdrs.CDR) {
	if r.Answered == 0 || r.Amends != 0 {
		return
	}
	audio := r.Audio()
	a.directions[audio.FromCaller.Verdict][audio.FromCaller.Fault].Add(1)
	a.directions[audio.FromCallee.Verdict][audio.FromCallee.Fault].Add(1)
}

// Each calls visit with the count of each possible pair of a verdict and a side at fault.
func (a *Audio) Each(visit func(verdict, fault string, directions uint64)) {
	for v := range cdrs.AudioVerdicts {
		for side := range cdrs.BothSides + 1 {
			if v.Bad() == (side != 0) {
				visit(v.String(), side.String(), a.directions[v][side].Load())
			}
		}
	}
}
