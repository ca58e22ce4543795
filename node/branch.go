package node

import (
	"tandem/cluster/pki"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/branch"
	"tandem/node/host/datadir"
)

// ErrJoin is the error of [Node.Run] for a node without data that has met its restored cluster. Open the node again.
var ErrJoin = branch.ErrJoin

// followGroup returns the identity with which the node starts; see [branch.Follow].
func (o *opening) followGroup(id datadir.Identity, creds pki.Credentials, opts *Options) (datadir.Identity, error) {
	dialer, err := branch.NewDialer(&o.file, id, creds)
	if err != nil {
		return id, err
	}
	defer dialer.Close()
	followed, err := branch.Follow(o.dir, id, opts.Cluster, opts.CDRs, dialer.Meet)
	if branch.GroupOf(followed) != branch.GroupOf(id) {
		o.log.Info("the cluster was restored: joining its new generation", "generation", followed.Generation)
	}
	return followed, err
}

// Branches returns the part of the node that meets the nodes of other branches.
func (n *Node) Branches() *branch.Watch { return n.branches }

func (n *Node) newBranchWatch() *branch.Watch {
	c := &n.opts.Cluster
	return branch.NewWatch(branch.Config{
		Group: branch.Group{Generation: c.Generation, Founder: core.BranchID(c.Founder)}, Address: c.Advertise, Join: c.Join, Network: c.Network,
		Status: n.cluster.Status, Access: n.accessLevel, View: n.View, CDRs: n.opts.CDRs, Serving: n.Serving, Propose: n.Propose, Logger: n.log,
	})
}

func (n *Node) runBranchWatch(edge *group) {
	edge.goCritical("meetings", n.branches.Serve)
	edge.run("search for other branches", n.branches.RunSearch)
	if !n.opts.Witness {
		edge.run("standing down", n.branches.RunStandDown)
	}
}

// performs reports whether the cluster performs a duty. A copy and a replaced cluster leave some duties out.
func (n *Node) performs(d core.Duties) (yes bool) {
	n.View(func(s *fsm.State) { yes = s.Performs(d) })
	return yes
}

// sendsMail reports whether this node sends the cluster's scheduled mail.
func (n *Node) sendsMail() bool {
	return n.replica.InCharge(n.cluster.Status()) && n.performs(core.DutyMail)
}
