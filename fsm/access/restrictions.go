package access

import (
	"fmt"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// restrictionsOf returns the restrictions in those settings of a record that a reseller may change, and the record's
// layers. The second result is nil for a record that has no such settings.
func restrictionsOf(record core.Record) (now ledger.Layer, layers *ledger.Layers) {
	limit := func(setting string, value int64) {
		now.Limits = append(now.Limits, ledger.Limit{Setting: setting, Value: value})
	}
	lock := func(setting string, on bool) {
		if limit(setting, 0); on {
			now.Limits[len(now.Limits)-1].Value = 1
		}
	}
	switch r := record.(type) {
	case *ledger.Account:
		now.AllowCallee = r.Policy.AllowCallee
		now.BlockCallee = r.Policy.BlockCallee
		now.AccessIPs = r.AccessIPs
		layers = &r.Layers
		lock("locked", r.Locked)
		limit("expiry", int64(r.Expiry))
		limit("max_calls", int64(r.MaxCalls))
		limit("max_cps", int64(r.MaxCPS))
		limit("max_duration", int64(r.MaxDuration))
		limit("max_spend", int64(r.MaxSpend))
	case *directory.MappingGateway:
		layers = &r.Layers
		lock("disabled", r.Disabled)
		limit("max_calls", int64(r.MaxCalls))
	case *directory.Phone:
		layers = &r.Layers
		lock("lock_in", r.LockIn)
		lock("lock_out", r.LockOut)
		lock("no_transfer", r.NoTransfer)
		lock("internal", r.Internal)
		limit("max_in", int64(r.MaxIn))
		limit("max_out", int64(r.MaxOut))
		limit("max_calls", int64(r.MaxCalls))
		limit("monthly_max", int64(r.MonthlyMax))
	}
	return now, layers
}

// restrictedByOperator reports whether a record has a restriction in a setting that only the operator can change.
func restrictedByOperator(record core.Record) bool {
	switch r := record.(type) {
	case *ledger.Account:
		return r.Policy.Rights.Restricts() || r.Policy.FiltersNumbers() || r.Policy.FiltersRoutes()
	case *directory.MappingGateway:
		return r.Rules.Restricts() || r.FiltersRoutes() || len(r.TimeRules) > 0 || r.MaxCPS > 0 || r.MaxCPSByIP > 0 || r.OwnCallers || r.Profile.Verify != 0
	case *directory.Phone:
		return r.Rules.Restricts() || r.FiltersRoutes() || len(r.TimeRules) > 0
	}
	return false
}

// outranks reports whether the author of a layer is above another author. An empty name stands for the operator.
func (s *State) outranks(by, other string) bool {
	return by != other && (by == "" || s.ledger.InBranch(by, other))
}

// NoteRestrictions adds the restrictions that an update has set to the layer of its author, which is a reseller or "" for
// the operator. The last argument is the record as it was before the update, or nil. If the update moves an account to
// another reseller, the author takes over all restrictions of the account and its devices.
func (s *State) NoteRestrictions(tx *core.Tx, by string, b *core.Update, before core.Record) {
	about := b.Record.Subject()
	if was, ok := before.(*ledger.Account); ok && was.Reseller != s.ledger.FindAccount(was.ID).Reseller {
		for device := range s.env.ReferrersOf(about) {
			s.noteLayer(tx, by, device, nil, nil)
		}
		before = nil
	}
	s.noteLayer(tx, by, about, before, b)
	if a := s.ledger.FindAccount(about.ID); about.Kind == core.SubjectAccount && len(a.FormerDevices) > 0 && !s.restrictedForAnyReseller(a) {
		s.ledger.SetFormerDevices(tx, a.ID, nil)
	}
}

func (s *State) noteLayer(tx *core.Tx, by string, about core.Subject, before core.Record, b *core.Update) {
	var record core.Record
	switch about.Kind {
	case core.SubjectAccount:
		record = s.ledger.EditAccount(tx, about.ID)
	case core.SubjectMapping:
		record = s.directory.EditMappingGateway(tx, about.ID)
	case core.SubjectPhone:
		record = s.directory.EditPhone(tx, about.ID)
	default:
		return
	}
	now, layers := restrictionsOf(record)
	seller := s.ledger.FindAccount(accountOf(record)).Reseller
	if seller == "" {
		*layers = nil
		return
	}
	if before == nil || accountOf(before) != accountOf(record) {
		before = s.env.Blank(about)
	}
	was, _ := restrictionsOf(before)
	var named schema.Fields // a setting that the author names is its own, even if it had this value before
	if b != nil && len(b.Only) > 0 {
		named = schema.Of(b.Record).Where(b.Changes)
	}
	all := slices.Clone(*layers)
	if !slices.ContainsFunc(all, func(l ledger.Layer) bool { return l.By == by }) {
		all = append(all, ledger.Layer{By: by})
	}
	*layers = nil
	for _, l := range all {
		if !s.outranks(l.By, by) {
			revise(&l, &was, &now, named, l.By == by)
		}
		// The account's own reseller needs no layer, because nobody below it can change the record.
		if s.outranks(l.By, seller) && len(l.AllowCallee)+len(l.BlockCallee)+len(l.AccessIPs)+len(l.Limits) > 0 {
			*layers = append(*layers, l)
		}
	}
}

// revise updates a layer after a change of the settings from was to now. The author's own layer takes the new values.
// A layer below the author loses what the author has changed.
func revise(l, was, now *ledger.Layer, named schema.Fields, own bool) {
	var next ledger.Layer
	if own {
		next = *now
	}
	if !slices.Equal(was.AllowCallee, now.AllowCallee) || own && named.Named("allow_callee") != nil {
		l.AllowCallee = next.AllowCallee
	}
	if !slices.Equal(was.AccessIPs, now.AccessIPs) || own && named.Named("access_ips") != nil {
		l.AccessIPs = next.AccessIPs
	}
	confirmed := named.Named("block_callee") != nil && slices.Equal(was.BlockCallee, now.BlockCallee)
	var blocked []string
	for _, prefix := range now.BlockCallee {
		if number.Listed(l.BlockCallee, prefix) || own && (confirmed || !number.Listed(was.BlockCallee, prefix)) {
			blocked = append(blocked, prefix)
		}
	}
	var limits []ledger.Limit
	for i, m := range now.Limits {
		if m == was.Limits[i] && (!own || named.Named(m.Setting) == nil) {
			m.Value = limitOf(l, m.Setting)
		} else if !own {
			continue
		}
		if m.Value != 0 {
			limits = append(limits, m)
		}
	}
	l.BlockCallee, l.Limits = blocked, limits
}

func limitOf(l *ledger.Layer, setting string) int64 {
	if i := slices.IndexFunc(l.Limits, func(m ledger.Limit) bool { return m.Setting == setting }); i >= 0 {
		return l.Limits[i].Value
	}
	return 0
}

// loosened returns a setting in which a change from was to next goes beyond a layer, or "".
func loosened(l, was, next *ledger.Layer) string {
	for _, m := range l.Limits {
		if v := limitOf(next, m.Setting); v == 0 || v > m.Value {
			return m.Setting
		}
	}
	if len(l.AccessIPs) > 0 && (len(next.AccessIPs) == 0 || slices.ContainsFunc(next.AccessIPs, func(p core.Prefix) bool { return !within(l.AccessIPs, p) })) {
		return "access_ips"
	}
	permits := func(l *ledger.Layer, prefix string) bool {
		return number.Permitted(l.AllowCallee, l.BlockCallee, prefix)
	}
	for _, prefix := range slices.Concat(l.BlockCallee, next.AllowCallee, []string{""}) {
		if permits(next, prefix) && !permits(l, prefix) && !permits(was, prefix) {
			return "allow_callee or block_callee"
		}
	}
	return ""
}

func within(networks []core.Prefix, p core.Prefix) bool {
	return slices.ContainsFunc(networks, func(n core.Prefix) bool { return n.Bits <= p.Bits && n.Contains(core.Addr{IP: p.IP}) })
}

func anyWithin(networks, parts []core.Prefix) bool {
	return slices.ContainsFunc(parts, func(p core.Prefix) bool { return within(networks, p) })
}

// restricted reports whether a record has a restriction that a reseller cannot lift.
func (s *State) restricted(reseller string, record core.Record) bool {
	_, layers := restrictionsOf(record)
	return layers != nil && (restrictedByOperator(record) || s.lockedFromAbove(reseller, record) ||
		slices.ContainsFunc(*layers, func(l ledger.Layer) bool { return s.outranks(l.By, reseller) }))
}

// restrictedAbove returns a restricted account, starting at the given account and going up to the reseller, or "". An open
// fraud incident counts as a restriction.
func (s *State) restrictedAbove(reseller, account string) string {
	for a := s.ledger.FindAccount(account); a != nil && a.ID != reseller; a = s.ledger.FindAccount(a.Reseller) {
		if s.restricted(reseller, a) || s.fraud.Suspected(a.ID) {
			return a.ID
		}
	}
	return ""
}

// restrictionsEvaded returns the reason why a reseller's update would evade a restriction from above, or "". The record
// old is nil if the update creates it, and the update is nil if the record is being deleted.
func (s *State) restrictionsEvaded(reseller string, old core.Record, b *core.Update) string {
	var next core.Record
	var changed schema.Fields
	if b != nil {
		next = s.env.Blank(b.Record.Subject())
		if old != nil {
			next = s.env.Record(old.Subject())
		}
		settings := schema.Of(next)
		changed = schema.Of(b.Record).Where(b.Changes).Unlike(settings)
		for _, f := range changed {
			settings.Numbered(f.Number).Take(f)
			_ = settings.Numbered(f.Number).Check() // sorts lists; the store rejects an invalid value later
		}
	}
	changes := func(names ...string) bool {
		return b == nil || slices.ContainsFunc(changed, func(f *schema.Field) bool { return slices.Contains(names, f.Name) })
	}
	readdressed := changes("account", "addrs", "port", "tech_prefix", "username")
	if g, ok := next.(*directory.MappingGateway); ok && readdressed {
		if other := s.restrictedAt(reseller, g); other != "" {
			return fmt.Sprintf("the provider has restricted the calls of gateway %q, so no other gateway can use its addresses", other)
		}
	}
	if old == nil || readdressed {
		if account := s.formerlyRestricted(reseller, next); account != "" {
			return fmt.Sprintf("the provider has restricted account %q, so only the provider can give its former numbers and addresses to another customer", account)
		}
	}
	was, layers := restrictionsOf(old)
	if layers == nil {
		return ""
	}
	if before, ok := old.(*directory.MappingGateway); ok && !changes("account", "port", "tech_prefix", "username") { // it may gain addresses
		readdressed = slices.ContainsFunc(before.Addrs, func(p core.Prefix) bool { return !slices.Contains(next.(*directory.MappingGateway).Addrs, p) })
	}
	if readdressed || changes("reseller", "is_reseller", "commission") {
		remembered := func() bool { return b == nil && s.formerDevicesWith(old) != nil && !s.sharesAddress(reseller, old) }
		if account := s.restrictedAbove(reseller, accountOf(old)); account != "" && !remembered() && !s.staysBelow(account, old, next) {
			return fmt.Sprintf("the provider has restricted account %q, so only the provider can delete or move %s", account, old.Subject())
		}
		if s.restricted(reseller, old) {
			return fmt.Sprintf("the provider has restricted %s, so only the provider can delete or move it", old.Subject())
		}
	}
	if changes("rate_table") && s.lockedFromAbove(reseller, old) {
		return fmt.Sprintf("the provider has locked rates in the rate table of %s, so only the provider can lift this restriction", old.Subject())
	}
	now, _ := restrictionsOf(next)
	for _, l := range *layers {
		if setting := loosened(&l, &was, &now); setting != "" && s.outranks(l.By, reseller) {
			return fmt.Sprintf("the provider has set %s of %s, so only the provider can lift this restriction", setting, old.Subject())
		}
	}
	return ""
}

// staysBelow reports whether a record belongs to a customer of a reseller both before and after a change.
func (s *State) staysBelow(reseller string, old, next core.Record) bool {
	owner := accountOf(next)
	if a, ok := next.(*ledger.Account); ok {
		owner = a.Reseller
	}
	_, gateway := old.(*directory.MappingGateway) // a gateway could give up its addresses
	return !gateway && accountOf(old) != reseller && s.ledger.InBranch(reseller, owner)
}

// restrictedAt returns a gateway of the reseller's customers that shares an address with g, and has a restriction that
// calls through g would evade. It returns "" if there is none.
func (s *State) restrictedAt(reseller string, g *directory.MappingGateway) (found string) {
	aboveOf := map[string]string{} // many gateways can belong to one account
	for at := range s.branch(reseller) {
		if at.Kind != core.SubjectMapping || at.ID == g.ID {
			continue
		}
		if other := s.directory.FindMappingGateway(at.ID); anyWithin(g.Addrs, other.Addrs) || anyWithin(other.Addrs, g.Addrs) {
			above, known := aboveOf[other.Account]
			if !known {
				above = s.restrictedAbove(reseller, other.Account)
				aboveOf[other.Account] = above
			}
			if s.restricted(reseller, other) || above != "" && !s.ledger.InBranch(above, g.Account) {
				found = core.MinNonEmpty(found, other.ID)
			}
		}
	}
	return found
}
