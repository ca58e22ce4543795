package chaos

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kind is a kind of fault.
type Kind string

// The kinds of fault. A fault that has a duration ends after Fault.For. If For is zero, it lasts to the end of the run.
const (
	Kill      Kind = "kill"      // SIGKILL; started again after For
	Restart   Kind = "restart"   // stopped gracefully and started again after For
	Power     Kind = "power"     // killed, and the disk loses unsynced writes
	Vanish    Kind = "vanish"    // the machine stops responding; started again after For
	Pause     Kind = "pause"     // SIGSTOP, and SIGCONT after For
	Suspend   Kind = "suspend"   // the machine is suspended, and resumes after For
	Partition Kind = "partition" // between groups, as in n1|n2,n3; a node in two groups reaches both
	Unplug    Kind = "unplug"    // the machine loses its network link, but keeps running
	Cut       Kind = "cut"       // blocks one direction, as in n1>n2
	Loss      Kind = "loss"      // probability of losing packets from and to the nodes
	Dup       Kind = "dup"       // probability that a datagram arrives twice
	Reorder   Kind = "reorder"   // probability that a datagram arrives out of order
	Delay     Kind = "delay"     // delays each packet from and to the nodes
	SlowDisk  Kind = "slowdisk"  // each write to the log is delayed by Size
	HangDisk  Kind = "hangdisk"  // writes do not return until For is over
	FailDisk  Kind = "faildisk"  // the next write to the log fails
	FullDisk  Kind = "fulldisk"  // writes fail for lack of space
	LieDisk   Kind = "liedisk"   // fsync does nothing, and a power cut after For loses the writes
	Corrupt   Kind = "corrupt"   // killed, and restarted with a damaged byte in its log
	Transfer  Kind = "transfer"  // leadership is handed over
	Remove    Kind = "remove"    // taken out of the cluster; comes back as a new member after For
	Drain     Kind = "drain"     // drained by an operator, and undrained after For
	Upgrade   Kind = "upgrade"   // drained and stopped; after For, started with a newer program and undrained
	Add       Kind = "add"       // a new node starts and joins the cluster
	Stall     Kind = "stall"     // single connections from and to the nodes stall, for up to Size each time
	Clock     Kind = "clock"     // the wall clock is off by Size
	Drift     Kind = "drift"     // the boot clock gains Size per second
)

// Roles that a target may use instead of a node's name. A role is resolved when the fault is injected.
const (
	Leader   = "leader"
	Follower = "follower" // the first running node that is not the leader
	All      = "all"
)

// shape describes the syntax of one kind of fault.
type shape struct {
	chance bool // takes a probability between 0 and 1
	size   bool // takes an amount of time
	groups bool // the target is two or more groups, such as n1|n2,n3
	way    bool // the target is a direction, such as n1>n2
	sudden bool // has no duration
}

// shapes lists every kind of fault and the parameters that it takes.
var shapes = map[Kind]shape{
	Kill: {}, Restart: {}, Power: {}, Vanish: {}, Pause: {}, Suspend: {}, HangDisk: {},
	FullDisk: {}, LieDisk: {}, Corrupt: {}, Remove: {}, Drain: {}, Upgrade: {}, Unplug: {},
	Partition: {groups: true},
	Cut:       {way: true},
	Loss:      {chance: true}, Dup: {chance: true}, Reorder: {chance: true},
	Delay: {size: true}, SlowDisk: {size: true}, Clock: {size: true}, Drift: {size: true}, Stall: {size: true},
	FailDisk: {sudden: true}, Transfer: {sudden: true}, Add: {sudden: true},
}

// Fault is one failure to inject.
type Fault struct {
	At     time.Duration // time since the start of the run
	Kind   Kind
	Groups [][]string    // targets: one group; two or more for Partition; source and destination for Cut
	Chance float64       // used by Loss, Dup and Reorder
	Size   time.Duration // used by Delay, Stall, SlowDisk, Clock and Drift
	For    time.Duration // 0: to the end of the run
}

// Between reports whether the fault affects traffic from one node to another. The fault's Groups must list nodes by
// name, not by role. If a network partition lists a node in two groups, the node can reach both groups.
func (f Fault) Between(from, to string) bool {
	if from == to {
		return false
	}
	in := func(group []string, node string) bool {
		return slices.Contains(group, node) || slices.Contains(group, All)
	}
	switch f.Kind {
	case Loss, Dup, Reorder, Delay, Stall, Unplug:
		return in(f.Groups[0], from) || in(f.Groups[0], to)
	case Cut:
		return in(f.Groups[0], from) && in(f.Groups[1], to)
	case Partition:
		apart := false
		for _, g := range f.Groups {
			if in(g, from) && in(g, to) {
				return false
			}
			apart = apart || in(g, from)
		}
		return apart && slices.ContainsFunc(f.Groups, func(g []string) bool { return in(g, to) })
	}
	return false
}

// Resolve returns the fault with its roles replaced by the names of nodes. The function find returns the nodes that a
// name or a role refers to. In a partition, the leader or follower leaves the other groups, so that leader|n1,n2,n3
// isolates the leader.
func (f Fault) Resolve(find func(name string) ([]string, error)) (Fault, error) {
	groups, only := make([][]string, len(f.Groups)), map[string]int{}
	for i, group := range f.Groups {
		for _, name := range group {
			found, err := find(name)
			if err != nil {
				return f, err
			}
			groups[i] = append(groups[i], found...)
			if f.Kind == Partition && (name == Leader || name == Follower) {
				only[found[0]] = i
			}
		}
	}
	for i := range groups {
		groups[i] = slices.DeleteFunc(groups[i], func(node string) bool {
			group, placed := only[node]
			return placed && group != i
		})
	}
	f.Groups = groups
	return f, nil
}

// ErrFault is wrapped by every error from parsing a fault.
var ErrFault = errors.New("not a fault")

// name matches a valid fault target: a node name, or a role such as "leader".
var name = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// String writes the fault as ParseFault reads it, such as
//
//	12.5s kill leader for 3s
//	20s partition n1|n2,n3 for 10s
//	30s loss all 0.05 for 20s
func (f Fault) String() string {
	s := shapes[f.Kind]
	var groups []string
	for _, g := range f.Groups {
		groups = append(groups, strings.Join(g, ","))
	}
	words := []string{f.At.String(), string(f.Kind)}
	if s.way {
		words = append(words, strings.Join(groups, ">"))
	} else {
		words = append(words, strings.Join(groups, "|"))
	}
	if s.chance {
		words = append(words, strconv.FormatFloat(f.Chance, 'g', -1, 64))
	}
	if s.size {
		words = append(words, f.Size.String())
	}
	if f.For != 0 {
		words = append(words, "for", f.For.String())
	}
	return strings.Join(words, " ")
}

// ParseFault parses one fault. The text has the time, the kind, the target, an amount if the kind takes one, and an
// optional duration, such as "30s loss all 0.05 for 20s".
func ParseFault(text string) (Fault, error) {
	f, err := parseFault(strings.Fields(text))
	if err != nil {
		return Fault{}, fmt.Errorf("%q: %w: %w", text, ErrFault, err)
	}
	return f, nil
}

func parseFault(words []string) (f Fault, err error) {
	if len(words) < 3 {
		return f, errors.New("need a time, a kind and a target")
	}
	if f.At, err = duration(words[0]); err != nil {
		return f, err
	}
	f.Kind = Kind(words[1])
	s, ok := shapes[f.Kind]
	if !ok {
		return f, fmt.Errorf("unknown kind %q", words[1])
	}
	if f.Groups, err = target(words[2], s); err != nil {
		return f, err
	}
	words = words[3:]
	if s.chance || s.size {
		if len(words) == 0 {
			return f, fmt.Errorf("%s needs an amount", f.Kind)
		}
		if s.chance {
			f.Chance, err = chance(words[0])
		} else {
			f.Size, err = time.ParseDuration(words[0]) // may be negative, for a slow clock
		}
		if err != nil {
			return f, err
		}
		words = words[1:]
	}
	switch {
	case len(words) == 0:
		return f, nil
	case s.sudden || len(words) != 2 || words[0] != "for":
		return f, fmt.Errorf("unexpected %q", strings.Join(words, " "))
	}
	f.For, err = duration(words[1])
	return f, err
}

// target parses the nodes that a fault affects.
func target(word string, s shape) ([][]string, error) {
	separator := "|"
	if s.way {
		separator = ">"
	}
	var groups [][]string
	for g := range strings.SplitSeq(word, separator) {
		nodes := strings.Split(g, ",")
		if i := slices.IndexFunc(nodes, func(n string) bool { return !name.MatchString(n) }); i >= 0 {
			return nil, fmt.Errorf("%q is no node's name", nodes[i])
		}
		groups = append(groups, nodes)
	}
	switch {
	case s.groups && len(groups) < 2:
		return nil, fmt.Errorf("target %s: need groups such as n1|n2,n3", word)
	case s.way && len(groups) != 2:
		return nil, fmt.Errorf("target %s: need a direction such as n1>n2", word)
	case !s.groups && !s.way && len(groups) != 1:
		return nil, fmt.Errorf("target %s: need nodes such as n1,n2", word)
	}
	return groups, nil
}

func duration(word string) (time.Duration, error) {
	d, err := time.ParseDuration(word)
	if err == nil && d < 0 {
		err = fmt.Errorf("%s is negative", word)
	}
	return d, err
}

func chance(word string) (float64, error) {
	c, err := strconv.ParseFloat(word, 64)
	if err != nil || !(c > 0 && c <= 1) {
		return 0, fmt.Errorf("%s is not a probability between 0 and 1", word)
	}
	return c, nil
}
