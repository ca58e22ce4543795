package fraud

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Incident records a customer's most recent breach of a fraud rule. While it is open it raises an alarm and, depending
// on its action, blocks calls.
type Incident struct {
	Rule     string
	Account  string
	Outside  bool // see [WatchKey]
	Action   Action
	Since    core.Time
	Until    core.Time // 0: until it is cleared
	Evidence string
	Caller   string // caller of the call that broke the rule
	Callee   string
	Refused  uint64 // calls rejected since the incident opened
	Ended    uint32 // live calls that the incident ended
}

// Open reports whether the incident is still in effect at the given time. It returns false for a nil incident.
func (i *Incident) Open(at core.Time) bool { return i != nil && (i.Until == 0 || at < i.Until) }

// blocks reports whether the incident rejects a new call, given whether its rule watches that call.
func (i *Incident) blocks(at core.Time, watched bool) bool {
	return i.Open(at) && (i.Action == BlockAccount || i.Action == Block && watched)
}

// Fields implements [core.Encodable].
func (i *Incident) Fields(c *wire.Codec) {
	core.WireName(c, &i.Rule)
	core.WireName(c, &i.Account)
	wire.Enum(c, &i.Action, Forbid)
	wire.Int(c, &i.Since)
	wire.Int(c, &i.Until)
	core.WireMemo(c, &i.Evidence)
	core.WireDigits(c, &i.Caller)
	core.WireDigits(c, &i.Callee)
	c.Uint(&i.Refused)
	c.U32(&i.Ended)
	c.Bool(&i.Outside)
	c.Extra().End()
}

// WatchKey identifies a pair of a fraud rule and a customer.
type WatchKey struct {
	Rule, Account string
	// Outside selects the calls that an outside caller can cause, such as forwarded calls. They have separate counters and
	// incidents, so that they cannot stop the calls that the customer dials.
	Outside bool
}

func (k WatchKey) compare(o WatchKey) int {
	order := cmp.Or(strings.Compare(k.Account, o.Account), strings.Compare(k.Rule, o.Rule))
	switch {
	case order != 0 || k.Outside == o.Outside:
		return order
	case k.Outside:
		return 1
	}
	return -1
}

// Watch names the counters of one call: each of the rules counts the call for each of the accounts.
type Watch struct {
	Rules, Accounts []string
	Outside         bool // see [WatchKey]
}

// Fields implements [core.Encodable].
func (k *WatchKey) Fields(c *wire.Codec) {
	core.WireName(c, &k.Rule)
	core.WireName(c, &k.Account)
	c.Bool(&k.Outside)
}

// CountHangUp counts a live call that was ended because of an incident. It does nothing if there is no such incident.
func (s *State) CountHangUp(_ *core.Tx, k WatchKey) {
	if i := s.incidents.Edit(k); i != nil {
		i.Ended++
	}
}

// OpenIncident records an incident for a breach of a fraud rule. The parameter "by" is the call that caused the breach.
// OpenIncident returns false, and records nothing, if the same incident is already open or there is no room for it.
func (s *State) OpenIncident(_ *core.Tx, b Breach, by Attempt) bool {
	r, k := b.Rule, WatchKey{b.Rule.ID, b.Account, by.Outside}
	if old := s.incidents.Get(k); old.Open(s.env.Now) && old.Action == r.ActionFor(by) || s.activity(k) == nil {
		return false
	}
	s.incidents.Put(k, Incident{
		Rule: r.ID, Account: b.Account, Outside: by.Outside, Action: r.ActionFor(by), Since: s.env.Now, Until: s.env.Now.Add(r.lasts()),
		Evidence: b.Evidence, Caller: by.Caller, Callee: by.Callee,
	})
	return true
}

// DetailPrefix starts the detail text of every call that a fraud rule has rejected or ended.
const DetailPrefix = "fraud rule "

// Detail formats the explanation of why a fraud rule rejected or ended a call, from the rule's name and its evidence.
func Detail(rule, evidence string) string {
	return fmt.Sprintf(DetailPrefix+"%q: %s", rule, evidence)
}

// ClearIncidents removes all fraud incidents of a customer and resets the counts that caused them. Result.Count is the
// number of incidents removed. If there are none, the result is NotFound.
type ClearIncidents struct{ Account string }

// Kind returns [core.KindClearIncidents].
func (*ClearIncidents) Kind() core.Kind { return core.KindClearIncidents }

// Fields implements [core.Encodable].
func (b *ClearIncidents) Fields(c *wire.Codec) {
	core.WireName(c, &b.Account)
	c.Extra().End()
}

// ClearIncidents removes a customer's incidents, so that the customer can call again.
func (s *State) ClearIncidents(_ *core.Tx, b *ClearIncidents) (r core.Outcome) {
	for _, k := range s.watchKeys(b.Account) {
		if i := s.incidents.Get(k); i != nil {
			if a := s.activities.Edit(k); a != nil {
				a.Clear(i.Callee)
			}
			s.incidents.Remove(k)
			r.Count++
		}
	}
	if r.Count == 0 {
		return core.Reject(core.NotFound, fmt.Sprintf("account %q has no fraud incident", b.Account))
	}
	return r
}

// Suspected reports whether an account has an open incident.
func (s *State) Suspected(account string) bool {
	return slices.ContainsFunc(s.watchKeys(account), func(k WatchKey) bool { return s.incidents.Get(k).Open(s.env.Now) })
}

// ForgetAccount implements [ledger.Fraud]. It removes the fraud counters and incidents of an account that is being
// deleted.
func (s *State) ForgetAccount(_ *core.Tx, account string) {
	for _, k := range s.watchKeys(account) {
		s.activities.Remove(k)
		s.incidents.Remove(k)
	}
}

func (s *State) watchKeys(account string) (keys []WatchKey) {
	for _, rule := range append(s.fraudRules.Keys(), invalidCallsRule) {
		keys = append(keys, WatchKey{rule, account, false}, WatchKey{rule, account, true})
	}
	return keys
}

// Incidents returns up to [table.MaxPage] incidents that are open at the given time, sorted by account and rule.
func (s *State) Incidents(at core.Time) []Incident {
	return s.incidents.Page(nil, table.MaxPage, func(i *Incident) bool { return i.Open(at) })
}
