package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/fraud"
)

// Incident records a customer's most recent breach of a fraud rule. While it is open it raises an alarm and, depending
// on its action, blocks calls.
type Incident struct {
	Rule     string
	Account  string
	Action   fraud.Action
	Since    Time
	Until    Time // 0: until it is cleared
	Evidence string
	Caller   string // caller of the call that broke the rule
	Callee   string
	Refused  uint64 // calls rejected since the incident opened
	Ended    uint32 // live calls that the incident ended
}

// Open reports whether the incident is still in effect at the given time. It returns false for a nil incident.
func (i *Incident) Open(at Time) bool { return i != nil && (i.Until == 0 || at < i.Until) }

func (i *Incident) fields(c *wire.Codec) {
	name(c, &i.Rule)
	name(c, &i.Account)
	wire.Enum(c, &i.Action, fraud.Forbid)
	wire.Int(c, &i.Since)
	wire.Int(c, &i.Until)
	memo(c, &i.Evidence)
	digits(c, &i.Caller)
	digits(c, &i.Callee)
	c.Uint(&i.Refused)
	c.U32(&i.Ended)
	c.Extra().End()
}

// watchKey identifies a pair of a fraud rule and a customer.
type watchKey struct{ Rule, Account string }

func (k watchKey) compare(o watchKey) int {
	return cmp.Or(strings.Compare(k.Account, o.Account), strings.Compare(k.Rule, o.Rule))
}

func (k *watchKey) fields(c *wire.Codec) {
	name(c, &k.Rule)
	name(c, &k.Account)
}

// openIncident records a breach, unless the same incident is already open. A blocking action also ends the live calls
// that it covers, because toll fraud keeps calls connected for hours.
func (s *State) openIncident(r *FraudRule, i Incident, by NodeID) {
	k := watchKey{r.ID, i.Account}
	if old := s.incidents.get(k); old.Open(s.now) && old.Action == r.Action || s.activity(k) == nil {
		return
	}
	i.Rule, i.Action, i.Since, i.Until = r.ID, r.Action, s.now, s.now.Add(r.lasts())
	var covered []CallID
	if r.Action.Blocks() {
		covered = slices.DeleteFunc(s.ix.paidBy.of(i.Account), func(id CallID) bool {
			c := s.calls.get(id)
			return c.Account != i.Account || c.Flags&FlagEmergency != 0 || r.Action == fraud.Block && !slices.Contains(c.FraudRules, r.ID)
		})
	}
	refusal := FraudSuspected.Refusal()
	for _, id := range covered {
		s.endCall(&Command{Origin: Origin{Node: by}}, &EndCall{
			Call: id, Epoch: s.calls.get(id).Epoch, How: EndDecision, By: ByServer,
			Reason: refusal.Reason, SIPStatus: refusal.Status, Q850: refusal.Q850, Detail: fraudDetail(r.ID, i.Evidence),
		})
		s.orphanIfMoved(id)
	}
	i.Ended = uint32(len(covered))
	s.incidents.put(k, i)
}

// StoppedAsFraud reports whether a fraud rule rejected or ended the call.
func (r *CDR) StoppedAsFraud() bool {
	return r.Reason == EndBlocked && strings.HasPrefix(r.Detail, fraudMark)
}

const fraudMark = "fraud rule "

func fraudDetail(rule, evidence string) string {
	return fmt.Sprintf(fraudMark+"%q: %s", rule, evidence)
}

// ClearIncidents removes all fraud incidents of a customer and resets the counts that caused them. Result.Count is the
// number of incidents removed. If there are none, the result is NotFound.
type ClearIncidents struct{ Account string }

// Kind returns [KindClearIncidents].
func (*ClearIncidents) Kind() Kind { return KindClearIncidents }

func (b *ClearIncidents) fields(c *wire.Codec) {
	name(c, &b.Account)
	c.Extra().End()
}

func (s *State) clearIncidents(b *ClearIncidents) (r Result) {
	for _, k := range s.watchKeys(b.Account) {
		if i := s.incidents.get(k); i != nil {
			if a := s.activities.edit(k); a != nil {
				a.Clear(i.Callee)
			}
			s.incidents.remove(k)
			r.Count++
		}
	}
	if r.Count == 0 {
		return refuse(NotFound, fmt.Sprintf("account %q has no fraud incident", b.Account))
	}
	return r
}

// unwatch removes the fraud counters and incidents of an account that is being deleted.
func (s *State) unwatch(account string) {
	for _, k := range s.watchKeys(account) {
		s.activities.remove(k)
		s.incidents.remove(k)
	}
}

func (s *State) watchKeys(account string) (keys []watchKey) {
	for _, rule := range append(s.fraudRules.keys(), invalidCallsRule) {
		keys = append(keys, watchKey{rule, account})
	}
	return keys
}

// Incidents returns up to [MaxPage] incidents that are open at the given time, sorted by account and rule.
func (s *State) Incidents(at Time) []Incident {
	return s.incidents.page(nil, MaxPage, func(i *Incident) bool { return i.Open(at) })
}
