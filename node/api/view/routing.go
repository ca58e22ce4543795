package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/members"
	"tandem/node/client"
)

// BlacklistKinds returns the names of the dynamic blacklists, indexed by the value of the list's constant.
func BlacklistKinds() []string {
	return []string{"", client.ListMalicious, client.ListNoAnswer, client.ListConcurrent, client.ListAddress}
}

// BlacklistEntry converts an entry of a dynamic blacklist to its API representation.
func BlacklistEntry(b *fraud.BlacklistEntry) client.BlacklistEntry {
	return client.BlacklistEntry{
		Number: b.Number, List: b.List.String(), Scope: b.Scope, Account: b.Account, Manual: b.Manual,
		Since: Time(b.Since), Until: Time(b.Until), Limit: b.Limit, Count: b.Count, Window: client.Seconds(b.Window),
		First: Time(b.First), LastCall: Time(b.LastCall), Node: string(b.Node), Sample: b.Sample, Hits: b.Hits, Memo: b.Memo,
	}
}

// RoutingStatus adds a routing gateway's status to out: its call counts, whether it has a password, until when and why
// it is out of service, and its registration with the carrier.
func RoutingStatus(_ *fsm.State, g *directory.RoutingGateway, out *client.RoutingGateway) {
	out.Live, out.CallsTotal, out.HasPassword = g.Live, g.CallsTotal, g.Login.Password != ""
	out.OutUntil, out.OutReason = Time(g.OutUntil), g.OutReason
	if r := g.Registration; g.Login.Register {
		out.Registration = &client.Registration{Status: r.Status, Reason: r.Reason, ServiceAddr: r.ServiceAddr, Node: string(r.Node), Since: Time(r.Since)}
	}
}

// PhoneStatus adds a phone's status to out: whether it has a password for the current realm, its call counts, and its
// spending for the month.
func PhoneStatus(st *fsm.State, p *directory.Phone, out *client.Phone) {
	out.HasPassword = slices.ContainsFunc(p.Secrets, func(k directory.Secret) bool { return k.Realm == st.Params().Realm })
	out.LiveIn, out.LiveOut, out.CallsTotal = p.LiveIn, p.LiveOut, p.CallsTotal
	out.MonthSpent = p.Month.Spent
}

// PhoneDetail adds to out the details that lists of phones omit: the phone's registered contacts and its bans.
func PhoneDetail(st *fsm.State, p *directory.Phone, out *client.Phone) {
	for _, b := range st.Directory.Bindings(p.Number) {
		_, reachable := st.Directory.FlowOwner(b.Flow)
		out.Contacts = append(out.Contacts, showContact(&b, reachable))
	}
	for _, b := range st.Fraud.UserBans(cmp.Or(p.User, p.Number)) {
		out.Blocked = append(out.Blocked, BlacklistEntry(&b))
	}
}

func showContact(b *directory.Binding, reachable bool) client.Contact {
	return client.Contact{
		ID: b.ID, URI: b.Contact, ServiceAddr: b.Flow.ServiceAddr, Via: b.Flow.Via, Source: b.Flow.Peer.String(), Q: float64(b.Q) / 1000,
		UserAgent: b.UserAgent, Since: Time(b.Since), Expires: Time(b.Expires), Reachable: reachable,
	}
}

// Trouble returns the reason why a gateway does not have its usual position in the route order, or "" if it does.
func Trouble(st *fsm.State, g *directory.RoutingGateway, now core.Time) string {
	var nodes []string
	st.Members.EachMember(func(m *members.Member) {
		if m.Up && slices.Contains(m.Unreachable, g.ID) {
			nodes = append(nodes, string(m.Node))
		}
	})
	switch slices.Sort(nodes); {
	case now < g.OutUntil:
		return fmt.Sprintf("%s, %s left", g.OutReason, g.OutUntil.Sub(now).Round(time.Second))
	case len(nodes) > 0:
		return "does not answer OPTIONS of " + strings.Join(nodes, ", ")
	}
	return g.Poor()
}

// Measured converts the measured quality of a routing gateway to its API representation.
func Measured(q *directory.Quality) client.Measured {
	m := client.Measured{
		Attempts: q.Attempts(), ASR: q.ASR(), ACD: client.Seconds(q.ACD().Round(time.Second)), PDD: client.Seconds(q.PDD().Round(time.Millisecond)),
	}
	m.Answered, m.Busy, m.NoAnswer, m.Rejected, m.Failed = q.ByOutcome()
	return m
}

// Simulation converts the explanation of how a call would be routed to its API representation.
func Simulation(st *fsm.State, x *calls.Explanation) client.Simulation {
	out := client.Simulation{
		Code: x.Code.String(), Detail: x.Detail, SIPStatus: x.Refusal.Status, Ingress: x.Ingress, Account: x.Account,
		Caller: x.Caller, Callee: x.Callee, Routing: x.Ported.Routing, Quota: client.Seconds(x.Talk), Prepaid: client.Seconds(x.Prepaid),
		Candidates: []client.Candidate{}, Skipped: showSkipped(x.Skipped), Order: x.Order.String(),
	}
	if a, ok := st.Ledger.Account(x.Account); ok {
		out.Currency, out.Available = a.Currency, a.Balance.Available()
		out.Affords = client.Seconds(x.Affords)
	}
	if x.RateTable != "" {
		out.Rate = showCallRate(x.RateTable, x.RateVer, x.RatePrefix, x.Area, x.RatePeriod, x.Rate)
	}
	for i := range x.Candidates {
		c := &x.Candidates[i]
		shown := client.Candidate{
			Gateway: c.Gateway, Vendor: c.Vendor, Prefix: c.Prefix, Priority: c.Priority, Caller: c.Caller, Callee: c.Callee,
			Host: c.Host, Cost: c.Cost.Price,
		}
		for _, a := range c.Addrs {
			shown.Addrs = append(shown.Addrs, a.String())
		}
		if g, ok := st.Directory.RoutingGateway(c.Gateway); ok {
			m := &x.Merits[i]
			shown.Live, shown.MaxCalls, shown.Quality = g.Live, g.MaxCalls, Measured(&m.Quality)
			shown.Profit, shown.Trouble = m.Profit, m.Trouble
		}
		out.Candidates = append(out.Candidates, shown)
	}
	return out
}

func showSkipped(list []calls.Skip) []client.Skipped {
	out := make([]client.Skipped, len(list))
	for i, k := range list {
		out[i] = client.Skipped(k)
	}
	return out
}
