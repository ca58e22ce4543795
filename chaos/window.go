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
	harmless effect = iota // no guarantee is relaxed, as for clock faults
	downs                  // the affected nodes serve nothing during the fault
	parts                  // nodes cannot reach each other during the fault
	worsens                // calls may be delayed or fail during the fault
	startles               // calls are affected only at the start of the fault
)

// effects maps each kind of fault to its effect on the cluster. Harmless kinds are not listed.
var effects = map[Kind]effect{
	Kill: downs, Restart: downs, Power: downs, Vanish: downs, Pause: downs, Suspend: downs,
	LieDisk: downs, Corrupt: downs, Remove: downs,
	Partition: parts, Cut: parts,
	Loss: worsens, Dup: worsens, Reorder: worsens, Delay: worsens, SlowDisk: worsens, HangDisk: worsens, FullDisk: worsens,
	FailDisk: downs, Transfer: startles,
}

// Windows returns the periods in which a cluster is allowed to miss its guarantees because of the given faults. For
// most faults there are two periods, which begin at the fault's start and at its end. Each lasts for the given recovery
// time. If a fault degrades the network or a disk, or leaves the cluster without a majority, the whole duration of the
// fault is included too.
func Windows(struck []Struck, nodes []string, recovery time.Duration) []Window {
	var found []Window
	var times []time.Duration
	for _, s := range struck {
		switch effects[s.Kind] {
		case harmless:
			continue
		case worsens:
			found = append(found, Window{From: s.From, To: s.To + recovery})
		case startles:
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
		if from == to || view.majority() {
			continue
		}
		if last := len(found) - 1; last >= 0 && found[last].Lost && found[last].To == from && found[last].Alive == view.alive() {
			found[last].To = to
			continue
		}
		found = append(found, Window{From: from, To: to, Lost: true, Alive: view.alive()})
	}
	slices.SortStableFunc(found, func(a, b Window) int { return cmp.Compare(a.From, b.From) })
	return found
}

// view is a snapshot of which nodes are running and which pairs of nodes can reach each other.
type view struct {
	nodes []string
	down  map[string]bool
	deaf  map[[2]string]bool // messages from the first node do not reach the second
}

func look(struck []Struck, nodes []string, at time.Duration) view {
	v := view{nodes, map[string]bool{}, map[[2]string]bool{}}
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
				v.deaf[[2]string{a, b}] = true
			}
		}
	}
}

// majority reports whether some node has two-way contact with a majority of the nodes, counting itself.
func (v *view) majority() bool {
	return slices.ContainsFunc(v.nodes, func(a string) bool {
		meets := 0
		for _, b := range v.nodes {
			if !v.down[a] && !v.down[b] && !v.deaf[[2]string{a, b}] && !v.deaf[[2]string{b, a}] {
				meets++
			}
		}
		return meets > len(v.nodes)/2
	})
}

func (v *view) alive() bool { return len(v.down) == 0 }
