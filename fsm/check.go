package fsm

import (
	"errors"
	"fmt"

	"tandem/billing"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// ErrInvariant reports that the ledger or the counters of a state are inconsistent.
var ErrInvariant = errors.New("broken invariant")

// Check verifies the invariants that must hold after every entry. In each currency the balances sum to zero. No account
// without an overdraft has less than zero available. Reservations and call counters match the live calls. Reseller
// hierarchies are valid, rates name only existing periods, and service addresses are served by members. The error wraps
// [ErrInvariant]. Check reads the whole state, so it is meant for tests and for restored copies.
func (s *State) Check() error {
	return errors.Join(s.checkRestored(), s.checkSums(), s.checkLimitsKept(), s.checkSellers(), s.checkGateways(), s.checkOwners(), s.checkPeriods())
}

// checkRestored verifies only the invariants without which Apply would panic. [Restore] insists on no others, so that
// a bug in a business rule cannot keep a cluster from starting.
func (s *State) checkRestored() error {
	reserved, live := map[string]billing.Amount{}, map[string]uint32{}
	s.calls.each(func(_ CallID, c *Call) {
		for payer, amount := range c.payers {
			reserved[payer] += amount
		}
		live[c.Account]++
	})
	return errors.Join(s.checkAccounts(reserved, live), s.checkPurchases(), s.checkAlarms())
}

// checkLimitsKept verifies that no balance is below its limit.
func (s *State) checkLimitsKept() error {
	first := ""
	s.accounts.each(func(id string, a *Account) {
		if b := a.Balance; !b.Overdraft && b.Available() < 0 {
			first = earlier(first, fmt.Sprintf("account %s has %s available", id, b.Available()))
		}
	})
	if first != "" {
		return fmt.Errorf("%s: %w", first, ErrInvariant)
	}
	return nil
}

// checkPeriods verifies that the calendar of each rate table has the periods that its rates name.
func (s *State) checkPeriods() error {
	for _, k := range s.versions.keys() {
		if err := s.verifyVersion(k, s.clock(s.prices.get(k.Table).Calendar).checkPeriod); err != nil {
			return fmt.Errorf("%w: %w", err, ErrInvariant)
		}
	}
	return nil
}

// checkOwners verifies that each service address is either unserved or served by a member's current incarnation, and
// that the index of calls by owner counts every live call.
func (s *State) checkOwners() error {
	first := ""
	owned := 0
	for _, calls := range s.ix.owned {
		owned += len(calls)
	}
	if owned != s.calls.len() {
		first = fmt.Sprintf("%d calls have owners, there are %d", owned, s.calls.len())
	}
	s.addresses.each(func(ip string, a *Address) {
		m := s.members.get(a.Owner)
		if a.Owner != "" && (m == nil || m.Incarnation != a.Incarnation) {
			first = earlier(first, fmt.Sprintf("address %s is served by %s#%d, which there is not", ip, a.Owner, a.Incarnation))
		}
	})
	if first != "" {
		return fmt.Errorf("%s: %w", first, ErrInvariant)
	}
	return nil
}

func (s *State) checkAccounts(reserved map[string]billing.Amount, live map[string]uint32) error {
	first := ""
	s.accounts.each(func(id string, a *Account) {
		b := a.Balance
		switch {
		case b.Reserved != reserved[id]:
			first = earlier(first, fmt.Sprintf("account %s has reserved %s, its calls %s", id, b.Reserved, reserved[id]))
		case a.Live != live[id]:
			first = earlier(first, fmt.Sprintf("account %s counts %d calls, there are %d", id, a.Live, live[id]))
		}
	})
	for id := range reserved {
		if s.accounts.get(id) == nil {
			first = earlier(first, fmt.Sprintf("a live call is charged to account %s, which is not there", id))
		}
	}
	if first != "" {
		return fmt.Errorf("%s: %w", first, ErrInvariant)
	}
	return nil
}

// checkPurchases verifies that the time reserved in each purchased package is the sum of its live calls' reservations,
// and that no package is overdrawn.
func (s *State) checkPurchases() error {
	reserved := map[purchaseKey]billing.Amount{}
	s.calls.each(func(_ CallID, c *Call) {
		for _, p := range c.Prepaid {
			reserved[purchaseKey{c.Account, p.Purchase}] += billing.AmountOf(p.Time)
		}
	})
	first := ""
	s.purchases.each(func(k purchaseKey, p *Purchase) {
		if p.Balance.Reserved != reserved[k] || p.Balance.Available() < 0 || p.Balance.Overdraft {
			first = earlier(first, fmt.Sprintf("account %s has reserved %s of %s of package %s, its calls %s", k.Account, p.Balance.Reserved, p.Balance.Funds, p.Package, reserved[k]))
		}
		delete(reserved, k)
	})
	for k := range reserved {
		first = earlier(first, fmt.Sprintf("a live call of account %s has reserved of purchase %d, which is not there", k.Account, k.ID))
	}
	if first != "" {
		return fmt.Errorf("%s: %w", first, ErrInvariant)
	}
	return nil
}

func (s *State) checkGateways() error {
	ingresses, egresses := map[string]uint32{}, map[string]uint32{}
	s.calls.each(func(_ CallID, c *Call) {
		ingresses[c.Ingress]++
		egresses[c.gateway()]++
	})
	first := ""
	s.mappings.each(func(id string, g *MappingGateway) {
		if g.Live != ingresses[id] {
			first = earlier(first, fmt.Sprintf("mapping gateway %s counts %d calls, there are %d", id, g.Live, ingresses[id]))
		}
	})
	grouped := map[string]uint32{}
	s.routings.each(func(id string, g *RoutingGateway) {
		grouped[g.Group] += g.Live
		if g.Live != egresses[id] {
			first = earlier(first, fmt.Sprintf("routing gateway %s counts %d calls, there are %d", id, g.Live, egresses[id]))
		}
	})
	s.gatewayGroups.each(func(id string, g *GatewayGroup) {
		if g.Live != grouped[id] {
			first = earlier(first, fmt.Sprintf("gateway group %s counts %d calls, there are %d", id, g.Live, grouped[id]))
		}
	})
	s.phones.each(func(n string, p *Phone) {
		if in, out := egresses[phonePrefix+n], ingresses[phonePrefix+n]; p.LiveIn != in || p.LiveOut != out {
			first = earlier(first, fmt.Sprintf("phone %s counts %d calls to it and %d from it, there are %d and %d", n, p.LiveIn, p.LiveOut, in, out))
		}
	})
	if first != "" {
		return fmt.Errorf("%s: %w", first, ErrInvariant)
	}
	return nil
}

// verify checks that restored records have the properties that Apply relies on, so that a corrupt or forged snapshot
// cannot make Apply panic. It does not repeat the checks that Apply makes only when a record is stored, such as that of
// the address a gateway names. Those conditions may have changed since, and a snapshot rejected for such a reason could
// never be loaded.
func (s *State) verify() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), ErrSnapshot))
	}
	for _, k := range s.params.keys() {
		if name, _, err := ParseParameter(k, s.params.get(k).Value); err != nil || name != k {
			bad("parameter %s", k)
		}
	}
	for _, e := range entities {
		e.store.(store).each(s, func(id string, r Record) {
			if err := s.verifyRecord(r); err != nil || r.Subject().ID != id {
				bad("%s %s: %v", e.Name, id, err)
			}
		})
	}
	s.verifyNames(bad)
	for _, k := range s.versions.keys() {
		// A rate whose period is unknown is never in force, which Apply can work with.
		if err := s.verifyVersion(k, func(string) error { return nil }); err != nil {
			bad("%v", err)
		}
	}
	for _, id := range s.prices.keys() {
		t := s.prices.get(id)
		for _, version := range append([]uint64{t.Active}, pendingVersions(t)...) {
			if version != 0 && s.versions.get(versionKey{id, version}) == nil {
				bad("rate table %s: version %d is not there", id, version)
			}
		}
	}
	for _, k := range s.changes.keys() {
		if s.versions.get(k.versionKey) == nil || len(k.Prefix) > billing.MaxPrefix {
			bad("rate table %s: a change of version %d, which is not there", k.Table, k.Version)
		}
	}
	return errors.Join(errs...)
}

// verifyRecord checks the assumptions that indexes and calls make about a record's settings.
func (s *State) verifyRecord(r Record) (err error) {
	switch r := r.(type) {
	case *MappingGateway:
		_, err = compilePlans(&r.Rules, false)
	case *NumberTable:
		err = s.verifyNumbers(r)
	case *TimeRule:
		_, err = compilePlans(&r.Rules, false)
	case *Phone:
		_, err = r.compile()
	case *RoutingGateway:
		if _, err = number.Prefixes(r.Prefixes); err == nil {
			_, err = compilePlans(&r.Rules, true)
		}
	}
	schema.Refs(r, func(entity, id string) {
		if EntityNamed(entity).store.(store).get(s, id) == nil {
			err = fmt.Errorf("%s %q is not there", entity, id)
		}
	})
	return err
}

// verifyNames checks that calls, purchases, bindings, addresses and tombstones are consistent with the keys they are
// stored under.
func (s *State) verifyNames(bad func(format string, args ...any)) {
	for _, id := range s.calls.keys() {
		c := s.calls.get(id)
		if c.ID != id || int(c.Candidate) >= len(c.Candidates) || len(c.Owners) == 0 {
			bad("call %x", id)
		}
	}
	for _, k := range s.purchases.keys() {
		if p := s.purchases.get(k); p.Account != k.Account || p.ID != k.ID || s.accounts.get(k.Account) == nil {
			bad("purchase %d of account %s", k.ID, k.Account)
		}
	}
	for _, k := range s.bindings.keys() {
		if b := s.bindings.get(k); b.Number != k.Number || b.ID != k.ID || s.phones.get(k.Number) == nil {
			bad("contact %s of phone %s", k.ID, k.Number)
		}
	}
	for _, ip := range s.addresses.keys() {
		if s.addresses.get(ip).IP != ip {
			bad("address %s", ip)
		}
	}
	for _, id := range s.ended.keys() {
		if t := s.ended.get(id); t.Left && t.Last == nil || t.Last != nil && !t.Last.fits(id) {
			bad("ended call %x", id)
		}
	}
}

func pendingVersions(t *RateTable) (versions []uint64) {
	for _, p := range t.Pending {
		versions = append(versions, p.Version)
	}
	return versions
}

// verifyVersion checks the rows of one version of a rate table.
func (s *State) verifyVersion(k versionKey, checkPeriod func(string) error) error {
	v, t := s.versions.get(k), s.prices.get(k.Table)
	if t == nil {
		return fmt.Errorf("rate table %s of version %d is not there", k.Table, k.Version)
	}
	var seen rateVersion
	for i := range min(v.Chunks, maxChunks) {
		chunk := s.chunks.get(chunkKey{k, i})
		if chunk == nil || chunk.Rows.Len() == 0 {
			return fmt.Errorf("rate table %s, version %d: chunk %d is not there", k.Table, k.Version, i)
		}
		stored := &chunk.Rows
		for j := range stored.Len() {
			if err := checkRow(checkPeriod, stored, j, &seen); err != nil {
				return fmt.Errorf("rate table %s, version %d: %w", k.Table, k.Version, err)
			}
		}
		seen.Last = stored.Prefix(stored.Len() - 1)
		seen.Rows += uint32(stored.Len())
	}
	rows := seen.Rows
	if rows != v.Rows {
		return fmt.Errorf("rate table %s, version %d: %d rows of %d", k.Table, k.Version, rows, v.Rows)
	}
	return nil
}

// fits reports whether the orphan belongs to the given call and has a valid candidate index.
func (o *Orphan) fits(id CallID) bool {
	c := o.Call()
	return c.ID == id && int(c.Candidate) < len(c.Candidates)
}
