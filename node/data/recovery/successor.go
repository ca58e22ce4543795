package recovery

import (
	"fmt"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
)

// successor is the state machine of a cluster's new generation. Before its first snapshot, it ends everything that
// belonged to the old generation. Live calls are charged up to their last proof of life. All members are removed, so
// that the first node alone is a majority; a node that returns joins as a new member. With no members left, the feature
// level can safely be raised to the newest.
type successor struct {
	*replica.Replica
	cdrs   *cdr.Store
	begun  bool
	before fsm.Counts // counts at the end of the old generation
	out    *Recovered
}

// Snapshot implements cluster.Machine.
func (s *successor) Snapshot() (cluster.SnapshotWriter, error) {
	if !s.begun {
		s.begun = true
		var err error
		s.Update(func(st *fsm.State) { err = s.begin(st) })
		if err != nil {
			return nil, err
		}
	}
	return s.Replica.Snapshot()
}

// begin ends the calls and memberships of the old generation. When an interrupted recovery is repeated, the state may
// already be in the new generation, and then nothing is left to end.
func (s *successor) begin(st *fsm.State) error {
	s.before = st.Counts()
	s.out.Ended = s.before.Calls
	if err := st.BeginGeneration(s.out.Generation); err != nil {
		return err
	}
	entry := fsm.Entry{At: st.At()}
	for after := (fsm.CallID{}); ; {
		page := st.Calls(fsm.CallFilter{}, after, fsm.MaxPage)
		for _, c := range page {
			entry.Commands = append(entry.Commands, fsm.Command{Body: &fsm.EndCall{
				Call: c.ID, Epoch: c.Epoch, How: fsm.EndDecision, Reason: fsm.EndRestored, By: fsm.ByServer,
			}})
			after = c.ID
		}
		if len(page) < fsm.MaxPage {
			break
		}
	}
	members := st.Members()
	for _, m := range members {
		entry.Commands = append(entry.Commands, fsm.Command{Body: &fsm.NodeDown{Node: m.Node, Incarnation: m.Incarnation, Exited: true}})
	}
	for _, m := range members {
		entry.Commands = append(entry.Commands, fsm.Command{Body: &fsm.RemoveMember{Node: m.Node, Welcome: true}})
	}
	entry.Commands = append(entry.Commands, fsm.Command{Body: &fsm.RaiseFeatureLevel{Level: fsm.Level}})
	applied := st.Apply(st.Index(), entry)
	for i, r := range applied.Results {
		if r.Code != fsm.OK {
			return fmt.Errorf("begin the new generation: %s: %s: %s", entry.Commands[i].Body.Kind(), r.Code, r.Detail)
		}
	}
	s.out.Charged = applied.CDRs
	return s.cdrs.Append(&applied)
}
