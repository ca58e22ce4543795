package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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

// obstacles maps the ID of an account to a problem with one of its gateways or phones. No import updates a device after
// its account has moved, so the problem must be solved before the move.
type obstacles map[string]error

// readObstacles finds the devices that an import has disabled, and the devices that belong to different accounts on the
// two switches.
func readObstacles(ctx context.Context, c *client.Client, s Snapshot) (obstacles, error) {
	out, owners, phones := obstacles{}, map[string]string{}, s.by("e_phone", "e164")
	gateway := func(device, account, note string) {
		if strings.HasPrefix(note, vos.NoteDisabled) {
			out[account] = fmt.Errorf("the import has disabled its %s: %s", device, repairDevice)
		}
	}
	routeErr := visit(ctx, c.RoutingGateways, func(g client.RoutingGateway) {
		gateway("routing gateway "+g.ID, g.Account, g.Note)
	})
	gatewayErr := visit(ctx, c.MappingGateways, func(g client.MappingGateway) {
		owners["mapping gateway "+g.ID] = g.Account
		gateway("mapping gateway "+g.ID, g.Account, g.Note)
	})
	phoneErr := visit(ctx, c.Phones, func(p client.Phone) {
		owners["phone "+p.Number] = p.Account
		// A phone has no note, so only its locks show that an import has disabled it.
		lockedInVOS := slices.ContainsFunc(phones[p.Number], func(r *row) bool { return r.get("locktype").text == "3" })
		if p.LockIn && p.LockOut && !lockedInVOS {
			out[p.Account] = fmt.Errorf(
				"the import may have disabled its phone %s, which is fully locked only in Tandem: %s", p.Number, repairDevice)
		}
	})
	out.addReassigned(s, owners)
	return out, cmp.Or(routeErr, gatewayErr, phoneErr)
}

const repairDevice = "resolve the device's entries in findings.csv, then import and apply again; " +
	"or remove the device from Tandem"

// addReassigned adds the mapping gateways and phones that would charge their calls to the wrong account. The map owners
// holds the account of each device in Tandem.
func (o obstacles) addReassigned(s Snapshot, owners map[string]string) {
	const remedy = "change its account in Tandem, then import and apply again"
	accounts := map[string]string{}
	for _, r := range s["e_customer"] {
		accounts[r.get("id").text] = vos.ID(r.get("account").text)
	}
	for _, kind := range []struct{ entity, table, column string }{{"mapping gateway", "e_gatewaymapping", "name"}, {"phone", "e_phone", "e164"}} {
		for _, r := range s[kind.table] {
			device, inVOS := kind.entity+" "+vos.ID(r.get(kind.column).text), accounts[r.get("customer_id").text]
			if inTandem, imported := owners[device]; imported && inTandem != inVOS {
				o[inVOS] = fmt.Errorf("its %s belongs to account %q in Tandem: %s", device, inTandem, remedy)
				o[inTandem] = fmt.Errorf("its %s belongs to another account in VOS3000: %s", device, remedy)
			}
		}
	}
}

// checkDevices fails if the account has not moved yet, and one of its gateways or phones is not ready to move.
func (t *transfer) checkDevices(devices obstacles) error {
	if t.done {
		return nil
	}
	return devices[t.account.ID]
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
