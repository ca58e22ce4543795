package chaos

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Schedule lists the faults of a run, in order of time.
type Schedule []Fault

// String returns one fault per line.
func (s Schedule) String() string {
	var b strings.Builder
	for _, f := range s {
		fmt.Fprintln(&b, f)
	}
	return b.String()
}

// ParseSchedule parses one fault per line. It ignores empty lines and comments, which start with #. An error includes
// the line number.
func ParseSchedule(text string) (Schedule, error) {
	var s Schedule
	number := 0
	for line := range strings.Lines(text) {
		number++
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		f, err := ParseFault(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		s = append(s, f)
	}
	slices.SortStableFunc(s, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return s, nil
}

// PlanConfig limits the schedules that Plan generates. All fields except Nodes have defaults.
type PlanConfig struct {
	Nodes   []string      // names of the cluster's nodes, or roles; a partition needs at least two
	Added   string        // name of a node that is added during the run; empty: none
	Kinds   []Kind        // empty: the seed selects some kinds from each family of faults
	Length  time.Duration // duration of the run; zero: 2 min
	Quiet   time.Duration // recovery time after each burst of faults; zero: 10 s
	Longest time.Duration // maximum duration of a fault; zero: 10 s
	Overlap int           // maximum number of faults in a burst; zero: 1
}

// families groups the kinds of fault that Plan uses by default. The kinds that destroy stored data are left out,
// because a cluster is not expected to survive them together with other faults.
var families = [][]Kind{
	{Kill, Restart, Power, Vanish, Pause, Suspend},
	{Drain, Drain, Transfer, Upgrade, Remove},
	{Partition, Cut, Stall, Stall, Loss, Delay},
	{SlowDisk, HangDisk, FullDisk, Dup, Reorder, Clock, Drift},
}

// Plan generates a schedule from a seed. The faults come in bursts. Each fault of a burst begins while the previous
// fault lasts, or just after it. Every burst is followed by cfg.Quiet without faults, also at the end of the run.
//
// A seed uses only a few kinds of fault, so that the same kinds meet often (Groce et al., "Swarm Testing", 2012).
func Plan(seed uint64, cfg PlanConfig) Schedule {
	cfg.Length = cmp.Or(cfg.Length, 2*time.Minute)
	cfg.Quiet = cmp.Or(cfg.Quiet, 10*time.Second)
	cfg.Longest = cmp.Or(cfg.Longest, 10*time.Second)
	rng := rand.New(rand.NewPCG(seed, 0))
	if len(cfg.Kinds) == 0 {
		for _, family := range families {
			for range 1 + rng.IntN(2) {
				cfg.Kinds = append(cfg.Kinds, family[rng.IntN(len(family))])
			}
		}
	}
	var s Schedule
	last := cfg.Length - cfg.Quiet
	for at, end := cfg.Quiet, cfg.Quiet; at < last; at = end + cfg.Quiet {
		for left := max(1, cfg.Overlap-rng.IntN(3)); left > 0 && at < last; left-- {
			f := invent(rng, cfg)
			f.At, f.For = at, min(f.For, last-at)
			s, end = append(s, f), max(end, at+f.For)
			at += upTo(rng, upTo(rng, f.For+time.Second))
		}
	}
	if cfg.Added != "" && len(s) > 0 {
		i := rng.IntN(len(s))
		s = slices.Insert(s, i, Fault{At: s[i].At, Kind: Add, Groups: [][]string{{cfg.Added}}})
	}
	return s
}

// upTo returns a random whole number of milliseconds from 0 to most.
func upTo(rng *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(most) + 1)).Truncate(time.Millisecond)
}

// maxDrift is the most that a boot clock gains or loses per second, in nanoseconds. This is far worse than any real
// quartz. It tests that a node's lease (800 ms) ends before the other nodes vote to replace the node (950 ms).
const maxDrift = 50_000_000

// invent generates one random fault.
func invent(rng *rand.Rand, cfg PlanConfig) Fault {
	f := Fault{Kind: cfg.Kinds[rng.IntN(len(cfg.Kinds))]}
	s := shapes[f.Kind]
	nodes := slices.Clone(cfg.Nodes)
	rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	switch {
	case s.groups && len(nodes) > 1:
		at := 1 + rng.IntN(len(nodes)-1)
		f.Groups = [][]string{nodes[:at], nodes[at:]}
	case s.way && len(nodes) > 1:
		f.Groups = [][]string{nodes[:1], nodes[1:2]}
	case f.Kind == Transfer, rng.IntN(2) == 0:
		f.Groups = [][]string{{Leader}}
	case f.Kind == Power && rng.IntN(2) == 0, s.chance:
		f.Groups = [][]string{{All}}
	default:
		f.Groups = [][]string{nodes[:1]}
	}
	if s.chance {
		f.Chance = float64(1+rng.IntN(20)) / 100
	}
	if s.size {
		f.Size = time.Duration(1+rng.IntN(30)) * 10 * time.Millisecond
	}
	switch f.Kind {
	case Stall:
		f.Size *= 5 // up to three election timeouts
	case Clock:
		f.Size = time.Duration(rng.IntN(7201)-3600) * time.Second
	case Drift:
		f.Size = time.Duration(rng.IntN(2*maxDrift+1) - maxDrift)
	}
	if !s.sudden {
		f.For = 100*time.Millisecond + upTo(rng, cfg.Longest)
	}
	return f
}
