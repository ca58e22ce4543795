// Package archive keeps a node's store of CDRs complete and bounded: it fetches missing rows
// from peers, and has the cluster forget days that are over their time (RULES.md, rule 8).
//
// It never stores a CDR that the hash chain does not vouch for. The node runs [Keeper.Retain]
// and calls [Keeper.Fill] every [FillEvery].
package archive

import (
	"context"
	"log/slog"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
)

// Config is what a [Keeper] works with.
type Config struct {
	Node    fsm.NodeID
	Witness bool
	State   *replica.Replica
	Cluster *cluster.Cluster
	CDRs    *cdr.Store
	Serving func() bool // the node is announced and holds its lease
	Propose func(ctx context.Context, class cluster.Priority, key string, body fsm.Body) (fsm.Result, error)
	Logger  *slog.Logger
}

// Keeper looks after one node's store.
type Keeper struct{ Config }

// New returns a keeper that answers its peers.
func New(cfg Config) *Keeper {
	k := &Keeper{cfg}
	k.handleFill()
	k.handleMissing()
	return k
}
