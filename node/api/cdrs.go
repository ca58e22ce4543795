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
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

func (s callsAPI) addCDRs(api huma.API) {
	op := func(method, path, id, summary string) huma.Operation {
		return openapi.Tagged("cdrs", openapi.Operation(api, method, path, id, summary))
	}
	openapi.Register(api, op(http.MethodGet, "/cdrs", "search-cdrs", "Search call detail records, newest first"), s.cdrs)
	openapi.Register(api, op(http.MethodGet, "/cdrs/feed", "follow-cdrs", "List the records behind a number, oldest first and without a gap"), s.feed)
	openapi.Register(api, op(http.MethodGet, "/cdrs/{seq}", "get-cdr", "Show a call detail record"), s.cdr)
	openapi.Register(api, openapi.Tagged("cdrs", openapi.Operation(api, http.MethodPost, "/cdrs", "charge-external",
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

func (s callsAPI) cdrs(ctx context.Context, in *searchCDRs) (*page[client.CDR], error) {
	before, day, err := in.row()
	if err != nil {
		return nil, err
	}
	reason, ok := endReason(in.Reason)
	if !ok {
		return nil, problem.BadField("query.reason", in.Reason, "is no end reason").WithHint("one of %s", endReasons())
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
		items = append(items, s.cdrWithProfit(&found.CDRs[i], serials))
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
		return 0, "", problem.BadField("query.cursor", p.Cursor, "is no cursor of this list")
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
func (s callsAPI) chargeExternal(ctx context.Context, in *struct{ Body client.ExternalCall }) (*object[client.Charged], error) {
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

func (s callsAPI) cdr(ctx context.Context, in *getCDR) (*object[client.CDR], error) {
	var index uint64
	s.cfg.State.View(func(st *fsm.State) { index = st.Index() })
	r, serials, err := s.numbered(ctx, in.Seq)
	if err != nil {
		return nil, err
	}
	return &object[client.CDR]{Index: index, Body: s.cdrWithProfit(&r, serials)}, nil
}

// numbered finds the CDR that the outside knows by a number.
func (s *server) numbered(ctx context.Context, number uint64) (r calls.CDR, serials core.Serials, err error) {
	s.cfg.State.View(func(st *fsm.State) { serials = st.Serials() })
	seq := core.Sequence(number)
	if serials.CDR(seq) != number {
		return r, serials, problem.NotFound("cdr %d", number).WithHint("it was lost when the cluster was begun anew: tandem cdr search")
	}
	r, ok, err := s.cfg.CDRs.Get(ctx, seq)
	switch {
	case err != nil:
		return r, serials, s.unavailable(err)
	case !ok && seq < s.cfg.CDRs.Horizon().CDR:
		return r, serials, problem.New(http.StatusGone, client.CodeExpired, "cdr %d is expired: its day has been deleted", number).
			WithHint("parameter CDR_DAYS_KEPT says how long CDRs are kept: tandem param get CDR_DAYS_KEPT")
	case !ok:
		return r, serials, problem.NotFound("cdr %d", number).WithHint("tandem cdr search")
	}
	return r, serials, nil
}

// cdrWithProfit converts a CDR for the API and adds the profit, which needs the exchange rates in the state.
func (s callsAPI) cdrWithProfit(r *calls.CDR, serials core.Serials) client.CDR {
	out := view.CDR(r, serials)
	if r.Answered != 0 {
		out.Profit, out.ProfitCurrency = s.profitOf(r)
	}
	return out
}

// profitOf returns the profit of one call: in its own currency, if the vendor has the same.
func (s callsAPI) profitOf(r *calls.CDR) (profit billing.Amount, currency string) {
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
