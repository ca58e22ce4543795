package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// When a node's state differs from that of the other nodes, it is not always that node which is wrong: the majority may
// run a newer build with a bug. A node therefore replaces its state only if both of these conditions hold. First, at
// least two voters that run the same build as this node agree on a different state. Second, the cluster keeps its
// quorum during the replacement. Otherwise the node only raises an alarm.

// clearer is a snapshot store that can delete all its snapshots.
type clearer interface{ Clear() error }

// keyReinstall is a key in the stable store. It is set when the node's state must be replaced, and its value records
// the progress of the replacement.
const (
	keyReinstall   = "tandem.reinstall"
	reinstallAsked = 1 // the stores still hold the wrong state
	reinstallBegun = 2 // the stores are empty, and the new state has not arrived yet
)

// minAgreeing is the number of other nodes that must agree on a different state hash before a node replaces its state.
const minAgreeing = 2

// contradicted checks whether this node's state has diverged, by comparing state hashes at the newest checkpoint that
// it shares with other nodes. The state has diverged if at least minAgreeing nodes agree on a different hash, and they
// outnumber the nodes with this node's hash, itself included. In that case contradicted returns the checkpoint and the
// number of nodes that agree on the different hash. Otherwise it returns zero values.
func contradicted(own []Checkpoint, others [][]Checkpoint) (at Checkpoint, against int) {
	for _, k := range own {
		votes := map[[16]byte]int{}
		for _, checks := range others {
			for _, o := range checks {
				if o.Index == k.Index {
					votes[o.Hash]++
				}
			}
		}
		agree := votes[k.Hash]
		delete(votes, k.Hash)
		for _, n := range votes {
			against = max(against, n)
		}
		if against >= minAgreeing && against > agree+1 {
			return k, against
		}
		if len(votes) > 0 || agree > 0 {
			return Checkpoint{}, 0 // only the newest common checkpoint counts
		}
	}
	return Checkpoint{}, 0
}

// checkDivergence checks whether the other nodes agree that this node's state is wrong. If so, it gives up the
// leadership, saves a copy of the state and reports EventDiverged. This happens at most once per process.
func (c *Cluster) checkDivergence(ctx context.Context) {
	if c.cfg.Checkpoints == nil || c.cfg.Build == "" || c.diverged.Load() {
		return
	}
	var others [][]Checkpoint
	for _, id := range c.Voters() { // many non-voters may have copied the state of one faulty leader
		if rep, fresh := c.reports.fresh(id); fresh && id != c.cfg.ID && rep.Build == c.cfg.Build {
			others = append(others, rep.Checks)
		}
	}
	at, against := contradicted(c.cfg.Checkpoints(), others)
	if against == 0 {
		return
	}
	c.diverged.Store(true)
	c.log.Error("this node's state differs from the state that the other nodes agree on", "index", at.Index, "others", against)
	if c.cfg.Keep != nil {
		if err := c.keep(ctx, fmt.Sprintf("state-%d-%s", at.Index, c.cfg.ID)); err != nil {
			c.log.Error("saving a copy of the state failed", "err", err)
		}
	}
	c.cfg.Notify(Event{Kind: EventDiverged, Node: c.cfg.ID, Text: fmt.Sprintf("%d other nodes agree on a different state at index %d", against, at.Index)})
}

// keep copies the state of this node's replica into a file.
func (c *Cluster) keep(ctx context.Context, name string) error {
	w, err := c.cfg.Keep(name)
	if err != nil {
		return err
	}
	_, err = c.Backup(ctx, w)
	return errors.Join(err, w.Close())
}

// Reinstall stops the node with ErrDiverged. At its next start, the node discards its state and fetches the state of
// the other nodes. Call it after EventDiverged, once the node has handed over its addresses and calls. It returns
// ErrQuorum if too few healthy voters would remain without this node.
func (c *Cluster) Reinstall() error {
	if _, ok := c.cfg.Snapshots.(clearer); !ok {
		return errors.New("reinstall: this snapshot store cannot be cleared")
	}
	if err := c.removable(c.cfg.ID, true); err != nil {
		return fmt.Errorf("reinstall: %w", err)
	}
	if err := c.cfg.Stable.Set([]byte(keyReinstall), []byte{reinstallAsked}); err != nil {
		return fmt.Errorf("reinstall: %w", err)
	}
	c.fatal(ErrDiverged)
	return nil
}

// reinstall deletes this node's Raft log and snapshots, if Reinstall requested it or if they are damaged. It keeps the
// Raft term and vote.
//
// Before the deletion, the leader must demote this node to a nonvoter. The leader refuses if the cluster would lose its
// quorum. In that case this node keeps its data, if the data is readable, and asks again at its next start.
func (c *Cluster) reinstall() error {
	b, err := stableGet(c.cfg.Stable, keyReinstall)
	if err != nil {
		return fmt.Errorf("read reinstall: %w", err)
	}
	asked := len(b) > 0 && b[0] == reinstallAsked
	damage := c.damage()
	if !asked && damage == nil {
		c.theirs.Store(len(b) > 0)
		return nil
	}
	if damage != nil {
		c.log.Error("the state cannot be read and will be replaced with the state of the other nodes", "err", damage)
	}
	if err := c.readmit(); err != nil {
		if damage != nil {
			return fmt.Errorf("%w: %w", damage, err)
		}
		c.log.Error("the state differs from the other nodes' state, but cannot be replaced now", "err", err)
		return nil
	}
	return c.empty(asked)
}

// empty deletes the Raft log and the snapshots. Pass true if the reason is that this node's state differs from that of
// the other nodes. The replacement state is then saved to a file when it arrives, for comparison with the old state.
func (c *Cluster) empty(differs bool) error {
	err := c.clearLog()
	if err == nil {
		s, ok := c.cfg.Snapshots.(clearer)
		if !ok {
			return errors.New("reinstall: this snapshot store cannot be cleared")
		}
		err = s.Clear()
	}
	if err == nil && differs {
		err = c.cfg.Stable.Set([]byte(keyReinstall), []byte{reinstallBegun})
	}
	if err != nil {
		return fmt.Errorf("reinstall: %w", err)
	}
	c.theirs.Store(differs)
	return nil
}

// receiving wraps the reader of a snapshot that is about to be restored. If this node has asked for its diverged state
// to be replaced, the snapshot is also copied to a file, so that the two states can be compared later. Call the
// returned function after reading.
func (c *Cluster) receiving(in io.Reader) (io.Reader, func()) {
	if !c.theirs.Swap(false) {
		return in, func() {}
	}
	if err := c.cfg.Stable.Set([]byte(keyReinstall), nil); err != nil {
		c.log.Error("recording the end of the state replacement failed", "err", err)
	}
	if c.cfg.Keep == nil {
		return in, func() {}
	}
	w, err := c.cfg.Keep("state-of-others")
	if err != nil {
		c.log.Error("saving a copy of the other nodes' state failed", "err", err)
		return in, func() {}
	}
	return io.TeeReader(in, w), func() {
		if err := w.Close(); err != nil {
			c.log.Error("saving a copy of the other nodes' state failed", "err", err)
		}
	}
}
