package api

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

func (s *server) addCDRs(api huma.API) {
	op := func(method, path, id, summary string) huma.Operation {
		return tagged("cdrs", operation(api, method, path, id, summary))
	}
	register(api, op(http.MethodGet, "/cdrs", "search-cdrs", "Search call detail records, newest first"), s.cdrs)
	register(api, op(http.MethodGet, "/cdrs/feed", "follow-cdrs", "List the records behind a number, oldest first and without a gap"), s.feed)
	register(api, op(http.MethodGet, "/cdrs/{seq}", "get-cdr", "Show a call detail record"), s.cdr)
	register(api, tagged("cdrs", operation(api, http.MethodPost, "/cdrs", "charge-external",
		"Charge a call that another switch has carried", client.RoleBilling)), s.chargeExternal)
	s.addReconciliations(api)
	s.addTraffic(api)
}

type searchCDRs struct {
	Paging
	From     time.Time `query:"from" doc:"Ended then or later"`
	To       time.Time `query:"to" doc:"Ended before"`
	Account  string    `query:"account" maxLength:"64" doc:"Client or vendor"`
	Number   string    `query:"number" maxLength:"63" doc:"Normalised caller or callee"`
	Part     string    `query:"part" minLength:"3" maxLength:"256" doc:"Part of a caller or callee, as it came or was sent; or a whole call id or SIP Call-ID"`
	Gateway  string    `query:"gateway" maxLength:"64" doc:"Ingress or egress"`
	Reason   string    `query:"reason" maxLength:"32" doc:"End reason" example:"no-answer"`
	Answered bool      `query:"answered" doc:"Answered calls only"`
}

func (s *server) cdrs(ctx context.Context, in *searchCDRs) (*page[client.CDR], error) {
	before, day, err := in.row()
	if err != nil {
		return nil, err
	}
	reason, ok := endReason(in.Reason)
	if !ok {
		return nil, badField("query.reason", in.Reason, "is no end reason").hint("one of %s", endReasons())
	}
	var index uint64
	var counts fsm.Counts
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) { index, counts, serials = st.Index(), st.Counts(), st.Serials() })
	_, confined := portalOf(asking(ctx)) // a customer must not find out tech prefixes by trying
	found, err := s.cfg.CDRs.Search(ctx, cdr.Query{
		CallerSide: confined || confinedTo(ctx) != "",
		From:       max(logTime(client.Time{Time: in.From}), s.visibleSince(ctx, in.Account)), To: logTime(client.Time{Time: in.To}), Account: in.Account, Number: in.Number, Part: in.Part,
		Gateway: in.Gateway, Reason: reason, Answered: in.Answered, Before: before, Day: day, Limit: in.Limit,
	})
	if err != nil {
		return nil, s.unavailable(err)
	}
	items := make([]client.CDR, 0, len(found.CDRs))
	for i := range found.CDRs {
		items = append(items, s.showCDR(&found.CDRs[i], serials))
	}
	out := listed(ctx, items, rowKey(&found), index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = found.Partial || len(gaps) > 0
	return out, nil
}

// row reads a cursor that is a sequence number and the day in which it is.
func (p *Paging) row() (before uint64, day string, err error) {
	text, err := p.after()
	if err != nil || text == "" {
		return 0, "", err
	}
	number, day, _ := strings.Cut(text, "/")
	if before, err = strconv.ParseUint(number, 10, 64); err != nil {
		return 0, "", badField("query.cursor", p.Cursor, "is no cursor of this list")
	}
	return before, day, nil
}

func rowKey(found *cdr.Page) string {
	if found.Next == 0 {
		return ""
	}
	return sequenceKey(found.Next) + "/" + found.Day
}

// endReason finds a reason by its name; no name is any reason.
func endReason(name string) (core.EndReason, bool) {
	if name == "" {
		return 0, true
	}
	for r := core.EndNormal; r <= core.EndTransferred; r++ {
		if r.String() == name {
			return r, true
		}
	}
	return 0, false
}

// endReasons names all of them.
func endReasons() string {
	var names []string
	for r := core.EndNormal; r <= core.EndTransferred; r++ {
		names = append(names, r.String())
	}
	return strings.Join(names, ", ")
}

// chargeExternal needs no key beside the reference, and leaves its CDR in place of a line
// in the audit trail, which a day of calls would fill.
func (s *server) chargeExternal(ctx context.Context, in *struct{ Body client.ExternalCall }) (*object[client.Charged], error) {
	b := &in.Body
	r, err := s.propose(ctx, "", &calls.ChargeExternal{
		Account: b.Account, Reference: b.Reference, Caller: b.Caller, Callee: b.Callee,
		Answered: logTime(b.Answered), Duration: b.Duration.Duration().Truncate(time.Microsecond), Vendor: b.Vendor,
	})
	if err != nil {
		return nil, err
	}
	out := &object[client.Charged]{Index: r.Index, Body: client.Charged{Fee: r.Fee, Duplicate: r.Count == 0}}
	s.cfg.State.View(func(st *fsm.State) { out.Body.CDR = st.Serials().CDR(r.CDR) })
	return out, nil
}

type getCDR struct {
	Reading
	Seq uint64 `path:"seq" minimum:"1"`
}

func (s *server) cdr(ctx context.Context, in *getCDR) (*object[client.CDR], error) {
	var index uint64
	s.cfg.State.View(func(st *fsm.State) { index = st.Index() })
	r, serials, err := s.numbered(ctx, in.Seq)
	if err != nil {
		return nil, err
	}
	return &object[client.CDR]{Index: index, Body: s.showCDR(&r, serials)}, nil
}

// numbered finds the CDR that the outside knows by a number.
func (s *server) numbered(ctx context.Context, number uint64) (r calls.CDR, serials core.Serials, err error) {
	s.cfg.State.View(func(st *fsm.State) { serials = st.Serials() })
	seq := core.Sequence(number)
	if serials.CDR(seq) != number {
		return r, serials, notThere("cdr %d", number).hint("it was lost when the cluster was begun anew: tandem cdr search")
	}
	r, ok, err := s.cfg.CDRs.Get(ctx, seq)
	switch {
	case err != nil:
		return r, serials, s.unavailable(err)
	case !ok && seq < s.cfg.CDRs.Horizon().CDR:
		return r, serials, problem(http.StatusGone, client.CodeExpired, "cdr %d is expired: its day has been deleted", number).
			hint("parameter CDR_DAYS_KEPT says how long CDRs are kept: tandem param get CDR_DAYS_KEPT")
	case !ok:
		return r, serials, notThere("cdr %d", number).hint("tandem cdr search")
	}
	return r, serials, nil
}

func (s *server) showCDR(r *calls.CDR, serials core.Serials) client.CDR {
	out := client.CDR{
		Seq: serials.CDR(r.Seq), Index: r.Index, Call: callID(r.Call), Peer: callID(r.Peer), Amends: serials.CDR(r.Amends), Mode: r.Mode.String(), Account: r.Account, Vendor: r.Vendor,
		Ingress: r.Ingress, Egress: r.Egress, Source: r.Source.String(), EgressAddr: r.EgressAddr.String(),
		CallerMedia: r.CallerMedia.String(), CalleeMedia: r.CalleeMedia.String(), SIPCallIDA: r.SIPCallIDA, SIPCallIDB: r.SIPCallIDB,
		RawCaller: r.RawCaller, RawCallee: r.RawCallee, Caller: r.Caller, Callee: r.Callee, SentCaller: r.SentCaller, SentCallee: r.SentCallee, Routing: r.Ported.Routing,
		Started: timeOf(r.Started), Ringing: timeOf(r.Ringing), Answered: timeOf(r.Answered), Ended: timeOf(r.Ended), Booked: timeOf(r.At),
		PDD: client.Seconds(r.PDD), Duration: client.Seconds(r.Duration), Billed: client.Seconds(r.Billed),
		Reason: r.Reason.String(), SIPStatus: r.SIPStatus, Q850: r.Q850, Codec: r.Codec, MediaA: showMedia(r.MediaA), MediaB: showMedia(r.MediaB),
		Currency: r.Currency, CostCurrency: r.CostCurrency, Fee: r.Fee, Cost: r.Cost, Reserved: r.Reserved, OverGrant: client.Seconds(r.OverGrant),
		Tax: r.Tax(), TaxRate: r.TaxRate, CostTax: r.CostTax(), Agents: showShares(r),
		Estimated: r.Estimated, Aggregate: r.Aggregate, Attempts: showAttempts(r.Attempts), Skipped: showSkipped(r.Skipped), Owners: showOwners(r.Owners), Node: string(r.Node),
		Packages: showPrepaid(r.Prepaid), Detail: r.Detail, ChargeSeq: serials.Transfer(r.ChargeSeq), CostSeq: serials.Transfer(r.CostSeq),
	}
	if r.Answered != 0 {
		out.Profit, out.ProfitCurrency = s.profitOf(r)
	}
	if r.EndedBy != 0 {
		out.EndedBy = r.EndedBy.String()
	}
	if r.RateTable != "" {
		out.Rate = showCallRate(r.RateTable, r.RateVersion, r.RatePrefix, r.Area, r.RatePeriod, r.Rate)
	}
	if r.CostVersion != 0 {
		out.CostRate = showCallRate("", r.CostVersion, r.CostPrefix, "", r.CostPeriod, r.CostRate)
	}
	if r.Answered != 0 && out.Rate != nil {
		covered, rest := r.Cover().Split(r.Duration - r.OverGrant)
		out.Rate.Unrounded = r.Rate.Since(covered).Unrounded(rest)
	}
	return out
}

func showShares(r *calls.CDR) (out []client.Share) {
	for _, h := range r.Agents {
		revenue, cost, _ := r.Margin(h.Account)
		shown := client.Share{Account: h.Account, Fee: h.Fee, Tax: h.TaxRate.Of(h.Fee), Commission: h.Commission, Profit: revenue - cost}
		if h.Commission == 0 {
			shown.Rate = showCallRate("", 0, "", "", "", h.Rate)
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
	}
	for _, c := range r.Changes {
		out.Changes = append(out.Changes, client.PriceChange{After: client.Seconds(c.After), Price: c.Price})
	}
	return out
}

func showMedia(m calls.MediaStats) client.Media {
	return client.Media{Packets: m.Packets, Bytes: m.Bytes, Lost: m.Lost, Jitter: client.Seconds(m.Jitter)}
}

func showAttempts(list []calls.Attempt) []client.Attempt {
	out := make([]client.Attempt, 0, len(list))
	for _, a := range list {
		out = append(out, client.Attempt{
			Gateway: a.Gateway, Address: a.Address.String(), Caller: a.Caller, Callee: a.Callee, Start: client.Seconds(a.Start),
			PDD: client.Seconds(a.PDD), Status: a.Status, Q850: a.Q850, Skipped: a.Skipped, CallID: a.CallID,
		})
	}
	return out
}

// profitOf returns the profit of one call: in its own currency, if the vendor has the same.
func (s *server) profitOf(r *calls.CDR) (profit billing.Amount, currency string) {
	if r.Cost == 0 || r.CostCurrency == r.Currency {
		return r.Revenue() - r.Cost, r.Currency
	}
	s.cfg.State.View(func(st *fsm.State) {
		revenue, sold := st.Rates.InBase(r.Revenue(), r.Currency, r.Ended)
		if cost, bought := st.Rates.InBase(r.Cost, r.CostCurrency, r.Ended); bought == sold {
			profit, currency = revenue-cost, sold
		}
	})
	return profit, currency
}
