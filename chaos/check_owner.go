package chaos

import (
	"slices"
	"strings"
	"time"
)

// checkOwners verifies that a service address has only one owner at a time. An address changes its owner as soon as any
// node applies the new assignment. From then on, the old owner must not send SIP from the address. Each epoch (the
// number of an assignment) must have only one owner. All times are true times, not the nodes' clock readings.
func checkOwners(h *History, bad report) {
	grants := map[string][]Grant{}
	for _, g := range h.Grants {
		for _, old := range grants[g.Subject] {
			switch {
			case old.Epoch == g.Epoch && old.Node != g.Node:
				bad("%s belongs to %s and to %s in epoch %d", g.Subject, old.Node, g.Node, g.Epoch)
			case old.Epoch > g.Epoch && old.At < g.At:
				bad("%s had epoch %d at %v and %d at %v", g.Subject, old.Epoch, old.At, g.Epoch, g.At)
			}
		}
		grants[g.Subject] = append(grants[g.Subject], g)
	}
	speaker := map[string]string{} // the only node that has sent messages in a call, or "" if several have
	for _, s := range h.Speeches {
		if node, seen := speaker[s.Call]; !seen {
			speaker[s.Call] = s.Node
		} else if node != s.Node {
			speaker[s.Call] = ""
		}
	}
	for _, s := range h.Speeches {
		list, ok := grants[s.Addr]
		if !ok {
			continue // this address never moves between nodes
		}
		i := slices.IndexFunc(list, func(g Grant) bool { return g.At > s.At })
		if i < 0 {
			i = len(list)
		}
		switch {
		case i < len(list) && list[i].Node == s.Node && list[i].From <= s.At: // the assignment was applied a moment ago
		case 0 < i && i < len(list) && list[i].From <= s.At && list[i].Epoch > list[i-1].Epoch+1:
			// The test did not record which node owned the address at this time, so accept the message. This happens
			// when a node takes over an address and immediately returns it to its home node.
		case i == 0:
			bad("%v: %s says %q from %s, which nobody had yet", s.At, s.Node, s.What, s.Addr)
		case s.Bye && slices.ContainsFunc(list[:i], func(g Grant) bool { return g.Node == s.Node }):
			// A node that no longer owns a call may still forward and answer a BYE that it has received (RULES.md, rule
			// 1). This check therefore ignores BYEs. If a node sends a BYE of its own, checkSurvival reports a dropped
			// call.
		case strings.HasPrefix(s.What, "SIP/2.0 503 ") && speaker[s.Call] == s.Node:
			// A node without a lease rejects the new calls that still reach it, and cannot know whether it has lost the
			// address. That is harmless unless another node handles the same call.
		case list[i-1].Node != s.Node:
			g := list[i-1]
			bad("%v: %s says %q in call %s from %s, which is %s's since %v (epoch %d)", s.At, s.Node, s.What, s.Call, s.Addr, g.Node, g.At, g.Epoch)
		}
	}
}

// checkSurvival verifies that the switch never drops an answered call and always answers its BYE, whichever node dies.
// Calls are exempt if the cluster lost its majority for so long that their reserved talk time ran out, or that their
// BYE timed out.
func checkSurvival(h *History, bad report) {
	long := func(atLeast time.Duration) func(Window) bool {
		return func(w Window) bool { return w.Lost && w.To-w.From > atLeast }
	}
	for _, c := range h.Calls {
		end := max(c.Heard, c.Ended, c.Answered)
		if c.Answered == 0 {
			continue
		}
		if _, excused := h.within(c.Answered, end, long(reservedAtLeast)); c.Cut && !excused && !h.Limits.Cuts {
			bad("call %s at %s, answered at %v, was cut at %v", c.ID, c.Node, c.Answered, end)
		}
		if _, excused := h.within(c.Answered, end, long(byeRepeated)); c.ByeLost && !excused {
			bad("call %s at %s, answered at %v: its BYE was not answered with 200 by %v", c.ID, c.Node, c.Answered, end)
		}
	}
}

const (
	reservedAtLeast = 8 * time.Second  // minimum reserved talk time at any moment (RULES.md, rule 3)
	byeRepeated     = 32 * time.Second // RFC 3261 section 17.1.2.2: Timer F
	legLinger       = 32 * time.Second // how long the callee's leg may outlast the caller's
)

// checkLegs verifies that no carrier leg rings or stays up long after its caller has gone, and that no call is
// connected to two callees.
func checkLegs(h *History, bad report) {
	calls := map[string]Call{}
	for _, c := range h.Calls {
		if c.Callee != "" {
			calls[c.Callee] = c
		}
	}
	talking := map[string]Leg{}
	for _, l := range h.Legs {
		if l.Callee == "" {
			if l.Ended == 0 {
				bad("leg %s, which began at %v, is still there", l.ID, l.Began)
			}
			continue
		}
		c, ok := calls[l.Callee]
		if !ok {
			bad("leg %s to %s began at %v: nobody called that", l.ID, l.Callee, l.Began)
			continue
		}
		gone := max(c.Heard, c.Ended)
		if l.Ended == 0 {
			bad("leg %s to %s is still there, its caller %s has been gone since %v", l.ID, l.Callee, c.ID, gone)
		} else if _, lost := h.within(gone, l.Ended, func(w Window) bool { return w.Lost }); l.Ended > gone+legLinger && !lost {
			bad("leg %s to %s ended at %v, its caller %s had been gone since %v", l.ID, l.Callee, l.Ended, c.ID, gone)
		}
		if l.Answered == 0 || c.Answered == 0 {
			continue
		}
		if other, ok := talking[l.Callee]; ok && other.Answered < l.Ended-slack && l.Answered < other.Ended-slack {
			bad("call %s has two callees: legs %s and %s", c.ID, other.ID, l.ID)
		}
		talking[l.Callee] = l
	}
}

// checkLiveness verifies that every call is answered, except during faults and the recovery from them.
func checkLiveness(h *History, bad report) {
	for _, c := range h.Calls {
		if c.Answered != 0 || h.Limits.rejectionAllowed(c.Status) {
			continue
		}
		if _, lost := h.within(c.Began, c.Heard, func(w Window) bool { return w.Lost }); c.Status == 0 && c.Heard > c.Began+silentAtMost && !lost {
			bad("call %s at %s, from %v on: nobody told the caller by %v what became of it", c.ID, c.Node, c.Began, c.Heard)
		} else if _, excused := h.within(c.Began, max(c.Heard, c.Began), anyWindow); !excused {
			bad("call %s at %s failed with status %d, from %v to %v", c.ID, c.Node, c.Status, c.Began, c.Heard)
		}
	}
}

// silentAtMost is how long a caller may have to wait for a final status: Timer B plus the time for a takeover.
const silentAtMost = 40 * time.Second

// minorityAnswers is a time limit for a node that is cut off from the majority of the cluster. The node has this long
// to notice that it is cut off. From then on, it must reject each new call within the same time.
const minorityAnswers = time.Second

// checkMinority verifies that running nodes without a majority refuse calls within a second.
func checkMinority(h *History, bad report) {
	for _, c := range h.Calls {
		w, ok := h.within(c.Began, c.Began, func(w Window) bool { return w.Lost && w.Alive })
		switch {
		case !ok || c.Began < w.From+minorityAnswers || c.Began+minorityAnswers > w.To:
		case c.Answered != 0 && c.Answered < w.To:
			bad("call %s was answered by %s at %v, without a majority from %v to %v", c.ID, c.Node, c.Answered, w.From, w.To)
		case c.Began < w.SilentUntil+minorityAnswers && (c.Status == 0 || c.Heard-c.Began > minorityAnswers):
		case c.Status != 503 || c.Heard-c.Began > minorityAnswers:
			bad("call %s at %s without a majority: %d after %v, want 503 within %v", c.ID, c.Node, c.Status, c.Heard-c.Began, minorityAnswers)
		}
	}
}
