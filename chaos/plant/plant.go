// Package plant puts bugs into the product, one at a time, to prove that the chaos tests can find them. A checker that
// never fails proves nothing.
//
// An ordinary build contains none of these bugs: On is constant there, so the compiler removes the planted branches.
// With the build tag plants, the environment variable TANDEM_PLANT names the bug to switch on. `make plants` searches
// for each bug, and seeds.txt records the seeds that found them.
package plant

// Bug names a planted bug.
type Bug string

// The bugs that can be switched on deliberately, to verify that the chaos tests detect them.
const (
	EarlyAck        Bug = "early-ack"        // a payment is acknowledged before it is committed
	MissingFsync    Bug = "missing-fsync"    // the log acknowledges writes before they are on the disk
	DoubleApply     Bug = "double-apply"     // a repeated command is applied again
	NoFencing       Bug = "no-fencing"       // a node without a lease keeps sending
	StaleRead       Bug = "stale-read"       // a node reads its own copy without asking the leader
	LostReservation Bug = "lost-reservation" // a call whose owner crashed keeps its money reserved
	TwiceCDR        Bug = "twice-cdr"        // the last CDR number is reused after a snapshot is installed
	NoEpoch         Bug = "no-epoch"         // a call's former owner can still change the call
	WallClock       Bug = "wall-clock"       // log time follows the wall clock at once
	NoFencingVote   Bug = "no-fencing-vote"  // a node is declared dead without a majority's fencing votes
	StaleImport     Bug = "stale-import"     // a failed rate import stays, even after its table gets another calendar

	StuckTransfer Bug = "stuck-transfer" // leadership transfers to a dead node leave Raft rejecting all entries
	HeartbeatRace Bug = "heartbeat-race" // a heartbeat changes the term while the leader appends entries
	OldHeartbeats Bug = "old-heartbeats" // a read is confirmed by heartbeats that were sent before it
	UnsentEntries Bug = "unsent-entries" // entries that were held back for a dead follower count as stored
	LateHeartbeat Bug = "late-heartbeat" // heartbeats are delayed beyond the leader's lease
	EarlyCommit   Bug = "early-commit"   // two of five voters count as a majority for the early commit index
	BlindHint     Bug = "blind-hint"     // a commit hint does not name the entry that the follower must have
)

// Bugs lists all planted bugs.
func Bugs() []Bug {
	return []Bug{EarlyAck, MissingFsync, DoubleApply, NoFencing, StaleRead, LostReservation, TwiceCDR, NoEpoch, WallClock, NoFencingVote, StaleImport,
		StuckTransfer, HeartbeatRace, OldHeartbeats, UnsentEntries, LateHeartbeat, EarlyCommit, BlindHint}
}
