package ivr

import (
	"cmp"
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/menu"
)

const (
	// callbackDelay gives the caller's network time to clear the rejected call, so that the callback does not find the
	// caller busy.
	callbackDelay = 3 * time.Second
	// maxCallbacksEach limits the callbacks to one caller within countPeriod. A caller number can be forged, and each
	// callback may cost money.
	maxCallbacksEach = 3
	// maxCallbacks limits the callbacks that wait to be dialled.
	maxCallbacks = 1000
	// maxCallbacksByTenant limits the callbacks of one tenant within countPeriod, so that it cannot fill the counters.
	maxCallbacksByTenant = maxCounters / 10
)

// callback is a pending request to call back a caller whose number is bound to a card or an account.
type callback struct {
	Access  string
	Entry   string // the mapping gateway or phone through which the request has come
	Due     core.Time
	Answers []directory.LookupAnswer // about the caller's number
	Branch  string                   // the tenant that the caller is bound to; see [core.Shares]
}

// Fields implements [core.Encodable].
func (b *callback) Fields(c *wire.Codec) {
	core.WireDigits(c, &b.Access)
	cdrs.WireSide(c, &b.Entry)
	wire.Int(c, &b.Due)
	wire.Slice(c, &b.Answers, directory.MaxLookups, core.WireEach[directory.LookupAnswer])
	x := c.Extra()
	wire.Add(&x, 1, &b.Branch, core.WireName)
	x.End()
}

// CallbackTo implements [calls.Services].
func (s *State) CallbackTo(access, caller string) *calls.Dial {
	a := s.numbers.Get(access)
	payer, _ := s.cards.PayerOf(caller)
	if a == nil || a.Service != ServiceCallback || payer == "" {
		return nil
	}
	return &calls.Dial{Account: cmp.Or(a.FirstPayer, payer), Caller: access, Callee: caller}
}

// RequestCallback implements [calls.Services].
func (s *State) RequestCallback(_ *core.Tx, access, caller, entry string, answers []directory.LookupAnswer) string {
	payer, _ := s.cards.PayerOf(caller)
	branch := s.ledger.TenantOf(payer).Branch
	key, byTenant := "callback/"+caller, "callback/tenant/"+branch
	switch {
	case s.CallbackTo(access, caller) == nil:
		return fmt.Sprintf("no callback: caller %q is not bound to an account or an active card", caller)
	case s.callbacks.Get(caller) != nil:
		return "a callback has already been requested"
	case s.counted(key) >= maxCallbacksEach:
		return fmt.Sprintf("no callback: caller %q has had %d callbacks within %s", caller, maxCallbacksEach, countPeriod)
	case s.callbackShares.UsedUp(branch, maxCallbacks-s.callbacks.Len()), s.counted(byTenant) >= maxCallbacksByTenant,
		s.counters.Len() >= maxCounters:
		return "no callback: too many callbacks have been requested"
	}
	s.count(key)
	s.count(byTenant)
	s.callbackShares.Add(branch, 1)
	due := s.env.Now.Add(callbackDelay)
	s.callbacks.Put(caller, callback{Access: access, Entry: entry, Due: due, Answers: answers, Branch: branch})
	s.dueCallbacks.Add(due, caller)
	return "callback requested"
}

// callBack dials a callback that is due. If the call is rejected, its CDR says why.
func (s *State) callBack(tx *core.Tx, caller string) {
	b := *s.callbacks.Get(caller)
	s.callbacks.Remove(caller)
	s.callbackShares.Add(b.Branch, -1)
	to := s.CallbackTo(b.Access, caller)
	if to == nil {
		return
	}
	d := &menu.Dialogue{Access: b.Access, Caller: caller, Bound: true}
	to.Answers = b.Answers
	if s.numbers.Get(b.Access).SecondPayer == "" {
		d.Payer, d.Card = s.cards.PayerOf(caller)
	}
	s.calls.CallBack(tx, to, b.Entry, d)
}
