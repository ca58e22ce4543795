package voting

import "slices"

// Health says how well a node has worked recently, as the leader sees it.
type Health uint8

// The degrees of health, from worst to best.
const (
	Lost      Health = iota // unhealthy for so long that the node is not expected back
	Unhealthy               // down, unreachable or far behind the log
	Healthy                 // healthy, but not yet for long
	Stable                  // healthy for long enough to become a voter
)

// Node is a node in Raft's configuration.
type Node struct {
	ID       string
	Zone     string
	Health   Health
	Voter    bool
	Leader   bool
	Witness  bool
	Draining bool
	Barred   bool // the node's configuration says that it must not vote
}

// Eligible reports whether the node is a non-voter that could become a voter now.
func (n Node) Eligible() bool { return !n.Voter && n.Health == Stable && !n.Barred && !n.Draining }

// Next returns the next node to promote to voter or to demote, given the desired number of voters. The nodes must be
// sorted by ID. Replacing a voter takes two invocations: the first promotes the successor, and the second demotes the
// old voter. Next never demotes the leader. It never makes a promotion that would leave the cluster unable to survive
// the loss of a zone.
func Next(nodes []Node, want int) (change Node, found bool) {
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.Voter })
	if len(voters) > want {
		change, _, found = surplus(voters)
		return change, found
	}
	full := len(voters) == want
	if lost, can := voterToDemote(voters); can && !full {
		return lost, true
	}
	if full && slices.ContainsFunc(voters, func(n Node) bool { return n.Health == Unhealthy }) &&
		!slices.ContainsFunc(voters, func(n Node) bool { return n.Health == Lost }) {
		return Node{}, false // a voter that is only restarting keeps its vote
	}
	var best []int
	if full {
		best = flaws(voters)
	}
	for _, n := range nodes {
		if !n.Eligible() {
			continue
		}
		grown := append(slices.Clip(voters), n)
		_, replaces := voterToDemote(grown)
		left, possible := flaws(grown), !survivesZone(voters) || staysSafe(grown, nodes, want) || replaces
		if full {
			_, left, possible = surplus(grown)
		}
		if possible && (best == nil || slices.Compare(left, best) < 0) {
			change, best, found = n, left, true
		}
	}
	if !found && len(voters) > MinVoters {
		if n, _, possible := surplus(voters); possible && n.Barred {
			return n, true
		}
	}
	return change, found
}

// survivesZone reports whether a majority of the voters is left after the loss of any one zone.
func survivesZone(voters []Node) bool {
	inZone := map[string]int{}
	for _, n := range voters {
		if inZone[n.Zone]++; 2*inZone[n.Zone] >= len(voters) {
			return false
		}
	}
	return true
}

// voterToDemote returns a lost Raft voter that should be demoted. It does so only if there are four voters and the
// other three (MinVoters) are healthy and in different zones. A cluster of three voters needs two for a majority, so it
// survives one more failure. With four voters it needs three, so it would not.
func voterToDemote(voters []Node) (lost Node, found bool) {
	rest := slices.DeleteFunc(slices.Clone(voters), func(n Node) bool { return n.Health < Healthy })
	i := slices.IndexFunc(voters, func(n Node) bool { return n.Health == Lost && !n.Leader })
	if i < 0 || len(voters) != MinVoters+1 || len(rest) != MinVoters || !survivesZone(rest) {
		return Node{}, false
	}
	return voters[i], true
}

// staysSafe reports whether a majority of the Raft voters would survive the loss of any one zone. If there are fewer
// voters than the target number, it also returns true if promoting one more node would achieve this.
func staysSafe(voters, nodes []Node, want int) bool {
	return survivesZone(voters) || len(voters) < want && slices.ContainsFunc(nodes, func(n Node) bool {
		return n.Eligible() && !slices.Contains(voters, n) && survivesZone(append(slices.Clip(voters), n))
	})
}

// surplus chooses which Raft voter to demote so that the best set of voters remains. It also returns the result of
// [flaws] for the remaining set. It never chooses the leader, or a voter without which the healthy voters would not be
// a majority. Of several equally good choices, it returns the last.
func surplus(voters []Node) (worst Node, left []int, found bool) {
	for i, n := range voters {
		rest := slices.Delete(slices.Clone(voters), i, i+1)
		f := flaws(rest)
		if unhealthy := f[0] + f[1]; n.Leader || 2*unhealthy >= len(rest) {
			continue
		}
		if !found || slices.Compare(f, left) <= 0 {
			worst, left, found = n, f, true
		}
	}
	return worst, left, found
}

// flaws counts the defects of a set of Raft voters, so that sets can be compared. In order of importance, it counts
// lost voters, other unhealthy voters, nodes that are barred from voting, pairs of working voters in the same zone, and
// voters that are not witnesses. Witnesses are preferred because they do nothing but vote.
func flaws(voters []Node) []int {
	var lost, unhealthy, barred, pairs, full int
	inZone := map[string]int{}
	for _, n := range voters {
		switch n.Health {
		case Lost:
			lost++
			continue
		case Unhealthy:
			unhealthy++
		}
		if n.Barred {
			barred++
		}
		if !n.Witness {
			full++
		}
		pairs += inZone[n.Zone]
		inZone[n.Zone]++
	}
	return []int{lost, unhealthy, barred, pairs, full}
}
