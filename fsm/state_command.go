package fsm

import (
	"fmt"
	"strings"
	"time"

	"tandem/chaos/plant"
)

const (
	// keyLifetime is how long the idempotency key of an administrative command is remembered (RULES.md, rule 4).
	keyLifetime = 24 * time.Hour
	// longestAge caps the age of a command. A greater age, from an outbox that was offline for that long, is
	// meaningless.
	longestAge = 366 * 24 * time.Hour
)

// command applies one command. If the command was already applied, it returns the original result.
func (s *State) command(cmd *Command) Result {
	if why := s.forbidden(cmd); why != "" {
		return s.stamp(refuse(Conflict, why))
	}
	if up, ok := cmd.Body.(*NodeUp); ok {
		return s.stamp(s.nodeUp(up))
	}
	first, verdict := s.admit(cmd)
	switch verdict {
	case answered:
		return first
	case refused:
		return s.stamp(first)
	case unnumbered:
		return s.stamp(s.keyed(cmd))
	}
	r := s.stamp(s.keyed(cmd))
	s.results.put(resultKey{cmd.Origin.Node, cmd.Origin.Seq}, r)
	return r
}

// stamp sets the log index and time of a result. A result that was decided earlier keeps its original index and time.
func (s *State) stamp(r Result) Result {
	if r.Index == 0 {
		r.Index, r.At = s.index, s.now
	}
	return r
}

// verdict says how an incoming command is handled.
type verdict uint8

const (
	fresh      verdict = iota // apply it and remember the result
	unnumbered                // apply it; a duplicate would be harmless
	answered                  // already applied; return the original result
	refused
)

// admit checks a command against its node's idempotency window. Results are kept from the node's lowest unanswered
// sequence number upwards. A command below that number, or from a fenced incarnation, is stale. A fact (EndFact) is the
// exception: a peer's BYE is true whoever reports it, and a call can end only once (RULES.md, rule 1, 8).
func (s *State) admit(cmd *Command) (Result, verdict) {
	o := &cmd.Origin
	if o.Node == "" || o.Seq == 0 {
		return Result{}, unnumbered
	}
	end, ok := cmd.Body.(*EndCall)
	fact := ok && end.How == EndFact
	m := s.members.get(o.Node)
	if m == nil || !m.Up || m.Incarnation != o.Incarnation {
		if fact {
			return Result{}, unnumbered
		}
		return refuse(StaleCommand, fmt.Sprintf("node %s, incarnation %d is not up", o.Node, o.Incarnation)), refused
	}
	if low := min(o.Low, o.Seq); low > m.Low {
		s.forget(m, low)
		m = s.members.edit(o.Node)
		m.Low = low
	}
	if o.Seq < m.Low {
		if fact {
			return Result{}, unnumbered
		}
		return refuse(StaleCommand, fmt.Sprintf("sequence %d is below %d", o.Seq, m.Low)), refused
	}
	if o.Seq-m.Low >= maxResults {
		return refuse(Full, fmt.Sprintf("sequence %d is %d above the lowest unanswered one", o.Seq, o.Seq-m.Low)), refused
	}
	if r := s.results.get(resultKey{o.Node, o.Seq}); r != nil && !plant.On(plant.DoubleApply) {
		return *r, answered
	}
	if cmd.Deadline != 0 && s.now > cmd.Deadline && !fact {
		return refuse(StaleCommand, fmt.Sprintf("%s past its deadline", s.now.Sub(cmd.Deadline))), refused
	}
	return Result{}, fresh
}

// forget drops a node's results with sequence numbers below low. At most maxResults results exist from m.Low upwards,
// which limits the work even if low is far ahead.
func (s *State) forget(m *Member, low uint64) {
	for seq := m.Low; seq < low && seq-m.Low < maxResults; seq++ {
		s.results.remove(resultKey{m.Node, seq})
	}
}

// keyed applies a command, using its idempotency key if it has one. A repeated key returns the original result, or
// KeyReused if the body differs.
func (s *State) keyed(cmd *Command) Result {
	if cmd.Key == "" || plant.On(plant.DoubleApply) {
		return s.body(cmd)
	}
	hash := s.hasher.body(cmd)
	if k := s.keys.get(cmd.Key); k != nil && s.now < k.At.Add(keyLifetime) {
		if k.Body != hash {
			return refuse(KeyReused, "the key was used for another request")
		}
		return k.Result
	}
	r := s.stamp(s.body(cmd))
	s.remember(cmd.Key, adminResult{At: s.now, Body: hash, Result: r})
	return r
}

// remember stores the result for an idempotency key. If the token then has more than maxKeys keys, its oldest keys are
// dropped.
func (s *State) remember(key string, r adminResult) {
	s.keys.put(key, r)
	s.ix.addKey(key, r.At)
	own := s.ix.keysOf[tokenOf(key)]
	for kept := own.len() - maxKeys; kept > 0; kept-- {
		due, _ := own.top()
		s.forgetKey(due)
	}
}

// forgetKey drops an idempotency key, unless the key was used again after this schedule entry was made. It also removes
// the entry from the top of the token's schedule.
func (s *State) forgetKey(due dueKey[string]) {
	token := tokenOf(due.key)
	own := s.ix.keysOf[token]
	if own.len() > 0 {
		if first, _ := own.top(); first == due {
			own.pop()
		}
	}
	if own.len() == 0 {
		delete(s.ix.keysOf, token)
	}
	if r := s.keys.get(due.key); r != nil && r.At == due.at {
		s.keys.remove(due.key)
	}
}

// tokenOf returns the ID of the token that an idempotency key belongs to.
func tokenOf(key string) string {
	token, _, _ := strings.Cut(key, "/")
	return token
}

// body dispatches a command to the handler for its body.
func (s *State) body(cmd *Command) Result {
	switch b := cmd.Body.(type) {
	case *StartCall:
		return s.startCall(cmd, b)
	case *Progress:
		return s.progress(cmd, b)
	case *AnswerCall:
		return s.answerCall(cmd, b)
	case *ExtendCall:
		return s.extendCall(cmd, b)
	case *EndCall:
		return s.endCall(cmd, b)
	case *UpdateLegs:
		return s.updateLegs(cmd, b)
	case *DivertCall:
		return s.divertCall(b)
	case *SeizeGateway:
		return s.seizeGateway(b)
	case *Beat:
		return s.beat(cmd, b)
	case *Refused:
		return s.refusedCalls(cmd, b)
	case *Registered:
		return s.registered(cmd, b)
	case *NodeDown:
		return s.nodeDown(b)
	case *HandOver:
		return s.handOver(cmd, b)
	case *Reseal:
		return s.reseal(b)
	case *AdvanceMailing:
		return s.advanceMailing(b)
	case *AdvanceSink:
		return s.advanceSink(cmd.Origin.Node, b)
	case *ForgetDays:
		return s.forgetDays(b)
	case *Tick:
		return Result{}
	}
	return s.setting(cmd)
}

// setting applies an administrative command and records changes of settings in the audit trail. Operators' commands
// arrive wrapped in a Change. Commands that nodes issue themselves have no author.
func (s *State) setting(cmd *Command) Result {
	if c, ok := cmd.Body.(*Change); ok {
		return s.authored(cmd, c)
	}
	if !cmd.Body.Kind().changesSettings() {
		return s.administer(cmd) // for example, a ban after wrong passwords
	}
	return s.recording(cmd, Author{Name: string(cmd.Origin.Node)}, subjectOf(cmd.Body))
}

// administer dispatches an administrative command to its handler.
func (s *State) administer(cmd *Command) Result {
	switch b := cmd.Body.(type) {
	case *Put:
		return b.Record.Subject().Kind.Entity().store.(store).put(s, b)
	case *Delete:
		return b.Entity.Entity().store.(store).remove(s, b.ID)
	case *ClearIncidents:
		return s.clearIncidents(b)
	case callOrder:
		return b.apply(s, cmd.Origin.Node)
	case alarmCommand:
		return b.changeAlarms(s)
	case userCommand:
		return s.changeUser(b)
	case *TopUp:
		return s.topUp(b)
	case *SetParameter:
		return s.setParameter(b)
	case *PutBlacklistEntry:
		return s.putBlacklistEntry(b)
	case *DeleteBlacklistEntry:
		return s.deleteBlacklistEntry(b)
	case *PutBinding:
		return s.putBinding(cmd, b)
	case *GatewayHealth:
		return s.gatewayHealth(b)
	case *DropBinding:
		return s.dropBinding(b)
	case *ChargeExternal:
		return s.chargeExternal(cmd, b)
	case *BuyPackage:
		return s.buyPackage(b)
	case *SeekSink:
		return s.seekSink(b)
	case *SetDrain:
		return s.setDrain(b)
	case *RemoveMember:
		return s.removeMember(b)
	case *AdmitMember:
		return s.admitMember(b.Node)
	case *RaiseFeatureLevel:
		return s.raiseLevel(b)
	case *EndCall:
		return s.endCall(cmd, b)
	case *Compare:
		s.comparing = true
		return Result{}
	case *ImportNumbers:
		return s.importNumbers(b)
	case *ActivateNumbers:
		return s.activateNumbers(b)
	case *ImportRates:
		return s.importRates(b)
	case *ActivateRates:
		return s.activateRates(b)
	case *SetRate:
		return s.setRate(b)
	case *RollbackRates:
		return s.rollbackRates(b)
	}
	return refuse(Unsupported, "unknown command")
}

// eventTime returns the time of the event that a command reports, which is the log time minus the command's age. The
// result is never earlier than notBefore, such as the call's previous event, and never in the future (RULES.md, rule
// 2).
func (s *State) eventTime(cmd *Command, notBefore Time) Time {
	age := min(max(cmd.Age, 0), longestAge)
	return min(max(s.now.Add(-age), notBefore), s.now)
}
