package fsm

import (
	"math"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

const (
	// checkpointEvery is the number of log entries between checkpoints, at which replicas compare their state hashes
	// (RULES.md, rule 11).
	checkpointEvery = 1024
	// hashAhead says how early a replica starts to hash changed records, in log entries before the next checkpoint.
	// Spreading the work keeps all replicas from pausing at the checkpoint at the same time. A larger value would waste
	// work on calls that end before the checkpoint.
	hashAhead = checkpointEvery / 4
	// keptCheckpoints is the number of checkpoints that a replica keeps for comparison with lagging replicas.
	keptCheckpoints = 64
	// hashesPerEntry limits the records that one log entry hashes, so that a node failover just before a checkpoint does
	// not pause Apply. The limit rises if hashing all changed records would take more than slowestHash entries.
	hashesPerEntry = 1024
	slowestHash    = 128
)

// Checkpoint is the hash of the state at a log index.
type Checkpoint struct {
	Index uint64
	Hash  core.Hash
}

// Hash returns the hash of all records. It does not modify the state. Its cost is proportional to the number of changes
// since the last checkpoint.
func (s *State) Hash() core.Hash {
	h := table.NewHasher(s.env.Head.HashKey)
	return hashHeader(&h, s.env.Head).Add(s.env.Tables.Sum(&h)).Hash()
}

func hashHeader(h *table.Hasher, head core.Header) table.Sum128 {
	head.Fields(h.Begin(byte(core.RecordHeader)))
	return h.Sum()
}

// unfinishedCheckpoint is a checkpoint with so many changed records that the following log entries have to hash them.
type unfinishedCheckpoint struct {
	index    uint64
	head     table.Sum128
	records  table.GradualSum
	perEntry int
}

// advanceHash does one log entry's share of the hashing for the checkpoints.
func (s *State) advanceHash() {
	left, tables := int(checkpointEvery-s.env.Index%checkpointEvery), &s.env.Tables
	switch {
	case left == checkpointEvery || s.comparing:
		s.checkpoint()
	case s.unfinished != nil:
		s.continueCheckpoint(s.unfinished.perEntry)
	case left < hashAhead:
		tables.Rehash(&s.env.Hasher, max(left+1, min(tables.Unhashed()/hashesPerEntry, slowestHash)))
	}
}

// checkpoint records the state hash at the current log index. If many records have changed and no command waits for the
// hash, the following log entries compute it.
func (s *State) checkpoint() {
	if s.unfinished != nil {
		s.continueCheckpoint(math.MaxInt)
	}
	if n := s.env.Tables.Unhashed(); n > 2*hashesPerEntry && !s.comparing {
		s.unfinished = &unfinishedCheckpoint{
			index: s.env.Index, head: hashHeader(&s.env.Hasher, s.env.Head),
			records: s.env.Tables.GradualSum(), perEntry: max(hashesPerEntry, n/slowestHash),
		}
		return
	}
	s.env.Tables.Rehash(&s.env.Hasher, 1)
	s.addCheckpoint(s.env.Index, s.Hash())
}

// continueCheckpoint hashes up to n records of the unfinished checkpoint.
func (s *State) continueCheckpoint(n int) {
	u := s.unfinished
	if sum, done := u.records.Step(&s.env.Hasher, n); done {
		s.addCheckpoint(u.index, u.head.Add(sum).Hash())
		s.unfinished = nil
	}
}

func (s *State) addCheckpoint(index uint64, hash core.Hash) {
	if len(s.checkpoints) == keptCheckpoints {
		s.checkpoints = slices.Delete(s.checkpoints, 0, 1)
	}
	s.checkpoints = append(s.checkpoints, Checkpoint{Index: index, Hash: hash})
}

// Checkpoints returns the most recent checkpoints, oldest first. Replicas whose hashes differ at the same index have
// diverged.
func (s *State) Checkpoints() []Checkpoint { return slices.Clone(s.checkpoints) }
