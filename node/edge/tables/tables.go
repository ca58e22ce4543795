// Package tables keeps a node's lookup tables of gateways equal to the replicated state. These are the tables of admission
// control, the gateway directory and the gatekeeper. A change costs time only for the changed gateway.
//
// The package sends nothing and decides nothing. Call [Keeper.Follow] with the gateways that events name, and
// [Keeper.FollowAll] at the start and after events were lost.
package tables

import (
	"sync"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/data/replica"
	"tandem/node/edge/admission"
	"tandem/node/edge/gatekeeper"
	"tandem/node/edge/gateways"
	"tandem/node/edge/internal/claims"
)

// Keeper updates the tables. All exported fields are required. Its methods may be called from any goroutine.
type Keeper struct {
	State      replica.Viewer
	Admission  *admission.Control
	Gateways   *gateways.Directory
	Gatekeeper *gatekeeper.Service

	mu      sync.Mutex  // held while a gateway is read and stored, so that the newest state wins
	known   claims.Flag // the gateways that are in the tables
	proven  claims.Flag
	roaming claims.Flag
}

// Proven reports whether some gateway may call from any address, because a password or a token identifies it.
func (k *Keeper) Proven() bool { return k.proven.Any() }

// Roaming reports whether some routing gateway may send from any address.
func (k *Keeper) Roaming() bool { return k.roaming.Any() }

// FollowAll updates the tables for all gateways that exist or have existed.
func (k *Keeper) FollowAll() {
	var all []core.Subject
	k.State.View(func(s *fsm.State) {
		for _, c := range k.known.All() {
			if s.Directory.FindMappingGateway(c.Owner.ID) == nil && c.Owner.Kind == core.SubjectMapping ||
				s.Directory.FindRoutingGateway(c.Owner.ID) == nil && c.Owner.Kind == core.SubjectRouting {
				all = append(all, c.Owner)
			}
		}
		all = s.Directory.AppendGateways(all)
	})
	k.Follow(all)
}

// Follow updates the tables for some gateways, which may have been added, changed or deleted.
func (k *Keeper) Follow(changed []core.Subject) {
	for _, about := range changed {
		k.follow(about)
	}
	k.Gatekeeper.Wake()
}

func (k *Keeper) follow(about core.Subject) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var record core.Record
	var registers bool
	k.State.View(func(s *fsm.State) { record, registers = s.Record(about), s.Performs(core.DutyRegistrations) })
	if about.Kind == core.SubjectMapping {
		g, _ := record.(*directory.MappingGateway)
		k.setMapping(about, g)
	} else {
		g, _ := record.(*directory.RoutingGateway)
		k.setRouting(about, g, registers)
	}
	k.known.Mark(about, record != nil)
}

func (k *Keeper) setMapping(about core.Subject, g *directory.MappingGateway) {
	in := admission.Ingress{ID: about.ID}
	proven := g != nil && g.RegistersBySIP() // the gateway is identified by its password, not by its address
	if g != nil && !proven {
		in.From, in.CPS = replica.Prefixes(g.Networks()), g.MaxCPS
	}
	k.Gateways.SetMapping(about.ID, g)
	k.Gatekeeper.SetMapping(about, g)
	k.Admission.SetIngress(in, time.Now())
	k.proven.Mark(about, proven)
}

func (k *Keeper) setRouting(about core.Subject, g *directory.RoutingGateway, registers bool) {
	peers := k.Gateways.SetRouting(about.ID, g)
	k.Gatekeeper.SetRouting(about, g, registers)
	k.Admission.SetPeer(about, peers)
	k.proven.Mark(about, g != nil && (g.RegistersBySIP() || g.Login.Register && g.Login.MappingGateway != ""))
	k.roaming.Mark(about, g != nil && (g.RegistersBySIP() || g.Login.Anywhere))
}
