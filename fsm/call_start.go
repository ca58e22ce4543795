package fsm

import (
	"cmp"
	"time"

	"tandem/billing"
	"tandem/fsm/number"
)

// startCall starts or rejects a call. If the call is already known, because another node saw a retransmission,
// startCall returns the original plan or rejection, with the call's current epoch.
//
// This also lets a failover target resume a call that has not been reported as ringing. The target reads the plan from
// the call record, or gets it with a StartCall for the same ID, and runs it again. Legs have the same identifiers on
// every node, so an INVITE that was already sent is merely retransmitted (RULES.md, rule 5).
func (s *State) startCall(cmd *Command, b *StartCall) Result {
	if c := s.calls.get(b.Call); c != nil {
		return Result{Code: CallExists, Plan: c.plan(), Grant: c.grant(c.Granted)}
	}
	if t := s.ended.get(b.Call); t != nil {
		if t.Code != OK {
			return Result{Code: t.Code, CDR: t.CDR}
		}
		return Result{Code: CallEnded, CDR: t.CDR, Fee: t.Fee}
	}
	if a := s.addresses.get(b.ServiceAddr); a != nil && (a.Owner != cmd.Origin.Node || a.Incarnation != cmd.Origin.Incarnation) {
		// The address moved while this command was in flight. Its new owner will receive the caller's retransmitted
		// INVITE and must not find an existing call.
		return refuse(StaleCommand, a.served())
	}
	return s.carryOut(cmd, b, s.decide(b, cmd.Origin.Node, false))
}

// carryOut starts or rejects a call according to the decision, and updates the blacklist hit counts and fraud counters.
func (s *State) carryOut(cmd *Command, b *StartCall, d *decision) Result {
	at := s.eventTime(cmd, 0)
	for _, k := range d.hits {
		if entry := s.blacklist.edit(k); entry != nil {
			entry.Hits++
			entry.LastCall, entry.Node = at, cmd.Origin.Node
		}
	}
	s.recordScreening(d)
	if d.code != OK {
		return s.refuseCall(cmd, b, d, at)
	}
	c := s.open(cmd, b, d, at)
	return Result{Plan: c.plan(), Grant: c.grant(c.Granted)}
}

// open reserves the first quota and creates the call's record.
func (s *State) open(cmd *Command, b *StartCall, d *decision, at Time) *Call {
	a := s.accounts.edit(d.account.ID)
	s.setAside(a, d.tax.Gross(d.quota.reserved))
	a.Live++
	a.CallsTotal++
	a.InvalidCalls = 0
	in := d.ingress
	if p := s.phoneNamed(in.ID); p != nil {
		p.LiveOut++
		p.CallsTotal++
	} else if in.ID != "" {
		in = s.mappings.edit(in.ID)
		in.Live++
		in.CallsTotal++
		in.countCall(s.now, b.Source)
	}
	c := s.calls.put(b.Call, Call{
		ID: b.Call, Owner: cmd.Origin.Node, Incarnation: cmd.Origin.Incarnation, Epoch: 1, State: CallStarting,
		Account: a.ID, Ingress: in.ID, Source: b.Source, SourceVia: b.SourceVia,
		Caller: d.caller, Callee: d.callee, RawCaller: d.rawCaller, RawCallee: d.rawCallee, SIPCallID: b.SIPCallID,
		Candidates: d.routes, Skipped: d.skipped,
		Rate: d.price.rate.Since(at.Sub(s.now)), RatePeriod: d.price.period, RateTable: d.price.table, RateVer: d.price.version, RatePrefix: d.price.prefix, Area: d.price.area,
		Currency: a.Currency, Reserved: d.quota.reserved, QuotaSeq: 1, Granted: d.quota.granted, LastGrant: d.quota.last,
		TaxRate: d.tax, Agents: d.agents, Rating: s.ratingOf(d),
		MaxLength: d.maxLength, MediaMode: in.Media, Policy: in.Source, NAT: in.NAT,
		Started: at, Alive: at, Invite: b.Invite, Offer: b.Offer, CallerMedia: b.MediaAddr,
		Owners: []Owner{{Node: cmd.Origin.Node, Epoch: 1, Since: s.now}}, Flags: d.flags, Profile: in.Profile,
		ServiceAddr: b.ServiceAddr, Ported: d.ported, FraudRules: d.fraud.rules,
	})
	if d.givenCaller != d.caller {
		c.GivenCaller = d.givenCaller
	}
	s.head.Calls++
	s.countStart(c)
	s.reservePrepaid(c, d.quota.prepaid, s.now)
	s.reserveAgents(c)
	c.Agents = sharesSince(c.Agents, at.Sub(s.now))
	s.enter(c)
	s.ix.add(c)
	s.watchStart(c)
	s.notifyCall(NoticeCallStarted, c)
	return c
}

// enter adds a call to the counters of its current routing gateway or phone. The function leave removes it again.
func (s *State) enter(c *Call) {
	if p := s.phoneNamed(c.gateway()); p != nil {
		p.LiveIn++
	}
	if g := s.routings.edit(c.gateway()); g != nil {
		g.Live++
		g.CallsTotal++
		w := rateWindow{g.SecondWindow, g.SecondCalls}.after(s.now, g.CPSPeriod)
		g.SecondWindow, g.SecondCalls = w.start, w.calls
		s.attempted(g)
		if group := s.groupOf(g); group != nil {
			w := rateWindow{group.SecondWindow, group.SecondCalls}.after(s.now, time.Second)
			group.Live, group.SecondWindow, group.SecondCalls = group.Live+1, w.start, w.calls
		}
	}
	s.ix.usePooled(c)
}

func (s *State) leave(c *Call) {
	if p := s.phoneNamed(c.gateway()); p != nil && p.LiveIn > 0 {
		p.LiveIn--
	}
	if g := s.routings.edit(c.gateway()); g != nil && g.Live > 0 {
		g.Live--
		if group := s.groupOf(g); group != nil {
			group.Live--
		}
	}
	if n := c.candidate().Pooled; n != "" {
		decrement(s.ix.pooled, n)
	}
}

// gateway returns the call's current routing gateway or phone. Initially this is the first candidate, and later the
// candidate that is ringing or has answered.
func (c *Call) gateway() string { return c.candidate().Gateway }

func (c *Call) candidate() *Candidate { return &c.Candidates[c.Candidate] }

// givenCaller returns the caller as the customer sent it.
func (c *Call) givenCaller() string { return cmp.Or(c.GivenCaller, c.Caller) }

// plan returns the call's plan with the current epoch.
func (c *Call) plan() *Plan {
	return &Plan{
		Call: c.ID, Epoch: c.Epoch, Ingress: c.Ingress, Account: c.Account, Caller: c.Caller, Callee: c.Callee,
		Candidates: c.Candidates, Skipped: c.Skipped, MaxDuration: c.MaxLength,
		Media: c.MediaMode, Source: c.Policy, NAT: c.NAT, Profile: c.Profile, Ported: c.Ported,
	}
}

// refuseCall writes the CDR of a rejected call, if the system parameters ask for one, and leaves a tombstone so that
// retransmissions get the same result.
func (s *State) refuseCall(cmd *Command, b *StartCall, d *decision, at Time) Result {
	refusal := d.code.Refusal()
	r := CDR{
		Call: b.Call, Mode: ModeNone, Source: b.Source, CallerMedia: b.MediaAddr, SIPCallIDA: b.SIPCallID,
		RawCaller: d.rawCaller, RawCallee: d.rawCallee, Caller: d.caller, Callee: d.callee, Started: at, Ended: at,
		EndedBy: ByServer, Reason: refusal.Reason, SIPStatus: refusal.Status, Q850: refusal.Q850,
		Node: cmd.Origin.Node, Detail: d.detail, Ported: d.ported,
	}
	if d.ingress != nil {
		r.Ingress, r.Account = d.ingress.ID, d.ingress.Account
	}
	if d.account != nil {
		r.Currency = d.account.Currency
	}
	wanted := s.set.RecordZero
	if d.code == UnknownSource || d.code == CallerBlocked || d.code == CalleeBlocked {
		r.Mode, wanted = ModeIllegal, s.set.RecordIllegal
	}
	res := Result{Code: d.code, Detail: d.detail}
	if wanted {
		res.CDR = s.record(r)
	}
	s.addTombstone(b.Call, tombstone{At: s.now, Code: d.code, CDR: res.CDR})
	return res
}

// record writes a CDR and returns its sequence number.
func (s *State) record(r CDR) uint64 {
	r.Seq, r.Index, r.At = s.head.CDRs+1, s.index, s.now
	s.write(&r)
	return r.Seq
}

// refusedCalls writes one aggregate CDR for calls that a node's admission control rejected (RULES.md, rule 9).
func (s *State) refusedCalls(cmd *Command, b *Refused) Result {
	if b.Count == 0 {
		return invalid("count", "0")
	}
	illegal := b.Reason == EndUnknownSource || b.Reason == EndBlocked
	if illegal && !s.set.RecordIllegal || !illegal && !s.set.RecordZero {
		return Result{}
	}
	first, last := max(b.First, b.Last, 0), max(min(b.First, b.Last), 0)
	r := CDR{
		Mode: ModeNone, Source: b.Source, RawCaller: b.Caller, RawCallee: b.Callee,
		Started: s.now.Add(-min(first, longestAge)), Ended: s.now.Add(-min(last, longestAge)),
		EndedBy: ByServer, Reason: b.Reason, SIPStatus: b.Status, Aggregate: b.Count, Node: cmd.Origin.Node, Detail: b.Detail,
	}
	if illegal {
		r.Mode = ModeIllegal
	} else { // support searches for calls by number; invalid numbers stay empty
		caller, _ := number.Normalise(b.Caller)
		callee, _ := number.Normalise(b.Callee)
		r.Caller, r.Callee = caller.Digits, callee.Digits
	}
	if in := s.mappings.get(s.ix.sources.find(b.Source, "")); in != nil {
		r.Ingress, r.Account = in.ID, in.Account
	}
	return Result{CDR: s.record(r), Count: uint64(b.Count)}
}

// addTombstone stores a tombstone. If there are more than maxEnded, the oldest are dropped early.
func (s *State) addTombstone(id CallID, t tombstone) {
	s.ended.put(id, t)
	s.ix.ended.push(t.At, id)
	for s.ended.len() > maxEnded {
		s.dropTombstone(s.ix.ended.pop())
	}
	if t.Last != nil {
		s.ix.orphans.push(t.At, id)
	}
	for s.ix.orphans.len() > maxOrphans {
		s.forgetOrphan(s.ix.orphans.pop())
	}
}

// dropTombstone removes a tombstone. If the call has legs that still need to be notified, it is also at the front of
// the orphan queue, because both queues have the same order.
func (s *State) dropTombstone(due dueKey[CallID]) {
	if s.ix.orphans.len() > 0 && s.ix.orphans.top() == due {
		s.ix.orphans.pop()
	}
	s.ended.remove(due.key)
}

// setAside reserves money that is known to be available. It panics if the money is not available.
func (s *State) setAside(a *Account, amount billing.Amount) {
	after, err := a.Balance.Reserve(amount)
	if err != nil {
		panic("fsm: a quota is above what is available: " + err.Error())
	}
	a.Balance = after
	s.ix.sums.of(a.Currency).Reserved += amount
}

// release frees an amount that an account has reserved. It panics if the account has not reserved that much.
func (s *State) release(a *Account, reserved billing.Amount) {
	after, err := a.Balance.Release(reserved)
	if err != nil {
		panic("fsm: reserved " + a.Balance.Reserved.String() + ", released " + reserved.String() + ": " + err.Error())
	}
	a.Balance = after
	s.ix.sums.of(a.Currency).Reserved -= reserved
}
