package directory

import (
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Calls is the interface through which package directory reaches the live calls. They belong to package calls, which
// this package may not import.
type Calls interface {
	// CountFrom returns the number of live calls from a mapping gateway or phone.
	CountFrom(mappingGateway string) uint32
	// CountTo returns the number of live calls to a routing gateway or phone.
	CountTo(routingGateway string) uint32
	// EndDeviceCalls ends the calls of one device of a phone, identified by its address. Emergency calls continue.
	EndDeviceCalls(tx *core.Tx, phone string, device core.Addr, by core.NodeID)
	// Funded is called when an account's spending limit may have been raised. The account's live calls can then request
	// more talk time.
	Funded(tx *core.Tx, account string)
}

// EnterIngress counts a new call from a mapping gateway or phone. It does nothing if id is empty, which means that the
// call comes from neither.
func (s *State) EnterIngress(_ *core.Tx, id, phone string, source core.Addr) {
	if p := s.editPhone(phone); p != nil {
		p.LiveOut++
		p.CallsTotal++
	} else if g := s.mappings.Edit(id); g != nil {
		g.Live++
		g.CallsTotal++
		g.countCall(s.env.Now, source)
	}
}

// LeaveIngress decrements the number of live calls from a mapping gateway or phone. It does nothing if the gateway or
// phone has been deleted.
func (s *State) LeaveIngress(_ *core.Tx, id, phone string) {
	if g := s.mappings.Edit(id); g != nil && g.Live > 0 {
		g.Live--
	}
	if p := s.editPhone(phone); p != nil && p.LiveOut > 0 {
		p.LiveOut--
	}
}

// EnterEgress counts a call that is offered to a routing gateway or phone.
func (s *State) EnterEgress(tx *core.Tx, to *Egress) {
	if p := s.editPhone(to.Phone); p != nil {
		p.LiveIn++
	}
	if g := s.routings.Edit(to.Gateway); g != nil {
		g.Live++
		g.CallsTotal++
		w := core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(s.env.Now, g.CPSPeriod)
		g.SecondWindow, g.SecondCalls = w.Start, w.Calls
		s.CountAttempt(tx, g)
		if group := s.groupOf(g); group != nil {
			w := core.RateWindow{Start: group.SecondWindow, Calls: group.SecondCalls}.After(s.env.Now, time.Second)
			group.Live, group.SecondWindow, group.SecondCalls = group.Live+1, w.Start, w.Calls
		}
	}
}

// LeaveEgress decrements the number of live calls to a routing gateway or phone. The gateway or phone may have been
// deleted during the call.
func (s *State) LeaveEgress(_ *core.Tx, to *Egress) {
	if p := s.editPhone(to.Phone); p != nil && p.LiveIn > 0 {
		p.LiveIn--
	}
	if g := s.routings.Edit(to.Gateway); g != nil && g.Live > 0 {
		g.Live--
		if group := s.groupOf(g); group != nil {
			group.Live--
		}
	}
}

// Incompatible implements [ledger.Directory]. It checks a proposed change to an account, and reports whether the change
// would make the given gateway or phone of that account invalid.
func (s *State) Incompatible(a *ledger.Account, by core.Subject) bool {
	switch by.Kind {
	case core.SubjectMapping:
		return s.checkGatewayPayer(s.mappings.Get(by.ID), a).Code != core.OK
	case core.SubjectPhone:
		return s.ledger.CheckPayer(a, s.phones.Get(by.ID).RateTable).Code != core.OK
	}
	return by.Kind == core.SubjectRouting && a.Type != ledger.Carrier && len(s.routings.Get(by.ID).Prefixes) > 0
}
