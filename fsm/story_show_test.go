package fsm_test

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// shows holds the transcript commands that print parts of the state.
var shows = map[string]func(*story, words) string{
	"standing":        showStanding,
	"try":             tryCallees,
	"online-payments": showOnlinePayments,
	"questions":       showQuestions,
	"invoices":        showInvoices,
	"alarms":          showAlarms,
	"alarm-history":   showAlarmHistory,
	"cdr": func(p *story, _ words) string {
		var b strings.Builder
		for _, r := range p.cdrs {
			b.WriteString(p.cdr(&r))
		}
		p.cdrs = nil
		return b.String()
	},
	"ledger": func(p *story, _ words) string {
		var b strings.Builder
		for _, t := range p.transfers {
			fmt.Fprintf(&b, "%d %s: %s -> %s %s %s", t.Seq, t.Kind, t.Debit, t.Credit, t.Amount, t.Currency)
			if t.Memo != "" {
				fmt.Fprintf(&b, " (%s)", t.Memo)
			}
			b.WriteString("\n")
		}
		p.transfers = nil
		return b.String()
	},
	"events": func(p *story, _ words) string {
		var b strings.Builder
		for _, e := range p.events {
			fmt.Fprintf(&b, "%s\n", eventText(&e))
		}
		p.events = nil
		return b.String()
	},
	"balance": func(p *story, w words) string {
		var b strings.Builder
		for _, id := range w.list[1:] {
			if a, ok := p.state.Ledger.Account(id); ok {
				fmt.Fprintf(&b, "%s: %s, reserved %s, available %s, %d live\n", id, a.Balance.Funds, a.Balance.Reserved, a.Balance.Available(), a.Live)
				continue
			}
			for _, h := range p.state.Ledger.Houses() {
				if h.Name == id {
					fmt.Fprintf(&b, "%s: %s %s\n", id, h.Amount, h.Currency)
				}
			}
		}
		return b.String()
	},
	"purchases": func(p *story, w words) string {
		var b strings.Builder
		for _, u := range p.state.Ledger.Purchases(w.at(1)) {
			fmt.Fprintf(&b, "%d %s: %s left, %s of them reserved, until %s\n", u.ID, u.Package,
				billing.SecondsOf(u.Balance.Funds), billing.SecondsOf(u.Balance.Reserved), p.since(u.Until))
		}
		return cmp.Or(b.String(), "none\n")
	},
	"login": func(p *story, w words) string {
		g, _ := p.state.Directory.RoutingGateway(w.at(1))
		line := "no address registers"
		if a, ok := p.state.Directory.Registrant(&g); ok {
			line = fmt.Sprintf("%s of %s registers", a.IP, a.Owner)
		}
		r := g.Registration
		return fmt.Sprintf("%q with %q: %s; %d %s by %s of %q since %s\n", g.Login.User, g.Login.Password, line, r.Status, r.Reason, r.ServiceAddr, r.Node, p.since(r.Since))
	},
	"gateway-binding": func(p *story, w words) (text string) {
		for _, g := range p.state.Directory.DynamicGateways(w.at(1)) {
			if b := g.Binding; b.Active() {
				text += fmt.Sprintf("%s: at %s from %s until %s\n", g.Subject, b.Contact(), p.since(b.Since), p.since(b.Expires))
			} else {
				text += fmt.Sprintf("%s: not registered\n", g.Subject)
			}
		}
		return text
	},
	"sums": func(p *story, _ words) string {
		var b strings.Builder
		for _, sum := range p.state.Ledger.Sums() {
			fmt.Fprintf(&b, "%s: customers %s + carriers %s + house %s = %s, reserved %s\n", sum.Currency, sum.Customers, sum.Carriers, sum.House, sum.Total, sum.Reserved)
		}
		return b.String()
	},
	"calls": func(p *story, _ words) string {
		var b strings.Builder
		for _, c := range p.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0) {
			owner := string(c.Owner)
			if c.ServiceAddr != "" {
				owner = c.ServiceAddr + " of " + owner
			}
			fmt.Fprintf(&b, "%s: %s, %s of %s, epoch %d at %s#%d, reserved %s for %s\n",
				callName(c.ID), c.State, c.Caller, c.Account, c.Epoch, owner, c.Incarnation, c.Reserved, c.Granted)
		}
		return b.String()
	},
	"members": func(p *story, _ words) string {
		var b strings.Builder
		for _, m := range p.state.Members.List() {
			fmt.Fprintf(&b, "%s: incarnation %d, up %t", m.Node, m.Incarnation, m.Up)
			if m.Draining {
				fmt.Fprintf(&b, ", drained by %q for %q", m.DrainBy, m.DrainReason)
			}
			b.WriteString("\n")
		}
		return b.String()
	},
	"certificates": func(p *story, w words) (out string) {
		now := p.state.At()
		for _, c := range p.state.Certificates.All() {
			out += fmt.Sprintf("%s: valid for %s, next order in %s, due %t, error %q\n", c.ID,
				max(c.Issued.Expires, now).Sub(now), max(c.NextOrder, now).Sub(now), c.Due(now, w.text("account", "first")), c.Error)
		}
		return out
	},
	"sinks": func(p *story, _ words) (out string) {
		for _, k := range p.state.Exports.Sinks() {
			out += fmt.Sprintf("%s: by %q, cursor %d, backlog %d, lost %d, error %q\n", k.ID, p.state.Exports.SinkRunner(&k), k.Progress.Cursor, p.state.Exports.SinkBacklog(&k), k.Progress.Lost, k.Progress.Error)
		}
		return out
	},
	"notices": func(p *story, _ words) (out string) {
		for _, n := range p.state.Notices() {
			out += strings.Join(strings.Fields(fmt.Sprintln(n.Type, n.Account, n.Subject, n.RoutingGateway, n.Reason, n.Amount, n.Balance)), " ") + "\n"
		}
		return out
	},
	"days": func(p *story, _ words) string {
		var b strings.Builder
		first := core.DayOf(p.start)
		for _, d := range p.state.Ledger.Days() {
			fmt.Fprintf(&b, "day %d: records %d to %d, transfers %d to %d\n", d.Day-first, d.First, d.Last, d.FirstTransfer, d.LastTransfer)
		}
		day, before := p.state.Ledger.Horizon()
		if day != 0 {
			fmt.Fprintf(&b, "kept from day %d on, behind a record: %t\n", day-first, before != core.Hash{})
		}
		return b.String()
	},
	"contacts": func(p *story, w words) string {
		var b strings.Builder
		for _, c := range p.state.Directory.Bindings(w.at(1)) {
			by := "nobody"
			if n, ok := p.state.Directory.FlowOwner(c.Flow); ok {
				by = string(n)
			}
			fmt.Fprintf(&b, "%s (%s) q %d over %s by %s until %s\n", c.Contact, c.ID, c.Q, c.Flow.Via, by, p.since(c.Expires))
		}
		return b.String()
	},
	"addresses": func(p *story, _ words) string {
		var b strings.Builder
		for _, a := range p.state.Members.Addresses() {
			fmt.Fprintf(&b, "%s (%s) of %s: epoch %d, ", a.IP, a.Move, cmp.Or(a.Home, "nobody"), a.Epoch)
			if a.Owner == "" {
				b.WriteString("served by nobody\n")
				continue
			}
			fmt.Fprintf(&b, "served by %s#%d\n", a.Owner, a.Incarnation)
		}
		return b.String()
	},
	"orphans": func(p *story, w words) string {
		var b strings.Builder
		n := core.NodeID(w.at(1))
		for _, o := range p.state.Calls.Orphans(n, p.incs[n]) {
			c := o.Call()
			fmt.Fprintf(&b, "%s ended %s as %s, %s %d: epoch %d at %s of %s#%d", callName(c.ID), p.since(o.Ended), c.State, o.Reason, o.Status, c.Epoch, c.ServiceAddr, c.Owner, c.Incarnation)
			for leg, name := range map[calls.Legs]string{calls.LegA: "the caller", calls.LegB: "the callee"} {
				if o.Notified&leg != 0 {
					b.WriteString(", " + name + " knows")
				}
			}
			b.WriteString("\n")
		}
		return b.String()
	},
	"blocks": func(p *story, _ words) string {
		var b strings.Builder
		for _, k := range p.state.Fraud.BlacklistEntries(0, nil, 0) {
			fmt.Fprintf(&b, "%s is %s", k.Number, k.List)
			if k.Scope != "" {
				fmt.Fprintf(&b, " at %s", k.Scope)
			}
			if k.Account != "" {
				fmt.Fprintf(&b, " through %s", k.Account)
			}
			fmt.Fprintf(&b, " until %s", p.since(k.Until))
			if k.Manual {
				fmt.Fprintf(&b, ", manual %q; %d refused since\n", k.Memo, k.Hits)
				continue
			}
			fmt.Fprintf(&b, ": %d of %d within %s from %s, such as a call with %s; %d refused since\n",
				k.Count, k.Limit, k.Window, p.since(k.First), k.Sample, k.Hits)
		}
		return b.String()
	},
	"tables": func(p *story, _ words) string {
		var b strings.Builder
		for _, t := range p.state.Rates.RateTables("", 0) {
			fmt.Fprintf(&b, "%s: version %d with %d rows, before it %d\n", t.ID, t.Active, t.Rows, t.Previous)
		}
		return b.String()
	},
	"rate": func(p *story, w words) string {
		r, version, ok := p.state.Rates.LookupRate(w.at(1), rates.QueryFor(number.Plain(w.at(2)), w.text("caller", "")), p.now.Add(w.duration("at")))
		if !ok {
			return "none\n"
		}
		return fmt.Sprintf("%s: %s by version %d%s\n", r.Prefix, r.Price, version, p.terms(&r))
	},
	"rates": func(p *story, w words) string {
		t, _ := p.state.Rates.RateTable(w.at(1))
		chunks, _ := p.state.Rates.RateChunks(t.ID, w.number("version", t.Active))
		var b strings.Builder
		for r := range chunks.From(w.text("prefix", "")) {
			fmt.Fprintf(&b, "%s: %s/%d/%d%s\n", r.Prefix, r.Price, r.First, r.Next, p.terms(r))
		}
		return b.String()
	},
	"versions": func(p *story, w words) string {
		var b strings.Builder
		for _, v := range p.state.Rates.RateVersions(w.at(1)) {
			fmt.Fprintf(&b, "%d: %d rows, %d changes", v.Version, v.Rows, v.Changes)
			if v.From != 0 {
				b.WriteString(", from " + p.since(v.From))
			}
			b.WriteByte('\n')
		}
		return b.String()
	},
	"incidents": func(p *story, _ words) string {
		var b strings.Builder
		for _, i := range p.state.Fraud.Incidents(p.now) {
			fmt.Fprintf(&b, "%s by %s until %s: %s; %d ended, %d refused\n", i.Account, i.Rule, p.since(i.Until), i.Evidence, i.Ended, i.Refused)
		}
		return cmp.Or(b.String(), "none\n")
	},
	"quality": func(p *story, w words) string {
		var b strings.Builder
		for _, q := range p.state.Directory.Qualities(w.text("of", ""), p.now) {
			fmt.Fprintf(&b, "%s %q: %v, ASR %d%%, ACD %s, PDD %s\n", q.Gateway, q.Destination, q.Outcomes, q.ASR(), q.ACD(), q.PDD())
		}
		return cmp.Or(b.String(), "none\n")
	},
	"simulate": func(p *story, w words) string {
		x := p.state.Calls.Simulate(*commands["start"](p, w).(*calls.StartCall), core.NodeID(w.text("node", "n1")), p.now)
		var b strings.Builder
		fmt.Fprintf(&b, "%s %s\n  by %s for %s: %s -> %s, rate %s of %s v%d, reserved %s for %s\n", x.Code, x.Detail,
			x.MappingGateway, x.Account, x.Caller, x.Callee, x.Rate.Price, x.RateTable, x.RateVer, x.Reserved, x.Talk)
		for _, c := range x.Candidates {
			fmt.Fprintf(&b, "  %s: %s -> %s at %s\n", c.Gateway, c.Caller, c.Callee, strings.TrimSpace(c.Cost.Price.String()+" "+c.Cost.Class))
		}
		for _, k := range x.Skipped {
			fmt.Fprintf(&b, "  skipped %s: %s\n", k.Gateway, k.Reason)
		}
		return b.String()
	},
	// restore replaces the state with a copy that was restored from its snapshot. This must make no observable
	// difference.
	"restore": func(p *story, _ words) string {
		restored := copyOf(p.t, p.state)
		if restored.Hash() != p.state.Hash() {
			p.t.Error("the restored state has another hash")
		}
		p.state = restored
		return "ok\n"
	},
}

// setup is the transcript that creates the usual test accounts. The customer acme calls from 192.0.2.10 and pays 0.01 a
// second. The carrier charges 0.12 a minute for the prefix 49.
const setup = `
node n1
node n2
node n3
table std
import std 44:0.60/1/1 49:0.60/1/1
activate std rows=2
table cost
import cost 49:0.12/1/1
activate cost
account acme table=std
carrier carrier table=cost
mapping_gateway acme-in account=acme addr=192.0.2.10
routing_gateway carrier-out account=carrier prefixes=49
`

type fataler interface {
	Helper()
	Fatal(...any)
}

// copyOf returns a copy of the state, made by writing and restoring a snapshot.
func copyOf(t fataler, s *fsm.State) *fsm.State {
	t.Helper()
	view := s.Snapshot()
	defer view.Release()
	var b bytes.Buffer
	if _, err := view.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	restored, err := fsm.Restore(&b)
	if err != nil {
		t.Fatal(err)
	}
	return restored
}

// terms describes when a rate row is in effect, unless it always is.
func (p *story) terms(r *rates.RateRow) string {
	var b strings.Builder
	if r.Class != "" {
		b.WriteString(", " + r.Class)
	}
	if r.Period != "" {
		b.WriteString(", " + r.Period)
	}
	if r.From != 0 {
		b.WriteString(", from " + p.since(r.From.Time()))
	}
	if r.Until != 0 {
		b.WriteString(", until " + p.since(r.Until.Time()))
	}
	return b.String()
}

func (p *story) cdr(r *calls.CDR) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d", r.Seq)
	if r.Amends != 0 {
		fmt.Fprintf(&b, " amends %d", r.Amends)
	}
	id := r.Call
	if r.Reason == core.EndLateAnswer {
		id = r.Peer
	}
	fmt.Fprintf(&b, " %s: %s -> %s by %s %d", callName(id), r.Caller, r.Callee, r.Reason, r.SIPStatus)
	if r.Mode == cdrs.ModeIllegal {
		b.WriteString(" illegal")
	}
	if r.ProtocolA != directory.SIP || r.ProtocolB != directory.SIP {
		fmt.Fprintf(&b, ", from %s to %s", r.ProtocolA, r.ProtocolB)
	}
	if r.Aggregate > 1 {
		fmt.Fprintf(&b, ", %d attempts from %s", r.Aggregate, r.Source)
	}
	if r.Answered != 0 {
		fmt.Fprintf(&b, ", %s %s (billed %s, rate %s) fee %s cost %s", r.EndedBy, r.Duration, r.Billed, r.Rate.Price, r.Fee, r.Cost)
	}
	if r.Rate.Class+r.CostRate.Class != "" {
		fmt.Fprintf(&b, ", sold as %q, bought as %q", r.Rate.Class, r.CostRate.Class)
	}
	for _, p := range r.Prepaid {
		fmt.Fprintf(&b, ", %s by package %s", p.Time, p.Package)
	}
	if d := r.Unrelayed(); d != 0 {
		fmt.Fprintf(&b, ", %s not relayed", d)
	}
	for _, w := range r.Waivers {
		fmt.Fprintf(&b, ", %s %s (%s)", w.Amount, map[bool]string{false: "waived", true: "not waived"}[w.Denied], w.Reason)
	}
	if r.OverGrant != 0 {
		fmt.Fprintf(&b, ", %s beyond the grant", r.OverGrant)
	}
	if r.Recorded {
		b.WriteString(", recorded")
	}
	if r.Estimated {
		b.WriteString(", estimated")
	}
	if len(r.Owners) > 1 {
		var owners []string
		for _, o := range r.Owners {
			owners = append(owners, fmt.Sprintf("%s:%d", o.Node, o.Epoch))
		}
		slices.Sort(owners)
		fmt.Fprintf(&b, ", owners %s", strings.Join(owners, " "))
	}
	b.WriteString("\n")
	return b.String()
}

func eventText(e *core.Event) string {
	switch e.Kind {
	case core.EventCallEnded:
		return fmt.Sprintf("call %s of %s ended: %s", callName(e.Call), e.Node, e.Reason)
	case core.EventCallMoved:
		return fmt.Sprintf("call %s moved to %s", callName(e.Call), e.Node)
	case core.EventGrantShortened:
		return fmt.Sprintf("call %s has a shorter grant", callName(e.Call))
	case core.EventAccountFunded:
		return "account " + e.ID + " is funded"
	case core.EventMember:
		return "member " + string(e.Node)
	case core.EventAddress:
		return "address " + e.ID + " goes to " + cmp.Or(string(e.Node), "nobody")
	case core.EventBinding:
		return "contacts of " + e.ID
	case core.EventRates:
		return fmt.Sprintf("rates %s version %d", e.ID, e.Version)
	}
	return "config " + e.ID
}
