package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// departure is an account that can no longer spend money in VOS3000.
type departure struct {
	row            string // ID in e_customer
	name, reseller string
	depth          int // number of resellers above the account
	carrier        bool
	balance        billing.Amount
}

// settled reads the named accounts twice, and fails unless they are locked and unchanged. Resellers come before their
// customers in the result.
func (d *Database) settled(ctx context.Context, names []string, wait time.Duration) (Snapshot, []departure, error) {
	if isCopy, err := d.IsCopy(ctx); err != nil || isCopy {
		return nil, nil, cmp.Or(err, errors.New("the database is a read-only copy, whose balances may be outdated: use the database of the running VOS3000"))
	}
	_, first, err := d.departures(ctx, names)
	if err != nil {
		return nil, nil, err
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	s, second, err := d.departures(ctx, names)
	for _, a := range second {
		if !slices.Contains(first, a) {
			return nil, nil, fmt.Errorf("nothing was moved: account %q is still changing in VOS3000: wait until its calls have ended", a.name)
		}
	}
	return s, second, err
}

func (d *Database) departures(ctx context.Context, names []string) (s Snapshot, out []departure, err error) {
	if s, err = d.read(ctx, "e_customer", "e_gatewaymapping", "e_gatewayrouting", "e_phone", "e_suiteorder", "e_currentsuite"); err != nil {
		return nil, nil, err
	}
	byRow, byID := map[string]*row{}, map[string][]*row{}
	for _, r := range s["e_customer"] {
		id := vos.ID(r.get("account").text)
		byRow[r.get("id").text], byID[id] = r, append(byID[id], r)
	}
	for _, name := range names {
		rows := byID[vos.ID(name)]
		if len(rows) != 1 {
			return nil, nil, fmt.Errorf("nothing was moved: VOS3000 has %d accounts named %q", len(rows), name)
		}
		a, err := s.departure(rows[0], byRow)
		if err != nil {
			return nil, nil, fmt.Errorf("nothing was moved: account %q: %w", name, err)
		}
		if !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	slices.SortStableFunc(out, func(a, b departure) int { return cmp.Compare(a.depth, b.depth) })
	return s, out, nil
}

// departure checks that no new call in VOS3000 can change an account's balance.
func (s Snapshot) departure(r *row, accounts map[string]*row) (a departure, err error) {
	locked := func(r *row) bool { return r.get("locktype").text == "1" }
	if !locked(r) {
		return a, errors.New("it is not locked in VOS3000: lock it there, and wait until its calls have ended")
	}
	a = departure{row: r.get("id").text, name: r.get("account").text, carrier: r.get("type").text == "2"}
	if above := agentsOf(r, accounts); len(above) > 0 {
		a.reseller, a.depth = above[0].get("account").text, len(above)
	}
	for _, other := range s["e_customer"] {
		if !locked(other) && slices.Contains(agentsOf(other, accounts), r) {
			return a, fmt.Errorf("its customer %q can still spend its balance: lock all its customers in VOS3000", other.get("account").text)
		}
	}
	for _, g := range s["e_gatewayrouting"] {
		if g.get("clearingcustomer_id").text == a.row && g.get("locktype").text != "3" {
			return a, fmt.Errorf("its routing gateway %q can still carry calls: lock the gateway in VOS3000", g.get("name").text)
		}
	}
	a.balance, err = vos.Amount(r.get("money").float())
	return a, err
}

// agentsOf returns the accounts above an account, the nearest first.
func agentsOf(r *row, accounts map[string]*row) (above []*row) {
	for {
		v := r.get("customer_id")
		if r = accounts[v.text]; v.none() || r == nil || slices.Contains(above, r) {
			return above
		}
		above = append(above, r)
	}
}

// reassignment is a gateway or phone that belongs to different accounts on the two switches.
type reassignment struct {
	device          string
	inTandem, inVOS string // account IDs
}

// reassigned compares the owners of the mapping gateways and phones that exist on both switches.
func reassigned(ctx context.Context, c *client.Client, s Snapshot) (out []reassignment, _ error) {
	owners := map[string]string{}
	err := cmp.Or(
		visit(ctx, c.MappingGateways, func(g client.MappingGateway) { owners["mapping gateway "+g.ID] = g.Account }),
		visit(ctx, c.Phones, func(p client.Phone) { owners["phone "+p.Number] = p.Account }))
	accounts := map[string]string{}
	for _, r := range s["e_customer"] {
		accounts[r.get("id").text] = vos.ID(r.get("account").text)
	}
	for _, kind := range []struct{ entity, table, column string }{{"mapping gateway", "e_gatewaymapping", "name"}, {"phone", "e_phone", "e164"}} {
		for _, r := range s[kind.table] {
			device, inVOS := kind.entity+" "+vos.ID(r.get(kind.column).text), accounts[r.get("customer_id").text]
			if inTandem, imported := owners[device]; imported && inTandem != inVOS {
				out = append(out, reassignment{device, inTandem, inVOS})
			}
		}
	}
	return out, err
}

// checkDevices fails if a gateway or phone would charge its calls to the wrong account after the move.
func (t *transfer) checkDevices(devices []reassignment) error {
	if t.done {
		return nil
	}
	const remedy = "change its account in Tandem, then import and apply again"
	for _, d := range devices {
		switch t.account.ID {
		case d.inVOS:
			return fmt.Errorf("its %s belongs to account %q in Tandem: %s", d.device, d.inTandem, remedy)
		case d.inTandem:
			return fmt.Errorf("its %s belongs to another account in VOS3000: %s", d.device, remedy)
		}
	}
	return nil
}

// checkLimits fails if the account could spend more in Tandem than in VOS3000. A higher credit limit that only covers
// the account's debt is allowed.
func (t *transfer) checkLimits(s Snapshot) error {
	r, source := s.by("e_customer", "id")[t.row][0], newPlan(s, Options{}).about("account", t.name)
	if credit := source.amount(r.get("limitmoney")); t.account.Credit > max(credit, -t.balance) {
		return fmt.Errorf("it has a lower credit limit in VOS3000: set its credit limit in Tandem to %s", max(credit, -t.balance))
	}
	expiry := source.date(r.get("validtime"))
	if own := t.account.Expiry; expiry != "" && (own.IsZero() || own.UTC().Format(time.RFC3339) > expiry) {
		return fmt.Errorf("it expires earlier in VOS3000: set its expiry in Tandem to %s", expiry)
	}
	return nil
}

// prepareFees translates the account's recurring fees. A subscription starts when its paid period in VOS3000 ends.
// A package that is bought once is ordered only if VOS3000 cannot have charged it yet.
func (t *transfer) prepareFees(ctx context.Context, c *client.Client, s Snapshot, dropPeriods bool) error {
	p, now := newPlan(s, Options{}), time.Now().UTC().Format(time.RFC3339)
	account, paidUntil := p.about("account", t.name), map[string]string{}
	for _, r := range s.by("e_currentsuite", "customer_id")[t.row] {
		order, end := r.get("suiteoderid").text, account.date(r.get("expiretime"))
		if (end == "" || end > now) && !dropPeriods {
			return fmt.Errorf("it would lose the rest of the current period of its package %q: refund the rest, and add --drop-periods", r.get("name").text)
		}
		paidUntil[order] = max(paidUntil[order], end)
	}
	for _, r := range s.by("e_suiteorder", "customer_id")[t.row] {
		o := p.subscription(t.account.ID, r)
		end, paid := paidUntil[r.get("id").text]
		start := max(account.date(r.get("availabletime")), end)
		if until := account.date(r.get("expiretime")); until != "" && until <= max(start, now) {
			continue
		}
		bought, _, err := c.Package(ctx, vos.ID(packageID(r.get("suite_id"))))
		if err != nil {
			return fmt.Errorf("read the imported package: %w", err)
		}
		if cmp.Or(bought.Period, "once") == "once" && (paid || start <= now) {
			continue
		}
		o.settings["start"] = start
		t.fees.Objects = append(t.fees.Objects, objects.Object{Entity: o.entity, ID: o.id, Settings: o.settings})
	}
	for _, r := range s.by("e_phone", "customer_id")[t.row] {
		id, fees := r.get("e164").text, account.monthlyFees(r)
		if len(fees) == 0 {
			continue
		}
		if _, _, err := c.Phone(ctx, id); err != nil {
			return fmt.Errorf("read the imported phone: %w", err)
		}
		t.fees.Objects = append(t.fees.Objects, objects.Object{Entity: fsm.EntityNamed("phone"), ID: id, Settings: fees})
	}
	if len(p.Findings) > 0 {
		return fmt.Errorf("correct %s in VOS3000: %s", p.Findings[0].Column, p.Findings[0].Why)
	}
	return nil
}
