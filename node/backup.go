package node

import (
	"context"
	"fmt"
	"io"
	"time"

	"tandem/fsm"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/recovery"
	"tandem/node/host/datadir"
	"tandem/node/notify/alarm"
)

// backupRows is how many rows are read at once for a backup.
const backupRows = 1000

// Backup writes the cluster's state, as of everything that was acknowledged
// before the call, and the records and transfers up to there.
//
// It reads the bytes that it writes as "tandem backup restore" would. If they cannot be restored, it raises an alarm
// and returns an error, and the caller must discard them.
func (n *Node) Backup(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	keys := n.keys()
	written, copied := io.Pipe()
	verdict := make(chan error, 1)
	go func() {
		_, _, err := recovery.Inspect(written, keys)
		_, _ = io.Copy(io.Discard, written) // the writer must not block after an early failure
		verdict <- err
	}()
	m, err := n.writeBackup(ctx, io.MultiWriter(w, copied), keys)
	_ = copied.Close() // never fails
	invalid := <-verdict
	if err != nil {
		return m, err
	}
	if invalid != nil {
		n.badBackups.Add(1)
		n.alarms.Report(alarm.Backup, alarm.Alarm{Subject: string(n.id), Text: "its last backup cannot be restored: " + invalid.Error()})
		return m, fmt.Errorf("the backup cannot be restored: %w", invalid)
	}
	n.alarms.Report(alarm.Backup)
	return m, nil
}

// writeBackup writes a backup that is encrypted with the first of the cluster's keys.
func (n *Node) writeBackup(ctx context.Context, w io.Writer, keys [][]byte) (backup.Manifest, error) {
	if _, err := n.cluster.ReadIndex(ctx); err != nil {
		return backup.Manifest{}, err
	}
	st := n.cluster.Status()
	out := backup.NewWriter(w, datadir.BackupKeys(keys)[0], backup.Head{
		ClusterID: st.ClusterID, Generation: st.Generation, Node: string(n.id), Version: n.opts.Version, Taken: time.Now().UTC(),
	})
	head, err := n.cluster.Backup(ctx, out.State())
	if err != nil {
		return backup.Manifest{}, err
	}
	if err := n.replica.Inconsistency(); err != nil {
		out.Inconsistent(err)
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
