package directory

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// WatchesOneSide reports whether the mode ends a call in which only one side sends no RTP.
func (m InterruptMode) WatchesOneSide() bool { return m != InterruptBoth && m != InterruptNone }

// LevelChanges lists the gateways and phones whose calls change at a higher feature level, sorted by their names.
func (s *State) LevelChanges() (all []core.LevelChange) {
	_, timeoutSet := s.env.ParameterValue("RTP_TIMEOUT")
	device := func(r core.Record, p *Profile, subscriber, set string) {
		add := func(gate core.Gate, change, flags string) {
			keep := fmt.Sprintf(set, r.Subject().ID) + " " + flags
			all = append(all, core.LevelChange{Gate: gate, Object: r.Subject().String(), Change: change, Keep: keep})
		}
		if p.Interrupt.WatchesOneSide() && !timeoutSet {
			add(core.LevelNoSecondSwitch, "its setting rtp_timeout_side ends calls after 60 s without RTP", "--rtp-timeout-side both")
		}
		if p.SRTP != SRTPOff && slices.ContainsFunc(s.Bindings(subscriber), func(b Binding) bool { return b.Flow.Via == "ws" || b.Flow.Via == "wss" }) {
			add(core.LevelWebRTC, "it has registered over a WebSocket, and is offered WebRTC instead of RTP", "--srtp off")
		}
		if g, ok := r.(*MappingGateway); ok && g.RegistersBySIP() && g.Port != 0 {
			add(core.LevelPortWithPassword, fmt.Sprintf("its calls and registrations are accepted only from port %d", g.Port), "--port 0")
		}
		if r.Subject().Kind == core.SubjectRouting {
			return
		}
		if trunk, _ := s.TrunkBeside(r); trunk != nil {
			add(core.LevelSharedAddress, fmt.Sprintf("its calls need its password, and are no longer taken for calls of %s", trunk.Subject()),
				"--account "+trunk.Account)
		}
	}
	s.mappings.Each(func(_ string, g *MappingGateway) {
		device(g, &g.Profile, SubscriberName(g.Access.User), "tandem gateway set %s --role mapping")
	})
	s.routings.Each(func(_ string, g *RoutingGateway) {
		device(g, &g.Profile, SubscriberName(g.Login.User), "tandem gateway set %s --role routing")
	})
	s.phones.Each(func(_ string, p *Phone) { device(p, &p.Profile, p.Number, "tandem phone set %s") })
	slices.SortStableFunc(all, func(a, b core.LevelChange) int { return strings.Compare(a.Object, b.Object) })
	return all
}
