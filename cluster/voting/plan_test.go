package voting

import (
	"fmt"
	"strings"
	"testing"
)

// parseNodes reads nodes named 1, 2 and so on. Each word is a zone, in upper case for a voter, followed by marks: * the
// leader, ! lost, ? unhealthy, + healthy only recently, w a witness, d draining, - barred from voting.
func parseNodes(text string) (nodes []Node) {
	for i, word := range strings.Fields(text) {
		has := func(mark string) bool { return strings.Contains(word[1:], mark) }
		n := Node{ID: fmt.Sprint(i + 1), Zone: strings.ToLower(word[:1]), Voter: word[0] < 'a', Health: Stable,
			Leader: has("*"), Witness: has("w"), Draining: has("d"), Barred: has("-")}
		for mark, health := range map[string]Health{"!": Lost, "?": Unhealthy, "+": Healthy} {
			if has(mark) {
				n.Health = health
			}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// TestNext follows the plan until it has no further change.
func TestNext(t *testing.T) {
	for _, c := range []struct {
		what, nodes string
		want        int
		changes     string
	}{
		{"up to five nodes all vote", "A* a a a a", 5, "+2 +3 +4 +5"},
		{"further nodes do not vote", "A* A A A A a a", 5, ""},
		{"a new node waits until it is stable", "A* A A a+", 5, ""},
		{"draining and barred nodes are not promoted", "A* A A ad a-", 5, ""},
		{"a new zone gets the next vote", "A* B a b c", 3, "+5"},
		{"a restarting voter keeps its vote", "A* A A? b", 3, ""},
		{"a lost voter is replaced", "A* A A! a", 3, "+4 -3"},
		{"a lost voter is replaced from its own zone", "A* B C! a b c", 3, "+6 -3"},
		{"a lost voter keeps its vote without a successor", "A* A A! a?", 3, ""},
		{"a lost voter is replaced while another restarts", "A* A A A? A! a", 5, "+6 -5"},
		{"a lost zone is replaced one voter at a time", "A* A B C! C! a b b", 5, "+7 -5 +6 -4"},
		{"a lost voter is replaced by a node that its zone kept from voting", "A! B* C a", 5, "+4 -1"},
		{"only one node of the lost voter's zone is promoted", "A! B* C a a", 5, "+4 -1"},
		{"a lost voter is not replaced if the cluster would then depend on one zone", "A* B C! a", 5, ""},
		{"a lost fourth voter gives up its vote if three zones remain", "A* B C D!", 5, "-4"},
		{"votes are spread over the zones", "A* A A a b c", 3, "+5 -3 +6 -2"},
		{"the leader keeps its vote", "A B A* c", 3, "+4 -1"},
		{"a witness gets a vote", "A* A A aw", 3, "+4 -3"},
		{"zones matter more than witnesses", "A* B C aw", 3, ""},
		{"a barred voter hands over its vote", "A* A- A a", 3, "+4 -2"},
		{"a barred voter needs no successor if three voters remain", "A* A- A A", 5, "-2"},
		{"a barred voter keeps its vote if it is one of three", "A* A- A", 5, ""},
		{"no promotion makes the cluster depend on one zone", "A* B C a a", 5, ""},
		{"two promotions together keep the cluster independent of each zone", "A* B C a b", 5, "+4 +5"},
		{"five voters become three", "A* A? B B C", 3, "-2 -4"},
		{"no demotion leaves the healthy voters without a majority", "A* A? A? A? A", 3, ""},
	} {
		nodes := parseNodes(c.nodes)
		var changes []string
		for n, due := Next(nodes, c.want); due && len(changes) < 10; n, due = Next(nodes, c.want) {
			changes = append(changes, map[bool]string{false: "+", true: "-"}[n.Voter]+n.ID)
			nodes[n.ID[0]-'1'].Voter = !n.Voter
		}
		if got := strings.Join(changes, " "); got != c.changes {
			t.Errorf("%s: %q, want %q", c.what, got, c.changes)
		}
	}
}
