package core

// The feature levels of this program (RULES.md, rule 10).
const (
	// Level is the newest feature level that this program supports.
	Level = 2
	// MinLevel is the oldest feature level whose commands this program can apply. It is the Level of the previous minor
	// release. Snapshots of every earlier level can still be read.
	MinLevel = 1
)

// Gate names one change to the outcome of Apply. Its value is the feature level that introduces the change.
type Gate uint16

// The gates. Add a gate for each changed outcome, and test it with [Env.Since]. When MinLevel reaches a gate, the test
// in cmd/tidy fails until the gate and the old behaviour are deleted.
const (
	// LevelKeepBlocks keeps a new blacklist entry from shortening or narrowing the entry that it replaces.
	LevelKeepBlocks Gate = 2
	// LevelDeckEncoding lets the import profile of a rate table name an encoding. The API enforces it, because nodes of level
	// 1 reject such a profile.
	LevelDeckEncoding Gate = 2
	// LevelRaisedAt records the log index at which the feature level has risen.
	LevelRaisedAt Gate = 2
	// LevelBranches gives the log an identity when the feature level rises.
	LevelBranches Gate = 2
)

// Since reports whether the cluster has reached the feature level of a gate.
func (s *Env) Since(g Gate) bool { return s.Head.Level >= uint16(g) }

// LevelChange describes an existing object that behaves differently once a gate is open.
type LevelChange struct {
	Gate   Gate
	Object string // such as `account "acme"`
	Change string // what will be different. It must not contain counters or times, because operators confirm this text.
	Keep   string // the command that keeps the old behaviour
}
