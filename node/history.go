package node

import (
	"tandem/node/call/legid"
	"tandem/node/data/archive"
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
