package node

import (
	"fmt"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/call"
	"tandem/node/host/budget"
)

// commandBytes is the size at which a command counts once more against the budget of its tenant.
const commandBytes = 4 << 10

// commandMeter counts the commands that phones and gateways cause against the budgets of their tenants.
type commandMeter struct {
	view    func(func(*fsm.State))
	now     func() core.Time
	budgets *budget.Meter
	paused  func() bool // reports whether the node rejects all new calls except emergency calls
}

// admit counts a command of the given size in bytes. It also puts the command into the queue of its tenant, so that a
// tenant with many addresses gets no more turns than others. The error wraps cluster.ErrBusy.
func (m commandMeter) admit(cmd *call.Command, size int) error {
	if cmd.Priority == cluster.PriorityUrgent { // answers and ends do not even wait for the state's lock
		return nil
	}
	body := cmd.Body
	if body.Kind() == core.KindStartCall && m.paused() && m.mayReject(body) {
		return cluster.ErrBusy
	}
	var tenant ledger.Tenant
	if m.view(func(s *fsm.State) { tenant = s.MeteredTenant(body) }); tenant.Account == "" {
		return nil
	}
	cmd.Flow = tenant.Branch
	cost := int64(1 + size/commandBytes)
	err := m.budgets.Take(tenant, budget.Commands, cost)
	if err == nil {
		return nil
	}
	if m.mayReject(body) {
		return fmt.Errorf("%w: %w", cluster.ErrBusy, err)
	}
	m.budgets.Charge(tenant, budget.Commands, cost)
	return nil
}

func (m commandMeter) mayReject(body core.Body) (ok bool) {
	now := m.now()
	m.view(func(s *fsm.State) { ok = s.MayThrottle(body, now) })
	return ok
}
