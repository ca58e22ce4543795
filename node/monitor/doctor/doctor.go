// Package doctor finds settings that are valid but probably not intended, such as a carrier without a rate table.
//
// It never changes anything and raises no alarm. A setting that can never work does not belong here: the state machine
// rejects it when it is saved.
//
//	findings := doctor.Examine(replica.View, repair.Available())
package doctor

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/table"
	"tandem/node/client"
)

// maxFindings limits the findings for each type of record, so that thousands of similar phones do not hide other
// findings.
const maxFindings = 200

// Examine looks for problems in the configuration and returns them as findings. It reads the replicated state through
// the given function. Each read copies only one page of records, because it blocks Apply. The argument repair is the
// reason why this node cannot move TCP connections, or nil if it can.
func Examine(view func(func(*fsm.State)), repair error) []client.SettingFinding {
	e := &examination{
		view: view, findings: []client.SettingFinding{}, counts: map[core.SubjectKind]int{}, emptyLists: map[string]bool{},
		used: map[string]bool{}, inherited: map[string]bool{}, tables: map[string]bool{},
	}
	view(func(s *fsm.State) { e.h323 = h323Failover(s, repair) })
	each(e, core.SubjectNumberList, func(l *lists.NumberList) { e.emptyLists[l.Name] = len(l.Numbers)+len(l.Groups) == 0 })
	each(e, core.SubjectRouting, e.routingGateway)
	each(e, core.SubjectMapping, e.mappingGateway)
	each(e, core.SubjectPhone, e.phone)
	each(e, core.SubjectAccount, e.account)
	each(e, core.SubjectRateTable, e.rateTable)
	view(e.backup)
	return e.findings
}

func (e *examination) backup(s *fsm.State) {
	switch newest, active := s.Exports.Restorable(); {
	case !active:
		e.report(&exports.Sink{}, "the cluster has no continuous backup", "create or resume a sink of type backup")
	case newest == 0:
		e.report(&exports.Sink{}, "the continuous backup has no restorable moment yet", "check the last error of the backup sink")
	}
}

type examination struct {
	view     func(func(*fsm.State))
	findings []client.SettingFinding
	counts   map[core.SubjectKind]int

	h323       client.SettingFinding // the problem of every H.323 gateway, if there is one
	emptyLists map[string]bool
	routes     []route         // the routing gateways that can carry calls
	used       map[string]bool // accounts that have a gateway or phone
	inherited  map[string]bool // accounts whose rate table a mapping gateway or phone relies on
	tables     map[string]bool // rate tables in use
}

type route struct {
	*directory.RoutingGateway
	codecs []string
}

// each passes a copy of every record of one type, such as accounts or phones, to visit.
func each[R core.Record](e *examination, kind core.SubjectKind, visit func(R)) {
	for after := ""; ; {
		var page []core.Record
		e.view(func(s *fsm.State) { page = s.Records(fsm.EntityOf(kind), after, table.MaxPage) })
		if len(page) == 0 {
			return
		}
		for _, r := range page {
			visit(r.(R))
		}
		after = page[len(page)-1].Subject().ID
	}
}

func (e *examination) report(r core.Record, problem, fix string) {
	about := r.Subject()
	if e.counts[about.Kind]++; e.counts[about.Kind] <= maxFindings {
		e.findings = append(e.findings, client.SettingFinding{
			Entity: about.Kind.String(), Path: fsm.EntityOf(about.Kind).Path, ID: about.ID, Problem: problem, Fix: fix,
		})
	}
}

func (e *examination) routingGateway(g *directory.RoutingGateway) {
	e.used[g.Account] = true
	if g.Disabled {
		return
	}
	e.numberRules(g, &g.Rules)
	e.protocol(g, g.Protocol)
	if g.RegistersBySIP() && g.Login.Password == "" {
		e.report(g, "It has no password, so it cannot register.", "Set a password.")
	} else if g.Login.Dynamic {
		e.dynamicGateway(g, g.AsDynamic())
	} else if g.Login.User != "" && g.Login.Password == "" && g.Protocol == directory.SIP {
		e.report(g, "It has a username but no password, so it cannot answer the carrier's challenge.", "Set a password.")
	}
	if len(g.Prefixes) == 0 {
		var a ledger.Account
		if e.view(func(s *fsm.State) { a, _ = s.Ledger.Account(g.Account) }); a.Type != ledger.Customer { // a customer's gateway is a target for DIDs
			e.report(g, "It has no prefixes, so it registers but carries no outbound calls.", "Add prefixes if it should carry outbound calls.")
		}
		return
	}
	e.routes = append(e.routes, route{g, codecsOf(&g.Profile)})
}

// h323Failover returns the reason why H.323 calls would not survive a node failover, or an empty finding if they would.
func h323Failover(s *fsm.State, repair error) client.SettingFinding {
	for _, a := range s.Members.Addresses() {
		if a.Move == members.MoveReinvite {
			return client.SettingFinding{
				Problem: fmt.Sprintf("Its H.323 calls on the service address %s end when their node fails, because that address cannot move.", a.IP),
				Fix:     "Use service addresses that move by netlink or by a hook.",
			}
		}
	}
	if repair != nil {
		return client.SettingFinding{
			Problem: fmt.Sprintf("Its H.323 calls end when their node fails, because this node cannot move TCP connections: %v.", repair),
			Fix:     "Run the nodes with the capabilities CAP_NET_ADMIN and CAP_NET_RAW, as the systemd unit does.",
		}
	}
	return client.SettingFinding{}
}

func (e *examination) protocol(g core.Record, p directory.Protocol) {
	if p == directory.H323 && e.h323.Problem != "" {
		e.report(g, e.h323.Problem, e.h323.Fix)
	}
}

func codecsOf(p *directory.Profile) []string {
	codecs, _ := directory.ParseCodecs(strings.ToLower(p.Codecs)) // validated when the setting was saved
	return codecs
}

// dynamicGateway examines a gateway that registers with this switch.
func (e *examination) dynamicGateway(record core.Record, g directory.DynamicGateway) {
	switch {
	case g.Secured && g.Password == "":
		e.report(record, "Its password was saved for SIP, so it cannot register with H.323.", "Set the password again.")
	case !g.Secured && len(g.Networks) == 0:
		e.report(record, "It has neither a password nor a list of addresses, so it cannot register.", "Set a password.")
	}
}

func (e *examination) mappingGateway(g *directory.MappingGateway) {
	if e.pays(g.Account, g.RateTable, g.SameAreaRates, g.UnknownAreaRates); g.Disabled {
		return
	}
	e.numberRules(g, &g.Rules)
	e.protocol(g, g.Protocol)
	if g.Dynamic() {
		e.dynamicGateway(g, g.AsDynamic())
	} else if g.Access.User != "" && g.Access.Realm == "" {
		e.report(g, "It has a username but no password, so it cannot authenticate.", "Set a password.")
	}
	everywhere := func(p core.Prefix) bool { return strings.HasSuffix(p.String(), "/0") }
	if g.Access.User == "" && slices.ContainsFunc(g.Addrs, everywhere) {
		e.report(g, "It accepts calls from every address without a password.", "List the customer's addresses.")
	}
	own := codecsOf(&g.Profile)
	allowed := func(r route) bool { return g.MayUse(r.ID, r.Group) }
	usable := func(r route) bool {
		shared := func(codec string) bool { return slices.Contains(own, codec) }
		return allowed(r) && (len(own) == 0 || len(r.codecs) == 0 || slices.ContainsFunc(r.codecs, shared))
	}
	switch {
	case len(e.routes) == 0:
		e.report(g, "It can call only phones, because there is no enabled routing gateway with prefixes.", "Add or enable a routing gateway.")
	case !slices.ContainsFunc(e.routes, allowed):
		e.report(g, "It can call only phones, because it is not allowed to use any enabled routing gateway.",
			"Enable a routing gateway that it may use, or change its routes.")
	case !slices.ContainsFunc(e.routes, usable):
		e.report(g, "It can call only phones, because it has no codec in common with its routing gateways.",
			"Allow a common codec on both gateways.")
	}
}

func (e *examination) phone(p *directory.Phone) {
	e.pays(p.Account, p.RateTable)
	e.numberRules(p, &p.Rules)
	if len(p.Secrets) == 0 {
		e.report(p, "It has no password, so it cannot register.", "Set a password.")
	}
}

// pays marks the account and the rate tables of a mapping gateway or phone as being in use.
func (e *examination) pays(account, table string, others ...string) {
	e.used[account], e.inherited[account] = true, e.inherited[account] || table == ""
	for _, id := range append(others, table) {
		e.tables[id] = true
	}
}

func (e *examination) numberRules(r core.Record, rules *directory.NumberRules) {
	for _, l := range [...]struct{ side, allow, deny string }{
		{"caller", rules.CallerWhite, rules.CallerBlack}, {"callee", rules.CalleeWhite, rules.CalleeBlack},
	} {
		switch {
		case l.allow == "":
		case l.allow == l.deny:
			e.report(r, fmt.Sprintf("Its list of allowed %ss, %q, is also its deny list, so no call passes.", l.side, l.allow),
				"Use different lists to allow and to deny numbers.")
		case e.emptyLists[l.allow]:
			e.report(r, fmt.Sprintf("Its list of allowed %ss, %q, is empty, so no call passes.", l.side, l.allow),
				"Add numbers to the list, or choose another list.")
		}
	}
}

func (e *examination) account(a *ledger.Account) {
	e.tables[a.RateTable] = true
	carrier := a.Type == ledger.Carrier
	needsRates := e.inherited[a.ID] || !e.used[a.ID] && a.Commission == 0
	switch {
	case a.RateTable != "":
	case carrier:
		e.report(a, "This carrier has no rate table, so its calls appear to cost nothing and the profit is overstated.",
			"Import the carrier's rate deck and set the rate table.")
	case needsRates:
		e.report(a, "This customer has no rate table, so its calls are rejected.", "Set a rate table.")
	}
	if carrier && !e.used[a.ID] {
		e.report(a, "This carrier has no routing gateway, so it gets no calls.", "Add a routing gateway.")
	}
	if a.Invoicing.Period != ledger.InvoiceManually {
		e.invoices(a)
	}
}

// invoices reports what the scheduled invoices of a customer would lack.
func (e *examination) invoices(a *ledger.Account) {
	var from exports.Letterhead
	e.view(func(s *fsm.State) { from = s.Exports.LetterheadFor(a) })
	switch {
	case from.Name == "" || from.Address == "" || from.TaxID == "":
		e.report(a, "Its invoices lack the seller's name, address or tax number.", "Complete the seller's letterhead.")
	case a.Name == "" || a.Address == "":
		e.report(a, "Its invoices lack the customer's name or address.", "Set the display name and the postal address.")
	case from.Channel != "" && len(a.Email) == 0:
		e.report(a, "It has no email address, so its invoices are not mailed.", "Set an email address.")
	}
}

func (e *examination) rateTable(t *rates.RateTable) {
	if e.tables[t.ID] && t.Active == 0 {
		e.report(t, "It is in use but has no rates in force.", "Import a rate deck.")
	}
}
