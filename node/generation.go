package node

import (
	"context"
	"net"
	"slices"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/pki"
	"tandem/cluster/transport"
	"tandem/node/host/datadir"
)

// generationWait is how long a new node waits for the other nodes to report the cluster's generation. The generation
// changes each time the cluster is restored from a backup.
const generationWait = 2 * time.Second

// followGeneration asks the cluster for its generation number and stores it, if this node has no data yet. The number
// changes when a cluster is restored from a backup, so the value that "tandem init" wrote may be out of date. A node
// that already has data keeps its generation and cannot join a later one (RULES.md, rule 19).
func (o *opening) followGeneration(id *datadir.Identity, creds pki.Credentials) error {
	if used, err := o.dir.Used(); used != "" || err != nil {
		return err
	}
	dialer, err := transport.NewDialer(transport.Config{
		Credentials: creds, Generation: id.Generation, Levels: o.levels, From: &net.TCPAddr{IP: net.ParseIP(o.file.Cluster.Bind)},
	})
	if err != nil {
		return err
	}
	defer dialer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), generationWait)
	defer cancel()
	found := make([]uint32, len(o.file.Cluster.Join))
	var peers contain.Group
	for i, addr := range o.file.Cluster.Join {
		peers.Go(func() { found[i], _ = dialer.Generation(ctx, addr) }) // fails if the peer is not up yet
	}
	peers.Wait()
	newest := slices.Max(append(found, id.Generation))
	if newest == id.Generation {
		return nil
	}
	o.log.Info("the cluster was restored: joining its new generation", "generation", newest)
	id.Generation = newest
	return o.dir.WriteIdentity(*id)
}
