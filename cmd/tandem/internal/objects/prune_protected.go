package objects

import (
	"slices"
	"strings"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// This file decides what is never pruned although the cluster would allow it: money, history and blocks.

const (
	holdsMoney   = keptError("it holds or moves money")
	holdsHistory = keptError("it holds history")
	blocksCalls  = keptError("it blocks calls or access")
	partyUnknown = keptError("the audit trail does not show who has made it")
)

// protectObject returns a [keptError] if a whole object must stay.
func (p pruner) protectObject(x extra, stored settings.Object) error {
	has := func(name string) bool { return isSet(stored, name) }
	switch kind, state := x.entity.Kind, stored.Members["state"]; {
	case x.party == "" && kind != core.SubjectDID: // only the staff can add DIDs, and an import has no entry for each
		return partyUnknown
	case blocksByExisting(kind, stored):
		return blocksCalls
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

// protectSetting returns the reason why a setting must stay, or "". The last argument is true for a part of a white list.
func protectSetting(kind core.SubjectKind, o settings.Object, f *schema.Field, permits bool) keptError {
	is := func(names string) bool { return slices.Contains(strings.Fields(names), f.Name) }
	switch {
	case kind == core.SubjectAccount && is("note") && strings.Contains(f.String(), "VOS3000"): // it prevents a second transfer
		return holdsMoney
	case is("note memo name"):
		return ""
	case kind == core.SubjectSubscription, kind == core.SubjectDID && is("account last"), kind == core.SubjectAccount && is("prepaid"):
		return holdsMoney
	case kind == core.SubjectExchangeRate, kind == core.SubjectSink && is("keep_days"):
		return holdsHistory
	case kind == core.SubjectNumberList || kind == core.SubjectNumberGroup:
		if permits || o.ID == lists.EmergencyList {
			return ""
		}
		return blocksCalls
	case blocksByExisting(kind, o) && !is("except"), isSet(o, "closed"), o.Members["action"] == "reject",
		is("deny_routes header_rules home_area lock_overdue port tech_prefix"):
		return blocksCalls
	case f.Kind == schema.KindInteger, f.Kind == schema.KindDuration, f.Kind == schema.KindAmount, is("group mode check_rate suspend_poor"):
		return "" // limits and the choice of routes are not blocks
	}
	if by := access.EnforcerOf(kind, f); by == access.EnforcedByState || by == access.EnforcedByAPI {
		return blocksCalls
	}
	return ""
}
