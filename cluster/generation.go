package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strconv"

	"github.com/hashicorp/raft"
)

// A cluster gets a new generation number when it is restored from a backup or recovered after losing its majority. It
// may then reuse IDs and sequence numbers that were issued before, so it must not trust nodes of the old generation.
// The handshake and the gossip protocol therefore reject peers with a different generation number. The generation
// number also forms the high bits of every incarnation number, which identifies one run of a node.

// BackupHead is the header of a backup. The state machine's snapshot follows it.
type BackupHead struct {
	Index uint64 // index of the newest log entry in the backup
	At    int64  // log time of the newest entry, in microseconds since 1970
}

// Bytes encodes the header in the format that [ReadBackup] reads.
func (h BackupHead) Bytes() []byte {
	b := binary.BigEndian.AppendUint32(nil, snapshotMagic)
	b = binary.BigEndian.AppendUint64(b, h.Index)
	return binary.BigEndian.AppendUint64(b, uint64(h.At))
}

// ReadBackup reads the header of a backup. The state machine's snapshot follows in r.
func ReadBackup(r io.Reader) (BackupHead, error) {
	var head [snapshotHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return BackupHead{}, fmt.Errorf("snapshot head: %w", err)
	}
	if m := binary.BigEndian.Uint32(head[:]); m != snapshotMagic {
		return BackupHead{}, fmt.Errorf("not a Tandem snapshot: it starts with %08x", m)
	}
	return BackupHead{Index: binary.BigEndian.Uint64(head[4:]), At: int64(binary.BigEndian.Uint64(head[12:]))}, nil
}

// Backup writes the state of this node's replica to w, in the format that ReadBackup and Recover read. The backup holds
// every entry that this node applied before the call. Call ReadIndex first to include everything that any node has
// acknowledged.
func (c *Cluster) Backup(ctx context.Context, w io.Writer) (BackupHead, error) {
	f, err := c.urgentSnapshot(ctx)
	var in io.ReadCloser
	switch {
	case err == nil:
		_, in, err = f.Open()
	case errors.Is(err, raft.ErrNothingNewToSnapshot):
		in, err = c.newestSnapshot()
	}
	if err != nil {
		return BackupHead{}, fmt.Errorf("take a snapshot: %w", err)
	}
	defer in.Close()
	var head headReader
	if _, err := io.Copy(w, io.TeeReader(in, &head)); err != nil {
		return BackupHead{}, fmt.Errorf("write backup: %w", err)
	}
	return ReadBackup(&head)
}

// newestSnapshot opens the newest snapshot. Backup uses it when there are no entries after that snapshot.
func (c *Cluster) newestSnapshot() (io.ReadCloser, error) {
	list, err := c.cfg.Snapshots.List()
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, errors.New("there is nothing to back up yet")
	}
	if c.raft.Stats()["last_snapshot_index"] != strconv.FormatUint(list[0].Index, 10) {
		return nil, errors.New("the newest snapshot is damaged, and older snapshots are incomplete")
	}
	_, in, err := c.cfg.Snapshots.Open(list[0].ID)
	return in, err
}

// headReader keeps the first snapshotHead bytes that are written to it, and returns them from Read.
type headReader struct{ head []byte }

func (h *headReader) Write(b []byte) (int, error) {
	h.head = append(h.head, b[:min(len(b), snapshotHead-len(h.head))]...)
	return len(b), nil
}

func (h *headReader) Read(b []byte) (int, error) {
	n := copy(b, h.head)
	h.head = h.head[n:]
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// Recovery describes how one node starts a new generation. The caller opens the stores, and no node may be running on
// them.
type Recovery struct {
	// ID and ClusterID identify the node and its cluster. Advertise is the address at which peers will reach it.
	ID        string
	ClusterID string
	Advertise string
	// Generation is the generation number that the cluster will have after the recovery. It must be higher than the
	// number currently recorded in the Raft stores.
	Generation uint32
	Log        raft.LogStore
	Stable     raft.StableStore
	Snapshots  raft.SnapshotStore
	// Machine is the state machine into which Recover loads the state. Recover calls Machine.Snapshot once at the end,
	// and the recovered cluster starts from that snapshot. Later changes to the state are not included.
	Machine Machine
	// Backup is the output of [Cluster.Backup]. If it is set, the stores must be empty. If it is nil, the state is read
	// from the stores: the newest snapshot and all log entries after it. Some of those entries may never have been
	// acknowledged.
	Backup io.Reader
	// Skip lists steps of log entries that an operator wants to leave out.
	Skip []Skip
	// Again allows Recover to run on stores that already belong to the new generation. Set it to retry a recovery that
	// may have been interrupted after it changed the stores, but before the caller recorded the new generation.
	Again  bool
	Logger *slog.Logger // nil disables logging
}

// Validate returns an error for the first invalid field.
func (r Recovery) Validate() error {
	return Config{ID: r.ID, ClusterID: r.ClusterID, Generation: r.Generation, Network: noNetwork{}, Advertise: r.Advertise,
		Log: r.Log, Stable: r.Stable, Snapshots: r.Snapshots, Machine: r.Machine}.Validate()
}

// noNetwork is a placeholder that satisfies Config.Validate. It is never used.
type noNetwork struct{ Network }

// Recover rebuilds a cluster from one node. It rewrites the node's Raft stores so that the node is the only member,
// under a new cluster generation number. It returns the index from which the log continues.
//
// Afterwards, start the node with the new generation number, and let the other nodes join it with empty stores. If
// Recover is interrupted, it can be run again.
func Recover(r Recovery) (index uint64, err error) {
	if err := r.Validate(); err != nil {
		return 0, err
	}
	if r.Logger == nil {
		r.Logger = slog.New(slog.DiscardHandler)
	}
	fsm, err := newReplica(r.Machine, r.Log, r.Stable, r.Snapshots)
	if err != nil {
		return 0, err
	}
	fsm.skips.promised = Failure{} // the promise was made to the old generation
	if err := r.begin(); err != nil {
		return 0, err
	}
	fsm.skips.override(r.Skip)
	_, trans := raft.NewInmemTransport(raft.ServerAddress(r.Advertise)) // used only to encode addresses
	self := raft.Configuration{Servers: []raft.Server{
		{Suffrage: raft.Voter, ID: raft.ServerID(r.ID), Address: raft.ServerAddress(r.Advertise)}}}
	if r.Backup != nil {
		if err := r.plant(self, trans); err != nil {
			return 0, fmt.Errorf("restore backup: %w", err)
		}
	}
	rc := raft.DefaultConfig()
	rc.LocalID, rc.Logger = raft.ServerID(r.ID), newRaftLogger(r.Logger)
	if err := raft.RecoverCluster(rc, fsm, r.Log, r.Stable, fsm.snapshots, trans, self); err != nil {
		if f := fsm.paused(); f != nil {
			return 0, f // Raft does not wrap it
		}
		return 0, fmt.Errorf("recover: %w", err)
	}
	list, err := r.Snapshots.List()
	if err != nil || len(list) == 0 {
		return 0, errors.Join(errors.New("recovered state not found"), err)
	}
	return list[0].Index, errors.Join(r.Stable.Set([]byte(keySkips), nil), r.Stable.Set([]byte(keyRecovery), nil))
}

// begin checks the Raft stores and marks them as belonging to the new cluster generation. From then on, no node can
// start with these stores until Recover has finished.
func (r Recovery) begin() error {
	own := identity(r.ClusterID, r.Generation, r.ID)
	begun, err := stableGet(r.Stable, keyRecovery)
	if err != nil {
		return fmt.Errorf("read recovery: %w", err)
	}
	owner, err := stableGet(r.Stable, keyIdentity)
	if err != nil {
		return fmt.Errorf("read identity: %w", err)
	}
	if string(begun) != own && !(r.Again && string(owner) == own) {
		if err := r.fits(); err != nil {
			return err
		}
	}
	if err := r.Stable.Set([]byte(keyRecovery), []byte(own)); err != nil {
		return fmt.Errorf("store recovery: %w", err)
	}
	if err := r.Stable.Set([]byte(keyIdentity), []byte(own)); err != nil {
		return fmt.Errorf("store identity: %w", err)
	}
	return nil
}

// fits returns an error if the node's Raft data does not allow this recovery. For example, a backup can be restored
// only into an empty data directory.
func (r Recovery) fits() error {
	has, err := raft.HasExistingState(r.Log, r.Stable, r.Snapshots)
	switch {
	case err != nil:
		return fmt.Errorf("read raft state: %w", err)
	case r.Backup == nil && !has:
		return errors.New("the data directory is empty: there is nothing to recover")
	case r.Backup != nil && has:
		return errors.New("the data directory is in use: a backup can be restored only into an empty one")
	}
	b, err := stableGet(r.Stable, keyIdentity)
	if err != nil {
		return fmt.Errorf("read identity: %w", err)
	}
	for old := range r.Generation {
		if string(b) == identity(r.ClusterID, old, r.ID) {
			return nil
		}
	}
	if len(b) == 0 {
		return nil
	}
	return fmt.Errorf("%w: the data belongs to %s, and %s is not its successor", ErrWrongCluster, b, identity(r.ClusterID, r.Generation, r.ID))
}

// plantTerm is the Raft term given to a state that is restored from a backup.
const plantTerm = 1

// plant writes a backup into empty stores as their first snapshot.
func (r Recovery) plant(self raft.Configuration, trans raft.Transport) error {
	var raw headReader
	head, err := ReadBackup(io.TeeReader(r.Backup, &raw))
	if err != nil {
		return err
	}
	if head.Index == 0 {
		return errors.New("the snapshot has index 0")
	}
	sink, err := r.Snapshots.Create(raft.SnapshotVersionMax, head.Index, plantTerm, self, head.Index, trans)
	if err != nil {
		return err
	}
	if _, err = io.Copy(sink, io.MultiReader(&raw, r.Backup)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	return r.Stable.SetUint64([]byte(keyTerm), plantTerm)
}

// keyTerm is the key under which Raft stores its current term.
const keyTerm = "CurrentTerm"
