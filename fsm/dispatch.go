package fsm

import (
	"fmt"
	"strings"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/certificates"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/history"
	"tandem/fsm/invoices"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/rating"
	"tandem/fsm/voicemail"
)

// Limits on the command results that are kept so that a retry gets its original result. A command that would exceed
// maxResults is rejected with [core.Full]. When an API token has more than maxKeys idempotency keys, its oldest keys
// are dropped.
const (
	maxResults = 4_096  // stored results per node; also the limit on a node's commands in flight
	maxKeys    = 10_000 // idempotency keys per token
)

// keyLifetime is how long the idempotency key of an administrative command is remembered (RULES.md, rule 4).
const keyLifetime = 24 * time.Hour

// command passes a new command to apply. If the command was already applied, it returns the original result.
func (s *State) command(cmd *core.Command, apply func(*core.Command) Result) Result {
	if from := cmd.Origin.Node; from != "" && s.Members.Removed(from) {
		return s.stamp(calls.ResultOf(core.Reject(core.Fenced, fmt.Sprintf("node %s was removed from the cluster", from))))
	}
	if why := s.forbidden(cmd); why != "" {
		return s.stamp(calls.ResultOf(core.Reject(core.Conflict, why)))
	}
	first, verdict := s.admit(cmd)
	switch verdict {
	case answered:
		return first
	case refused:
		return s.stamp(first)
	case unnumbered:
		return s.stamp(s.keyed(cmd, apply))
	}
	r := s.stamp(s.keyed(cmd, apply))
	s.results.Put(resultKey{cmd.Origin.Node, cmd.Origin.Seq}, r)
	return r
}

// stamp sets a command's result to the current Raft log index and time, unless the result already has an index. The
// stored result of a retried command therefore keeps its original values.
func (s *State) stamp(r Result) Result {
	if r.Index == 0 {
		r.Index, r.At = s.env.Index, s.env.Now
	}
	return r
}

// verdict says how an incoming command is handled.
type verdict uint8

const (
	fresh      verdict = iota // a new command: apply it and store its result
	unnumbered                // not identified by a sequence number; applying it twice is harmless
	answered                  // already applied; return the original result
	refused
)

// admit decides from a command's sequence number whether the command is new, repeated or stale. Each node reports the
// sequence number of its oldest unanswered command. The results of that command and of later commands are kept, and any
// earlier command is stale. A command from a process that the cluster has declared dead gets [core.Fenced].
//
// A command that reports a fact is never stale; see [calls.ReportsFact].
func (s *State) admit(cmd *core.Command) (Result, verdict) {
	o := &cmd.Origin
	if _, up := cmd.Body.(*members.NodeUp); up || o.Node == "" || o.Seq == 0 {
		return Result{}, unnumbered
	}
	fact := calls.ReportsFact(cmd.Body)
	m := s.Members.FindMember(o.Node)
	if m == nil || !m.Up || m.Incarnation != o.Incarnation {
		if fact {
			return Result{}, unnumbered
		}
		return calls.ResultOf(core.Reject(core.Fenced, fmt.Sprintf("node %s, incarnation %d is not up", o.Node, o.Incarnation))), refused
	}
	if low := min(o.Low, o.Seq); low > m.Low {
		s.forget(m, low)
		m = s.Members.EditMember(s.tx, o.Node)
		m.Low = low
	}
	if o.Seq < m.Low {
		if fact {
			return Result{}, unnumbered
		}
		return calls.ResultOf(core.Reject(core.StaleCommand, fmt.Sprintf("command %d is out of date: the oldest command that is still accepted is %d", o.Seq, m.Low))), refused
	}
	if o.Seq-m.Low >= maxResults {
		return calls.ResultOf(core.Reject(core.Full, fmt.Sprintf("command %d is too far ahead: it is %d commands after the oldest unanswered command", o.Seq, o.Seq-m.Low))), refused
	}
	if r := s.results.Get(resultKey{o.Node, o.Seq}); r != nil && !plant.On(plant.DoubleApply) {
		return *r, answered
	}
	if cmd.Deadline != 0 && s.env.Now > s.extended(cmd.Deadline) && !fact {
		return calls.ResultOf(core.Reject(core.StaleCommand, fmt.Sprintf("the command arrived %s after its deadline", s.env.Now.Sub(cmd.Deadline)))), refused
	}
	return Result{}, fresh
}

// forget drops the stored results of a node's commands up to, but not including, the given sequence number. It does a
// bounded amount of work, because a node has at most maxResults stored results.
func (s *State) forget(m *members.Member, low uint64) {
	for seq := m.Low; seq < low && seq-m.Low < maxResults; seq++ {
		s.results.Remove(resultKey{m.Node, seq})
	}
}

// keyed applies a command, using its idempotency key if it has one. A repeated key returns the original result, or
// KeyReused if the body differs.
func (s *State) keyed(cmd *core.Command, apply func(*core.Command) Result) Result {
	if cmd.Key == "" || plant.On(plant.DoubleApply) {
		return apply(cmd)
	}
	hash := s.env.HashBody(request(cmd.Body))
	if s.KnowsKey(cmd.Key) {
		k := s.keys.Get(cmd.Key)
		if k.Body != hash {
			return calls.ResultOf(core.Reject(core.KeyReused, "this idempotency key was already used for a different request"))
		}
		return k.Result
	}
	r := s.stamp(apply(cmd))
	// The node prepares a stale command again, and sends it with the same key. A skipped command may be repeated too.
	if r.Code.Final() {
		s.remember(cmd.Key, adminResult{At: s.env.Now, Body: hash, Result: r})
	}
	return r
}

// KnowsKey reports whether an idempotency key has been used, so that a command with this key would change nothing.
func (s *State) KnowsKey(key string) bool {
	k := s.keys.Get(key)
	return k != nil && s.env.Now < k.At.Add(keyLifetime)
}

// remember stores the result for an idempotency key. If the token then has more than maxKeys keys, its oldest keys are
// dropped.
func (s *State) remember(key string, r adminResult) {
	s.keys.Put(key, r)
	s.ix.addKey(key, r.At)
	own := s.ix.keysOf[tokenOf(key)]
	for kept := own.Len() - maxKeys; kept > 0; kept-- {
		s.forgetKey(own.Top())
	}
}

// forgetKey deletes an expired idempotency key from the state and from its API token's list of keys. A key that was
// stored again in the meantime is kept until its new expiry time.
func (s *State) forgetKey(due core.Due[string]) {
	token := tokenOf(due.Key)
	own := s.ix.keysOf[token]
	if own != nil && own.Top() == due {
		own.Pop()
	}
	if own != nil && own.Len() == 0 {
		delete(s.ix.keysOf, token)
	}
	if r := s.keys.Get(due.Key); r != nil && r.At == due.At {
		s.keys.Remove(due.Key)
	}
}

// tokenOf returns the ID of the token that an idempotency key belongs to.
func tokenOf(key string) string {
	token, _, _ := strings.Cut(key, "/")
	return token
}

// body applies a command according to the type of its body. It handles the commands that nodes send about their calls,
// such as StartCall, and passes all others to [State.housekeeping].
func (s *State) body(cmd *core.Command) Result {
	switch b := cmd.Body.(type) {
	case *calls.StartCall:
		return s.Calls.StartCall(s.tx, cmd, b)
	case *calls.Progress:
		return s.Calls.Progress(s.tx, cmd, b)
	case *calls.AnswerCall:
		return s.answer(cmd, b)
	case *calls.AcknowledgeAnswer:
		return s.Calls.AcknowledgeAnswer(s.tx, cmd, b)
	case *calls.Report:
		return s.Calls.Report(s.tx, cmd, b)
	case *calls.ExtendCall:
		return s.Calls.ExtendCall(s.tx, cmd, b)
	case *calls.EndCall:
		return s.Calls.EndCall(s.tx, cmd, b)
	case *calls.UpdateLegs:
		return s.Calls.UpdateLegs(s.tx, cmd, b)
	case *calls.ReferCall:
		return s.Calls.ReferCall(s.tx, b)
	case *calls.DivertCall:
		return s.Calls.DivertCall(s.tx, b)
	case *calls.AbandonRoute:
		return s.Calls.AbandonRoute(s.tx, b)
	case *calls.SeizeGateway:
		return s.Calls.SeizeGateway(s.tx, b)
	case *ivr.Continue:
		return s.IVR.Continue(s.tx, b)
	case *calls.Beat:
		return s.Calls.Beat(s.tx, cmd, b)
	case *calls.Refused:
		return s.Calls.RefusedCalls(s.tx, cmd, b)
	case *voicemail.Record:
		return calls.ResultOf(s.Voicemail.Record(s.tx, b))
	}
	return s.housekeeping(cmd)
}

// housekeeping applies the commands that nodes send about membership, registrations, deliveries and other background work.
// It passes an operator's commands to [State.setting].
func (s *State) housekeeping(cmd *core.Command) Result {
	switch b := cmd.Body.(type) {
	case *directory.BindGateway:
		return calls.ResultOf(s.Directory.BindGateway(s.tx, cmd, b))
	case *directory.Registered:
		return calls.ResultOf(s.Directory.Registered(s.tx, cmd, b))
	case *members.NodeUp:
		return calls.ResultOf(s.fencing(b.Node, func() core.Outcome { return s.Members.NodeUp(s.tx, b) }))
	case *members.NodeDown:
		return calls.ResultOf(s.fencing(b.Node, func() core.Outcome { return s.Members.NodeDown(s.tx, b) }))
	case *members.ChangeVoters:
		return calls.ResultOf(s.Members.ChangeVoters(s.tx, b))
	case *members.HandOver:
		return calls.ResultOf(s.Members.HandOver(s.tx, cmd, b))
	case *BeginBranch:
		return calls.ResultOf(s.beginBranch(b))
	case *StandDown:
		return calls.ResultOf(s.standDown(b))
	case *Reseal:
		return s.reseal(b)
	case *voicemail.Mail:
		return calls.ResultOf(s.Voicemail.Mail(s.tx, b))
	case *checkout.Start:
		return calls.ResultOf(s.Checkout.Start(s.tx, b))
	case *checkout.Notice:
		return s.paymentNotice(b)
	case *certificates.Ordered:
		return calls.ResultOf(s.Certificates.Ordered(s.tx, b))
	case *exports.AdvanceMailing:
		return calls.ResultOf(s.Exports.AdvanceMailing(s.tx, b))
	case *ledger.MailBalance:
		return calls.ResultOf(s.Ledger.MailBalance(s.tx, b))
	case *invoices.AdvanceMail:
		return calls.ResultOf(s.Invoices.AdvanceMail(s.tx, b))
	case *exports.AdvanceSink:
		return calls.ResultOf(s.Exports.AdvanceSink(s.tx, cmd.Origin.Node, b))
	case *ledger.ForgetDays:
		return calls.ResultOf(s.forgetDays(b))
	case *history.PutSegment, *history.FinishOrder:
		return calls.ResultOf(s.History.Apply(s.tx, b.(history.Command)))
	case *rating.Book:
		return calls.ResultOf(s.Rating.Apply(s.tx, b))
	case *Tick:
		return Result{}
	}
	return s.setting(cmd)
}

func (s *State) forgetDays(b *ledger.ForgetDays) core.Outcome {
	o := s.Ledger.ForgetDays(s.tx, b)
	s.Exports.SkipForgotten(s.tx)
	s.History.DropExpired(s.tx)
	return o
}

// fencing applies a membership change for node n. If the change declares the node dead or removes it, fencing also
// deletes the command results that are stored for that node. A node that is already down is cleaned up too when it is
// removed, because the result of its own NodeDown command may still be stored.
func (s *State) fencing(n core.NodeID, change func() core.Outcome) core.Outcome {
	before, known := s.Members.Member(n)
	o := change()
	if after, _ := s.Members.Member(n); known && (before.Up && !after.Up || after.Incarnation != before.Incarnation) {
		s.forget(&before, before.Low+maxResults)
	}
	return o
}

// setting applies an administrative command and records any changed settings in the audit trail. An operator's command
// arrives inside a Change, which names its author. For any other command, the node that sent it is recorded as the
// author.
func (s *State) setting(cmd *core.Command) Result {
	if c, ok := cmd.Body.(*Change); ok {
		return s.authored(cmd, c)
	}
	if !cmd.Body.Kind().ChangesSettings() {
		return s.administer(cmd) // for example, a ban after wrong passwords
	}
	return s.recording(cmd, access.Author{Name: string(cmd.Origin.Node)}, subjectOf(cmd.Body))
}

// administer applies a command that an operator may send.
func (s *State) administer(cmd *core.Command) Result {
	switch b := cmd.Body.(type) {
	case calls.Order:
		return s.Calls.ApplyOrder(s.tx, b, cmd.Origin.Node)
	case dids.Command:
		return calls.ResultOf(s.DIDs.Apply(s.tx, b))
	case cards.Command:
		return calls.ResultOf(s.Cards.Apply(s.tx, b))
	case invoices.Command:
		return calls.ResultOf(s.Invoices.Apply(s.tx, b))
	case rating.Command:
		return calls.ResultOf(s.Rating.Apply(s.tx, b))
	case *checkout.Assign:
		return calls.ResultOf(s.Checkout.Assign(s.tx, b))
	case *calls.ChargeExternal:
		return s.Calls.ChargeExternal(s.tx, cmd, b)
	case *calls.AdoptCall:
		return s.Calls.AdoptCall(s.tx, b)
	case *calls.EndCall:
		return s.Calls.EndCall(s.tx, cmd, b)
	case *Compare:
		s.comparing = true
		return Result{}
	}
	return calls.ResultOf(s.configuring(cmd))
}

// configuring applies an operator's command that does not concern a call.
func (s *State) configuring(cmd *core.Command) core.Outcome {
	switch b := cmd.Body.(type) {
	case *Put:
		return s.put(b)
	case *Delete:
		return s.remove(core.Subject{Kind: b.Entity, ID: b.ID})
	case *core.SetParameter:
		return s.env.SetParameter(s.tx, b)
	case *RaiseFeatureLevel:
		return s.raiseLevel(b)
	case *ResumeDuties:
		return s.resumeDuties(b)
	case *AdvanceTime:
		return s.advanceTime(b)
	case alarms.Command:
		return s.Alarms.Apply(s.tx, b)
	case access.UserCommand:
		return s.Access.ApplyUserCommand(s.tx, b)
	case *access.SingleSignOn:
		return s.Access.SingleSignOn(s.tx, b)
	case *fraud.ClearIncidents:
		return s.Fraud.ClearIncidents(s.tx, b)
	case *fraud.PutBlacklistEntry:
		return s.Fraud.PutBlacklistEntry(s.tx, b)
	case *fraud.DeleteBlacklistEntry:
		return s.Fraud.DeleteBlacklistEntry(s.tx, b)
	case *ledger.TopUp:
		return s.Ledger.TopUpOnce(s.tx, b, cmd.Key)
	case *ledger.BuyPackage:
		return s.Ledger.BuyPackage(s.tx, b)
	case *rates.ImportRates:
		return s.Rates.ImportRates(s.tx, b)
	case *rates.ActivateRates:
		return s.Rates.ActivateRates(s.tx, b)
	case *rates.SetRate:
		return s.Rates.SetRate(s.tx, b)
	case *rates.RollbackRates:
		return s.Rates.RollbackRates(s.tx, b)
	case *lists.ImportNumbers:
		return s.Lists.ImportNumbers(s.tx, b)
	case *lists.ActivateNumbers:
		return s.Lists.ActivateNumbers(s.tx, b)
	case *directory.PutBinding:
		return s.Directory.PutBinding(s.tx, cmd, b)
	case *directory.SetCredential:
		return s.Directory.SetCredential(s.tx, b)
	case *directory.DropBinding:
		return s.Directory.DropBinding(s.tx, b)
	case *directory.GatewayHealth:
		return s.Directory.GatewayHealth(s.tx, b)
	case history.Command:
		return s.History.Apply(s.tx, b)
	case *access.Listen:
		return core.Outcome{}
	case *exports.SeekSink:
		return s.Exports.SeekSink(s.tx, b)
	case *members.SetDrain:
		return s.Members.SetDrain(s.tx, b)
	case *members.RemoveMember:
		return s.fencing(b.Node, func() core.Outcome { return s.Members.RemoveMember(s.tx, b) })
	case *members.SetHome:
		return s.Members.SetHome(s.tx, b)
	case *members.AdmitMember:
		return s.Members.AdmitMember(s.tx, b.Node)
	}
	return core.Reject(core.Unsupported, "unknown command")
}

// addKey indexes the idempotency key of an administrative command.
func (x *indexes) addKey(key string, at core.Time) {
	token := tokenOf(key)
	if x.keysOf[token] == nil {
		x.keysOf[token] = new(core.NewSchedule(strings.Compare))
	}
	x.keysOf[token].Add(at, key)
	x.keys.Add(at, key)
}

// forbidden returns the reason why the originating node may not issue cmd, or "" if it may. A node may not send NodeUp
// for another node. A witness node only stores the log and votes, so it may issue only NodeUp, NodeDown, ChangeVoters
// and Tick.
func (s *State) forbidden(cmd *core.Command) string {
	from := cmd.Origin.Node
	if from == "" {
		return ""
	}
	if up, ok := cmd.Body.(*members.NodeUp); ok {
		if up.Node != from {
			return fmt.Sprintf("node %s cannot announce node %s", from, up.Node)
		}
		return ""
	}
	if m := s.Members.FindMember(from); m != nil && m.Witness {
		switch cmd.Body.(type) {
		case *members.NodeDown, *members.ChangeVoters, *Tick:
		default:
			return fmt.Sprintf("node %s is a witness and cannot make changes", from)
		}
	}
	return ""
}

// resultKey identifies a command that a node has sent since its process last started.
type resultKey struct {
	Node core.NodeID
	Seq  uint64
}

// Fields implements [core.Encodable].
func (k *resultKey) Fields(c *wire.Codec) {
	core.WireNode(c, &k.Node)
	c.Uint(&k.Seq)
}

// adminResult records the request and result of an administrative command under its idempotency key.
type adminResult struct {
	At     core.Time
	Body   core.Hash // hash of the encoded body
	Result Result
}

// Fields implements [core.Encodable].
func (r *adminResult) Fields(c *wire.Codec) {
	wire.Int(c, &r.At)
	c.Fixed(r.Body[:])
	r.Result.Fields(c)
	c.Extra().End()
}
