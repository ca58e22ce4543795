package node

import "tandem/node/data/archive"

func (n *Node) newArchive() *archive.Maintainer {
	return archive.New(archive.Config{
		Node: n.id, Witness: n.opts.Witness, State: n.replica, Cluster: n.cluster, CDRs: n.opts.CDRs, Traces: n.traces,
		Alarms: n.alarms, Logger: n.log, Serving: n.Serving, Now: n.LogTime, Propose: n.Propose, Recount: n.stats.Recount,
		DeleteRecording: n.deleteRecording, Bucket: n.sinks.HistoryBucket, Sources: n.sinks.BackupSources,
		DiskSpace: n.opts.DiskSpace, SegmentRows: n.opts.SegmentRows,
	})
}
