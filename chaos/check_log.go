package chaos

import (
	"math/bits"
	"slices"
	"time"
)

// Entry is a log entry that a node has applied, as read from that node's disk.
type Entry struct {
	Node        string
	Index, Term uint64
	Sum         uint32 // checksum of the entry's type and data
}

// Commit records that a node acknowledged a command.
type Commit struct {
	At   time.Duration
	Node string
}

// Quorum is a period in which the same majority of the voters ran, had working disks and reached each other. Any fault
// may have affected the other nodes meanwhile.
type Quorum struct {
	From, To time.Duration
	Nodes    []string
}

// Entry records an applied log entry.
func (r *Recorder) Entry(e Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Entries = append(r.h.Entries, e)
}

// Commit records an acknowledged command. Commits must be recorded in order of time.
func (r *Recorder) Commit(c Commit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Commits = append(r.h.Commits, c)
}

// ExpectCommits declares that clients proposed commands at all nodes from the time from to the time to. The cluster must
// have committed commands whenever the given faults left it a [Quorum].
func (r *Recorder) ExpectCommits(struck []Struck, voters []string, from, to time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for set := range uint(1) << len(voters) {
		if bits.OnesCount(set) != len(voters)/2+1 {
			continue
		}
		var nodes []string
		for i, name := range voters {
			if set>>i&1 == 1 {
				nodes = append(nodes, name)
			}
		}
		var impaired []Window
		for _, s := range struck {
			if s.impairs(nodes) {
				impaired = append(impaired, Window{From: s.From, To: s.To})
			}
		}
		for _, p := range (Period{from, to}).outside(impaired) {
			r.h.Quorums = append(r.h.Quorums, Quorum{p.From, p.To, nodes})
		}
	}
}

// impairs reports whether the fault affects the process or the disk of one of the nodes, or a link between two of them.
func (f Fault) impairs(nodes []string) bool {
	return slices.ContainsFunc(nodes, func(a string) bool {
		switch f.Kind {
		case Clock, Drift, Dup, Reorder, Transfer, Drain, Add:
			return false
		case Partition, Cut:
			return slices.ContainsFunc(nodes, func(b string) bool { return f.Between(a, b) })
		}
		return slices.Contains(f.Groups[0], a) || slices.Contains(f.Groups[0], All)
	})
}

// checkLogs verifies that all nodes have applied the same entry at each index. It also finds differences that leave the
// state unchanged, which the state hashes cannot show.
func checkLogs(h *History, bad report) {
	first := map[uint64]Entry{}
	for _, e := range h.Entries {
		if other, seen := first[e.Index]; !seen {
			first[e.Index] = e
		} else if e.Term != other.Term || e.Sum != other.Sum {
			bad("index %d: %s has entry %08x of term %d, and %s has entry %08x of term %d", e.Index, other.Node, other.Sum, other.Term, e.Node, e.Sum, e.Term)
		}
	}
}

// commitsResume is the longest time for which a [Quorum] may commit nothing.
const commitsResume = 5 * time.Second

// checkCommits verifies that a working majority commits commands, whatever happens to the other nodes.
func checkCommits(h *History, bad report) {
	for _, q := range h.Quorums {
		times := []time.Duration{q.From}
		for _, c := range h.Commits {
			if q.From < c.At && c.At < q.To && slices.Contains(q.Nodes, c.Node) {
				times = append(times, c.At)
			}
		}
		times = append(times, q.To)
		for i, next := range times[1:] {
			if next-times[i] > commitsResume {
				bad("%v committed nothing from %v to %v, although they were a working majority from %v on", q.Nodes, times[i], next, q.From)
			}
		}
	}
}
