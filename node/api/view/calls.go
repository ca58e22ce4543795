package view

import (
	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/sounds"
	"tandem/node/client"
)

// Dialled returns the route candidate that is being tried or has answered, or nil if there is none.
func Dialled(c *calls.Call) *calls.Candidate {
	if int(c.Candidate) < len(c.Candidates) && c.State != calls.CallStarting {
		return &c.Candidates[c.Candidate]
	}
	return nil
}

// RoutingGateway returns the ID of the routing gateway that is being tried or has answered, or "" if there is none.
func RoutingGateway(c *calls.Call) string {
	if k := Dialled(c); k != nil {
		return k.Gateway
	}
	return ""
}

// Call converts a live call to its API representation, with the duration and cost up to the current log time.
func Call(st *fsm.State, c *calls.Call) client.Call {
	at := st.At()
	out := client.Call{
		ID: CallID(c.ID), State: c.State.String(), Node: string(c.Owner), Epoch: uint64(c.Epoch), Account: c.Account,
		MappingGateway: c.MappingGateway, RoutingGateway: RoutingGateway(c), Caller: c.Caller, Callee: c.Callee, RawCaller: c.RawCaller, RawCallee: c.RawCallee, Routing: c.Ported.Routing,
		Source: c.Source.String(), SIPCallID: c.SIPCallID, Codec: c.Codec, CallerCodec: c.CallerCodec, Recorded: c.Recording.On, Started: Time(c.Started), Ringing: Time(c.Ringing),
		Answered: Time(c.Answered), Currency: c.Currency, Price: c.Rate.Price, Prefix: c.RatePrefix, Area: c.Area, Reserved: c.Reserved,
		Granted: client.Seconds(c.Granted), Packages: showPrepaid(c.Prepaid), Last: c.LastGrant, Silent: c.Flags&calls.FlagSilent != 0, Owners: showOwners(c.Owners),
	}
	if c.SourceVia != "" {
		out.ProtocolA = directory.ProtocolOf(c.SourceVia).String()
	}
	if k := Dialled(c); k != nil {
		out.ProtocolB = directory.ProtocolOf(k.Via).String()
		carrier, _ := st.Ledger.Account(k.Carrier)
		out.Carrier = k.Carrier
		out.CarrierPrice, out.CostUnknown = k.Cost.Price, k.CostUnknown
		out.CarrierCurrency = carrier.Currency
		out.SentCallee = k.Callee
		if c.Answered != 0 {
			out.CarrierCost = k.Cost.Since(c.Answered.Sub(c.Started)).Cost(max(at.Sub(c.Answered), 0))
		}
	}
	if c.Answered != 0 {
		talk := max(at.Sub(c.Answered), 0)
		out.Duration, out.Cost = client.Seconds(talk), min(c.Cover().Cost(talk-c.Unrelayed(at)), c.Reserved)
	}
	out.Identity, out.DID, out.Withheld = showIdentity(c.Identity), c.DID, c.Withheld
	showControl(c, at, &out)
	return out
}

func showOwners(list []calls.Owner) []client.Owner {
	out := make([]client.Owner, 0, len(list))
	for _, o := range list {
		out = append(out, client.Owner{Node: string(o.Node), Epoch: uint64(o.Epoch), Since: Time(o.Since)})
	}
	return out
}

// showControl fills in the API fields that describe third-party control of a call. They give the IDs of related calls,
// the party that remains if the other has left, and the sound that is playing.
func showControl(c *calls.Call, at core.Time, out *client.Call) {
	k := c.Controlled()
	out.Peer, out.Pending = CallID(k.Peer), CallID(k.Pending)
	switch k.Vacant {
	case calls.LegA:
		out.OnlyParty = "callee"
	case calls.LegB:
		out.OnlyParty = "caller"
	}
	if c.Answered != 0 && at < k.Playback.Ends(c.Answered) {
		out.Playing = k.Playback.Sound
	}
}

func showShares(r *calls.CDR) (out []client.Share) {
	for _, h := range r.Resellers {
		revenue, cost, _ := r.Margin(h.Account)
		shown := client.Share{Account: h.Account, Fee: h.Fee, Tax: h.TaxRate.Of(h.Fee), Commission: h.Commission, Profit: revenue - cost}
		if h.Commission == 0 {
			shown.Rate = showCallRate("", 0, h.Prefix, h.Area, "", h.Rate)
		}
		out = append(out, shown)
	}
	return out
}

func showCallRate(table string, version uint64, prefix, area, period string, r billing.Rate) *client.CallRate {
	out := &client.CallRate{
		Table: table, Version: version, Prefix: prefix, Area: area, Price: r.Price, ConnectFee: r.ConnectFee,
		First: client.Seconds(r.First.Duration()), Next: client.Seconds(r.Next.Duration()),
		Minimum: client.Seconds(r.Minimum.Duration()), Free: client.Seconds(r.Free.Duration()), Period: period,
		Class: r.Class, Sections: r.Sections.String(),
	}
	for _, c := range r.Changes {
		out.Changes = append(out.Changes, client.PriceChange{After: client.Seconds(c.After), Price: c.Price})
	}
	return out
}

// Media converts the RTP statistics of one side of a call.
func Media(m calls.MediaStats) client.Media {
	return client.Media{
		Packets: m.Packets, Bytes: m.Bytes, Lost: m.Lost, Jitter: client.Seconds(m.Jitter), RoundTrip: client.Seconds(m.RoundTrip),
		Silence: client.Seconds(m.Audio.Silence.Duration()), ReportedLoss: measured(m.Audio.LossTo(), 100),
	}
}

func showAttempts(list []calls.Attempt) []client.Attempt {
	out := make([]client.Attempt, 0, len(list))
	for _, a := range list {
		out = append(out, client.Attempt{
			Gateway: a.Gateway, Address: a.Address.String(), Caller: a.Caller, Callee: a.Callee, Start: client.Seconds(a.Start),
			PDD: client.Seconds(a.PDD), Status: a.Status, Q850: a.Q850, Skipped: a.Skipped, Error: a.Error,
			CallID: a.CallID, Signed: showSignature(a.Signed),
		})
	}
	return out
}

// Sound converts a sound to its API representation, without the audio data.
func Sound(n *sounds.Sound) client.Sound {
	return client.Sound{ID: n.ID, Length: client.Seconds(n.Length())}
}

// Profit returns the operator's profit on one call. It is in the call's currency if the carrier uses the same currency,
// and otherwise in the base currency. The currency is "" if the cost is unknown or an exchange rate is missing.
func Profit(st *fsm.State, r *calls.CDR) (profit billing.Amount, currency string) {
	if r.CostUnknown {
		return 0, ""
	}
	if r.Cost == 0 || r.CostCurrency == r.Currency {
		return r.Revenue() - r.Cost, r.Currency
	}
	revenue, sold := st.Rates.InBase(r.Revenue(), r.Currency, r.Ended)
	if cost, bought := st.Rates.InBase(r.Cost, r.CostCurrency, r.Ended); bought == sold {
		return revenue - cost, sold
	}
	return 0, ""
}
