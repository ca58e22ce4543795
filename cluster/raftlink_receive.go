package cluster

import (
	"errors"
	"io"
	"strconv"

	"github.com/hashicorp/raft"

	"tandem/chaos/plant"
)

// Consumer implements raft.Transport.
func (l *raftLink) Consumer() <-chan raft.RPC { return l.requests }

// receive passes the peers' requests to Raft until the link is closed. The function screen returns false if it has
// responded to a request itself.
func (l *raftLink) receive(screen func(raft.RPC) bool) {
	for {
		select {
		case rpc := <-l.NetworkTransport.Consumer():
			if screen(rpc) {
				l.deliver(rpc)
			}
		case <-l.gate.Closed():
			return
		}
	}
}

func (l *raftLink) deliver(rpc raft.RPC) {
	select {
	case l.requests <- rpc:
	case <-l.gate.Closed():
		rpc.Respond(nil, raft.ErrRaftShutdown)
	}
}

// SetHeartbeatHandler implements raft.Transport. It does not install Raft's handler, which changes the term while
// Raft's main loop may be appending entries, so that replicas can commit different entries (hashicorp/raft issue 695).
//
// All heartbeats go through the main loop instead. That loop waits for the disk, and a late response would depose the
// leader. So a heartbeat of the current term, which can change neither the term nor a vote, is acknowledged at once.
func (l *raftLink) SetHeartbeatHandler(unsafe func(raft.RPC)) {
	if plant.On(plant.HeartbeatRace) {
		l.NetworkTransport.SetHeartbeatHandler(unsafe)
		return
	}
	l.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		req := rpc.Command.(*raft.AppendEntriesRequest)
		if req.Term != l.term() {
			l.deliver(rpc)
			return
		}
		rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: l.header(), Term: req.Term, Success: true}, nil)
		select {
		case l.requests <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
		default: // Raft is busy, and will take one of the next heartbeats
		}
	})
}

var (
	errNoVote = errors.New("this node has no state to compare with the candidate's")
	// errStaleTail stops a node that can accept no entry until it restarts.
	errStaleTail = errors.New("a snapshot has replaced uncommitted log entries: start the node again to continue")
)

// screen responds to the requests that Raft would handle wrongly, and returns true for all other requests. The argument
// empty says that this node started without data.
func (c *Cluster) screen(rpc raft.RPC, empty bool) bool {
	switch req := rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		if empty && !c.elects(string(req.(raft.WithRPCHeader).GetRPCHeader().ID)) {
			rpc.Respond(nil, errNoVote)
			return false
		}
	case *raft.InstallSnapshotRequest:
		if req.Term == c.raft.CurrentTerm() && c.covers(req) {
			c.link.tasks.Go(func() {
				_, err := io.Copy(io.Discard, rpc.Reader)
				rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: c.link.header(), Term: req.Term, Success: true}, err)
			})
			return false
		}
	}
	return true
}

// covers reports whether this node already has all entries of a snapshot, as when a repeated request arrives late. Raft
// would install the snapshot and delete the later entries, although the leader counts on them (Raft paper, figure 13).
//
// Raft also remembers its last entry after an installed snapshot has emptied the log. If that entry is not older than
// the snapshot, Raft rejects all further entries and gets the same snapshot forever (hashicorp/raft issue 697). Only a
// restart clears that memory, so covers then stops the node. Such a node lags too far to serve any call.
func (c *Cluster) covers(req *raft.InstallSnapshotRequest) bool {
	var entry raft.Log
	if c.cfg.Log.GetLog(req.LastLogIndex, &entry) == nil {
		return entry.Term == req.LastLogTerm
	}
	stats := c.raft.Stats()
	snapshot, _ := strconv.ParseUint(stats["last_snapshot_index"], 10, 64) // Raft always writes valid numbers
	remembered, _ := strconv.ParseUint(stats["last_log_index"], 10, 64)
	if last, err := c.cfg.Log.LastIndex(); err == nil && last == 0 && remembered >= req.LastLogIndex {
		c.fatal(errStaleTail)
	}
	return snapshot >= req.LastLogIndex
}
