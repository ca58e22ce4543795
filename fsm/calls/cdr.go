package calls

import (
	"cmp"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// cdr returns the CDR of a call that is ending, without its duration, fee and cost.
func (c *Call) cdr(e ending) CDR {
	k := c.candidate()
	r := CDR{
		Call: c.ID, Mode: c.billingMode(), Account: c.Account, Carrier: k.Carrier, MappingGateway: c.MappingGateway, Phone: c.Phone, RoutingGateway: k.Gateway,
		Source: c.Source, CallerMedia: c.CallerMedia, CalleeMedia: c.CalleeMedia, SIPCallIDA: c.SIPCallID,
		RawCaller: c.RawCaller, RawCallee: c.RawCallee, Caller: c.Caller, Callee: c.Callee, Steering: c.Steering,
		SentCaller: k.Caller, SentCallee: k.Callee, ProtocolA: directory.ProtocolOf(c.SourceVia), ProtocolB: directory.ProtocolOf(k.Via),
		Started: c.Started, Ringing: c.Ringing, Answered: c.Answered, Ended: e.at,
		EndedBy: e.by, Reason: e.reason, SIPStatus: e.status, Q850: e.q850, Codec: c.Codec, CallerCodec: c.CallerCodec,
		MediaA: e.mediaA, MediaB: e.mediaB, TaxRate: c.TaxRate, Resellers: c.Resellers,
		RateTable: c.RateTable, RateVersion: c.RateVer, RatePrefix: c.RatePrefix, Area: c.Area, Rate: c.Rate,
		CostPrefix: k.CostPrefix, CostArea: k.CostArea, CostVersion: k.CostVer, CostRate: k.Cost, CostTaxRate: k.CostTax,
		RatePeriod: c.RatePeriod, CostPeriod: k.CostPeriod, CostUnknown: k.CostUnknown, Currency: c.Currency, Reserved: c.Reserved,
		Attempts: c.Attempts, Owners: c.Owners, Node: e.node, Ported: c.Ported, Detail: e.detail, Stored: cmp.Or(e.stored, c.Stored),
		Identity: c.Identity.ForCDR(), DID: c.DID, Withheld: c.Withheld, Lookup: c.Lookup, Emergency: c.Marked,
		Skipped: c.Skipped[:min(len(c.Skipped), cdrs.MaxSkips)], Peer: cmp.Or(c.Controlled().Peer, c.Forwarded),
	}
	if len(e.attempts) > 0 {
		r.Attempts = e.attempts
	}
	if c.Marked && k.Translated != "" { // the call was not priced again at its answer, which would have recorded the number
		n := *cmp.Or(c.Lookup.Other, &cdrs.Numbers{})
		n.Bought, r.Lookup.Other = k.Translated, &n
	}
	r.Tried(k.Gateway)
	if c.Answered != 0 {
		r.SIPStatus, r.Recorded, r.Outages = 200, c.Recording.On, c.Outages
		r.CostRate = k.Cost.Since(c.Answered.Sub(c.Started))
	}
	return r
}

// billingMode returns the mode of the call's CDR.
func (c *Call) billingMode() cdrs.BillingMode {
	switch {
	case c.Answered == 0:
		return cdrs.ModeNone
	case c.Kinds&KindExternal != 0:
		return cdrs.ModeExternal
	case c.Kinds&KindCard != 0:
		return cdrs.ModeCard
	case c.Kinds&(KindBoundNumber|KindCallback) != 0:
		return cdrs.ModeBound
	case c.Phone != "":
		return cdrs.ModePhone
	}
	return cdrs.ModeMapping
}

func (s *State) notifyEnd(tx *core.Tx, r *CDR) {
	if r.Amends != 0 || r.Mode == cdrs.ModeExternal || r.Aggregate != 0 || r.Reason == core.EndLateAnswer {
		return
	}
	tx.Notify(core.Notice{
		Type: core.NoticeCallEnded, Account: r.Account, Call: r.Call, Caller: r.Caller, Callee: r.Callee, MappingGateway: r.MappingGateway, RoutingGateway: r.RoutingGateway,
		Reason: r.Reason.String(), CDR: s.env.Head.Serials().CDR(r.Seq), Duration: r.Duration, Amount: r.Fee, Currency: r.Currency,
	})
}
