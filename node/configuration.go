package node

import (
	"slices"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/data/replica"
)

// followConfig updates what the node derives from the configuration. It reads only the objects that the events name,
// unless whole is true.
func (n *Node) followConfig(events []core.Event, whole bool) {
	if n.tables == nil {
		return
	}
	var changed []core.Subject
	params, moved := false, false
	for _, e := range events {
		switch {
		case e.Kind != core.EventConfig:
			moved = moved || e.Kind == core.EventAddress
		case e.Subject == core.SubjectMapping || e.Subject == core.SubjectRouting:
			changed = append(changed, core.Subject{Kind: e.Subject, ID: e.ID})
		default:
			params, whole = params || e.Subject == core.SubjectParameter, whole || e.Subject == 0
		}
	}
	if params || whole {
		n.followParams()
	}
	if whole {
		n.tables.FollowAll()
	} else if changed != nil {
		slices.SortFunc(changed, core.Subject.Compare)
		n.followGateways(slices.Compact(changed))
	}
	n.listeners.SyncPorts()
	var addresses []members.Address
	var phones bool
	n.replica.View(func(s *fsm.State) { addresses, phones = s.Members.Addresses(), len(s.Directory.Phones("", 1)) > 0 })
	n.admission.SetPeer(core.Subject{Kind: core.SubjectCluster}, n.reach.SetAddresses(addresses)) // other nodes relay messages for phones
	n.roaming.Store(n.tables.Roaming())
	n.phoned.Store(phones || n.tables.Proven())
	if whole || moved {
		n.refreshTrunks()
	}
}

// followGateways is called when gateways have changed, and when their host name resolves to new addresses.
func (n *Node) followGateways(changed []core.Subject) {
	n.tables.Follow(changed)
	n.listeners.SyncPorts() // a registration names only a port that is open
	var routings []string
	for _, about := range changed {
		if about.Kind == core.SubjectRouting {
			routings = append(routings, about.ID)
		}
	}
	n.gateways.RefreshTrunks(routings)
}

func (n *Node) followParams() {
	var params core.Params
	n.replica.View(func(s *fsm.State) { params = s.Params() })
	if old := n.gateways.Params(); old.SnapshotEntries != params.SnapshotEntries || old.TrailingLogs != params.TrailingLogs {
		if err := n.cluster.SetCompaction(uint64(params.SnapshotEntries), uint64(params.TrailingLogs)); err != nil {
			n.log.Error("changing the log compaction settings failed", "err", err)
		}
	}
	n.gateways.SetParams(params)
	n.admission.Trust(append(replica.Prefixes(params.TrustedNetworks), n.opts.Trusted...), params.ReplyUnknown)
}

// refreshTrunks makes all registrations with carriers follow the service addresses.
func (n *Node) refreshTrunks() {
	if n.gateways != nil {
		n.gateways.RefreshAllTrunks()
		n.gatekeeper.Wake()
	}
}
