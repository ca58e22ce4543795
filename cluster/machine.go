package cluster

import (
	"io"
	"iter"
	"time"
)

// Machine is the replicated state machine. Its methods are called from one goroutine at a time, with two exceptions: a
// SnapshotWriter runs concurrently with Apply, and Verify and WantsTick may be called from any goroutine.
type Machine interface {
	// Apply executes the commands of one entry and returns one result per command. A [*Failure] pauses the replica, and
	// is followed by a call of Rebuild. Any other error means that the entry cannot be decoded, and stops the node.
	// The next entry overwrites e.Commands and their bodies, so Apply must copy what it keeps.
	Apply(e Entry) ([][]byte, error)
	// Rebuild replaces the state with the result of a snapshot and the entries after it. A nil snapshot stands for the
	// empty state. The entries have been applied before, so their outputs must not be repeated.
	Rebuild(snapshot io.Reader, entries iter.Seq2[Entry, error]) error
	// Snapshot returns a consistent view of the state. It must return within microseconds, because it blocks Apply.
	Snapshot() (SnapshotWriter, error)
	// Restore replaces the whole state.
	Restore(r io.Reader) error
	// Verify restores a snapshot into a separate state and returns the hash of that state. It fails whenever Restore
	// would fail. It must neither change the machine nor block Apply.
	Verify(r io.Reader) (hash [16]byte, err error)
	// WantsTick reports whether the state has any pending deadline.
	WantsTick() bool
}

// Entry is a committed log entry. An entry without commands is a tick, which only advances log time.
type Entry struct {
	Index    uint64
	At       int64 // log time, in microseconds since 1970
	Commands []Envelope
	Skip     []string // the steps that must be left out; see [Failure.Step]
	// Unawaited means that nobody reads the results, as on a follower. Apply may then return none.
	Unawaited bool
}

// Envelope is a command as it is stored in the log. This package fills in the sender and the timing, and never reads
// the body.
type Envelope struct {
	Node        string
	Incarnation uint64
	Seq         uint64
	Low         uint64        // the node's lowest unanswered Seq
	Age         time.Duration // age of the reported event when the node sent the command
	Deadline    int64         // log time in microseconds after which the command is rejected
	Body        []byte
}

// SnapshotWriter writes a view of the state concurrently with Apply. Release is called exactly once, after WriteTo or
// instead of it.
type SnapshotWriter interface {
	io.WriterTo
	// Hash returns the hash of the snapshot's state. Verifying the written snapshot with [Machine.Verify] must produce
	// the same hash. Hash is called after WriteTo.
	Hash() [16]byte
	Release()
}

// Checkpoint is the hash of the state right after the entry at Index.
type Checkpoint struct {
	Index uint64
	Hash  [16]byte
}
