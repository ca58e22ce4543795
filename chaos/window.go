package chaos

import (
	"cmp"
	"slices"
	"time"
)

// Struck is a fault as it was injected, with its roles resolved to node names.
type Struck struct {
	Fault
	From, To time.Duration // since the start of the run
}

// effect describes how a kind of fault is expected to disrupt the cluster. The chaos tests tolerate that disruption.
type effect uint8

const (
	harmless    effect = iota // no guarantee is relaxed, as for clock faults
	downs                     // the affected nodes serve nothing during the fault
	parts                     // nodes cannot reach each other during the fault
	worsens                   // calls may be delayed or fail during the fault
	atStartOnly               // calls are affected only at the start of the fault
	moves                     // calls move to other nodes at the start of the fault, and return at its end
)

// effects maps each kind of fault to its effect on the cluster. Harmless kinds are not listed.
var effects = map[Kind]effect{
	Kill: downs, Restart: downs, Power: downs, Vanish: downs, Pause: downs, Suspend: downs,
	LieDisk: downs, Corrupt: downs, Remove: downs, Upgrade: downs, Drain: moves, Stall: worsens,
	Partition: parts, Cut: parts,
	Loss: worsens, Dup: worsens, Reorder: worsens, Delay: worsens, SlowDisk: worsens, HangDisk: worsens, FullDisk: worsens,
	FailDisk: downs, Unplug: downs, Transfer: atStartOnly,
}

// Windows returns the periods in which a cluster is allowed to miss its guarantees because of the given faults. For
// most faults there are two periods, which begin at the fault's start and at its end. Each lasts for the given recovery
// time. If a fault degrades the network or a disk, or leaves the cluster without a majority, the whole duration of the
// fault is included too. So is the time in which a drained node rejects new calls because no node can take its addresses.
// The argument nodes lists the voters, and witnesses lists those of them that carry no calls.
func Windows(struck []Struck, nodes []string, recovery time.Duration, witnesses ...string) []Window {
	var found []Window
	var times []time.Duration
	for _, s := range struck {
		switch effects[s.Kind] {
		case harmless:
			continue
		case worsens:
			found = append(found, Window{From: s.From, To: s.To + recovery})
		case atStartOnly:
			found = append(found, Window{From: s.From, To: s.From + recovery})
		default:
			found = append(found, Window{From: s.From, To: min(s.To, s.From+recovery)}, Window{From: s.To, To: s.To + recovery})
			times = append(times, s.From, s.To)
		}
	}
	slices.Sort(times)
	for i := range max(0, len(times)-1) {
		from, to := times[i], times[i+1]
		view := look(struck, nodes, from)
		if view.stranded(witnesses) {
			found = append(found, Window{From: from, To: to})
		}
		if from == to || view.majority() {
			continue
		}
		if last := len(found) - 1; last >= 0 && found[last].Lost && found[last].To == from && found[last].Alive == view.alive() {
			found[last].To = to
			continue
		}
		found = append(found, Window{From: from, To: to, Lost: true, Alive: view.alive(), SilentUntil: silentUntil(struck, nodes, from, recovery)})
	}
	slices.SortStableFunc(found, func(a, b Window) int { return cmp.Compare(a.From, b.From) })
	return found
}

// silentAfterFreeze is how long a node that resumes without a lease sends no 503 (RULES.md, "Without a majority").
const silentAfterFreeze = 32 * time.Second

// silentUntil returns Window.SilentUntil for a period without a majority that begins at from. A freeze does not count
// if the node has had the time and the majority to regain its lease.
func silentUntil(struck []Struck, nodes []string, from, recovery time.Duration) (until time.Duration) {
	for _, s := range struck {
		if s.Kind != Pause && s.Kind != Suspend || s.To > from {
			continue
		}
		if later := look(struck, nodes, s.To+recovery); from < s.To+recovery || !later.majority() {
			until = max(until, s.To+silentAfterFreeze)
		}
	}
	return until
}

// view is a snapshot of which nodes are running and which pairs of nodes can reach each other.
type view struct {
	nodes         []string
	down, drained map[string]bool
	linkBlocked   map[[2]string]bool // messages from the first node do not reach the second
}

func look(struck []Struck, nodes []string, at time.Duration) view {
	v := view{nodes, map[string]bool{}, map[string]bool{}, map[[2]string]bool{}}
	for _, s := range struck {
		if at < s.From || at >= s.To {
			continue
		}
		switch effects[s.Kind] {
		case downs:
			for _, n := range nodes {
				if slices.Contains(s.Groups[0], n) || slices.Contains(s.Groups[0], All) {
					v.down[n] = true
				}
			}
		case moves:
			for _, n := range s.Groups[0] {
				v.drained[n] = true
			}
		case parts:
			v.part(s.Fault)
		}
	}
	return v
}

// part records which nodes cannot reach which other nodes during a network fault.
func (v *view) part(f Fault) {
	for _, a := range v.nodes {
		for _, b := range v.nodes {
			if f.Between(a, b) {
				v.linkBlocked[[2]string{a, b}] = true
			}
		}
	}
}

// majority reports whether some node has two-way contact with a majority of the nodes, counting itself.
func (v *view) majority() bool {
	return slices.ContainsFunc(v.nodes, func(a string) bool {
		meets := 0
		for _, b := range v.nodes {
			if v.connected(a, b) {
				meets++
			}
		}
		return meets > len(v.nodes)/2
	})
}

func (v *view) connected(a, b string) bool {
	return !v.down[a] && !v.down[b] && !v.linkBlocked[[2]string{a, b}] && !v.linkBlocked[[2]string{b, a}]
}

// stranded reports whether a drained node reaches no node that could take its addresses.
func (v *view) stranded(witnesses []string) bool {
	return slices.ContainsFunc(v.nodes, func(a string) bool {
		return v.drained[a] && !v.down[a] && !slices.ContainsFunc(v.nodes, func(b string) bool {
			return v.connected(a, b) && !v.drained[b] && !slices.Contains(witnesses, b)
		})
	})
}

func (v *view) alive() bool { return len(v.down) == 0 }

// Period is an interval of time, measured from the start of the run.
type Period struct{ From, To time.Duration }

// Length returns the duration of the period, which is never negative.
func (p Period) Length() time.Duration { return max(p.To-p.From, 0) }

// outside returns the parts of the period that none of the windows covers.
func (p Period) outside(windows []Window) (parts []Period) {
	for _, w := range slices.SortedFunc(slices.Values(windows), func(a, b Window) int { return cmp.Compare(a.From, b.From) }) {
		if before := (Period{p.From, min(w.From, p.To)}); before.Length() > 0 {
			parts = append(parts, before)
		}
		p.From = max(p.From, w.To)
	}
	if p.Length() > 0 {
		parts = append(parts, p)
	}
	return parts
}
