package voting

import (
	"maps"
	"slices"
	"time"
)

const (
	// LeaseFor is how long a node's lease lasts, measured from when the node sent the ping that renewed the lease.
	LeaseFor = 800 * time.Millisecond
	// VoteAfter is how long a voter must wait, after it last answered a node's ping, before it may vote to declare that
	// node dead (fencing). It is longer than LeaseFor, to allow for clocks whose rates differ by several percent.
	VoteAfter = 950 * time.Millisecond
)

// Verdict is a voter's answer to a ping.
type Verdict uint8

// The possible responses of a voter to a ping that asks it to renew the sender's lease.
const (
	Yes     Verdict = iota
	Mute            // the voter has not applied its own NodeUp yet
	Unknown         // the voter's state does not list this incarnation as up
	Older           // the sender's list of voters is outdated
	Fenced          // the voter has voted against this incarnation, or knows of its exit
)

// maxNap is used to detect that this process was paused: a longer gap between two calls of Tick counts as a pause. The
// other members may have seemed silent only because of the pause, so their silence timers are restarted.
const maxNap = 300 * time.Millisecond

// maxGone limits the list of node processes (incarnations) that are known to have ended. A process stays on the list
// until the replicated state shows that its node has started again. Only authenticated members and this node's watchdog
// can add to the list.
const maxGone = 256

// PingLog records the pings that a member has answered, and the answers to the member's own pings. These records are
// sufficient to ensure that a node gets no lease once the voters have declared it dead. All times are on this machine's
// boot clock.
type PingLog struct {
	self    Process
	version uint64 // newest version of the voters that this member has seen

	// The following state is for the pings that this member sends.
	answered map[string]time.Duration // by voter: when the newest ping that it answered was sent
	granted  time.Duration            // when the lease ends

	// The following state is for the pings that this member answers.
	announced bool
	awake     time.Duration             // since when this member has been a voter and has run without a pause
	ticked    time.Duration             // time of the last tick
	heard     map[Process]time.Duration // when each incarnation was last answered, or else first seen
	gone      map[Process]bool          // incarnations that have exited or that this member voted against
}

// NewPingLog returns the ping log for a node's newly started process. For at least the time VoteAfter, the process does
// not vote to declare another node down. The reason is that the node's previous process may have just answered a ping
// from that other node, which renewed the other node's lease.
func NewPingLog(self Process, now time.Duration) *PingLog {
	return &PingLog{self: self, answered: map[string]time.Duration{}, awake: now, ticked: now,
		heard: map[Process]time.Duration{}, gone: map[Process]bool{}}
}

// Self returns the node and the incarnation (one numbered run of the node) whose pings this log records.
func (t *PingLog) Self() Process { return t.self }

// Version returns the newest version of the voter list that Tick has seen. Pings that carry an older version are
// rejected.
func (t *PingLog) Version() uint64 { return t.version }

// Announce makes this member start answering pings. It also restarts the timers that measure how long each other member
// has been silent. The others are therefore not suspected of failure because of the time before this call.
func (t *PingLog) Announce(now time.Duration) {
	if !t.announced {
		t.announced, t.awake = true, now
	}
}

// Tick must be called regularly. It detects pauses of this process, starts tracking restarted members and new voters,
// and forgets processes that have been replaced.
//
// A peer's silence is measured only while this node is a voter, because peers do not ping nonvoters.
func (t *PingLog) Tick(now time.Duration, r Roster) {
	if now-t.ticked > maxNap || !r.Votes(t.self.Node) {
		t.awake = now
	}
	t.ticked, t.version = now, max(t.version, r.Version)
	for _, m := range r.Members {
		if _, known := t.heard[m.Process()]; !known && m.Up {
			t.heard[m.Process()] = now
		}
	}
	past := func(who Process) bool {
		m, known := r.Find(who.Node)
		return known && m.Incarnation > who.Incarnation
	}
	maps.DeleteFunc(t.heard, func(who Process, _ time.Duration) bool { return past(who) })
	maps.DeleteFunc(t.gone, func(who Process, _ bool) bool { return past(who) })
}

// Answer decides how to answer a ping. The version argument identifies the list of voters that the sender uses.
//
// A ping is rejected if that list is out of date, because the sender would count replies from the wrong nodes. The
// sender may be behind in any other way, which is normal while a node failover keeps all nodes busy.
func (t *PingLog) Answer(now time.Duration, from Process, version uint64, r Roster) Verdict {
	switch {
	case t.gone[from]:
		return Fenced
	case !t.announced:
		return Mute
	case !r.Up(from):
		return Unknown
	case version < max(t.version, r.Version):
		return Older
	}
	t.heard[from] = now
	return Yes
}

// Confirm records that a voter has answered the ping that was sent at the given time.
func (t *PingLog) Confirm(voter string, sent time.Duration) {
	if old, known := t.answered[voter]; !known || sent > old {
		t.answered[voter] = sent
	}
}

// ForgetAnswers discards the recorded replies to this node's lease pings.
func (t *PingLog) ForgetAnswers() {
	clear(t.answered)
	t.granted = 0
}

// Until returns the time at which this node's lease ends, or 0 if the current incarnation has never had a lease. The
// node holds the lease while a majority of the voters answer its pings. If the node is a voter, it counts toward that
// majority. A change of the voters never shortens the current lease, because the node has not yet had time to ping a
// new voter.
func (t *PingLog) Until(now time.Duration, r Roster) time.Duration {
	if !r.Up(t.self) {
		return 0
	}
	var sent []time.Duration
	for _, voter := range r.Voters {
		if voter == t.self.Node {
			sent = append(sent, now)
		} else if at, ok := t.answered[voter]; ok {
			sent = append(sent, at)
		}
	}
	if len(sent) >= r.Majority() && r.Version >= t.version {
		slices.Sort(sent)
		t.granted = max(t.granted, sent[len(sent)-r.Majority()]+LeaseFor)
	}
	return t.granted
}

// Silent returns how long the given peer process has been silent, measured from the last ping that this node answered.
// If this node was itself suspended in the meantime, the time is measured from when it resumed.
func (t *PingLog) Silent(now time.Duration, who Process) time.Duration {
	heard, known := t.heard[who]
	if !known || !t.announced || who.Node == t.self.Node || now-t.ticked > maxNap {
		return 0
	}
	return now - max(t.awake, heard)
}

// MayVote reports whether this member may vote to declare the given node process dead. The process must be known to
// have ended, or have been silent for at least VoteAfter.
func (t *PingLog) MayVote(now time.Duration, who Process) bool {
	return t.announced && (t.gone[who] || t.Silent(now, who) >= VoteAfter)
}

// Vote casts a vote to declare the given node process dead (fencing), and reports whether the vote was cast. After
// voting, this member never answers that process's pings again.
func (t *PingLog) Vote(now time.Duration, who Process) bool {
	return t.MayVote(now, who) && t.Fence(who)
}

// Fence records that a node's process has ended. It returns false if the list of ended processes is full (see maxGone).
func (t *PingLog) Fence(who Process) bool {
	if !t.gone[who] && len(t.gone) >= maxGone {
		return false
	}
	t.gone[who] = true
	return true
}

// Gone reports whether a process of a node (an incarnation) has exited, or this member has voted to declare it dead.
func (t *PingLog) Gone(who Process) bool { return t.gone[who] }
