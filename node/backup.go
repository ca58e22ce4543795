package node

import (
	"context"
	"fmt"
	"io"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/recovery"
	"tandem/node/host/datadir"
	"tandem/node/notify/alarm"
	"tandem/node/office/sink"
)

// backupRows is the number of rows that a backup reads at once.
const backupRows = 1000

// backups returns what the sinks need to write a continuous backup.
func (n *Node) backups() sink.Backups {
	return sink.Backups{
		Repository: backup.Repository{ClusterID: n.opts.Cluster.ClusterID, Keys: func() [][]byte { return datadir.BackupKeys(n.keys()) }},
		Generation: n.cluster.Status().Generation, Origin: backupOrigin{n},
	}
}

// backupOrigin implements [backup.Origin].
type backupOrigin struct{ *Node }

func (o backupOrigin) Committed(ctx context.Context, after uint64, visit func(cluster.Entry) bool) (uint64, error) {
	return o.cluster.Committed(ctx, after, visit)
}

func (o backupOrigin) WriteBase(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	return o.Backup(ctx, w)
}

// Backup writes a backup of the cluster's state and of the CDRs and ledger transfers that led to that state. It
// includes every change that was acknowledged before Backup was called.
//
// Backup verifies its output by reading it as "tandem cluster backup restore" would. If the output cannot be restored,
// Backup raises an alarm and returns an error, and the caller must discard the output.
func (n *Node) Backup(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	keys := n.keys()
	written, copied := io.Pipe()
	verdict := make(chan error, 1)
	go func() {
		err := contain.Try(n.log, "backup", func() error {
			_, _, err := recovery.Inspect(written, keys)
			return err
		})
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
	n.archive.Fill(ctx) // after downtime, the node may still lack rows that its peers have
	out.Lacks(n.opts.CDRs.MissingRows())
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
	if err := n.opts.CDRs.Changes(ctx, counts.Changes, func(a *access.Audited) bool { return out.Change(a) == nil }); err != nil {
		return backup.Manifest{}, fmt.Errorf("audit trail: %w", err)
	}
	return out.Close(head.Index, time.UnixMicro(head.At).UTC())
}
