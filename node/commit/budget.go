package commit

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

// Meter counts the commands that phones and gateways cause against the budgets of their tenants.
type Meter struct {
	View    func(func(*fsm.State))
	Now     func() core.Time
	Budgets *budget.Meter
	Limited func(account string) // is told of each command that a budget rejects; may be nil
	Paused  func() bool          // reports whether the node rejects all new calls except emergency calls
}

// admit counts a command of the given size in bytes. It also puts the command into the queue of its tenant, so that a
// tenant with many addresses gets no more turns than others. The error wraps cluster.ErrBusy.
func (m Meter) admit(cmd *call.Command, size int) error {
	if cmd.Priority == cluster.PriorityUrgent { // answers and ends do not even wait for the state's lock
		return nil
	}
	body := cmd.Body
	if body.Kind() == core.KindStartCall && m.Paused() && m.mayReject(body) {
		return cluster.ErrBusy
	}
	var tenant ledger.Tenant
	if m.View(func(s *fsm.State) { tenant = s.MeteredTenant(body) }); tenant.Account == "" {
		return nil
	}
	cmd.Flow = tenant.Branch
	cost := int64(1 + size/commandBytes)
	err := m.Budgets.Take(tenant, budget.Commands, cost)
	if err == nil {
		return nil
	}
	if m.mayReject(body) {
		if m.Limited != nil {
			m.Limited(tenant.Account)
		}
		return fmt.Errorf("%w: %w", cluster.ErrBusy, err)
	}
	m.Budgets.Charge(tenant, budget.Commands, cost)
	return nil
}

func (m Meter) mayReject(body core.Body) (ok bool) {
	now := m.Now()
	m.View(func(s *fsm.State) { ok = s.MayThrottle(body, now) })
	return ok
}
