package calls

import (
	"slices"
	"strings"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
)

// ReferCall reports a party's request to transfer an answered call (RFC 3515, RFC 5589). In a blind transfer, the
// remaining party is connected to the number Callee. In an attended transfer, it is connected to the remaining party of
// the call that Replaces names.
type ReferCall struct {
	Call     core.CallID
	Epoch    core.Epoch
	By       Legs   // the leg that has sent the REFER
	CSeq     uint32 // of the REFER, so that a retransmission to a new owner is recognised
	Callee   string
	Replaces core.CallID
	Replaced Legs                     // the transferring party's leg in the call Replaces
	Leave    bool                     // the transferring party has hung up without waiting for the result
	Answers  []directory.LookupAnswer // as in [StartCall]
}

// Kind returns [core.KindReferCall].
func (*ReferCall) Kind() core.Kind { return core.KindReferCall }

// Fields implements [core.Encodable].
func (b *ReferCall) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	wire.Enum(c, &b.By, LegB)
	c.U32(&b.CSeq)
	core.WireName(c, &b.Callee)
	core.WireCallID(c, &b.Replaces)
	wire.Enum(c, &b.Replaced, LegB)
	c.Bool(&b.Leave)
	wire.Slice(c, &b.Answers, directory.MaxLookups, core.WireEach[directory.LookupAnswer])
	c.Extra().End()
}

// Referral is the state of the latest transfer that a party of the call has requested. The call's owner reports it to
// that party in NOTIFY requests.
type Referral struct {
	By     Legs
	CSeq   uint32
	Target core.CallID // the call that was dialled for the transfer
	Status uint16      // SIP status: 100 while Target is ringing
}

// Fields implements [core.Encodable].
func (r *Referral) Fields(c *wire.Codec) {
	wire.Enum(c, &r.By, LegB)
	c.U32(&r.CSeq)
	core.WireCallID(c, &r.Target)
	c.U16(&r.Status)
}

const mayNotTransfer = "this phone or gateway may not transfer calls"

// ReferCall starts a transfer. A new call is checked and charged like a call that the transferring party has dialled.
// The existing calls keep their payers, and keep counting toward their limits, until they end.
func (s *State) ReferCall(tx *core.Tx, b *ReferCall) Result {
	c, r := s.present(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	last := c.Controlled().Referral
	if last.By == b.By && (b.Leave && last.Status == 200 || !b.Leave && last.CSeq == b.CSeq) {
		return Result{}
	}
	stays, keep := s.OtherParty(b.Call, b.By)
	to, allowed := b.dial(s, c)
	switch {
	case stays == nil:
		return refuse(core.Conflict, "the call cannot be transferred, because no second party is connected")
	case b.Leave && last.By == b.By && last.Status == 100 && stays.Controlled().Pending == last.Target:
		s.bridge(tx, stays.ID, s.env.Now)
		return Result{}
	case b.Leave || stays.Controlled().Pending != core.CallID{}:
		return refuse(core.Conflict, "the transfer has failed, or another transfer is in progress")
	case stays.talksToAgent() && (b.Replaces == core.CallID{} || b.consultation(s, c) != nil):
		return refuse(core.Conflict, "a voice agent can be transferred only to an answered call")
	case !allowed:
		return refuse(core.CalleeForbidden, mayNotTransfer)
	case !s.mayReplace(c.CredentialOf(b.By), CallLeg{b.Replaces, b.Replaced}):
		return refuse(core.CalleeForbidden, notItsCall)
	}
	referral := Referral{By: b.By, CSeq: b.CSeq, Status: 200}
	ringing := b.consultation(s, c)
	if ringing != nil { // end the ringing call first, because the new call needs its lines and its reserved money
		s.EndCall(tx, &core.Command{Origin: core.Origin{Node: ringing.Owner}}, &EndCall{
			Call: ringing.ID, Epoch: ringing.Epoch, How: EndDecision, By: core.ByCaller, Reason: core.EndCanceled, SIPStatus: 487,
			Detail: "the caller has transferred another call to this number",
		})
	}
	if b.Replaces != (core.CallID{}) && ringing == nil {
		r = s.join(tx, stays.ID, keep, c.side(b.By), b)
	} else if r = s.transfer(tx, &TransferCall{Call: stays.ID, Keep: keep, To: to}, KindTransfer, c.Kinds, c.CredentialOf(b.By)); r.Code == core.OK {
		referral.Target, referral.Status = r.Call, 100
		s.control(tx, r.Call, func(k *Control) { k.Referrer = b.Call })
	}
	if r.Code == core.OK {
		s.control(tx, b.Call, func(k *Control) { k.Referral = referral })
	}
	return r
}

// dial returns the parameters of the new call to the transfer target. The second result is true if the party that sent
// the REFER is allowed to transfer calls.
func (b *ReferCall) dial(s *State, c *Call) (Dial, bool) {
	side, callee := c.side(b.By), b.Callee
	if ringing := b.consultation(s, c); ringing != nil {
		dialled, _ := number.Normalise(ringing.RawCallee) // separators would hide the tech prefix
		callee = dialled.Digits
		if plant.On(plant.LongNumber) {
			callee = ringing.RawCallee
		}
	}
	account, ok := s.directory.MayTransfer(side)
	if g := s.directory.FindMappingGateway(side); g != nil { // the gateway dials with its tech prefix, which requestDial adds
		return Dial{Account: account, MappingGateway: side, Caller: c.givenCaller(), Callee: strings.TrimPrefix(callee, g.TechPrefix), Answers: b.Answers}, ok
	}
	return Dial{Account: account, MappingGateway: side, Callee: callee, Answers: b.Answers}, ok
}

// consultation detects a semi-attended transfer, in which the REFER replaces a call that the transferring party has
// dialled and that is still unanswered. It returns that call, or nil for any other transfer. A semi-attended transfer
// is carried out as a blind transfer to the same number (RFC 5589 section 7.6).
func (b *ReferCall) consultation(s *State, c *Call) *Call {
	other := s.live.Get(b.Replaces)
	if other == nil || other.State == CallAnswered || b.Replaced != LegA || other.MappingGateway != c.side(b.By) || other.Control != nil {
		return nil
	}
	return other
}

// Questions returns the external number lookups that are needed before the target of the transfer is called.
func (b *ReferCall) Questions(s *State, at core.Time) []directory.Question {
	if c := s.live.Get(b.Call); c != nil {
		if to, ok := b.dial(s, c); ok && to.Callee != "" {
			return s.dialQuestions(&dialOrder{Dial: to, kind: KindTransfer, peer: c}, at)
		}
	}
	return nil
}

// side returns the ID of the mapping gateway or phone on the given leg of the call. It returns "" if that leg goes to a
// routing gateway.
func (c *Call) side(leg Legs) string {
	if leg == LegA {
		return c.MappingGateway
	}
	if leg == LegB && c.candidate().Contact != "" {
		return c.gateway()
	}
	return ""
}

// OtherParty finds the party that the given leg of an answered call is talking to. It returns that party's call, and
// whether the party is its caller or callee. If two calls are bridged, the party belongs to the second call. The
// returned call is nil if there is no such party. It must not be modified.
func (s *State) OtherParty(id core.CallID, leg Legs) (*Call, core.Party) {
	c, _ := s.answeredCall(id)
	if c == nil || c.Controlled().Vacant == leg {
		return nil, 0
	}
	if k := c.Controlled(); k.Vacant != 0 && !c.talksToAgent() {
		if c, _ = s.answeredCall(k.Peer); c == nil || c.Controlled().Peer != id {
			return nil, 0
		}
		leg = c.Controlled().Vacant
	}
	if leg == LegA {
		return c, core.ByCallee
	}
	return c, core.ByCaller
}

// join completes an attended transfer by bridging the remaining parties of two calls. The first call has the given ID,
// and the second is the call that the REFER replaces. Bridged calls share one media relay, so the second call moves to
// the service address of the first. The second call's owner then sends its party a re-INVITE (RULES.md, rule 16).
func (s *State) join(tx *core.Tx, id core.CallID, keep core.Party, side string, b *ReferCall) Result {
	first := s.live.Get(id)
	second, kept := s.OtherParty(b.Replaces, b.Replaced)
	switch {
	case second == nil || second.ID == id || second.ID == b.Call || b.Replaces == b.Call || s.live.Get(b.Replaces).side(b.Replaced) != side:
		return refuse(core.NotFound, "the attended transfer failed: the Replaces header does not name another answered call of the transferring party")
	case second.Controlled().Pending != core.CallID{}:
		return refuse(core.Conflict, "the second call of this attended transfer is already being transferred")
	case first.ServiceAddr != second.ServiceAddr && (second.SourceVia == directory.ViaH323 || second.candidate().Via == directory.ViaH323):
		return refuse(core.Conflict, "the attended transfer failed: the second call uses H.323, and cannot move to the service address of the first")
	case keep == core.ByCallee && kept == core.ByCallee && first.Controlled().Service == ServiceAgent && second.Controlled().Service == ServiceAgent:
		return refuse(core.Conflict, "the attended transfer failed: both remaining parties are voice agents")
	}
	// The call of a voice agent that loses its caller is rebuilt in a new epoch, in which the agent learns its new partner.
	other, address, owner := second.ID, first.ServiceAddr, process{first.Owner, first.Incarnation}
	if second.ServiceAddr != address || second.talksToAgent() {
		s.moveForJoin(tx, other, kept, address, owner)
	}
	if first.talksToAgent() {
		s.moveForJoin(tx, id, keep, address, owner)
	}
	connect := func(id, peer core.CallID, keep core.Party) {
		s.connectParty(tx, id, keep, peer, s.env.Now)
		s.control(tx, id, func(k *Control) {
			if k.Playback = (Playback{}); s.env.Since(core.LevelJoinedAt) {
				k.Joined = s.env.Now
			}
		})
	}
	connect(id, other, keep)
	connect(other, id, kept)
	return Result{}
}

// moveForJoin hands a call that is about to be joined to the owner of a service address. The party kept stays in the call.
func (s *State) moveForJoin(tx *core.Tx, id core.CallID, kept core.Party, address string, to process) {
	c := s.live.Edit(id)
	s.ix.remove(c)
	c.ServiceAddr = address
	if kept == core.ByCallee || !new(s.evidence(c, s.env.Now)).MayMissAnswer() {
		c.Takeover = Takeover{} // a party has asked for this move, so it excuses nothing
	}
	c.Alive, c.Owners = s.alive(c), slices.Clone(c.Owners)
	c.handTo(tx, to, s.env.Now)
	s.ix.add(c)
}

// reportReferral records the outcome of a call transfer, which is the final SIP status of the call to the transfer
// target. The status is stored in the original call, so that the sender of the REFER can be notified.
func (s *State) reportReferral(tx *core.Tx, id core.CallID, k *Control, status uint16) {
	if c := s.live.Get(k.Referrer); c != nil && c.Controlled().Referral.Target == id && c.Control.Referral.Status == 100 {
		s.control(tx, k.Referrer, func(k *Control) { k.Referral.Status = status })
	}
}

// ServiceReplace is the service that answers an INVITE with a Replaces header, and bridges it to the remaining party.
const ServiceReplace = "replace"

// CallLeg identifies one leg of a call.
type CallLeg struct {
	Call core.CallID
	Leg  Legs
}

// findReplaced admits an INVITE with a Replaces header. The sender must be the phone or mapping gateway whose leg is
// replaced (RFC 3891 section 8). The new call is not routed or charged, because the existing call is still billed.
func (s *admission) findReplaced(d *decision) {
	b := d.start
	stays, _ := s.calls.OtherParty(b.Replaces.Call, b.Replaces.Leg)
	if _, allowed := s.directory.MayTransfer(d.mappingGateway); !allowed || stays == nil || s.calls.live.Get(b.Replaces.Call).side(b.Replaces.Leg) != d.mappingGateway {
		d.refuse(core.CalleeForbidden, "the INVITE with Replaces is rejected: %q may not transfer calls, or is not a party of the call that it wants to replace", d.mappingGateway)
		return
	}
	if !s.calls.mayReplace(d.credential, b.Replaces) {
		d.refuse(core.CalleeForbidden, notItsCall)
		return
	}
	d.routes = []Candidate{{Egress: &directory.Egress{Media: directory.MediaMustOn}, Service: ServiceReplace, Replaces: b.Replaces}}
}
