package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// The note of an account says how far its move has come. Unlike idempotency keys and payments, the note never expires.
// An account with any other note counts as moved, so an edited note can prevent a transfer but cannot repeat it.
const (
	noteWaiting  = vos.NoteWaiting
	noteLocked   = vos.NoteWaiting + vos.StaysLocked
	noteDisabled = vos.NoteDisabledAccount
	noteMoving   = vos.NoteMoving + " after payment %d"
)

// account is a translated account.
type account struct {
	*object
	row     *row
	carrier bool
	balance billing.Amount
	rates   *rateTable // nil if the account has no rates
}

func (p *Plan) addAccounts() {
	system := p.checkSystem()
	p.addSystemList(system)
	details, orders := p.source.by("e_customerdetail", "customer_id"), p.source.by("e_suiteorder", "customer_id")
	var all []*account
	for _, r := range p.source["e_customer"] {
		a, id := p.addAccount(r), r.get("id").text
		all, p.accounts[id] = append(all, a), a
		for _, d := range details[id] {
			a.describe(d.get("address"), "address", d.get("address").text)
			a.describe(d.get("email"), "email", vos.List(d.get("email").text))
			if a.settings["name"] == "" {
				a.settings["name"] = a.shortName(d.get("companyname"))
			}
			a.rest(d)
		}
		for _, order := range orders[id] {
			a.checkSubscription(order)
		}
		if !a.carrier && system.disabled {
			a.fail(value{}, "a table that may restrict all calls is not understood")
		}
	}
	for _, a := range all {
		if a.rates != nil && a.rates.disabled {
			a.fail(a.row.get("feerategroup_id"), "the rate table is disabled")
		} else if a.rates != nil && (!a.carrier || len(a.rates.rates) > 0) { // an empty table would lock a carrier's routes
			a.settings["rate_table"] = a.rates.id
		}
		p.findReseller(a)
		a.rest(a.row)
	}
}

func (p *Plan) addAccount(r *row) *account {
	a := &account{object: p.add("account", r.get("account").text), row: r}
	kind, err := vos.AccountTypes().Value(a.integer(r.get("type")))
	if err != nil {
		a.omit(r.get("type"), "only customers, resellers and carriers are imported")
	}
	a.owner, a.carrier, a.balance = a.id, kind == client.AccountCarrier, a.amount(r.get("money"))
	locked := code(a.subject, r.get("locktype"), vos.Locks())
	a.settings = map[string]any{
		"type": kind, "currency": p.options.Currency, "name": a.shortName(r.get("name")), "note": noteWaiting, "rate_table": "",
		"locked": locked || !a.carrier, // a carrier serves both switches during the migration
	}
	a.whenDisabled = map[string]any{"locked": true, "note": noteDisabled}
	a.keepLock = a.carrier
	if locked && !a.carrier {
		a.settings["note"] = noteLocked
	}
	if credit := r.get("limitmoney"); !a.carrier {
		a.set(credit, "credit", a.amount(credit).String())
	} else if !credit.zero() {
		a.doubt(credit, "two switches cannot share the credit limit of a carrier; if accepted, the carrier has no limit")
	}
	a.set(r.get("validtime"), "expiry", a.date(r.get("validtime")))
	if a.carrier && locked {
		a.noteCarrierSwitch(r.get("locktype"))
	} else if a.carrier && a.settings["expiry"] != "" {
		a.noteCarrierSwitch(r.get("validtime"))
	}
	if v := r.get("alarmemail"); v.column != "" {
		a.describe(v, "alarm_email", vos.List(strings.ReplaceAll(v.text, ";", ",")))
	}
	zone := r.get("timezoneid")
	if _, err := time.LoadLocation(zone.text); err != nil || zone.text == "Local" {
		a.report(zone, notImported, "the time zone is unknown")
	} else {
		a.describe(zone, "time_zone", zone.text)
	}
	if calendar := r.get("calendar_id"); !calendar.none() {
		a.doubt(calendar, "calendars are not imported")
	}
	a.rates = p.ratesOf(a)
	return a
}

// findReseller puts an account below its agent, if the whole chain of agents is valid.
func (p *Plan) findReseller(a *account) {
	v := a.row.get("customer_id")
	for at, depth := v, 1; !at.none(); depth++ {
		above := p.accounts[at.text]
		if above == nil || above.omitted || above.carrier || a.carrier || depth > ledger.MaxResellers {
			a.fail(v, fmt.Sprintf("the account and its agents must be imported customers, with at most %d levels of agents", ledger.MaxResellers))
			return
		}
		at = above.row.get("customer_id")
	}
	a.settings["reseller"] = ""
	if !v.none() {
		a.settings["reseller"] = p.accounts[v.text].id
		p.accounts[v.text].settings["is_reseller"] = true
	}
}

// checkSystem reports the tables that are in use but not translated. The returned subject is disabled if they may
// restrict calls.
func (p *Plan) checkSystem() *subject {
	system := p.about("system", "")
	for _, table := range slices.Sorted(maps.Keys(p.source)) {
		switch v := (value{column: table}); {
		case table == systemList && !p.options.deniesSystemList():
			system.doubt(v, "the list may block or exempt its numbers; name it with --deny-list, or accept that it is ignored")
		case required[table] != "":
		case listed(harmlessTables, table):
			system.report(v, notImported, "the table is not translated")
		default:
			system.doubt(v, "the table is not translated, and may change prices or restrict calls")
		}
	}
	return system
}

// belongsTo assigns a gateway or phone to the account that v refers to. If that is impossible, it leaves the object out.
func (o *object) belongsTo(v value, carrier bool) {
	a := o.plan.accounts[v.text]
	if a == nil || a.omitted || a.carrier != carrier {
		o.omit(v, "the account is missing or has the wrong type")
		return
	}
	o.owner, o.settings["account"] = a.id, a.id
	if a.disabled {
		o.fail(v, "the account is disabled")
	}
}
