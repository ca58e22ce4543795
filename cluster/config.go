package cluster

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/voting"
)

// Config configures one node of the cluster. The caller opens the stores and the network, and closes them after Run has
// returned.
type Config struct {
	// ID is the node's permanent name. Certificates and log entries contain it.
	ID string
	// ClusterID and Generation identify the cluster. Restoring from a backup raises the generation. Peers of another
	// cluster or generation are rejected.
	ClusterID  string
	Generation uint32
	// Founder tells apart two clusters that were restored to the same generation. Zero means none.
	Founder uint64

	// Network provides authenticated connections. Advertise is the host:port at which peers reach this node.
	Network   Network
	Advertise string
	// Join lists the addresses of the other members. Unreachable addresses are retried. Founding members should list
	// them too, because a node asks these peers at startup whether it may vote.
	Join []string
	// Expect is the number of nodes that must be present before a new cluster is bootstrapped. If it is zero, this
	// node never bootstraps and only joins.
	Expect int
	// Nonvoter prevents the node from becoming a Raft voter. If it is already a voter, it hands that role to another
	// node when possible.
	Nonvoter bool

	// Log, Stable and Snapshots are the Raft library's stores. Each raft.SnapshotSink that the snapshot store creates
	// must also have the method ReadBack() (io.ReadCloser, error), which is used to verify a new snapshot.
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	// Disk, if not nil, wraps every write to the Raft stores (the fields Log and Stable), so that tests can inject
	// faults. Its first argument is true if the write needs more disk space.
	Disk func(grows bool, write func() error) error
	// Machine is the replicated state machine.
	Machine Machine
	// Check returns an error if a command's body cannot be decoded. The leader calls it before a command enters the
	// log, because an undecodable entry would stop all replicas. The proposing node calls it only after a batch has
	// failed. It must be safe for concurrent use. If Check is nil, every body is accepted.
	Check func(body []byte) error
	// Hurry, if not nil, is called when somebody waits for a snapshot. Until done is called, Machine should write and
	// verify snapshots at full speed.
	Hurry func() (done func())
	// Checkpoints returns the newest state hashes, newest first. If it is nil, hashes are not compared.
	Checkpoints func() []Checkpoint

	// Peers returns the members and voters in the replicated state. It is called many times per second and must be
	// cheap. If it is nil, leases are disabled, and Lease always returns false.
	Peers func() voting.Roster
	// ChangeVoters commits a change to the list of Raft voters. The leader calls it repeatedly until the Peers callback
	// shows the change. It is required if Peers is set and the voters can change.
	ChangeVoters func(VoterChange)
	// AccessLevel returns a node's rights according to the replicated state. It is called for each request. If it is nil,
	// all nodes are full members, which is useful in tests.
	AccessLevel func(node string) AccessLevel
	// Down is called in a new goroutine when this node should declare a member dead. The surviving nodes take turns to
	// make this declaration. Down is called again at intervals for as long as Peers lists the member as up. If Down is
	// nil, no deaths are declared.
	Down func(Death)
	// Probe asks the kernel whether a member's process has ended, and returns true only if that is certain. It is
	// called while the connection to that member is lost. It is nil unless the members run on the same machine.
	Probe func(node string) bool
	// Witness marks a node that votes in elections and casts fencing votes, but leads only if no other node can.
	Witness bool
	// Build identifies the program's build. When replicas diverge, a node replaces its own state only if other nodes
	// with the same build agree that the state is wrong.
	Build string
	// Keep creates a file with the given name. It is used when this node's state differs from the other nodes' state
	// and must be replaced. The node then saves copies of both the old and the new state. If Keep is nil, no copies are
	// saved.
	Keep func(name string) (io.WriteCloser, error)

	// Wall is this node's wall clock; nil means time.Now. It is used to keep log time close to the real time. All other
	// timing uses the monotonic clock.
	Wall func() time.Time
	// Synchronised reports whether Wall is known to be right, for example through NTP. If it is nil, Wall is never trusted.
	Synchronised func() bool
	// MachineTime returns the state machine's current log time, in microseconds since 1970. A command can make the
	// state machine's time jump forward, and later log entries then continue from the new time. The second result is
	// true while the state has no members, as in a new or restored cluster. MachineTime may be nil.
	MachineTime func() (at int64, founding bool)
	// Boot returns the time since the machine started, including time spent suspended. Leases are measured on this
	// clock. Nil means CLOCK_BOOTTIME.
	Boot func() time.Duration
	// Keyring holds the gossip keys. The first key encrypts. If it is empty, gossip is not encrypted (tests only).
	Keyring [][]byte
	// Timing holds timeouts and snapshot intervals. The zero value selects the defaults.
	Timing Timing

	// Refusals counts unauthorized traffic to the cluster port. If it is nil, Open creates a counter.
	Refusals *Refusals
	// Logger may be nil.
	Logger *slog.Logger
	// Notify receives alarms and changes of leadership. It must not block, and may be nil.
	Notify func(Event)
	// Fatal is called once when the process must end: after a failed fsync, when the disk has hung for a minute while
	// the other nodes' disks work, or when a committed entry cannot be decoded. If it is nil, Run just returns the
	// error.
	Fatal func(error)
}

// Timing holds Raft's timeouts and snapshot intervals. Zero fields take the defaults.
type Timing struct {
	// Heartbeat and Election are Raft's timeouts. Both default to 500 ms, the lowest value that was stable on a shared
	// 2-core machine. Lease is Raft's leader lease, and defaults to 250 ms.
	Heartbeat, Election, Lease time.Duration
	// Stable is how long a new node must have been healthy before it may vote. The default is 10 s.
	Stable time.Duration
	// SnapshotEntries is the number of entries between snapshots (default 15,000). TrailingLogs is the number of
	// entries that stay in the log after a snapshot (default 50,000).
	SnapshotEntries, TrailingLogs uint64
}

// Errors of the package.
var (
	// ErrBusy means that too many commands of the same priority are pending. The client should be asked to retry later.
	ErrBusy = errors.New("cluster is busy")
	// ErrTimeout means that the command was not committed in time. The command may still be applied later, until its
	// deadline passes in log time.
	ErrTimeout = errors.New("commit timed out")
	// ErrUnsent is a kind of ErrTimeout. It means that the command never left this node, because there was no leader.
	// The command will not be committed.
	ErrUnsent = fmt.Errorf("%w: no leader to send it to", ErrTimeout)
	// ErrClosed means that the node is stopping. The error for a command that was already sent also wraps ErrTimeout.
	ErrClosed = errors.New("cluster is closed")
	// ErrNoLeader means that no leader is known at the moment.
	ErrNoLeader = errors.New("no leader")
	// ErrQuorum means that a change of membership would endanger the quorum.
	ErrQuorum = errors.New("change would endanger the quorum")
	// ErrWrongCluster means that the stores belong to another cluster, generation
	// or node.
	ErrWrongCluster = errors.New("the data directory belongs to another cluster or node")
	// ErrLostStores means that this node is a voter whose stores are empty or damaged, and that no leader could be
	// found to demote it. Starting the node could lose acknowledged entries.
	ErrLostStores = errors.New("this voter has lost its data, and no leader is available to readmit it")
	// ErrDiverged means that the node has stopped because its state differs from that of the other nodes. The node will
	// replace its state with a snapshot from another node.
	ErrDiverged = errors.New("state differs from the other nodes' state")
	// ErrTooLarge means that a command was applied, but its result is too large to be sent.
	ErrTooLarge = errors.New("result is too large")
	// ErrDuplicate means that another live node uses this node's name.
	ErrDuplicate = errors.New("node name is in use by another live node")
)

// Validate returns an error for the first invalid field.
func (c Config) Validate() error {
	switch {
	case c.ID == "" || len(c.ID) > maxName:
		return fmt.Errorf("cluster: id %q: need 1 to %d bytes", c.ID, maxName)
	case c.ClusterID == "" || len(c.ClusterID) > maxName:
		return fmt.Errorf("cluster: cluster id %q: need 1 to %d bytes", c.ClusterID, maxName)
	case c.Generation > maxGeneration:
		return fmt.Errorf("cluster: generation %d: at most %d", c.Generation, maxGeneration)
	case len(c.Build) > maxBuild:
		return fmt.Errorf("cluster: build %q: at most %d bytes", c.Build, maxBuild)
	case c.Network == nil:
		return errors.New("cluster: network is missing")
	case c.Log == nil || c.Stable == nil || c.Snapshots == nil:
		return errors.New("cluster: a store is missing")
	case c.Machine == nil:
		return errors.New("cluster: machine is missing")
	case c.Expect < 0:
		return fmt.Errorf("cluster: expect %d is negative", c.Expect)
	}
	if _, err := netip.ParseAddrPort(c.Advertise); err != nil {
		return fmt.Errorf("cluster: advertise %q: need ip:port: %w", c.Advertise, err)
	}
	return nil
}

// maxName is the maximum length of a node or cluster name. The names must fit into gossip's 512 bytes of metadata.
const maxName = 64

// withDefaults returns c with defaults in place of its zero fields.
func (c Config) withDefaults() Config {
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if c.Disk == nil {
		c.Disk = func(_ bool, write func() error) error { return write() }
	}
	if c.Boot == nil {
		c.Boot = systemBoot
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Refusals == nil {
		c.Refusals = NewRefusals(c.Logger)
	}
	if c.Check == nil {
		c.Check = func([]byte) error { return nil }
	}
	if c.Hurry == nil {
		c.Hurry = func() func() { return func() {} }
	}
	if c.AccessLevel == nil {
		c.AccessLevel = func(string) AccessLevel { return Full }
	}
	if c.Notify == nil {
		c.Notify = func(Event) {}
	}
	t := &c.Timing
	for _, d := range []struct {
		v *time.Duration
		d time.Duration
	}{
		{&t.Heartbeat, 500 * time.Millisecond},
		{&t.Election, 500 * time.Millisecond},
		{&t.Lease, 250 * time.Millisecond},
		{&t.Stable, 10 * time.Second},
	} {
		if *d.v == 0 {
			*d.v = d.d
		}
	}
	if t.SnapshotEntries == 0 {
		t.SnapshotEntries = 15_000
	}
	if t.TrailingLogs == 0 {
		t.TrailingLogs = 50_000
	}
	return c
}

// machineTime returns the state machine's log time, and whether the cluster has no members yet. It returns 0 and false
// if Config.MachineTime is nil.
func (c *Config) machineTime() (at int64, founding bool) {
	if c.MachineTime == nil {
		return 0, false
	}
	return c.MachineTime()
}
