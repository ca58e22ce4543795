package node

import (
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// standing says what a node is to the cluster, whatever its certificate says.
func (n *Node) standing(node string) (is cluster.Standing) {
	n.replica.View(func(s *fsm.State) {
		m, known := s.Members.Member(core.NodeID(node))
		switch {
		case s.Members.Removed(core.NodeID(node)):
			is = cluster.Removed
		case !known:
			is = cluster.NotJoined
		case m.Witness:
			is = cluster.Witness
		default:
			is = cluster.Full
		}
	})
	return is
}

// noteChange writes down each administrative command as it is applied, so that one that
// nobody knows of is found on every node. What a node replays at its start was written
// down by the others.
func (n *Node) noteChange(index uint64, cmd *core.Command, r *fsm.Result) {
	if !cmd.Body.Kind().Administrative() || !n.announced() {
		return
	}
	if chunk, ok := cmd.Body.(*rates.ImportRates); ok && chunk.Chunk > 0 && r.Code == core.OK {
		return // the first one and the activation stand for a thousand
	}
	body, object, author := fsm.Asked(cmd)
	n.log.Info("applied", "command", body.Kind().String(), "object", object, "by", author,
		"node", cmd.Origin.Node, "index", index, "code", r.Code.String())
}
