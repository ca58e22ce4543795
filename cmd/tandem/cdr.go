package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

func (a callCommands) cdrCommand() *cobra.Command {
	return cli.Group("cdr", "Call detail records", a.cdrSearch(), a.cdrShow(), a.cdrCharge())
}

func cdrColumns() []render.Column[client.CDR] {
	type R = client.CDR
	return []render.Column[R]{
		cli.Col("SEQ", func(r R) any { return id(r.Seq) }),
		cli.Col("ENDED", func(r R) any { return r.Ended }),
		cli.Col("ACCOUNT", func(r R) any { return r.Account }),
		cli.Col("CALLER", func(r R) any { return r.Caller }),
		cli.Col("CALLEE", func(r R) any { return r.Callee }),
		cli.Col("INGRESS", func(r R) any { return cmp.Or(r.Ingress, r.Source) }), // the address, if the source is unknown
		cli.Col("EGRESS", func(r R) any { return r.Egress }),
		cli.Col("DURATION", func(r R) any { return r.Duration }),
		cli.Col("BILLED", func(r R) any { return r.Billed }),
		cli.Col("FEE", func(r R) any { return r.Fee }),
		cli.Col("COST", func(r R) any { return r.Cost }),
		cli.Col("CUR", func(r R) any { return r.Currency }),
		cli.Col("REASON", func(r R) any { return r.Reason }),
		cli.Col("SIP", func(r R) any { return cli.OrNone(uint64(r.SIPStatus)) }),
		cli.Col("BY", func(r R) any { return r.EndedBy }),
		cli.Col("ESTIMATED", func(r R) any { return r.Estimated }),
	}
}

// cdrSummary is for people, who would take a cost in another currency for one in that of the fee.
func cdrSummary() []render.Column[client.CDR] {
	columns := cdrColumns()
	cost := slices.IndexFunc(columns, func(c render.Column[client.CDR]) bool { return c.Head == "COST" })
	columns[cost].Value = func(r client.CDR) any {
		if r.Cost != 0 && r.CostCurrency != r.Currency {
			return r.Cost.String() + " " + r.CostCurrency
		}
		return r.Cost
	}
	return columns
}

// id is a number that people copy: it is printed as commands take it.
func id(n uint64) any {
	if n == 0 {
		return nil
	}
	return strconv.FormatUint(n, 10)
}

// cdrBilling is what it takes to write a bill, to check one, and to argue with a carrier.
func cdrBilling() []render.Column[client.CDR] {
	type R = client.CDR
	price := func(pick func(R) *client.CallRate, get func(*client.CallRate) any) func(R) any {
		return func(r R) any {
			if rate := pick(r); rate != nil {
				return get(rate)
			}
			return nil
		}
	}
	sell, buy := func(r R) *client.CallRate { return r.Rate }, func(r R) *client.CallRate { return r.CostRate }
	return append(cdrColumns(),
		cli.Col("STARTED", func(r R) any { return r.Started }),
		cli.Col("ANSWERED", func(r R) any { return r.Answered }),
		cli.Col("VENDOR", func(r R) any { return r.Vendor }),
		cli.Col("RATE", price(sell, func(c *client.CallRate) any { return c.Price })),
		cli.Col("RATE PREFIX", price(sell, func(c *client.CallRate) any { return c.Prefix })),
		cli.Col("CONNECT FEE", price(sell, func(c *client.CallRate) any { return c.ConnectFee })),
		cli.Col("RATE TABLE", price(sell, func(c *client.CallRate) any { return c.Table })),
		cli.Col("COST RATE", price(buy, func(c *client.CallRate) any { return c.Price })),
		cli.Col("COST PREFIX", price(buy, func(c *client.CallRate) any { return c.Prefix })),
		cli.Col("COST CUR", func(r R) any { return r.CostCurrency }),
		cli.Col("SOURCE", func(r R) any { return r.Source }),
		cli.Col("SENT TO", func(r R) any { return r.EgressAddr }),
		cli.Col("SENT CALLER", func(r R) any { return r.SentCaller }),
		cli.Col("SENT CALLEE", func(r R) any { return r.SentCallee }),
		cli.Col("CALL-ID A", func(r R) any { return r.SIPCallIDA }),
		cli.Col("CALL-ID B", func(r R) any { return r.SIPCallIDB }),
		cli.Col("AMENDS", func(r R) any { return id(r.Amends) }),
		cli.Col("TAX", func(r R) any { return r.Tax }),
		cli.Col("COST TAX", func(r R) any { return r.CostTax }),
	)
}

func (a callCommands) cdrSearch() *cobra.Command {
	cmd := &cobra.Command{
		Use: "search", Args: cobra.NoArgs, Short: "Find records, newest first",
		Example: "  tandem cdr search --account acme --from 24h --answered -o csv > calls.csv",
	}
	var q client.CDRQuery
	f := cmd.Flags()
	from := f.String("from", "", "ended at or after: RFC 3339, an age (24h) or a day (2026-11-21) in the zone of the times that are printed: with --utc, csv and json UTC")
	to := f.String("to", "", "ended before, as --from")
	f.StringVar(&q.Account, "account", "", "client or vendor")
	f.StringVar(&q.Number, "number", "", "caller or callee")
	f.StringVar(&q.Part, "part", "", "part of a caller or callee, at least 3 digits; looks at every record, so give it a time, too")
	f.StringVar(&q.Gateway, "gateway", "", "ingress or egress")
	f.StringVar(&q.Reason, "reason", "", "end reason, such as normal or no-money")
	f.BoolVar(&q.Answered, "answered", false, "answered calls only")
	limit := f.Int("limit", 50, "most records; 0: all, which is the default of -o csv")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		now := time.Now()
		var err error
		if q.From, err = a.moment(*from, now); err != nil {
			return cli.BadUsage("--from: %v", err)
		}
		if q.To, err = a.moment(*to, now); err != nil {
			return cli.BadUsage("--to: %v", err)
		}
		if a.Flags.Format == render.CSV && !f.Changed("limit") {
			*limit = 0 // a bill must not lack calls
		}
		q.Page = cli.Page(*limit)
		partial := false
		items, err := cli.Collect(*limit, client.Each(ctx, q, noting(&partial, c.CDRs)))
		if err != nil {
			return err
		}
		if partial {
			a.warnPartial()
		}
		columns := cdrSummary()
		if a.Flags.Format == render.CSV {
			columns = cdrBilling()
		}
		return cli.Listing(a.Session, items, *limit, columns)
	})
	return cmd
}

// noting lists as list does, and notes that something may be missing.
func noting[Q, T any](partial *bool, list func(context.Context, Q) (client.List[T], error)) func(context.Context, Q) (client.List[T], error) {
	return func(ctx context.Context, q Q) (client.List[T], error) {
		l, err := list(ctx, q)
		*partial = *partial || l.Partial
		return l, err
	}
}

// warnPartial says that a list may lack what the asked node lacks.
func (a *app) warnPartial() {
	fmt.Fprintln(a.ErrOut, "warning: the node is still filling gaps, records may be missing; ask another one with --addr")
}

// moment reads a time: RFC 3339, a day in the zone that is printed, or an age.
func (a *app) moment(s string, now time.Time) (client.Time, error) {
	if s == "" {
		return client.Time{}, nil
	}
	if age, err := time.ParseDuration(s); err == nil {
		return client.Time{Time: now.Add(-age)}, nil
	}
	zone := a.Printer().Zone
	if a.Flags.Format != render.Table {
		zone = time.UTC // as the times that are printed
	}
	if day, err := time.ParseInLocation(time.DateOnly, s, zone); err == nil {
		return client.Time{Time: day}, nil
	}
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		return client.Time{}, fmt.Errorf("%q: want 2026-11-21T10:00:00Z, 2026-11-21 or 24h", s)
	}
	return client.Time{Time: t}, nil
}

func (a callCommands) cdrShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show SEQ", Short: "Show all of a record", Args: cobra.ExactArgs(1)}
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
		return a.attempts(cdr.Attempts)
	})
	return cmd
}

func cdrDetails() []render.Column[client.CDR] {
	type R = client.CDR
	rate := func(pick func(R) *client.CallRate) func(R) any {
		return func(r R) any { return rateText(pick(r)) }
	}
	return append(cdrSummary(),
		cli.Col("CALL", func(r R) any { return r.Call }),
		cli.Col("STARTED", func(r R) any { return r.Started }),
		cli.Col("RINGING", func(r R) any { return r.Ringing }),
		cli.Col("ANSWERED", func(r R) any { return r.Answered }),
		cli.Col("PDD", func(r R) any { return cli.OrNothing(r.PDD) }),
		cli.Col("RATE", rate(func(r R) *client.CallRate { return r.Rate })),
		cli.Col("COST RATE", rate(func(r R) *client.CallRate { return r.CostRate })),
		cli.Col("VENDOR", func(r R) any { return r.Vendor }),
		cli.Col("SOURCE", func(r R) any { return r.Source }),
		cli.Col("SENT TO", func(r R) any { return r.EgressAddr }),
		cli.Col("CALL-ID A", func(r R) any { return r.SIPCallIDA }),
		cli.Col("CALL-ID B", func(r R) any { return r.SIPCallIDB }),
		cli.Col("RAW CALLER", func(r R) any { return r.RawCaller }),
		cli.Col("RAW CALLEE", func(r R) any { return r.RawCallee }),
		cli.Col("ROUTED AS", func(r R) any { return r.Routing }),
		cli.Col("SENT CALLER", func(r R) any { return r.SentCaller }),
		cli.Col("SENT CALLEE", func(r R) any { return r.SentCallee }),
		cli.Col("CODEC", func(r R) any { return r.Codec }),
		cli.Col("FROM CALLER", func(r R) any { return mediaText(r.MediaA) }),
		cli.Col("FROM CALLEE", func(r R) any { return mediaText(r.MediaB) }),
		cli.Col("PACKAGES", func(r R) any { return packagesText(r.Packages) }),
		cli.Col("TAX", func(r R) any { return unlessZero(r.Tax) }),
		cli.Col("COST TAX", func(r R) any { return unlessZero(r.CostTax) }),
		cli.Col("PROFIT", func(r R) any {
			if r.ProfitCurrency == "" {
				return nil
			}
			return r.Profit.String() + " " + r.ProfitCurrency
		}),
		cli.Col("AGENTS", func(r R) any { return sharesText(r.Agents) }),
		cli.Col("RESERVED", func(r R) any { return r.Reserved }),
		cli.Col("OVER GRANT", func(r R) any { return cli.OrNothing(r.OverGrant) }),
		cli.Col("STANDS FOR", func(r R) any { return cli.OrNone(uint64(r.Aggregate)) }),
		cli.Col("PEER", func(r R) any { return r.Peer }),
		cli.Col("AMENDS", func(r R) any { return id(r.Amends) }),
		cli.Col("TRANSFERS", func(r R) any { return transfers(r) }),
		cli.Col("NODE", func(r R) any { return r.Node }),
		cli.Col("INDEX", func(r R) any { return r.Index }),
		cli.Col("DETAIL", func(r R) any { return r.Detail }),
	)
}

// rateText is what a call was priced by.
func rateText(r *client.CallRate) any {
	if r == nil {
		return nil
	}
	text := fmt.Sprintf("%s/min for %s", r.Price, cmp.Or(r.Prefix, "all"))
	if r.Area != "" {
		text += fmt.Sprintf(" %q", r.Area)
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

func transfers(r client.CDR) any {
	if r.ChargeSeq == 0 && r.CostSeq == 0 {
		return nil
	}
	return fmt.Sprintf("charge %d, cost %d", r.ChargeSeq, r.CostSeq)
}

// attempts prints which gateways were tried.
func (a callCommands) attempts(list []client.Attempt) error {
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
	})
}

// packagesText says what packages paid for.
func packagesText(uses []client.PackageUse) string {
	var texts []string
	for _, u := range uses {
		texts = append(texts, fmt.Sprintf("%v of %s (purchase %d)", u.Time.Duration(), u.Package, u.Purchase))
	}
	return strings.Join(texts, ", ")
}

// sharesText says what each agent has paid and earned.
func sharesText(shares []client.Share) string {
	var texts []string
	for _, h := range shares {
		texts = append(texts, fmt.Sprintf("%s paid %s and earned %s", h.Account, h.Fee, h.Profit))
	}
	return strings.Join(texts, ", ")
}

// unlessZero leaves an amount out when there is none.
func unlessZero(a billing.Amount) any {
	if a == 0 {
		return nil
	}
	return a
}

// mediaText sums up what one side of a call has sent; nil: nothing.
func mediaText(m client.Media) any {
	if m.Packets == 0 {
		return nil
	}
	return fmt.Sprintf("%d packets, %d lost, jitter %v", m.Packets, m.Lost, m.Jitter.Duration().Round(time.Microsecond))
}
