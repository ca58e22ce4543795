package chaos_test

import (
	"cmp"

	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/fsm/voicemail"
)

// ring starts a call from the first customer at a node that is up.
func (a *alone) ring(node core.NodeID, b *calls.StartCall) core.CallID {
	b.Source, b.SourceVia, b.Caller, b.ServiceAddr = cmp.Or(b.Source, workload.Source(0)), "udp", workload.Caller(0), "10.0.9."+string(node[1:])
	for i := range b.Call {
		b.Call[i] = byte(a.rng.Uint32())
	}
	a.calls = append(a.calls, b.Call)
	a.from(node, b)
	return b.Call
}

// referStep lets a party transfer a random call, to a number, to the party of another call, or to a party that is
// still ringing.
func (a *alone) referStep() {
	callee, pbx := workload.Callee(0, a.rng.IntN(100)), core.Addr{IP: workload.Source(0).IP, Port: 5080}
	start := oneOf(a, calls.StartCall{Phone: "4410001", Callee: callee}, calls.StartCall{Source: pbx, Callee: "77" + callee})
	c, epoch := a.someCall()
	if a.rng.IntN(2) == 0 || c.Owner == "" {
		c.Owner, epoch = a.serving(), 1
		c.ID = a.ring(c.Owner, new(start))
		a.from(c.Owner, &calls.AnswerCall{Call: c.ID, Epoch: epoch})
	}
	b := &calls.ReferCall{Call: c.ID, Epoch: epoch, By: oneOf(a, calls.LegA, calls.LegA, calls.LegB), CSeq: a.rng.Uint32N(3)}
	if other, _ := a.someCall(); a.rng.IntN(3) == 0 {
		b.Replaces, b.Replaced = other.ID, calls.LegA
	} else if a.rng.IntN(3) == 0 {
		b.Replaces, b.Replaced = a.ring(c.Owner, new(start)), calls.LegA
	} else if a.rng.IntN(6) == 0 {
		id := a.ring(c.Owner, &calls.StartCall{Phone: "4410001", Callee: "4410001", Replaces: calls.CallLeg{Call: c.ID, Leg: b.By}})
		a.from(c.Owner, &calls.AnswerCall{Call: id, Epoch: 1})
		return
	} else {
		b.Callee, b.Leave = workload.Callee(0, a.rng.IntN(100)), a.rng.IntN(5) == 0
	}
	a.do(b)
}

// menuStep calls an access number and presses some keys. The key 0 stands for a timeout.
func (a *alone) menuStep() {
	node := a.serving()
	a.do(&fsm.Put{Record: &ivr.AccessNumber{Number: "4420801", Service: ivr.ServiceMenu, Menu: "front"}})
	id := a.ring(node, &calls.StartCall{Callee: "4420801"})
	a.from(node, &calls.AnswerCall{Call: id, Epoch: 1})
	for range a.rng.IntN(6) {
		if c, _ := a.state.Calls.Call(id); c.Controlled().Dialogue != nil {
			key := oneOf[byte](a, 0, 0, '1', '1', '2', '#')
			a.from(node, &ivr.Continue{Call: id, Epoch: c.Epoch, Seq: c.Control.Dialogue.Seq, Input: menu.Input{Key: key}})
		}
	}
}

// forwardStep calls a phone that forwards to two numbers, and lets both of them answer.
func (a *alone) forwardStep() {
	node := a.serving()
	phone := &directory.Phone{Number: "4410005", Account: "acme"}
	phone.ForwardAlways = []string{workload.Callee(0, a.rng.IntN(100)), workload.Callee(0, a.rng.IntN(100))}
	phone.ForwardOrder = oneOf(a, directory.ForwardAllAtOnce, directory.ForwardAllAtOnce, directory.ForwardAtRandom)
	a.do(&fsm.Put{Record: phone})
	first := a.ring(node, &calls.StartCall{Callee: phone.Number})
	for _, id := range []core.CallID{a.ring(node, &calls.StartCall{Forwarded: first}), a.ring(node, &calls.StartCall{Forwarded: first, Target: 1})} {
		a.from(node, &calls.AnswerCall{Call: id, Epoch: 1, AwaitsACK: true})
	}
	if a.rng.IntN(2) == 0 {
		a.from(node, &calls.AnswerCall{Call: first, Epoch: 1, AwaitsACK: true})
	}
}

// voicemailStep calls a phone that forwards to voicemail, leaves a message, and tries to mail a waiting message.
func (a *alone) voicemailStep() {
	node := a.serving()
	phone := &directory.Phone{Number: "4410004", Account: "acme"}
	phone.ForwardAlways, phone.VoicemailTo = []string{directory.Voicemail}, []string{"anna@example.com"}
	a.do(&fsm.Put{Record: phone})
	id := a.ring(node, &calls.StartCall{Forwarded: a.ring(node, &calls.StartCall{Callee: phone.Number})})
	a.from(node, &calls.AnswerCall{Call: id, Epoch: 1})
	a.from(node, &voicemail.Record{Call: id, Part: []byte("hello")})
	if waiting := a.state.Voicemail.Finished(); len(waiting) > 0 {
		a.do(&voicemail.Mail{Call: oneOf(a, waiting...).Call, Done: a.rng.IntN(2) == 0})
	}
}
