package workload

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/numtable"
	"tandem/fsm/sounds"
	"tandem/fsm/table"
)

// orderedCallee returns a number for a call that the switch places itself.
func (g *Generator) orderedCallee() string {
	return fmt.Sprintf("%s%c%06d", pick(g, "4420", "4477", "4930", "4490"), orderedMark, g.unique()%1_000_000)
}

func (g *Generator) playback() calls.Playback {
	return calls.Playback{Sound: pick(g, "beep", sounds.Tone), Times: uint16(g.rng.IntN(3))}
}

// originate returns a command that makes the switch place a call: either a callback, or a test call that plays a sound.
func (g *Generator) originate(s *fsm.State) []core.Body {
	b := &calls.Originate{First: pick(g,
		calls.Dial{Account: g.customer()}, calls.Dial{Account: "acme", MappingGateway: "acme-in"}, calls.Dial{Account: "acme", Gateway: "main"},
		calls.Dial{Account: "acme", MappingGateway: "phone:4410001"}, calls.Dial{Account: "north.shop", MappingGateway: "phone:4410003"})}
	b.First.Caller, b.First.Callee = Caller(g.rng.IntN(7)), g.orderedCallee()
	if g.oneIn(3) {
		b.Playback = g.playback()
		b.Playback.HangUp = true
	} else {
		b.Second.Callee = pick(g, g.orderedCallee(), g.orderedCallee(), "4410002")
	}
	return g.authored(s, "", b)
}

// withAnsweredCall picks a random answered call and returns the command that the given function builds for it. It
// returns nil if there is no answered call.
func (g *Generator) withAnsweredCall(s *fsm.State, order func(calls.Call) core.Body) []core.Body {
	calls := slices.DeleteFunc(s.Calls.List(calls.CallFilter{}, core.CallID{}, table.MaxPage), func(c calls.Call) bool { return c.State != calls.CallAnswered })
	if len(calls) == 0 {
		return nil
	}
	return g.authored(s, "", order(pick(g, calls...)))
}

func (g *Generator) transfer(s *fsm.State) []core.Body {
	return g.withAnsweredCall(s, func(c calls.Call) core.Body {
		return &calls.TransferCall{Call: c.ID, Keep: pick(g, 0, 0, core.ByCallee), To: calls.Dial{Callee: g.orderedCallee()}, Blind: g.oneIn(2)}
	})
}

func (g *Generator) play(s *fsm.State) []core.Body {
	return g.withAnsweredCall(s, func(c calls.Call) core.Body { return &calls.Play{Call: c.ID, Playback: g.playback()} })
}

func (g *Generator) hangUp(s *fsm.State) []core.Body {
	return g.withAnsweredCall(s, func(c calls.Call) core.Body {
		return &calls.EndCall{Call: c.ID, Epoch: c.Epoch, How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer}
	})
}

func (g *Generator) block(s *fsm.State) []core.Body {
	entry := pick(g,
		fraud.BlacklistEntry{Number: Caller(g.rng.IntN(7)), List: fraud.Malicious, Both: g.oneIn(2), Scope: pick(g, "", "main")},
		fraud.BlacklistEntry{Number: Unassigned, List: fraud.NoAnswer},
		fraud.BlacklistEntry{Number: "192.0.2.66", List: fraud.Addresses, Node: pick[core.NodeID](g, "", "n1")})
	return g.authored(s, "", &fraud.PutBlacklistEntry{BlacklistEntry: entry, For: g.seconds(20), Forever: g.oneIn(4)})
}

// clearIncidents lifts the fraud blocks of a customer. The generator runs this operation often, because incidents are
// rare and short.
func (g *Generator) clearIncidents(s *fsm.State) (out []core.Body) {
	for _, incident := range s.Fraud.Incidents(s.At()) {
		out = []core.Body{&fraud.ClearIncidents{Account: incident.Account}}
	}
	return out
}

// unblock returns commands that remove one entry from each kind of dynamic blacklist.
func (g *Generator) unblock(s *fsm.State) (out []core.Body) {
	for _, list := range []fraud.BlacklistKind{fraud.Malicious, fraud.NoAnswer, fraud.Addresses} {
		for _, e := range s.Fraud.BlacklistEntries(list, nil, 1) {
			out = append(out, &fraud.DeleteBlacklistEntry{Number: e.Number, List: e.List, Scope: e.Scope})
		}
	}
	return out
}

func (g *Generator) suspendGateway(*fsm.State) []core.Body {
	return []core.Body{&directory.GatewayHealth{Gateway: g.item(core.SubjectRouting).id, Out: pick(g, 0, g.seconds(5)), Reason: "Retry-After"}}
}

// register binds each phone and dynamic SIP gateway to the address 10.0.2.3.
func (g *Generator) register(s *fsm.State) (out []core.Body) {
	names := map[string]string{} // by user part
	for _, p := range s.Directory.Phones("", table.MaxPage) {
		names[p.Number] = p.Number
	}
	for _, r := range s.Directory.RoutingGateways("", table.MaxPage) {
		if r.RegistersBySIP() {
			names[r.Login.User] = directory.SubscriberName(r.Login.User)
		}
	}
	for _, user := range slices.Sorted(maps.Keys(names)) {
		out = append(out, &directory.PutBinding{
			Number: names[user], CallID: "register", CSeq: uint32(g.unique()),
			Flow:     directory.Flow{ServiceAddr: pick(g, s.Members.Addresses()...).IP, Via: "udp", Peer: address("10.0.2.3", 5060)},
			Contacts: []directory.Contact{{URI: fmt.Sprintf("sip:%s@10.0.2.3;line=%d", user, g.rng.IntN(2)), For: g.seconds(120)}},
		})
	}
	return out
}

func (g *Generator) unregister(s *fsm.State) []core.Body {
	phone := g.item(core.SubjectPhone).id
	out := g.authored(s, "", &directory.DropBinding{Number: phone, Reason: "operator"})
	if s.Level() < core.KindSetCredential.Level() {
		return out
	}
	credential := &directory.SetCredential{Phone: phone, ID: fmt.Sprint("c", s.Index()), For: time.Minute, Destinations: []string{"*"}, Calls: 1, MaxLength: time.Minute}
	return append(out, g.authored(s, phone, credential)...)
}

// importNumbers imports a number table. One import in four is abandoned before its activation.
func (g *Generator) importNumbers(s *fsm.State) (out []core.Body) {
	t, ok := s.Record(g.item(core.SubjectNumberTable).subject()).(*lists.NumberTable)
	if !ok {
		return nil
	}
	rows := []numtable.Row{
		{First: "44770", Prefix: true, Value: "4930"}, {First: "44771000000", Last: "44771000020", Value: "4420"},
		{First: Caller(1), Value: "442079999999"}, {First: "44772000004", Value: "4915"},
		{First: "4915", Prefix: true}, {First: Caller(2), Remove: true},
	}
	g.rng.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	var sorter numtable.Sorter
	var err error
	for _, row := range rows[:4] {
		if err = sorter.Add(row); err != nil {
			panic("workload: " + err.Error())
		}
	}
	runs := sorter.Runs()
	if g.oneIn(2) { // an update of the active version
		runs = append([]numtable.Run{s.Lists.NumberRows(t.ID, &t.Active)}, runs...)
	}
	var summary numtable.Summary
	version := g.unique()
	for chunk := range numtable.Merge(runs) {
		out = append(out, &lists.ImportNumbers{Table: t.ID, Version: version, Chunk: summary.Chunks, Data: chunk})
		if summary, err = summary.Add(chunk); err != nil {
			panic("workload: " + err.Error())
		}
	}
	if g.oneIn(4) {
		return out
	}
	return append(out, &lists.ActivateNumbers{Table: t.ID, Version: version, Rows: summary.Rows, Replaces: t.Active.Version})
}

func (g *Generator) rollBackNumbers(s *fsm.State) []core.Body {
	t, ok := s.Record(g.item(core.SubjectNumberTable).subject()).(*lists.NumberTable)
	if !ok || t.Previous.Version == 0 {
		return nil
	}
	return g.authored(s, "", &lists.ActivateNumbers{Table: t.ID, Version: t.Previous.Version, Rows: t.Previous.Rows, Replaces: t.Active.Version})
}

// drain generates two commands: one that drains a random node, and one that cancels the drain immediately.
func (g *Generator) drain(s *fsm.State) []core.Body {
	node := pick(g, s.Members.List()...).Node
	return []core.Body{&members.SetDrain{Node: node, On: true, By: "ann"}, &members.SetDrain{Node: node, By: "ann"}}
}

// reportRefusals reports calls that a node has rejected without asking the state machine.
func (g *Generator) reportRefusals(*fsm.State) []core.Body {
	return []core.Body{&calls.Refused{
		Source: Source(g.rng.IntN(Customers + 1)), Reason: pick(g, core.EndUnknownSource, core.EndLocked), Count: 3, Callee: Unassigned,
	}}
}
