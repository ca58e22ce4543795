package chaos

import (
	"slices"
	"time"
)

// gapWithoutFault is the longest silence that needs no fault to explain it, unless Limits.Gap is higher. It allows for
// the retransmission of a lost 200.
const gapWithoutFault = time.Second

// silences returns the periods in which either party of a call heard nothing, by Call-ID. They are limited to the time
// from the answer to the hang-up. Calls without RTP are left out.
func (h *History) silences() map[string][]Period {
	atCallee := map[string][]Period{}
	for _, l := range h.Legs {
		if l.Callee != "" && l.Answered != 0 {
			atCallee[l.Callee] = append(atCallee[l.Callee], l.Silences...)
		}
	}
	all := map[string][]Period{}
	for _, c := range h.Calls {
		if c.Answered == 0 || c.Silences == nil {
			continue
		}
		for _, p := range slices.Concat(c.Silences, atCallee[c.Callee]) {
			all[c.ID] = append(all[c.ID], Period{max(p.From, c.Answered), min(p.To, c.Answered+c.Talked)})
		}
	}
	return all
}

// Gaps returns the longest silence of each answered call with RTP, in either direction, by Call-ID. The silence before
// the first packet and after the last packet counts too.
func (h *History) Gaps() map[string]time.Duration {
	gaps := map[string]time.Duration{}
	for id, periods := range h.silences() {
		for _, p := range periods {
			gaps[id] = max(gaps[id], p.Length())
		}
	}
	return gaps
}

// checkGaps verifies that no call is silent for longer than the scenario allows, and that the voice has returned when
// the cluster must have recovered from a fault.
func checkGaps(h *History, bad report) {
	silences := h.silences()
	for _, c := range h.Calls {
		for _, p := range silences[c.ID] {
			limit, parts := max(h.Limits.Gap, gapWithoutFault), p.outside(h.Windows)
			if _, lost := h.within(p.From, p.To, func(w Window) bool { return w.Lost }); h.Limits.Gap > 0 && !lost {
				limit, parts = h.Limits.Gap, []Period{p}
			}
			if p.Length() == c.Talked { // a short call without any voice must not hide below a high limit
				limit, parts = min(limit, gapWithoutFault), p.outside(h.Windows)
			}
			if i := slices.IndexFunc(parts, func(part Period) bool { return part.Length() > limit }); i >= 0 {
				bad("call %s at %s, from %v to %v: silent for %v, want at most %v", c.ID, c.Node, p.From, p.To, parts[i].Length(), limit)
				break
			}
		}
	}
}
