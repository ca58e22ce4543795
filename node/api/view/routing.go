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
	"tandem/fsm/route"
	"tandem/node/client"
	"tandem/node/monitor/readiness"
)

// BlacklistKinds returns the names of the dynamic blacklists, indexed by the value of the list's constant.
func BlacklistKinds() []string {
	return []string{"", client.ListMalicious, client.ListNoAnswer, client.ListConcurrent, client.ListAddress}
}

// BlockedDirection returns the direction of the calls that a blacklist entry blocks, or "" for an IP address.
func BlockedDirection(b *fraud.BlacklistEntry) string {
	switch {
	case b.List == fraud.Addresses:
		return ""
	case b.List == fraud.NoAnswer:
		return client.DirectionTo
	case b.Both:
		return client.DirectionBoth
	}
	return client.DirectionFrom
}

// BlacklistEntry converts an entry of a dynamic blacklist to its API representation.
func BlacklistEntry(b *fraud.BlacklistEntry) client.BlacklistEntry {
	return client.BlacklistEntry{
		Number: b.Number, List: b.List.String(), Direction: BlockedDirection(b), Scope: b.Scope, Account: b.Account, Manual: b.Manual,
		Since: Time(b.Since), Until: Time(b.Until), Limit: b.Limit, Count: b.Count, Window: client.Seconds(b.Window),
		First: Time(b.First), LastCall: Time(b.LastCall), Node: string(b.Node), Sample: b.Sample,
		Hits: b.Hits, LastHit: Time(b.LastHit), Memo: b.Memo,
	}
}

// RoutingStatus adds a routing gateway's status to out: its call counts, whether it has a password, and its
// registration with the carrier. If the gateway is out of service, it also adds the reason and the end of that period.
func RoutingStatus(st *fsm.State, g *directory.RoutingGateway, out *client.RoutingGateway) {
	out.TurnedOff = readiness.TurnedOff(st, g)
	out.Live, out.CallsTotal, out.HasPassword = g.Live, g.CallsTotal, g.Login.Password != ""
	out.OutUntil, out.OutReason = Time(g.OutUntil), g.OutReason
	out.Binding = GatewayBinding(g.Login.Dynamic, st.Directory.RoutingBinding(g))
	if r := g.Registration; g.Login.Register {
		out.Registration = &client.Registration{Status: r.Status, Reason: r.Reason, ServiceAddr: r.ServiceAddr, Node: string(r.Node), Since: Time(r.Since)}
		if r.Active() {
			out.Registration.Server = r.Server.String()
		}
	}
}

// GatewayBinding converts a gateway's registration with this switch to its API representation. It returns nil if the
// gateway is not registered and does not need to be.
func GatewayBinding(dynamic bool, b directory.GatewayBinding) *client.GatewayBinding {
	switch {
	case !dynamic && !b.Active():
		return nil
	case !b.Active():
		return &client.GatewayBinding{}
	}
	return &client.GatewayBinding{
		Registered: true, Contact: b.Contact().String(), Source: b.Source.String(), ServiceAddr: b.ServiceAddr, Product: b.Product,
		Since: Time(b.Since), Expires: Time(b.Expires),
	}
}

// PhoneStatus adds a phone's status to out: whether it has a password for the current realm, its call counts, and its
// spending for the month.
func PhoneStatus(st *fsm.State, p *directory.Phone, out *client.Phone) {
	out.TurnedOff = readiness.TurnedOff(st, p)
	out.HasPassword = slices.ContainsFunc(p.Secrets, func(k directory.Secret) bool { return k.Realm == cmp.Or(p.Domain, st.Params().Realm) })
	out.LiveIn, out.LiveOut, out.CallsTotal = p.LiveIn, p.LiveOut, p.CallsTotal
	out.MonthSpent = p.Month.Spent
	for _, b := range st.Directory.Bindings(p.Number) {
		out.Registered, out.Device = true, cmp.Or(out.Device, b.UserAgent)
	}
}

// PhoneDetail adds to out the details that lists of phones omit: the phone's registered contacts and its bans.
func PhoneDetail(st *fsm.State, p *directory.Phone, out *client.Phone) {
	for _, b := range st.Directory.Bindings(p.Number) {
		_, reachable := st.Directory.FlowOwner(b.Flow)
		out.Contacts = append(out.Contacts, showContact(&b, reachable))
	}
	for _, b := range st.Fraud.UserBans(p.Login()) {
		out.Blocked = append(out.Blocked, BlacklistEntry(&b))
	}
}

func showContact(b *directory.Binding, reachable bool) client.Contact {
	return client.Contact{
		ID: b.ID, URI: b.Contact, ServiceAddr: b.Flow.ServiceAddr, Via: b.Flow.Via, Source: b.Flow.Peer.String(), Q: float64(b.Q) / 1000,
		UserAgent: b.UserAgent, Since: Time(b.Since), Expires: Time(b.Expires), Reachable: reachable,
	}
}

// Trouble describes the problem that currently demotes a gateway in routing, such as unanswered OPTIONS requests. It
// returns "" if there is no such problem.
func Trouble(st *fsm.State, g *directory.RoutingGateway, now core.Time) string {
	var nodes []string
	st.Members.EachMember(func(m *members.Member) {
		if m.Up && slices.Contains(m.Unreachable, g.ID) {
			nodes = append(nodes, string(m.Node))
		}
	})
	switch slices.Sort(nodes); {
	case st.Directory.Unregistered(g):
		return route.Unregistered.String()
	case now < g.OutUntil:
		return fmt.Sprintf("%s, %s left", g.OutReason, g.OutUntil.Sub(now).Round(time.Second))
	case len(nodes) > 0 && g.Protocol == directory.H323:
		return "does not accept H.323 connections from " + strings.Join(nodes, ", ")
	case len(nodes) > 0:
		return "does not answer OPTIONS from " + strings.Join(nodes, ", ")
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

func showSkipped(list []calls.Skip) []client.Skipped {
	out := make([]client.Skipped, len(list))
	for i, k := range list {
		out[i] = client.Skipped(k)
	}
	return out
}
