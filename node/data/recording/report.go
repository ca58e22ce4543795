package recording

import (
	"context"
	"maps"

	"tandem/fsm/core"
	"tandem/fsm/members"
)

// Report is what a node knows about the copies of the recordings on its disk.
type Report struct {
	Single  int    // finished parts of which no other node has a copy
	Problem string // why they have none
	Unsaved int    // finished parts that a backup should have, but lacks
	// Evictions counts how often the node has deleted copies to free disk space. The other nodes then check their parts.
	Evictions uint64
}

// Reports returns the latest report of each node that has sent one. The report of a node that is down is from the time
// before its failure.
func (s *Store) Reports() map[core.NodeID]Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.reports)
}

func (s *Store) noteReport(from core.NodeID, r Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reports[from] = r
}

func (s *Store) updateReport(change func(*Report)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.reports[s.cfg.Node]
	change(&r)
	s.reports[s.cfg.Node] = r
}

// sendReport sends this node's report to the nodes that do not have it yet.
func (s *Store) sendReport(ctx context.Context, all []members.Member) {
	own := s.Reports()[s.cfg.Node]
	for _, m := range all {
		now := sentReport{own, m.Incarnation}
		if !m.Up || m.Node == s.cfg.Node || s.sent[m.Node] == now {
			continue
		}
		sending, cancel := context.WithTimeout(ctx, findWait)
		_, err := s.ask(sending, m.Node, rpcReport, request{Report: own})
		if cancel(); err == nil {
			s.sent[m.Node] = now
		}
	}
}

// sentReport is the report that one process of another node has received.
type sentReport struct {
	Report
	incarnation uint64
}
