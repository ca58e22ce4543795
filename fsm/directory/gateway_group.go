package directory

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// GatewayGroup is a set of routing gateways that share limits, such as the trunks of one carrier. A gateway joins a
// group by naming it in its Group field.
type GatewayGroup struct {
	ID       string
	MaxCalls uint32
	MaxCPS   uint32

	// The following fields are call counters that the state machine maintains. Editing the group's settings (fsm.Put)
	// does not change them.
	Live         uint32
	SecondWindow core.Time
	SecondCalls  uint32
}

var (
	gatewayGroupRef = schema.Ref("gateway group")
)

// GatewayGroupEntity describes the gateway group as an entity.
var GatewayGroupEntity = core.Entity{
	Kind: core.SubjectGatewayGroup, Path: "/gateway-groups", Key: "id",
	Help: "A gateway group is a set of routing gateways that share call limits",
	New:  func(id string) core.Record { return &GatewayGroup{ID: id} },
}

// Subject implements [core.Record].
func (g *GatewayGroup) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectGatewayGroup, ID: g.ID}
}

// Describe implements [core.Record].
func (g *GatewayGroup) Describe(d *schema.Description) {
	d.Group("call limits")
	schema.Add(d, 1, "max_calls", &g.MaxCalls, core.CallCount,
		"The highest number of concurrent calls on all gateways of the group together").
		Label("Concurrent call limit").Default("no limit").Basic().VOS("capacity")
	schema.Add(d, 2, "max_cps", &g.MaxCPS, core.CallCount,
		"The highest number of new calls per second on all gateways of the group together").
		Label("Calls per second").Default("no limit").Basic()
}

// Fields implements [core.Encodable].
func (g *GatewayGroup) Fields(c *wire.Codec) {
	core.WireName(c, &g.ID)
	schema.Wire(c, g)
	c.U32(&g.Live)
	wire.Int(c, &g.SecondWindow)
	c.U32(&g.SecondCalls)
	c.Extra().End()
}

// groupFull reports whether another call on gateway g would exceed the concurrent call limit or the calls-per-second
// limit of its group. The argument from is the gateway that the call is moving away from, or nil.
func (s *State) groupFull(g, from *RoutingGateway) bool {
	group := s.gatewayGroups.Get(g.Group)
	if group == nil {
		return false
	}
	taken := uint64(group.Live) + uint64(g.Reserve)
	if from != nil && from.Group == g.Group {
		taken--
	}
	return group.MaxCalls > 0 && taken >= uint64(group.MaxCalls) ||
		group.MaxCPS > 0 && core.RateWindow{Start: group.SecondWindow, Calls: group.SecondCalls}.After(s.env.Now, time.Second).Calls > group.MaxCPS
}

// groupOf returns the group of gateway g for modification, or nil if g is not in a group.
func (s *State) groupOf(g *RoutingGateway) *GatewayGroup {
	if g.Group == "" {
		return nil
	}
	return s.gatewayGroups.Edit(g.Group)
}

// regroup moves a gateway's live call count from its old group to its new group when its settings change.
func (s *State) regroup(old, g *RoutingGateway) {
	if group := s.groupOf(old); group != nil {
		group.Live -= old.Live
	}
	if group := s.groupOf(g); group != nil {
		group.Live += g.Live
	}
}
