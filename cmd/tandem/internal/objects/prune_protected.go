package objects

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/data/replica"
)

// This file decides what is never pruned although the cluster would allow it: money, history and blocks.

const (
	holdsMoney   = keptError("it holds or moves money")
	holdsHistory = keptError("it holds history")
	blocksCalls  = keptError("it blocks calls or access")
	setsCharges  = keptError("it can change what is charged, or who pays")
	forEmergency = keptError("emergency calls depend on it")
	partyUnknown = keptError("the audit trail does not show who has made it")
)

// closingSettings lists the settings whose block can end with the removal of their object. For example, calls to the number of a
// removed phone go to a carrier, and the name of a removed user is free for a single sign-on.
var closingSettings = map[core.SubjectKind][]string{
	core.SubjectMapping:   {"disabled"},
	core.SubjectPhone:     {"lock_in", "lock_out", "internal"},
	core.SubjectAccount:   {"locked"},
	core.SubjectUser:      {"disabled"},
	core.SubjectTrustList: {"disabled", "crls"},
}

// protectObject returns a [keptError] if a whole object must stay.
func (p pruner) protectObject(x extra, stored settings.Object) error {
	has := func(name string) bool { return isSet(stored, name) }
	switch kind, state := x.entity.Kind, stored.Members["state"]; {
	case x.party == "" && kind != core.SubjectDID: // only the staff can add DIDs, and an import has no entry for each
		return partyUnknown
	case kind == core.SubjectNumberList && x.id == lists.EmergencyList:
		return forEmergency
	case blocksByExisting(kind, stored), slices.ContainsFunc(closingSettings[kind], has):
		return blocksCalls
	case kind == core.SubjectMapping:
		return p.protectMapping(stored)
	case kind == core.SubjectArea && (has("state") || has("locations")):
		return setsCharges
	case kind == core.SubjectAccount:
		return p.protectAccount(stored)
	case kind == core.SubjectSubscription && stored.Members["status"] != "pending" && stored.Members["status"] != "ended",
		kind == core.SubjectCardBatch && has("cards"), kind == core.SubjectDID && (state == "assigned" || state == "resting"):
		return holdsMoney
	case kind == core.SubjectRateTable && (has("version") || has("previous") || has("pending")), kind == core.SubjectExchangeRate && has("changes"),
		kind == core.SubjectSink && (stored.Members["type"] == exports.SinkHistory || stored.Members["type"] == exports.SinkBackup):
		return holdsHistory
	case kind == core.SubjectNumberTable && (has("active") || has("previous")):
		return keptError("it holds imported numbers, which may be blocks")
	}
	return nil
}

// isSet reports whether an object has a setting or a status field that is not zero.
func isSet(o settings.Object, name string) bool {
	switch v := o.Members[name].(type) {
	case nil:
		return false
	case interface{ Float64() (float64, error) }:
		n, _ := v.Float64() // it is valid JSON
		return n != 0
	case string:
		return strings.Trim(v, "0.") != ""
	}
	return o.Members[name] != false
}

// blocksByExisting reports whether an object can stop calls although no other object refers to it.
func blocksByExisting(kind core.SubjectKind, o settings.Object) bool {
	switch kind {
	case core.SubjectFraudRule:
		return !isSet(o, "disabled")
	case core.SubjectNetworkList:
		return o.ID != lists.Whitelist
	case core.SubjectNumberList:
		return o.ID == lists.DoNotOriginate
	case core.SubjectLookup:
		return !isSet(o, "disabled") && (isSet(o, "required") || isSet(o, "block_categories"))
	case core.SubjectArea: // deny_types blocks the numbers of a type
		return isSet(o, "type")
	}
	return false
}

// protectMapping keeps a mapping gateway whose calls another gateway would accept, with other rules and perhaps another payer.
func (p pruner) protectMapping(g settings.Object) error {
	owners, err := p.networks()
	for _, network := range networksOf(g) {
		for bits := range network.Bits() + 1 {
			for _, other := range owners[netip.PrefixFrom(network.Addr(), bits).Masked()] {
				if other != g.ID {
					return keptError(fmt.Sprintf("the mapping gateway %q would accept its calls", other))
				}
			}
		}
	}
	return err
}

// mappingNetworks returns the IDs of the mapping gateways, by the networks in their addrs.
func (a applier) mappingNetworks() (map[netip.Prefix][]string, error) {
	owners := map[netip.Prefix][]string{}
	err := eachObject(a.ctx, a.c, fsm.EntityOf(core.SubjectMapping), true, func(g settings.Object) error {
		for _, network := range networksOf(g) {
			owners[network] = append(owners[network], g.ID)
		}
		return nil
	})
	return owners, err
}

func networksOf(g settings.Object) (networks []netip.Prefix) {
	if f := g.Settings.Named("addrs"); f != nil {
		for _, network := range f.Value().([]core.Prefix) {
			networks = append(networks, replica.Prefix(network).Masked())
		}
	}
	return networks
}

func (p pruner) protectAccount(a settings.Object) error {
	if slices.ContainsFunc([]string{"balance", "gift", "reserved", "arrears", "invoices_open"}, func(name string) bool { return isSet(a, name) }) {
		return holdsMoney
	}
	bought, err := p.cluster.Purchases(p.ctx, a.ID)
	if err != nil {
		return err
	} else if len(bought.Items) > 0 {
		return holdsMoney
	}
	for q := (client.LedgerQuery{Page: client.Page{Limit: 1}, Account: a.ID}); ; {
		page, err := p.cluster.Ledger(p.ctx, q)
		if err == nil && (len(page.Items) > 0 || page.Partial || isSet(a, "calls_total")) {
			return holdsHistory
		}
		if q.Cursor = page.Next; err != nil || q.Cursor == "" {
			return err
		}
	}
}

// unprotected returns the extra settings of an object that may be removed, and reports the others.
func (p pruner) unprotected(x extra) (free []extraSetting, _ error) {
	stored, err := settings.Of(p.c, x.entity).Get(p.ctx, x.id)
	if err != nil {
		return nil, err
	}
	permits := false
	if kind := x.entity.Kind; kind == core.SubjectNumberList || kind == core.SubjectNumberGroup {
		if permits, err = p.permits(x.entity, x.id); err != nil {
			return nil, err
		}
	}
	for _, s := range x.settings {
		why := protectSetting(x.entity.Kind, stored, stored.Settings.Named(s.name), permits)
		if why == "" && s.party == "" {
			why = partyUnknown
		}
		if why == "" {
			free = append(free, s)
		} else {
			p.report(extra{entity: x.entity, id: x.id, settings: []extraSetting{s}}.step(Kept, string(why)))
		}
	}
	return free, nil
}

// chargeFree lists the settings of charging entities whose default can only prevent a charge, or has no effect on charges.
const chargeFree = `address email language alarm_email rate_email low_balance critical_balance high_balance itemised record
	record_announcement copy_to test_calls route_dids max_dids offered may_call may_listen allow_transfer accept_any_source transit`

// protectSetting returns the reason why a setting must stay, or "". The last argument is the result of [applier.permits].
func protectSetting(kind core.SubjectKind, o settings.Object, f *schema.Field, permits bool) keptError {
	is := func(names string) bool { return slices.Contains(strings.Fields(names), f.Name) }
	restricts := access.EnforcerOf(kind, f) != access.NoRestriction
	numeric := f.Kind == schema.KindInteger || f.Kind == schema.KindDuration || f.Kind == schema.KindAmount
	switch {
	case kind == core.SubjectAccount && is("note") && strings.Contains(f.String(), "VOS3000"): // it prevents a second transfer
		return holdsMoney
	case is("note memo name"):
		return ""
	case kind == core.SubjectSubscription, kind == core.SubjectDID && is("account last gone fees_from"), is("prepaid validity notice_days"):
		return holdsMoney
	case kind == core.SubjectExchangeRate, kind == core.SubjectSink && is("keep_days"):
		return holdsHistory
	case kind == core.SubjectNumberList && o.ID == lists.EmergencyList:
		return forEmergency
	case kind == core.SubjectNumberList || kind == core.SubjectNumberGroup:
		if permits {
			return ""
		}
		return blocksCalls
	case blocksByExisting(kind, o) && !is("except"), isSet(o, "closed"), o.Members["action"] == "reject",
		is("deny_routes header_rules home_area lock_overdue port tech_prefix crls"),
		is("disabled") && (kind == core.SubjectTrustList || kind == core.SubjectSigningKey):
		return blocksCalls
	case restricts && numeric, is("group mode check_rate suspend_poor"):
		return "" // limits and the choice of routes are not blocks
	case restricts:
		return blocksCalls
	case access.EffectOf(kind, f) != access.Harmless && !is(chargeFree):
		return setsCharges
	}
	return ""
}
