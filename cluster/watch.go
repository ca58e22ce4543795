package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxClockOffset is how far this node's wall clock may be off the median
	// before it warns and hands leadership over.
	maxClockOffset = 2 * time.Second
	// transferTimeout bounds the wait for a transfer of leadership.
	transferTimeout = 2 * time.Second
)

// watchClock warns once each time the wall clock leaves the median, and does not
// lead with a wrong clock if others have a right one.
func (c *Cluster) watchClock() {
	off := c.cfg.Wall().Sub(c.median())
	wrong := off.Abs() > maxClockOffset
	if c.clockWrong.Swap(wrong) == wrong || !wrong {
		return
	}
	c.clockAlarms.Add(1)
	c.log.Error("wall clock is off the members' median", "offset", off)
	c.cfg.Notify(Event{Kind: EventClock, Node: c.cfg.ID, Text: fmt.Sprintf("wall clock is %v off the members' median", off)})
	if _, leads := c.sequencer.leads(); leads {
		ctx, cancel := context.WithTimeout(context.Background(), transferTimeout)
		defer cancel()
		if err := c.Transfer(ctx); err != nil {
			c.log.Warn("leadership not handed over", "err", err)
		}
	}
}

// ClockOff is how far this node's wall clock is off the members' median, or 0 while
// that is tolerable.
func (c *Cluster) ClockOff() time.Duration {
	if off := c.cfg.Wall().Sub(c.median()); off.Abs() > maxClockOffset {
		return off
	}
	return 0
}

// watchDisk warns of a write to the log that hangs, and ends the process when it
// has hung for a minute while the disks of a majority work: then it is this
// machine's, not the storage that all share. One without room goes on by itself when
// there is some, and would not start again before.
func (c *Cluster) watchDisk() (hangs bool) {
	stalled := c.DiskStalled()
	hangs = stalled > muteAfter
	if was := c.diskHangs.Swap(hangs); hangs && !was {
		text := "a write to the log hangs"
		if c.disk.full.Load() {
			text = "no room for the log: free some, calls go on meanwhile"
		}
		c.log.Error(text, "for", stalled)
		c.cfg.Notify(Event{Kind: EventDisk, Node: c.cfg.ID, Text: text})
	}
	if stalled >= exitAfter && !c.disk.full.Load() && c.OthersStore() {
		c.fatal(fmt.Errorf("a write to the log has hung for %v and the disks of a majority work", stalled))
	}
	return hangs
}

// DiskStalled is how long the present write to the log has been going on.
func (c *Cluster) DiskStalled() time.Duration { return c.disk.stalled() }

// OthersStore says whether the voters can do without this node: the disks of a majority
// work that it does not belong to, and one of them leads.
func (c *Cluster) OthersStore() bool {
	if leader, _ := c.leader.get(); leader.id == "" || leader.id == c.cfg.ID {
		return false
	}
	voters, healthy := 0, 0
	for _, s := range c.servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if rep, fresh := c.reports.fresh(string(s.ID)); fresh && string(s.ID) != c.cfg.ID && rep.Stalled < muteAfter {
			healthy++
		}
	}
	return healthy > voters/2
}

// Unanswered counts this node's commands that no leader has committed yet.
func (c *Cluster) Unanswered() int { return c.proposer.unanswered() }

// whoLeads asks raft, and while a write hangs the others, too: raft itself hears of no
// new leader, nor that it has been replaced, before its write returns, and commands would
// wait for as long. It is asked again with each round of pings: when the write has
// returned, raft may have the same leader as before, and tell of no change.
func (c *Cluster) whoLeads() leaderInfo {
	info, term := observe(c.raft), c.raft.CurrentTerm()
	if c.DiskStalled() < muteAfter {
		return info
	}
	for _, s := range c.servers() {
		if rep, fresh := c.reports.fresh(string(s.ID)); fresh && rep.Leads && rep.Term >= term {
			info, term = leaderInfo{id: string(s.ID), addr: string(s.Address)}, rep.Term
		}
	}
	return info
}

// differs says whether a difference at this index has not been reported yet.
func (c *Cluster) differs(node string, index uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	fresh := c.differed[node] < index
	if fresh {
		c.differed[node] = index
	}
	return fresh
}

func hashText(own, other Checkpoint) string {
	return fmt.Sprintf("state at index %d is %x there and %x here", own.Index, other.Hash, own.Hash)
}
