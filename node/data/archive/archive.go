// Package archive keeps a node's CDR store complete and limits its size. It fetches missing CDRs, transfers and audit
// trail entries from other nodes, and makes the cluster delete the days that are past their retention period (RULES.md,
// rule 8).
//
// It never stores a CDR that fails verification against the hash chain. The node runs [Maintainer.Retain] and calls
// [Maintainer.Fill] and [Maintainer.Purge] every [FillEvery].
package archive

import (
	"context"
	"log/slog"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
)

// Config holds the dependencies of a [Maintainer].
type Config struct {
	Node    core.NodeID
	Witness bool
	State   *replica.Replica
	Cluster *cluster.Cluster
	CDRs    *cdr.Store
	Serving func() bool // reports whether the node is recorded as up and holds its lease
	Propose func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
	// Recount recomputes the statistics from the CDRs that were booked at or after the given time.
	Recount func(ctx context.Context, from core.Time) error
	Logger  *slog.Logger
}

// Maintainer fills gaps in one node's CDR store and enforces the retention period.
type Maintainer struct {
	Config
	purgeFailed time.Time // used only by Purge
}

// New returns a Maintainer and registers its handlers for requests from other nodes.
func New(cfg Config) *Maintainer {
	k := &Maintainer{Config: cfg}
	k.handleFill()
	k.handleChanges()
	k.handleMissing()
	return k
}
