package calls

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/fsm/menu"
	"tandem/fsm/table"
)

// maxExplored limits the calls that the forwardings of one scenario are followed to.
const maxExplored = 32

// Scenario describes a call to simulate, and what happens once that call has been admitted.
type Scenario struct {
	Start    StartCall // the INVITE. Its Answers serve all calls of the scenario
	Dial     *Dial     // if set, the API places this call instead
	External bool      // another switch has carried the call of Dial

	Then   Sequel
	Callee string // the number that the sequel calls
	// Menu returns the call that a voice menu dials for the party of the call c. It is needed for [MenuDials].
	Menu func(c *Call) (*MenuCall, core.Outcome)
}

// Sequel is an event during a call that starts another call.
type Sequel string

// The sequels.
const (
	MenuDials       Sequel = "dial"
	APITransfers    Sequel = "transfer"
	CallerTransfers Sequel = "caller-transfer"
	CalleeTransfers Sequel = "callee-transfer"
	Redirected      Sequel = "redirect"
	CallerReplaces  Sequel = "replace"
)

// CauseCallback is the cause of a call with which the switch answers a request for a callback.
const CauseCallback = "callback"

// Explored is one call of a [Scenario].
type Explored struct {
	Explanation
	From      int                  // the index of the call that starts this call; -1 for the first call
	Route     int                  // the index of the candidate of that call that leads here, or -1
	Cause     string               // a [Sequel], a [directory.ForwardReason] or [CauseCallback]; empty for the first call
	Questions []directory.Question // the lookups whose answers the decision needs
}

// Explore explains a scenario's first call, and then each call that follows from it, such as a forwarding. It runs the same
// code as Apply but changes nothing. Each call is decided as if the earlier calls used no lines and no money.
func (s *State) Explore(sc *Scenario, node core.NodeID, at core.Time) []Explored {
	e := &explorer{admission: s.admission.reader(at), scenario: sc, at: members.Address{Owner: node}}
	e.calls.imagined = map[core.CallID]*Call{}
	e.calls.live = withImagined{e.calls.live, e.calls.imagined}
	first := Explored{From: -1, Route: -1}
	switch {
	case sc.External:
		e.chargeExternal(first)
	case sc.Dial != nil:
		e.dial(first, &dialOrder{Dial: *sc.Dial, kind: KindOriginate})
	default:
		e.invite(first, sc.Start)
	}
	if sc.Then != "" {
		e.sequel()
	}
	return e.found
}

// withImagined is a table of live calls in which the rules also find the calls of a simulation.
type withImagined struct {
	table.Table[core.CallID, Call]
	imagined map[core.CallID]*Call
}

// Get implements [table.Table].
func (t withImagined) Get(id core.CallID) *Call {
	if c := t.imagined[id]; c != nil {
		return c
	}
	return t.Table.Get(id)
}

// explorer decides the calls of one scenario with a reader.
type explorer struct {
	*admission
	scenario *Scenario
	at       members.Address
	found    []Explored
}

// imaginedID returns the ID of the call with the given index in a scenario.
func imaginedID(index int) core.CallID { return core.CallID{0xff, byte(index)} }

// admitted returns the record of the call with the given index, or nil if that call is rejected.
func (e *explorer) admitted(index int) *Call { return e.calls.imagined[imaginedID(index)] }

func (e *explorer) invite(x Explored, b StartCall) {
	b.Call, b.Answers = imaginedID(len(e.found)), e.scenario.Start.Answers
	e.follow(x, func() *decision { return e.requestInvite(nil, &b, e.at.Owner) })
}

func (e *explorer) dial(x Explored, o *dialOrder) {
	o.call, o.at, o.Answers = imaginedID(len(e.found)), e.at, e.scenario.Start.Answers
	e.follow(x, func() *decision { return e.requestDial(nil, o) })
}

func (e *explorer) reject(x Explored, code core.Code, detail string) {
	x.Code, x.Detail = code, detail
	e.found = append(e.found, x)
}

// follow decides the request that build returns, and then the calls that it starts automatically.
func (e *explorer) follow(x Explored, build func() *decision) {
	if e.directory.HasRemoteLookups() {
		x.Questions = e.questionsOf(build())
	}
	d, index := e.decide(build()), len(e.found)
	x.Explanation = e.explain(d)
	e.found = append(e.found, x)
	if d.code == core.CalleeBusy && d.access.CallsBack {
		e.callBack(index, d)
	} else if d.code == core.OK && !d.is(KindRedirect) {
		c := new(e.calls.newCall(core.Origin{Node: d.node}, d.start, d, e.env.Now))
		e.calls.describeCaller(c, d)
		if e.calls.imagined[c.ID] = c; d.is(originated) {
			c.Control = &Control{Vacant: LegA}
		}
		e.forward(index, c)
	}
}

// forward follows each route on which the switch calls itself, also if the called phone takes it only later.
func (e *explorer) forward(index int, c *Call) {
	planned := len(c.Candidates)
	c.Candidates = slices.Concat(c.Candidates, e.laterForwardings(c))
	for i := range c.Candidates {
		x := Explored{From: index, Route: i, Cause: string(c.Candidates[i].Forward)}
		if i >= planned {
			x.Route = -1
		}
		if x.Cause != "" && len(e.found) < maxExplored {
			e.invite(x, StartCall{Forwarded: c.ID, Target: uint8(i)})
		}
	}
}

// laterForwardings returns the routes that [State.forwardLater] adds if a phone is busy or does not answer.
func (e *explorer) laterForwardings(c *Call) (all []Candidate) {
	last := c.Candidates[len(c.Candidates)-1]
	switch p := e.directory.FindPhone(last.Phone); {
	case p == nil || !last.Forwards:
	case last.Together:
		all = forwardings(p.Forwarding(c.ID, directory.ForwardNoAnswer, []string{directory.Voicemail}), c.Caller)
	default:
		for _, why := range [...]directory.ForwardReason{directory.ForwardBusy, directory.ForwardNoAnswer} {
			all = append(all, forwardings(p.Forwarding(c.ID, why, p.Targets(why)), c.Caller)...)
		}
	}
	return all
}

// callBack follows the decision d, which has rejected a call to a callback number.
func (e *explorer) callBack(index int, d *decision) {
	x, access, caller := Explored{From: index, Route: -1, Cause: CauseCallback}, d.numbers.Callee.Number, d.caller
	switch to := e.calls.services.CallbackTo(access, caller); {
	case d.credential != "":
		e.reject(x, core.CallerForbidden, noCallbackByCredential)
	case to == nil:
		e.reject(x, core.CallerForbidden, "no callback: the caller is not bound to an account or an active card")
	default:
		e.dial(x, &dialOrder{Dial: *to, kind: KindCallback, entry: d.mappingGateway})
		if c := e.admitted(index + 1); c != nil {
			c.Control.Dialogue = &menu.Dialogue{Access: access, Caller: caller, Bound: true}
		}
	}
}

func (e *explorer) chargeExternal(x Explored) {
	to := e.scenario.Dial
	c, r := e.calls.priceExternal(&ChargeExternal{Account: to.Account, Caller: to.Caller, Callee: to.Callee, Answered: e.env.Now})
	if c == nil && e.decision.code == core.OK { // the request has not reached the rules
		e.reject(x, r.Code, r.Detail)
		return
	}
	x.Explanation = e.explain(&e.decision)
	e.found = append(e.found, x)
}

// sequel decides the call that the scenario's event starts. There is none if the first call is rejected.
func (e *explorer) sequel() {
	sc, c := e.scenario, e.admitted(0)
	x := Explored{Route: -1, Cause: string(sc.Then)}
	if sc.Then == MenuDials {
		e.dialFromMenu(x)
		return
	}
	if c == nil {
		return
	}
	switch c.State = CallAnswered; sc.Then {
	case APITransfers:
		_, order := (&TransferCall{To: Dial{Callee: sc.Callee}}).order(e.calls, c, KindTransfer)
		e.dial(x, order)
	case CallerTransfers:
		e.refer(x, c, LegA)
	case CalleeTransfers:
		e.refer(x, c, LegB)
	case Redirected:
		if e.directory.FindRoutingGateway(c.gateway()) == nil {
			e.reject(x, core.Conflict, "only a routing gateway can redirect a call, and this call goes to none")
			return
		}
		e.follow(x, func() *decision {
			return e.requestRedirect(c, &DivertCall{Callee: sc.Callee, Answers: sc.Start.Answers})
		})
	case CallerReplaces:
		b := sc.Start
		b.Replaces = CallLeg{c.ID, LegA}
		e.invite(x, b)
	}
}

func (e *explorer) refer(x Explored, c *Call, by Legs) {
	stays, keep := e.calls.OtherParty(c.ID, by)
	to, allowed := (&ReferCall{By: by, Callee: e.scenario.Callee}).dial(e.calls, c)
	if stays == nil || !allowed {
		e.reject(x, core.CalleeForbidden, mayNotTransfer)
		return
	}
	_, order := (&TransferCall{Keep: keep, To: to}).order(e.calls, stays, KindTransfer)
	order.referrer, order.credential = c.Kinds, c.CredentialOf(by)
	e.dial(x, order)
}

// dialFromMenu lets the first call of the scenario that reaches a voice menu dial a number.
func (e *explorer) dialFromMenu(x Explored) {
	for i := range e.found {
		c := e.admitted(i)
		if c != nil && c.candidate().Service == ServiceMenu {
			c.Control = &Control{Vacant: LegB, Service: ServiceMenu, Dialogue: &menu.Dialogue{Access: c.candidate().Callee, Caller: c.Caller}}
		}
		if c == nil || c.Controlled().Dialogue == nil {
			continue
		}
		x.From, c.State = i, CallAnswered
		if m, o := e.scenario.Menu(c); o.Code != core.OK {
			e.reject(x, o.Code, o.Detail)
		} else {
			_, order := m.transfer().order(e.calls, c, m.Kind)
			e.dial(x, order)
		}
		return
	}
	if e.admitted(0) != nil {
		e.reject(x, core.Conflict, "the call reaches no voice menu in which a number could be dialled")
	}
}
