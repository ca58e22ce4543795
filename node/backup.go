package node

import (
	"context"
	"fmt"
	"io"
	"time"

	"tandem/fsm"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/host/datadir"
)

// backupRows is how many rows are read at once for a backup.
const backupRows = 1000

// Backup writes the cluster's state, as of everything that was acknowledged
// before the call, and the records and transfers up to there.
func (n *Node) Backup(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	if _, err := n.cluster.ReadIndex(ctx); err != nil {
		return backup.Manifest{}, err
	}
	st := n.cluster.Status()
	out := backup.NewWriter(w, datadir.BackupKeys(n.keys())[0], backup.Head{
		ClusterID: st.ClusterID, Generation: st.Generation, Node: string(n.id), Version: n.opts.Version, Taken: time.Now().UTC(),
	})
	head, err := n.cluster.Backup(ctx, out.State())
	if err != nil {
		return backup.Manifest{}, err
	}
	var counts fsm.Counts
	n.replica.View(func(s *fsm.State) { counts = s.Counts() })
	n.archive.Fill(ctx) // a node that was away has not fetched all from the others yet
	out.Lacks(n.opts.CDRs.MissingRows(counts.CDRs, counts.Transfers))
	for first := uint64(1); first <= max(counts.CDRs, counts.Transfers); first += backupRows {
		span := cdr.Span{First: first, Last: first + backupRows - 1}
		cdrs, transfers, err := n.opts.CDRs.Range(ctx, span, span, 2*backupRows)
		if err == nil {
			err = out.Rows(cdrs, transfers)
		}
		if err != nil {
			return backup.Manifest{}, fmt.Errorf("records from %d: %w", first, err)
		}
	}
	return out.Close(head.Index, time.UnixMicro(head.At).UTC())
}
