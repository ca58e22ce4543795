package cluster

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"
)

// The keys under which this package saves its data in Raft's stable store.
const (
	keyIdentity    = "tandem.identity"
	keyIncarnation = "tandem.incarnation"
	keyJoined      = "tandem.joined"
	keyRecovery    = "tandem.recovery" // the new identity, while Recover is in progress

	// generationShift is the bit offset of the cluster's generation within an incarnation number, which identifies one
	// run of a node's process. The lower 44 bits hold a time in milliseconds, which is enough for five centuries.
	generationShift = 44
	maxGeneration   = 1<<(64-generationShift) - 1
)

// identify checks that the Raft stores belong to this node, and marks new stores as belonging to it. It returns a new
// incarnation number, which identifies this run of the node's process.
//
// The high bits of that number are the cluster's generation. The low bits are at least the wall clock in milliseconds,
// so the number keeps rising even if the node loses its disk.
func identify(cfg Config) (incarnation uint64, err error) {
	own := identity(cfg.ClusterID, cfg.Generation, cfg.ID)
	b, err := stableGet(cfg.Stable, keyRecovery)
	if err == nil && len(b) > 0 {
		err = fmt.Errorf("%w: a recovery as %s was interrupted", ErrWrongCluster, b)
	}
	if err != nil {
		return 0, fmt.Errorf("read recovery: %w", err)
	}
	b, err = stableGet(cfg.Stable, keyIdentity)
	if err != nil {
		return 0, fmt.Errorf("read identity: %w", err)
	}
	if len(b) == 0 {
		err = cfg.Stable.Set([]byte(keyIdentity), []byte(own))
	} else if string(b) != own {
		err = fmt.Errorf("%w: the data belongs to %s, but this node is %s", ErrWrongCluster, b, own)
	}
	if err != nil {
		return 0, err
	}
	return nextIncarnation(cfg)
}

// identity identifies the node that owns a set of stores.
func identity(clusterID string, generation uint32, node string) string {
	return fmt.Sprintf("%s/%d/%s", clusterID, generation, node)
}

// nextIncarnation stores and returns a new incarnation number, which is higher than the previous number. The number
// identifies one run of this node.
func nextIncarnation(cfg Config) (uint64, error) {
	b, err := stableGet(cfg.Stable, keyIncarnation)
	if err != nil {
		return 0, fmt.Errorf("read incarnation: %w", err)
	}
	var last uint64
	if len(b) == 8 {
		last = binary.BigEndian.Uint64(b)
	}
	next := max(last+1, uint64(cfg.Generation)<<generationShift|uint64(cfg.Wall().UnixMilli()))
	b = binary.BigEndian.AppendUint64(nil, next)
	if err := cfg.Stable.Set([]byte(keyIncarnation), b); err != nil {
		return 0, fmt.Errorf("store incarnation: %w", err)
	}
	return next, nil
}

// FounderSuffix returns what [Config.Founder] adds to the names by which nodes recognise each other.
func FounderSuffix(founder uint64) string {
	if founder == 0 {
		return ""
	}
	return fmt.Sprintf("/%016x", founder)
}

// Release reports whether the stores in cfg hold no Raft state. Such stores may then be opened in any generation.
func Release(cfg Config) (empty bool, err error) {
	if empty, err = neverStarted(cfg); !empty || err != nil {
		return false, err
	}
	return true, cfg.Stable.Set([]byte(keyIdentity), nil)
}

// neverStarted reports whether the stores hold no Raft state.
func neverStarted(cfg Config) (bool, error) {
	has, err := raft.HasExistingState(cfg.Log, cfg.Stable, cfg.Snapshots)
	if err != nil {
		return false, fmt.Errorf("read raft state: %w", err)
	}
	return !has, nil
}

// stableGet reads a key, and returns an empty value if the key is missing. Raft allows a store to report a missing key
// either with an empty value or with the error "not found".
func stableGet(s raft.StableStore, key string) ([]byte, error) {
	b, err := s.Get([]byte(key))
	if err != nil && err.Error() != "not found" {
		return nil, err
	}
	return b, nil
}

// wasMember reports whether this node has ever been in a committed Raft configuration. A former member that is missing
// from the current configuration has been removed, and is not added again automatically.
func wasMember(s raft.StableStore) bool {
	b, err := stableGet(s, keyJoined)
	return err == nil && len(b) > 0
}

// becameMember records that this node is in a committed Raft configuration.
func (c *Cluster) becameMember() {
	if c.joined.Load() {
		return
	}
	if err := c.cfg.Stable.Set([]byte(keyJoined), []byte{1}); err != nil {
		c.fatal(fmt.Errorf("store membership: %w", err))
		return
	}
	c.joined.Store(true)
}
