package access

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
)

// RoleReseller is the role of an API token that is restricted to one reseller and the accounts below it.
const RoleReseller = "reseller"

// maxCustomers is the maximum number of records, such as customer accounts, that may refer to one reseller. The limit
// is checked when the reseller adds a customer with its API token.
const maxCustomers = 10_000

// resellerSettings lists the settings that a reseller may change in its customers' records. Only the switch's operator may
// change routing.
var resellerSettings = map[core.SubjectKind][]string{
	core.SubjectAccount: {
		"language", "time_zone", "address", "email", "rate_email",
		"name", "type", "currency", "reseller", "rate_table", "credit", "allow_debt", "advance", "max_spend", "low_balance", "taxes",
		"locked", "expiry", "access_ips", "max_calls", "max_cps", "max_duration", "allow_callee", "block_callee",
		"advance_time", "critical_balance", "high_balance", "alarm_email",
		"is_reseller", "commission", "phone_book",
		"invoice_period", "payment_days", "lock_overdue", "itemised", "tax_id", "reverse_charge", "tax_note",
	},
	core.SubjectPhone: append([]string{
		"account", "password", "rate_table", "lock_in", "lock_out", "max_in", "max_out", "max_calls", "max_contacts", "nat",
		"monthly_fee", "monthly_min", "monthly_max", "no_transfer", "domain", "extension", "internal",
	}, portalSettings...),
	core.SubjectMapping:        {"account", "rate_table", "addrs", "port", "tech_prefix", "username", "password", "disabled", "max_calls", "nat"},
	core.SubjectRateTable:      {"currency", "rounding", "split", "reseller", "deck", "notice_days"},
	core.SubjectReportSchedule: {"report", "format", "channel", "reseller", "every", "at", "paused"},
	core.SubjectUser:           {"name", "email", "account", "password", "disabled"},
	core.SubjectLetterhead: {
		"name", "address", "footer", "logo",
		"tax_id", "payment_details", "invoice_prefix", "credit_prefix", "channel", "reminder_days", "tax_currency",
	},
}

// portalSettings lists the settings that a customer may change in its own phones.
var portalSettings = []string{
	"do_not_disturb", "forward_always", "forward_busy", "forward_no_answer", "forward_offline", "forward_after",
	"forward_scheduled", "forward_hours", "forward_order", "voicemail_to",
}

// PortalMaySet reports whether a portal user may change the named setting in its own records.
func PortalMaySet(kind core.SubjectKind, setting string) bool {
	return kind == core.SubjectPhone && slices.Contains(portalSettings, setting)
}

// AccountOf returns the ID of the account that a record belongs to, or "" if there is none. An account belongs to
// itself.
func (s *State) AccountOf(about core.Subject) string { return accountOf(s.env.FindRecord(about)) }

func accountOf(record core.Record) string {
	switch r := record.(type) {
	case *ledger.Account:
		return r.ID
	case *directory.Phone:
		return r.Account
	case *directory.MappingGateway:
		return r.Account
	case *dids.DID:
		return r.Account
	case *rates.RateTable:
		return r.Reseller
	case *ledger.Subscription:
		return r.Account
	case *exports.ReportSchedule:
		return r.Reseller
	case *User:
		if r.Role == RolePortal { // only the switch's operator manages the logins of resellers
			return r.Account
		}
	case *exports.Letterhead:
		if r.ID != exports.DefaultLetterhead {
			return r.ID
		}
	}
	return ""
}

// branch yields a reseller's account, the accounts below it, and every record that refers to any of these accounts. The
// order is unspecified.
func (s *State) branch(reseller string) iter.Seq[core.Subject] {
	return func(yield func(core.Subject) bool) {
		s.walk(core.Subject{Kind: core.SubjectAccount, ID: reseller}, yield)
	}
}

func (s *State) walk(at core.Subject, yield func(core.Subject) bool) bool {
	if at.Kind == core.SubjectAccount {
		for by := range s.env.ReferrersOf(at) {
			if !s.walk(by, yield) {
				return false
			}
		}
	}
	return yield(at)
}

// CheckReseller returns [core.Forbidden] or [core.Full] if a reseller may not send a command. The argument reseller is the
// reseller's ID, or "" for the switch's operator, who is not restricted. The argument update holds the settings of a
// Put, and is nil for other commands.
func (s *State) CheckReseller(reseller string, do core.Body, about core.Subject, update *core.Update) core.Outcome {
	if reseller == "" {
		return core.Outcome{}
	}
	if order, ok := do.(*dids.Order); ok { // a reseller may place the orders that its customers may place
		about = core.Subject{Kind: core.SubjectAccount, ID: order.Account}
	}
	if why := s.beyondReseller(reseller, do.Kind(), about, update); why != "" {
		return core.Reject(core.Forbidden, fmt.Sprintf("reseller %q: %s", reseller, why))
	}
	if why := s.resellerLimit(reseller, about); why != "" {
		return core.Reject(core.Full, fmt.Sprintf("reseller %q: %s", reseller, why))
	}
	return core.Outcome{}
}

// beyondReseller returns the reason why a reseller may not make a change, or "" if it may. The state machine decides this
// rather than the API, because an account may be moved to another reseller before the command is applied.
func (s *State) beyondReseller(reseller string, do core.Kind, about core.Subject, b *core.Update) string {
	a := s.ledger.FindAccount(reseller)
	if a == nil || !a.Resells() {
		return "only the provider can change the customers of a reseller that earns commission"
	}
	if o := s.CheckActive(reseller); o.Code != core.OK {
		return o.Detail
	}
	if about.Kind == core.SubjectLetterhead {
		if about.ID != reseller || about.ID == exports.DefaultLetterhead {
			return fmt.Sprintf("a reseller can change only its own letterhead, whose ID is %q", reseller)
		}
		if do == core.KindPut {
			return s.settingBeyondReseller(a, b, s.env.Record(about))
		}
		return ""
	}
	old := s.env.Record(about)
	managed := resellerSettings[about.Kind] != nil && s.manages(a, about.Kind, accountOf(old))
	if do == core.KindPut && !managed && resellerSettings[about.Kind] != nil {
		// Check the reseller's rights in the same way whether or not the record exists. Otherwise the error message
		// would let a reseller discover the names of the operator's customers and carriers.
		if why := cmp.Or(s.creationBeyond(a, b.Record), s.settingBeyondReseller(a, b, nil)); why != "" || old == nil {
			return why
		}
	}
	if managed {
		switch do {
		case core.KindTopUp, core.KindSetRate, core.KindRollbackRates, core.KindActivateRates,
			core.KindIssueInvoice, core.KindCreditInvoice, core.KindSendInvoice, core.KindOrderDID, core.KindSetCredential:
			return ""
		case core.KindDelete:
			return cmp.Or(notAllotted(a, old), s.restrictionsEvaded(a.ID, old, nil))
		case core.KindPut:
			return s.settingBeyondReseller(a, b, old)
		}
	}
	return fmt.Sprintf("%s does not belong to this reseller or its sub-resellers", about)
}

// manages reports whether the reseller may change records of the given kind in an account. A reseller may change the
// records of its customers and sub-resellers, at any depth. In its own account, it may change only rate tables and
// report schedules.
func (s *State) manages(a *ledger.Account, kind core.SubjectKind, account string) bool {
	return s.ledger.InBranch(a.ID, account) && (account != a.ID || kind == core.SubjectRateTable || kind == core.SubjectReportSchedule)
}

func (s *State) creationBeyond(a *ledger.Account, r core.Record) string {
	about := r.Subject()
	switch {
	case about.Kind == core.SubjectUser && isAddress(about.ID): // the address may belong to somebody else
		return fmt.Sprintf("only the provider can use an email address as a login name: choose a name that begins with %q, and set email", a.ID+".")
	case about.Kind != core.SubjectPhone && !inNamespace(a, about.ID):
		return fmt.Sprintf("the name must begin with %q", a.ID+".")
	case about.Kind == core.SubjectUser && !s.manages(a, about.Kind, accountOf(r)):
		return "a new user must have the role portal and belong to one of the reseller's customers"
	case about.Kind == core.SubjectReportSchedule && !s.manages(a, about.Kind, accountOf(r)):
		return "the reseller (setting reseller) must be this reseller or one of its sub-resellers"
	case about.Kind != core.SubjectAccount && !s.manages(a, about.Kind, accountOf(r)):
		return "a new phone or gateway must belong to one of the reseller's customers, and a new rate table must belong to the reseller"
	}
	return notAllotted(a, r)
}

// inNamespace reports whether a name starts with the reseller's ID and a dot. Every name that a reseller chooses must
// have this form. Names are global, so without this rule a reseller could take a name that the switch's operator has
// used or is about to use.
func inNamespace(a *ledger.Account, name string) bool { return strings.HasPrefix(name, a.ID+".") }

// notAllotted returns an error message if a record has a number or address that the switch's operator has not allotted
// to the reseller, and "" otherwise. This matters because a phone receives all calls to its number, and a mapping
// gateway claims all calls from its addresses.
func notAllotted(a *ledger.Account, record core.Record) string {
	switch r := record.(type) {
	case *directory.Phone:
		if len(a.ResellerNumbers) == 0 || !number.Permitted(a.ResellerNumbers, nil, r.Number) {
			return fmt.Sprintf("the provider has not assigned the number %s to this reseller (reseller_numbers)", r.Number)
		}
	case *directory.MappingGateway:
		outside := func(p core.Prefix) bool { return !allotted(a, p) }
		if len(r.Addrs) == 0 || slices.ContainsFunc(r.Addrs, outside) {
			return "the gateway's addrs must be inside the networks that the provider has assigned (reseller_networks)"
		}
	}
	return ""
}

// allotted reports whether a network lies within the networks that the operator has allotted to a reseller.
func allotted(a *ledger.Account, p core.Prefix) bool {
	return within(a.ResellerNetworks, p)
}

// addressTaken reports whether a reseller's mapping gateway claims source addresses that already belong to a gateway of
// another tenant. There is one exception: the other gateway's network may be wider than the network allotted to the
// reseller. In that case the operator has deliberately given part of that network to the reseller.
func (s *State) addressTaken(a *ledger.Account, record core.Record) bool {
	g, ok := record.(*directory.MappingGateway)
	own := map[string]bool{} // the accounts that are known to be in the branch
	return ok && slices.ContainsFunc(g.Addrs, func(p core.Prefix) bool {
		for network, other := range s.directory.Enclosing(p) {
			if own[other.Account] || !allotted(a, network) {
				continue
			}
			if own[other.Account] = s.ledger.InBranch(a.ID, other.Account); !own[other.Account] {
				return true
			}
		}
		return false
	})
}

func (s *State) settingBeyondReseller(a *ledger.Account, b *core.Update, old core.Record) string {
	about := b.Record.Subject()
	if given, ok := b.Record.(*ledger.Account); ok && old == nil && given.Reseller == "" {
		return "a new customer must name its reseller in the setting reseller"
	}
	for _, f := range schema.Of(b.Record).Where(b.Changes).Unlike(schema.Of(cmp.Or(old, s.env.Blank(about)))) {
		switch value := f.String(); {
		case f.Name == "role" && value == RolePortal:
		case !slices.Contains(resellerSettings[about.Kind], f.Name):
			return fmt.Sprintf("only the provider can change %s", f.Name)
		case len(f.Bytes()) > maxSettingBytes && f.Name != "logo":
			return fmt.Sprintf("%s is longer than %d bytes, which is the limit for a reseller; shorten the list", f.Name, maxSettingBytes)
		case f.Name == "reseller" && !s.ledger.InBranch(a.ID, value):
			return "the reseller (setting reseller) must be this reseller or one of its sub-resellers"
		case f.Name == "reseller" && len(s.env.ReferrersOf(core.Subject{Kind: core.SubjectAccount, ID: value})) >= maxCustomers:
			return fmt.Sprintf("%q has reached the limit of %d customers", value, maxCustomers)
		case (f.Name == "reseller" || f.Name == "currency" || f.Name == "type") && len(s.env.ReferrersOf(about)) > maxRechecked:
			return fmt.Sprintf("%s is used by more than %d records, so only the provider can change %s", about, maxRechecked, f.Name)
		case f.Name == "channel" && value != a.ID && value != "":
			return fmt.Sprintf("a reseller can send mail only through the channel %q, which the provider creates", a.ID)
		case f.Name == "account" && !s.manages(a, about.Kind, value):
			return fmt.Sprintf("customer %q not found", value)
		case f.Name == "domain" && value != "" && !s.seesDomain(a, value):
			return fmt.Sprintf("domain %q not found", value)
		case f.Name == "username" && value != "" && !inNamespace(a, value):
			return fmt.Sprintf("the username must begin with %q", a.ID+".")
		case f.Name == "addrs" && notAllotted(a, b.Record) != "":
			return notAllotted(a, b.Record)
		case (f.Name == "port" || f.Name == "tech_prefix" || f.Name == "username") && notAllotted(a, old) != "":
			return notAllotted(a, old) // these settings decide which gateway gets the calls from a shared address
		case f.Name == "addrs" && s.addressTaken(a, b.Record), (f.Name == "port" || f.Name == "tech_prefix") && s.addressTaken(a, old):
			return "another customer of the provider uses this address; choose a different address"
		case f.Name == "rate_table" && value != "" && value != a.RateTable &&
			!s.ledger.InBranch(a.ID, s.AccountOf(core.Subject{Kind: core.SubjectRateTable, ID: value})):
			return fmt.Sprintf("rate table %q not found", value)
		}
	}
	return s.restrictionsEvaded(a.ID, old, b)
}

// seesDomain reports whether a SIP domain exists and belongs to a reseller's branch or to a reseller above it.
func (s *State) seesDomain(a *ledger.Account, name string) bool {
	d, found := s.env.Record(core.Subject{Kind: core.SubjectDomain, ID: name}).(*directory.Domain)
	return found && (s.ledger.InBranch(a.ID, d.Account) || s.ledger.InBranch(d.Account, a.ID))
}

// OutsideReferrer implements [rates.Resellers]. It checks that a reseller's rate table is used only by that reseller's
// customers. It returns the name of the first other record that uses the table, or "" if there is none.
func (s *State) OutsideReferrer(t *rates.RateTable) string {
	if t.Reseller == "" {
		return ""
	}
	return s.env.FirstReferrer(t.Subject(), func(by core.Subject) bool {
		account := s.AccountOf(by)
		return account == t.Reseller || !s.ledger.InBranch(t.Reseller, account)
	})
}

// ResellerMaySet reports whether a reseller may change the named setting in its customers' records.
func ResellerMaySet(kind core.SubjectKind, setting string) bool {
	return slices.Contains(resellerSettings[kind], setting)
}
