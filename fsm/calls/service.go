package calls

import (
	"cmp"
	"time"

	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/menu"
)

// ServiceMenu is the name of the voice menu service, which answers calls to access numbers.
const ServiceMenu = "menu"

// ServiceAgent is the value of [Control.Service] while the callee of a call is a voice agent.
const ServiceAgent = "agent"

// Services describes the access numbers, which the switch answers itself. Package ivr implements it.
type Services interface {
	// AccessOf looks up an access number, such as a calling card number. It returns the zero Access for other numbers.
	AccessOf(callee string) Access
	// CallbackTo returns the callback that a caller requests by dialling the given access number. It returns nil if
	// that caller gets no callback.
	CallbackTo(access, caller string) *Dial
	// RequestCallback schedules a callback to a caller who has dialled a callback access number. It returns a text that
	// describes the outcome. The text is stored in the CDR of the call to the access number.
	RequestCallback(tx *core.Tx, access, caller, entry string, answers []directory.LookupAnswer) string
	// BatchOf returns the batch of the calling card that an account belongs to, or nil.
	BatchOf(account string) *cards.Batch
	// CardOf returns the calling card that an account belongs to, or nil.
	CardOf(account string) *cards.Card
}

// Access describes an access number, which callers dial to reach a service such as calling cards or callback.
type Access struct {
	Found     bool
	Free      bool // its calls are never charged
	CallsBack bool // its calls are rejected, and request a callback
}

// ConnectServices tells the state where to look up access numbers. It must be called before the first command.
func (s *State) ConnectServices(services Services) { s.services = services }

// findService handles a call whose callee is an access number. It connects the call to a voice menu or rejects it.
func (s *admission) findService(d *decision, access string) {
	attended := d.is(hops) && s.calls.original(d.waiting).Controlled().Vacant == 0
	switch {
	case d.is(KindRedirect): // the caller has not chosen the service
		d.refuse(core.NoRoute, "the call cannot be redirected to the access number %q", d.callee)
	case !d.is(fromDevice) && (!attended || d.access.CallsBack): // there is no caller to use the menu or to call back
		d.refuse(core.NoRoute, "%q is an access number: calls that the switch originates cannot reach it", d.callee)
	case d.access.CallsBack: // every caller gets the same response, which does not reveal whether its number is bound
		d.refuse(core.CalleeBusy, "%q is a callback number: the switch rejects calls to it and treats them as callback requests", d.callee)
	default:
		d.routes = []Candidate{{Egress: &directory.Egress{Media: directory.MediaMustOn}, Caller: d.caller, Callee: access, Service: ServiceMenu}}
	}
}

// answerLocally records that a service of the switch, such as a voice menu, has answered a call. The call then has no
// callee's leg.
func (s *State) answerLocally(tx *core.Tx, c *Call) {
	s.control(tx, c.ID, func(k *Control) {
		if k.Vacant, k.Service = LegB, c.candidate().Service; k.Service == ServiceMenu {
			k.Dialogue = &menu.Dialogue{Access: c.candidate().Callee, Caller: c.Caller}
		}
	})
	if old := c.candidate().Replaces; old != (CallLeg{}) {
		if s.join(tx, c.ID, core.ByCaller, c.MappingGateway, &ReferCall{Call: c.ID, Replaces: old.Call, Replaced: old.Leg}).Code != core.OK {
			s.control(tx, c.ID, func(k *Control) { k.PartnerLost = c.Answered })
		}
	}
}

// answerByAgent records that a voice agent has answered a call. The agent has no SIP dialog, so its leg counts as vacant. In
// a call that the switch has originated, the vacant leg remains the caller's.
func (s *State) answerByAgent(tx *core.Tx, c *Call) {
	s.control(tx, c.ID, func(k *Control) { k.Vacant, k.Service = cmp.Or(k.Vacant, LegB), ServiceAgent })
}

// talksToAgent reports whether the call's own caller is connected to a voice agent.
func (c *Call) talksToAgent() bool {
	k := c.Controlled()
	return k.Service == ServiceAgent && k.Vacant == LegB
}

// Conversing returns the call with the given ID if it is answered and its caller is in a voice menu. Otherwise it
// returns nil and the rejection.
func (s *State) Conversing(id core.CallID, epoch core.Epoch) (*Call, Result) {
	c, r := s.present(id, epoch)
	if c != nil && (c.State != CallAnswered || c.Controlled().Dialogue == nil) {
		return nil, Result{Code: core.Outdated}
	}
	return c, r
}

// SetDialogue stores the caller's current position in a voice menu. It does nothing if the call has ended.
func (s *State) SetDialogue(tx *core.Tx, id core.CallID, d *menu.Dialogue) {
	s.control(tx, id, func(k *Control) { k.Dialogue = d })
}

// CallBack places a callback, and connects the callee to a voice menu when the call is answered. The argument entry is
// the mapping gateway or phone through which the callback was requested.
func (s *State) CallBack(tx *core.Tx, to *Dial, entry string, d *menu.Dialogue) {
	if a := s.members.AddressToCallFrom(""); a != nil {
		s.dial(tx, &dialOrder{Dial: *to, kind: KindCallback, at: *a, entry: entry}, Control{Dialogue: d})
	}
}

// MenuCall is a call that a voice menu dials for the party of a live call.
type MenuCall struct {
	Call    core.CallID // the call that is in the menu
	Kind    Kinds       // KindMenu, KindCard or KindBoundNumber
	Account string      // the payer
	Callee  string
	Answers []directory.LookupAnswer // as in [StartCall]
}

func (m *MenuCall) transfer() *TransferCall {
	return &TransferCall{Call: m.Call, Blind: true, To: Dial{Account: m.Account, Callee: m.Callee, Answers: m.Answers}}
}

// Questions returns the queries that must be sent to lookup servers for the call.
func (m *MenuCall) Questions(s *State, at core.Time) []directory.Question {
	return m.transfer().questions(s, m.Kind, at)
}

// DialFromMenu places a menu's call, and connects it to the party that is in the menu.
func (s *State) DialFromMenu(tx *core.Tx, m *MenuCall) Result {
	return s.transfer(tx, m.transfer(), m.Kind, 0, "")
}

// QuoteFromMenu returns how long a menu's call could last, or 0 if it would be rejected.
func (s *State) QuoteFromMenu(m *MenuCall) time.Duration {
	_, order := m.transfer().order(s, s.live.Get(m.Call), m.Kind)
	d := s.admission.decide(s.admission.requestDial(nil, order))
	if d.code != core.OK {
		return 0
	}
	return s.admission.talkTime(d)
}

// ReleasePeer hangs up the call that is bridged to the given live call.
func (s *State) ReleasePeer(tx *core.Tx, id core.CallID) {
	s.losePartner(tx, s.live.Get(id).Controlled().Peer, id, s.env.Now)
}

// returnToMenu is called when call c ends. If a voice menu had dialled c on behalf of a caller, that caller returns to
// the menu instead of being hung up.
func (s *State) returnToMenu(tx *core.Tx, c *Call, reason core.EndReason) {
	if peer := s.live.Get(c.Control.Peer); peer != nil && peer.Controlled().Dialogue != nil && peer.Control.Peer == c.ID {
		s.control(tx, peer.ID, func(k *Control) {
			k.Peer, k.Dialogue = core.CallID{}, k.Dialogue.AfterCall(c.Answered != 0, reason, s.env.Now)
		})
	}
}
