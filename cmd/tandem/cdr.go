package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) cdrCommand() *cobra.Command {
	return cli.Group("cdr", "Search, reconcile and export call detail records (CDRs)", a.cdrSearch(), a.cdrExport(), a.cdrShow(), a.cdrTraceback(), a.cdrCharge(), a.cdrDays(), a.cdrPurge(),
		a.cdrHistory())
}

// cdrSummary returns the CDR columns for human readers. The cost column includes the currency if the cost and the fee
// are in different currencies.
func cdrSummary() []render.Column[client.CDR] {
	type R = client.CDR
	return []render.Column[R]{
		cli.Col("SEQ", func(r R) any { return id(r.Seq) }),
		cli.Col("ENDED", func(r R) any { return r.Ended }),
		cli.Col("ACCOUNT", func(r R) any { return r.Account }),
		cli.Col("CALLER", func(r R) any { return cmp.Or(r.Caller, r.RawCaller) }),
		cli.Col("CALLEE", func(r R) any { return cmp.Or(r.Callee, r.RawCallee) }),
		cli.Col("MAPPING GATEWAY", func(r R) any { return cmp.Or(r.MappingGateway, r.Source) }), // the address, if the source is unknown
		cli.Col("ROUTING GATEWAY", func(r R) any { return r.RoutingGateway }),
		cli.Col("DURATION", func(r R) any { return r.Duration }),
		cli.Col("BILLED", func(r R) any { return r.Billed }),
		cli.Col("FEE", func(r R) any { return r.Fee }),
		cli.Col("COST", func(r R) any {
			if r.Cost != 0 && r.CostCurrency != r.Currency {
				return r.Cost.String() + " " + r.CostCurrency
			}
			return knownCost(r.Cost, r.CostUnknown)
		}),
		cli.Col("CUR", func(r R) any { return r.Currency }),
		cli.Col("REASON", func(r R) any { return r.Reason }),
		cli.Col("SIP", func(r R) any { return cli.OrNone(uint64(r.SIPStatus)) }),
		cli.Col("BY", func(r R) any { return r.EndedBy }),
		cli.Col("ESTIMATED", func(r R) any { return r.Estimated }),
		cli.Col("AMENDS", func(r R) any { return id(r.Amends) }),
	}
}

// id formats a number without thousands separators, so that users can copy it into commands. It returns nil for 0.
func id(n uint64) any {
	if n == 0 {
		return nil
	}
	return strconv.FormatUint(n, 10)
}

// areaOf returns the display name of the callee's area, or else the destination of the call's rate.
func areaOf(r client.CDR) string { return cmp.Or(r.AreaName, cmp.Or(r.Rate, &client.CallRate{}).Area) }

// noting wraps a function that fetches pages. The wrapper sets *partial if any fetched page may be incomplete.
func noting[Q, T any](partial *bool, list func(context.Context, Q) (client.List[T], error)) func(context.Context, Q) (client.List[T], error) {
	return func(ctx context.Context, q Q) (client.List[T], error) {
		l, err := list(ctx, q)
		*partial = *partial || l.Partial
		return l, err
	}
}

// warnPartial warns that a result may be incomplete, because the contacted node could not read all of the history.
func (a *app) warnPartial() {
	fmt.Fprintln(a.ErrOut, "warning: the result may be incomplete, because this node is still fetching data or a part of the history is lost; use --addr to ask another node")
}

// moment parses an RFC 3339 time, a date in the output's time zone, or an age such as "24h".
func (a *app) moment(s string, now time.Time) (client.Time, error) {
	if s == "" {
		return client.Time{}, nil
	}
	if age, err := time.ParseDuration(s); err == nil {
		return client.Time{Time: now.Add(-age)}, nil
	}
	zone := a.Printer().Zone
	if a.Flags.Format != render.Table {
		zone = time.UTC // machine-readable output uses UTC
	}
	if day, err := time.ParseInLocation(time.DateOnly, s, zone); err == nil {
		return client.Time{Time: day}, nil
	}
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		return client.Time{}, fmt.Errorf("invalid time %q: write it like 2026-11-21T10:00:00Z, 2026-11-21 or 24h", s)
	}
	return client.Time{Time: t}, nil
}

func (a *app) cdrShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show SEQ", Short: "Show all details of a CDR", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		seq, err := parseSeq(args[0])
		if err != nil {
			return err
		}
		cdr, _, err := c.CDR(ctx, seq)
		if err != nil {
			return err
		}
		if err := render.Object(a.Printer(), cdr, cdrDetails()); err != nil || a.Flags.Format != render.Table {
			return err
		}
		if err := a.attempts(cdr.Attempts); err != nil {
			return err
		}
		return a.Say("%s", explanationText(a.Printer(), &cdr))
	})
	return cmd
}

func cdrDetails() []render.Column[client.CDR] {
	type R = client.CDR
	rate := func(pick func(R) *client.CallRate) func(R) any {
		return func(r R) any { return rateText(pick(r)) }
	}
	return append(append(cdrSummary(), audioColumns()...),
		cli.Col("CALL", func(r R) any { return r.Call }),
		cli.Col("MODE", func(r R) any { return r.Mode }),
		cli.Col("EMERGENCY", func(r R) any {
			if !r.Emergency {
				return nil
			}
			return "yes"
		}),
		cli.Col("STARTED", func(r R) any { return r.Started }),
		cli.Col("RINGING", func(r R) any { return r.Ringing }),
		cli.Col("ANSWERED", func(r R) any { return r.Answered }),
		cli.Col("PDD", func(r R) any { return cli.OrNothing(r.PDD) }),
		cli.Col("RATE", rate(func(r R) *client.CallRate { return r.Rate })),
		cli.Col("COST RATE", rate(func(r R) *client.CallRate { return r.CostRate })),
		cli.Col("CARRIER", func(r R) any { return r.Carrier }),
		cli.Col("SOURCE", func(r R) any { return r.Source }),
		cli.Col("SENT TO", func(r R) any { return r.DestinationAddr }),
		cli.Col("PROTOCOLS", func(r R) any { return client.Protocols(r.ProtocolA, r.ProtocolB) }),
		cli.Col("CALL-ID A", func(r R) any { return r.SIPCallIDA }),
		cli.Col("CALL-ID B", func(r R) any { return r.SIPCallIDB }),
		cli.Col("AREA", func(r R) any { return areaOf(r) }),
		cli.Col("RAW CALLER", func(r R) any { return r.RawCaller }),
		cli.Col("RAW CALLEE", func(r R) any { return r.RawCallee }),
		cli.Col("ROUTED AS", func(r R) any { return r.Routing }),
		cli.Col("SENT CALLER", func(r R) any { return r.SentCaller }),
		cli.Col("SENT CALLEE", func(r R) any { return r.SentCallee }),
		cli.Col("IDENTITY", func(r R) any { return r.Identity.String() }),
		cli.Col("SIGNED WITH", func(r R) any { return r.Signed.String() }),
		cli.Col("CATEGORIES", func(r R) any { return strings.Join(r.Categories, ", ") }),
		cli.Col("CODEC", func(r R) any { return client.Codecs(r.CallerCodec, r.Codec) }),
		cli.Col("STORED", func(r R) any { return storedText(r.Stored) }),
		cli.Col("RECORDING", func(r R) any {
			if !r.Recorded {
				return nil
			}
			return fmt.Sprint("tandem cdr recording show ", r.Seq)
		}),
		cli.Col("FROM CALLER", func(r R) any { return mediaText(r.MediaA, r.Owners) }),
		cli.Col("FROM CALLEE", func(r R) any { return mediaText(r.MediaB, r.Owners) }),
		cli.Col("PACKAGES", func(r R) any { return client.PackagesText(r.Packages) }),
		cli.Col("TAX", func(r R) any { return unlessZero(r.Tax) }),
		cli.Col("COST TAX", func(r R) any { return unlessZero(r.CostTax) }),
		cli.Col("PROFIT", func(r R) any {
			if r.ProfitCurrency == "" {
				return nil
			}
			return r.Profit.String() + " " + r.ProfitCurrency
		}),
		cli.Col("RESELLERS", func(r R) any { return sharesText(r.Resellers) }),
		cli.Col("RESERVED", func(r R) any { return reservedText(r) }),
		cli.Col("UNSOLD", func(r R) any { return cli.OrNothing(r.Unsold) }),
		cli.Col("UNRELAYED", func(r R) any { return cli.OrNothing(r.Unrelayed) }),
		cli.Col("OVER GRANT", func(r R) any { return cli.OrNothing(r.OverGrant) }),
		cli.Col("CALLS", func(r R) any { return cli.OrNone(uint64(r.Aggregate)) }),
		cli.Col("PEER", func(r R) any { return r.Peer }),
		cli.Col("LEDGER", func(r R) any { return transfersText(r) }),
		cli.Col("NODE", func(r R) any { return r.Node }),
		cli.Col("INDEX", func(r R) any { return r.Index }),
		cli.Col("DETAIL", func(r R) any { return r.Detail }),
	)
}

// rateText describes the rate at which a call was priced.
func rateText(r *client.CallRate) any {
	if r == nil {
		return nil
	}
	text := fmt.Sprintf("%s/min for %s", r.Price, cmp.Or(r.Prefix, "all"))
	if r.Area != "" {
		text += fmt.Sprintf(" %q", r.Area)
	}
	if r.Class != "" {
		text += ", class " + r.Class
	}
	if r.Sections != "" {
		text += ", sections " + r.Sections
	}
	text += fmt.Sprintf(", %d/%d", int(r.First.Duration().Seconds()), int(r.Next.Duration().Seconds()))
	if r.ConnectFee != 0 {
		text += fmt.Sprintf(", connect fee %s", r.ConnectFee)
	}
	if r.Table != "" {
		text += fmt.Sprintf(", table %s version %d", r.Table, r.Version)
	}
	if r.Unrounded != "" {
		text += fmt.Sprintf(", %s before rounding", r.Unrounded)
	}
	return text
}

// reservedText returns a sentence that tells the user how much money was reserved during a call. It returns "" if no
// money was reserved.
func reservedText(r client.CDR) string {
	if r.Reserved == 0 {
		return ""
	}
	return fmt.Sprintf("%s %s was held during the call and released at its end", r.Reserved, r.Currency)
}

// transfersText names the ledger transfers that booked the fee and the cost of a call.
func transfersText(r client.CDR) string {
	var texts []string
	if r.ChargeSeq != 0 {
		texts = append(texts, fmt.Sprintf("fee booked as transfer %d", r.ChargeSeq))
	}
	if r.CostSeq != 0 {
		texts = append(texts, fmt.Sprintf("cost booked as transfer %d", r.CostSeq))
	}
	return strings.Join(texts, ", ")
}

// attempts prints which gateways were tried.
func (a *app) attempts(list []client.Attempt) error {
	if len(list) == 0 {
		return nil
	}
	if err := a.Say("attempts\n"); err != nil {
		return err
	}
	type A = client.Attempt
	return render.List(a.Printer(), list, []render.Column[A]{
		cli.Col("GATEWAY", func(t A) any { return t.Gateway }),
		cli.Col("ADDRESS", func(t A) any { return t.Address }),
		cli.Col("CALLER", func(t A) any { return t.Caller }),
		cli.Col("CALLEE", func(t A) any { return t.Callee }),
		cli.Col("AFTER", func(t A) any { return t.Start }),
		cli.Col("PDD", func(t A) any { return cli.OrNothing(t.PDD) }),
		cli.Col("SIP", func(t A) any { return cli.OrNone(uint64(t.Status)) }),
		cli.Col("Q.850", func(t A) any { return cli.OrNone(uint64(t.Q850)) }),
		cli.Col("SKIPPED", func(t A) any { return t.Skipped }),
		cli.Col("ERROR", func(t A) any { return t.Error }),
	})
}

// sharesText describes what each reseller paid and earned for a call.
func sharesText(shares []client.Share) string {
	var texts []string
	for _, h := range shares {
		texts = append(texts, fmt.Sprintf("%s paid %s and earned %s", h.Account, h.Fee, h.Profit))
	}
	return strings.Join(texts, ", ")
}

// knownCost returns a carrier's price or cost for a column, or a word in place of the zero that stands for an unknown cost.
func knownCost(cost any, unknown bool) any {
	if unknown {
		return "unknown"
	}
	return cost
}

// unlessZero omits an amount from the output if it is zero.
func unlessZero(a billing.Amount) any {
	if a == 0 {
		return nil
	}
	return a
}
