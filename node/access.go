package node

import (
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// accessLevel returns a node's role in the cluster according to the state. A valid certificate alone grants no role.
func (n *Node) accessLevel(node string) (is cluster.AccessLevel) {
	n.replica.ViewMembers(func(s *fsm.State) {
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

// noteChange logs each administrative command when it is applied, so that an unauthorised change can be found in the
// log of every node. It skips commands that are replayed at startup, because the other nodes have already logged them.
func (n *Node) noteChange(index uint64, cmd *core.Command, r *fsm.Result) {
	if !cmd.Body.Kind().Administrative() || !n.announced() {
		return
	}
	if chunk, ok := cmd.Body.(*rates.ImportRates); ok && chunk.Chunk > 0 && r.Code == core.OK {
		return // log only the first chunk and the activation of an import
	}
	body, object, author := fsm.Asked(cmd)
	n.log.Info("change applied", "command", body.Kind().String(), "object", object, "by", author,
		"node", cmd.Origin.Node, "index", index, "code", r.Code.String())
}
