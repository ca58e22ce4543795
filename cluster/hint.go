package cluster

import (
	"slices"
	"time"

	"tandem/chaos/plant"

	"github.com/hashicorp/raft"
)

// pairs reports whether this node and a follower together are a majority of the voters.
func (l *raftLink) pairs(follower raft.ServerID) bool {
	voters, ours := 0, 0
	for _, s := range l.voters() {
		if s.Suffrage == raft.Voter {
			if voters++; s.ID == l.self || s.ID == follower {
				ours++
			}
		}
	}
	return ours == 2 && (voters <= 3 || plant.On(plant.EarlyCommit))
}

// promise advances the commit index in an AppendEntries request to include the request's own commands. The follower can
// then apply them without waiting for another message.
//
// This is safe only if the leader and this follower together are a majority, as they are with at most three voters.
// Raft sends only entries that are already on the leader's disk. The follower uses the commit index only after it has
// stored the entries in the same term.
//
// Two kinds of entries are excluded. Entries of earlier terms cannot be committed by counting replicas (Raft thesis,
// section 3.6.2). Configuration entries may be sent before Raft uses the new configuration.
func (l *raftLink) promise(follower raft.ServerID, req *raft.AppendEntriesRequest) {
	var entry committed
	for _, e := range req.Entries {
		if e.Type == raft.LogCommand && e.Term == req.Term {
			entry = committed{e.Term, e.Index}
		}
	}
	// The Raft term must be checked last. If the term is still the same, l.pairs has read the Raft configuration of
	// this leader and not that of a later one.
	if entry.index <= req.LeaderCommitIndex || !l.pairs(follower) || l.term() != req.Term {
		return
	}
	req.LeaderCommitIndex = entry.index
	l.mu.Lock()
	defer l.mu.Unlock()
	if entry.term > l.ahead.term || entry.term == l.ahead.term && entry.index > l.ahead.index {
		l.ahead = entry
	}
}

// promised returns the highest log index that this leader has reported early to a follower as committed in the given
// term. "Early" means before the Raft library has marked the entry as committed (see promise). The follower may already
// have applied the entry.
func (l *raftLink) promised(term uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ahead.term != term {
		return 0
	}
	return l.ahead.index
}

// A commit hint tells a follower the leader's commit index early. Raft itself would send the index only with the next
// entry, or after CommitTimeout. A node that waits for the result of its own command gets a hint at once. The other
// followers get a hint if no further entry is written within quietAfter. The hint is an ordinary, empty AppendEntries
// request of the leader's term. The follower checks that it has the entry at that index, and advances its commit index
// to it. A follower that gets the commit index together with the entry (see promise) needs no hints.
type commitHint struct {
	newest committed
	busy   bool // a goroutine is sending the hint
}

// committed is the position of a committed entry in the log.
type committed struct{ term, index uint64 }

// A follower that was not part of the majority may not have the committed entry yet. The commit hint for that follower
// is retried after hintPause, and the pause doubles up to lastPause.
const (
	hintPause = time.Millisecond
	lastPause = 128 * time.Millisecond
)

// quietAfter is how long the leader waits after a commit before it sends the new commit index to all followers in a
// separate message. If another log entry is written during the wait, that entry carries the index instead.
const quietAfter = 2 * time.Millisecond

// hint tells each node that proposed a command in a log entry that the entry is now committed. The last argument is how
// long the leader will wait before it proposes the next entry.
func (l *raftLink) hint(origins []string, entry committed, next time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	for _, origin := range origins {
		l.tell(origin, entry)
	}
	if entry.index > l.newest.index { // entries in flight may finish in any order
		l.newest = entry
	}
	if !slices.ContainsFunc(l.voters(), func(s raft.Server) bool { return s.ID != l.self && !l.pairs(s.ID) }) {
		return
	}
	if l.quiet == nil {
		l.quiet = time.AfterFunc(next+quietAfter, l.hintAll)
	}
	l.quiet.Reset(next + quietAfter)
}

// hintAll sends all followers a commit hint for the newest entry.
func (l *raftLink) hintAll() {
	voters := l.voters()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range voters {
		l.tell(string(s.ID), l.newest)
	}
}

// tell notifies a node that a log entry is committed. It does nothing if the node is already being notified of the same
// entry or a newer one. The caller must hold mu.
func (l *raftLink) tell(node string, entry committed) {
	if node == string(l.self) || l.closed || l.pairs(raft.ServerID(node)) {
		return
	}
	h := l.hinted[node]
	if h == nil {
		h = &commitHint{}
		l.hinted[node] = h
	}
	if entry.index <= h.newest.index {
		return
	}
	h.newest = entry
	if !h.busy {
		h.busy = true
		l.tasks.Add(1)
		go l.sendHints(node, h)
	}
}

// sendHints tells a follower the leader's newest commit index, and repeats this until there is no newer index to
// report.
func (l *raftLink) sendHints(node string, h *commitHint) {
	defer l.tasks.Done()
	var reported uint64
	for pause := hintPause; ; {
		l.mu.Lock()
		entry := h.newest
		if entry.index == reported || l.closed {
			h.busy = false
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		if l.sendHint(node, entry) {
			pause = hintPause
		} else if pause <= lastPause {
			time.Sleep(pause)
			pause *= 2
			continue
		}
		reported = entry.index
	}
}

// sendHint tells another node that a log entry is committed, by sending it an empty AppendEntries request. It reports
// whether the node has accepted the request or does not need it.
func (l *raftLink) sendHint(node string, entry committed) bool {
	req := raft.AppendEntriesRequest{
		RPCHeader: l.header(),
		Term:      entry.term, PrevLogEntry: entry.index, PrevLogTerm: entry.term, LeaderCommitIndex: entry.index,
	}
	var resp raft.AppendEntriesResponse
	if plant.On(plant.BlindHint) {
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
		return l.replicate(raft.ServerID(node), "", &req, &resp) == nil
	}
	if !l.gate.Hold(raft.ServerID(node), &req) {
		return true // the node gets the commit index with its entries when it returns
	}
	err := l.send(raft.ServerID(node), "", &req, &resp)
	return err == nil && (resp.Success || resp.Term > entry.term)
}

// stopHints stops notifying followers of newly committed log entries, and waits for the notifications in progress.
func (l *raftLink) stopHints() {
	l.mu.Lock()
	l.closed = true
	if l.quiet != nil {
		l.quiet.Stop()
	}
	l.mu.Unlock()
	l.tasks.Wait()
}
