package cluster

import (
	"time"
)

// This file handles a broken link between two members that all other members can still reach. No node is dead in that
// case, but a node that cannot reach the leader can commit nothing. It rejects new calls, and its live calls end when
// their reserved money runs out. So if the leader cannot reach a member, it transfers the leadership to a node that can
// reach that member.

const (
	// shortFor is how long the leader may be unable to reach a member before the leader steps down. If the member has
	// died, this delay lets the other nodes detect the death first.
	shortFor = 2 * freshFor
	// shortPings is the interval between pings while a member is unreachable.
	shortPings = 250 * time.Millisecond
)

// reach reports how well this node can reach the other members. It returns the number of members that answer its pings
// (including itself), the number of members that are marked as up, and the longest time without an answer from any of
// those.
//
// If this node is a voter, a non-voter counts as answering while the non-voter's own pings arrive. If this node is a
// non-voter, it counts only the voters.
func (l *lease) reach() (heard, up int, silent time.Duration) {
	if l.c.cfg.Peers == nil {
		return 0, 0, 0
	}
	m, now := l.c.roster(), l.c.cfg.Boot()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range m.Members {
		if !p.Up || !m.Votes(p.ID) && !m.Votes(l.c.cfg.ID) {
			continue
		}
		up++
		at, answered := l.echoed[p.ID]
		if !m.Votes(p.ID) {
			at, answered = l.seen[p.ID]
		}
		switch {
		case p.ID == l.pingLog.Self().Node || answered && now-at <= freshFor:
			heard++
		case answered:
			silent = max(silent, now-at)
		}
	}
	return heard, up, silent
}
