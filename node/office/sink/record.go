package sink

import (
	"encoding/hex"
	"encoding/json"
	"net/netip"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/office/sink/target"
)

// recordOf converts a CDR to the format that is exported to external systems. The result has the same CDR ID as in the
// API, which stays unique even after a restore from backup (RULES.md, rule 19).
func recordOf(r *calls.CDR, serials core.Serials) target.Record {
	out := target.Record{
		ID: serials.CDR(r.Seq), Amends: serials.CDR(r.Amends), Mode: r.Mode.String(),
		Account: r.Account, Carrier: r.Carrier, MappingGateway: r.MappingGateway, RoutingGateway: r.RoutingGateway, SourceIP: ipOf(r.Source), DestinationIP: ipOf(r.DestinationAddr),
		RawCaller: r.RawCaller, RawCallee: r.RawCallee, SentCaller: r.SentCaller, SentCallee: r.SentCallee,
		Prefix: r.RatePrefix, Area: r.Area, Started: r.Started.Std(), Ended: r.Ended.Std(), Booked: r.At.Std(),
		PDD: r.PDD, Duration: r.Duration, Billed: r.Billed, Count: max(r.Aggregate, 1),
		Reason: r.Reason.String(), SIPStatus: r.SIPStatus, Q850: r.Q850, Estimated: r.Estimated,
		Currency: r.Currency, Fee: r.Fee, Tax: r.Tax(), Revenue: r.Revenue(), CostCurrency: r.CostCurrency, Cost: r.Cost, CostTax: r.CostTax(),
		Codec: r.Codec, CallerCodec: r.CallerCodec, PacketsA: r.MediaA.Packets, LostA: r.MediaA.Lost, PacketsB: r.MediaB.Packets, LostB: r.MediaB.Lost,
		SIPCallIDA: r.SIPCallIDA, SIPCallIDB: r.SIPCallIDB, Node: string(r.Node), Failed: failed(r), Detail: r.Detail,
	}
	out.Caller, out.Callee = r.Numbers()
	if r.Stored != "" {
		stored, _ := json.Marshal(r.Stored.Map()) // cannot fail for strings
		out.Stored = string(stored)
	}
	out.Method, out.Unrelayed, out.Unsold = r.Method(), r.Unrelayed(), r.Unsold
	out.Identity = r.Identity.Value()
	if r.Signed() != nil {
		out.Signed = *r.Signed()
	}
	if r.Call != (core.CallID{}) {
		out.Call = hex.EncodeToString(r.Call[:])
	}
	if r.Answered != 0 {
		out.Answered = r.Answered.Std()
	}
	if r.Carrier != "" {
		out.CostBilled = r.CostRate.Billed(r.CarrierTime())
	}
	if r.EndedBy != 0 {
		out.EndedBy = r.EndedBy.String()
	}
	for _, a := range r.Attempts {
		if a.Skipped == "" {
			out.Attempts = append(out.Attempts, target.Attempt{Gateway: a.Gateway, Address: ipOf(a.Address), Start: a.Start, PDD: a.PDD, Status: a.Status})
		}
	}
	return out
}

// ipOf returns an address without its port.
func ipOf(a core.Addr) string {
	if a.IsZero() {
		return ""
	}
	return netip.AddrFrom16(a.IP).Unmap().String()
}
