package node

import (
	"context"
	"io"

	"tandem/node/call/legid"
	"tandem/node/data/archive"
	"tandem/node/data/backup"
	"tandem/node/data/export"
	"tandem/node/data/origin"
	"tandem/node/data/recovery"
	"tandem/node/office/rerate"
	"tandem/node/office/sink"
)

// History returns the part of the node that maintains the history.
func (n *Node) History() *archive.Maintainer { return n.archive }

func (n *Node) newArchive() *archive.Maintainer {
	return archive.New(archive.Config{
		Node: n.id, Witness: n.opts.Witness, State: n.replica, Cluster: n.cluster, CDRs: n.opts.CDRs, Traces: n.traces,
		Alarms: n.alarms, Logger: n.log, Serving: n.Serving, Now: n.LogTime, Propose: n.Propose, Recount: n.stats.Recount,
		DeleteRecording: n.deleteRecording, Bucket: n.sinks.HistoryBucket, Sources: n.sinks.BackupSources,
		EraseRecordings: n.recordings.EraseHere, Archives: n.sinks.Archives, LegPrefix: legid.LegPrefix,
		DiskSpace: n.opts.DiskSpace, SegmentRows: n.opts.SegmentRows,
	})
}

func (n *Node) newRatingWorker() *rerate.Worker {
	return &rerate.Worker{
		History: rerate.History{View: n.View, CDRs: n.opts.CDRs}, Propose: n.Propose, Logger: n.log,
		InCharge: func() bool { return n.replica.InCharge(n.cluster.Status()) && !n.pausesCalls() },
	}
}

// Backup writes and verifies a backup of the cluster; see [origin.Origin.Backup].
func (n *Node) Backup(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	return n.origin.Backup(ctx, w)
}

// Export writes all data in open formats; see [origin.Origin.Export].
func (n *Node) Export(ctx context.Context, w io.Writer, passphrase string) (export.Manifest, error) {
	return n.origin.Export(ctx, w, passphrase)
}

func (n *Node) newOrigin() *origin.Origin {
	return origin.New(origin.Config{
		Node: n.id, Version: n.opts.Version, Cluster: n.cluster, State: n.replica, CDRs: n.opts.CDRs, Keys: n.secrets.Keys, Alarms: n.alarms, Logger: n.log,
		Fill: func(ctx context.Context) { n.archive.Fill(ctx) }, // the archive is created later
	})
}

// backups returns what the sinks need to write a continuous backup.
func (n *Node) backups() sink.Backups {
	return sink.Backups{
		Repository: backup.NewRepository(n.opts.Cluster.ClusterID, n.opts.Secret, n.secrets.Keys),
		Generation: n.cluster.Status().Generation, Origin: n.origin,
		InvoiceNumbers: func(ctx context.Context, from backup.Repository, except backup.Timeline) ([]string, error) {
			return recovery.InvoiceNumbers(ctx, from, n.secrets.Keys(), except, n.log)
		},
	}
}
