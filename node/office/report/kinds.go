package report

import (
	"context"
	"slices"

	"tandem/billing/talk"
	"tandem/node/client"
	"tandem/node/data/stats"
)

// kind is a type of report that can be requested, with the function that builds it.
type kind struct {
	client.ReportKind
	make func(*job, context.Context) error
}

// forAccount reports whether this kind of report is meant to be sent to the account holder: a statement, a bill or a
// settlement. Such a report uses the account's time zone by default.
func (k *kind) forAccount() bool {
	return k.Name == "statement" || k.Name == "bill" || k.Name == "settlement"
}

// balances reports whether this kind of report shows account balances. Such a report must never be computed from
// incomplete records.
func (k *kind) balances() bool { return k.Name == "statement" || k.Name == "balance" }

// Kinds returns the descriptions of all available reports.
func Kinds() (out []client.ReportKind) {
	for _, k := range kinds() {
		out = append(out, k.ReportKind)
	}
	return out
}

func kindNamed(name string) kind {
	for _, k := range kinds() {
		if k.Name == name {
			return k
		}
	}
	return kind{}
}

func kinds() []kind {
	account, calls := []string{"account"}, []string{"account", "mapping_gateway", "gateway", "destination", "batch", "card"}
	of := func(name, title, period, by string, selections []string, make func(*job, context.Context) error, help string) kind {
		k := kind{client.ReportKind{Name: name, Title: title, Help: help, Period: period, Selections: selections}, make}
		if by != "" {
			all := []string{"customer", "carrier", "mapping_gateway", "gateway", "destination", "caller_country", "callee_country", "phone", "batch", "card", "day", "hour", "5m"}
			k.By = append([]string{by}, slices.DeleteFunc(all, func(other string) bool { return other == by })...)
		}
		return k
	}
	return []kind{
		of("morning", "Morning report", "24h", "", nil, (*job).morning, "A daily summary of alarms, quality, profit and charges"),
		of("profit", "Profit", "24h", "customer", append(calls, "reseller"), profit().addWithFees, "Revenue, cost and profit of calls, the worst first"),
		of("statement", "Statement", "last-month", "", account, (*job).statement, "The statement of one account, in its language and time zone"),
		of("bill", "Bill", "this-month", "customer", calls, bill().addWithFees, "What customers were charged for calls and fees"),
		of("settlement", "Settlement", "this-month", "carrier", calls, settlement().addWithFees, "What carriers are owed for calls and fees"),
		of("balance", "Balances", "this-month", "", account, (*job).balance, "Opening balance, movements and closing balance of each account"),
		of("traffic", "Traffic", "24h", "gateway", calls, traffic().add, "ASR, NER, ACD, PDD and MOS, compared with the previous week"),
		of("audio", "Audio quality", "24h", "", calls, (*job).audio, "Carriers and customers, ranked by the calls with bad audio on their side"),
		of("causes", "Causes", "24h", "", calls, causes().add, "Why calls ended or failed"),
		of("distribution", "Distribution", "24h", "", calls, (*job).distribution, "How long calls took to ring, and how long they lasted"),
		of("fraud", "Fraud", "24h", "customer", calls, fraud().add, "Blocked call attempts, short calls and sudden increases in traffic"),
		of("illegal", "Illegal calls", "24h", "", nil, (*job).illegalCalls, "The IP addresses from which illegal calls came"),
		of("waivers", "Waivers", "this-month", "customer", calls, waivers().add, "The value of connected time that was not charged, by reason"),
		of("carrier-prices", "Carrier prices", "168h", "", []string{"account", "destination"}, (*job).carrierPrices, "What each carrier would charge for your real traffic, by destination"),
		of("top", "Top", "24h", "destination", calls, top().add, "The ten entries with the most minutes"),
		of("worst", "Worst", "24h", "destination", calls, worst().add, "The ten entries with the lowest NER, among entries with at least 20 attempts"),
	}
}

func profit() breakdown {
	return breakdown{money: margins, sort: "profit", columns: []column{
		count("calls", "Calls", stats.Answered), minutes(),
		amount("revenue", "Revenue", func(s *sums) int64 { return s.revenue }),
		ifPriced("cost", "Cost", func(s *sums) int64 { return s.cost }),
		ifPriced("profit", "Profit", (*sums).profit),
		{"margin", "Margin %", 1, func(s *sums) (int64, int64) { return 100 * s.profit(), s.revenue - s.unpricedSales }},
	}}
}

func top() breakdown {
	b := profit()
	b.sort, b.limit = "-minutes", 10
	return b
}

func bill() breakdown {
	calls := column{"calls", "Calls", 0, func(s *sums) (int64, int64) { return s.of[stats.Answered] - s.of[stats.Commissioned], 1 }}
	return breakdown{money: charges, columns: append([]column{calls}, billed(stats.Billed, stats.Charge, stats.Tax)...)}
}

func settlement() breakdown {
	return breakdown{money: costs, columns: append([]column{count("calls", "Calls", stats.Answered)}, billed(stats.CostBilled, stats.Cost, stats.CostTax)...)}
}

func billed(seconds, net, tax stats.Counter) []column {
	return []column{
		{"billed_minutes", "Billed minutes", 2, func(s *sums) (int64, int64) { return s.of[seconds], 60 }},
		amount("net", "Net", func(s *sums) int64 { return s.of[net] }),
		amount("tax", "Tax", func(s *sums) int64 { return s.of[tax] }),
		amount("gross", "Gross", func(s *sums) int64 { return s.of[net] + s.of[tax] }),
	}
}

func traffic() breakdown {
	return breakdown{sort: "-attempts", compared: []string{"attempts", "asr", "ner", "acd", "pdd", "mos"}, columns: []column{
		attempts(), count("answered", "Answered", stats.Answered), minutes(),
		percent("asr", "ASR %", stats.Answered, stats.Attempts),
		{"ner", "NER %", 1, func(s *sums) (int64, int64) {
			return 100 * (s.of[stats.Answered] + s.of[stats.Declined]), s.of[stats.Attempts]
		}},
		{"acd", "ACD s", 1, func(s *sums) (int64, int64) { return s.of[stats.Talk], 1000 * s.of[stats.Answered] }},
		{"pdd", "PDD s", 2, func(s *sums) (int64, int64) { return s.of[stats.Delay], 1000 * s.of[stats.Rung] }},
		mos(),
	}}
}

func worst() breakdown {
	b := traffic()
	b.sort, b.limit, b.leastAttempts, b.compared = "ner", 10, 20, []string{"asr", "ner"}
	return b
}

func causes() breakdown {
	share := column{"share", "Share %", 1, func(s *sums) (int64, int64) { return 100 * s.of[stats.Attempts], s.total.of[stats.Attempts] }}
	return breakdown{by: "cause", sort: "-attempts", compared: []string{"attempts", "share"}, columns: []column{attempts(), share}}
}

func fraud() breakdown {
	return breakdown{sort: "-stopped", compared: []string{"attempts", "minutes"}, columns: []column{
		attempts(),
		{"stopped", "Stopped", 0, func(s *sums) (int64, int64) {
			return s.of[stats.Fraud] + s.of[stats.Blocked] + s.of[stats.Unauthorised], 1
		}},
		count("fraud_rules", "Fraud rules", stats.Fraud), count("blacklist", "Blacklist", stats.Blocked), count("unauthorised", "Unauthorised", stats.Unauthorised),
		percent("short", "Short calls %", stats.Short, stats.Answered), minutes(),
	}}
}

func waivers() breakdown {
	b := breakdown{money: charges, sort: "-waived"}
	for why, title := range [talk.Reasons]string{"No ACK", "Party vanished", "Too short", "Not connected", "Outage", "Not reserved"} {
		b.columns = append(b.columns, amount(talk.Reason(why).String(), title, func(s *sums) int64 { return s.of[stats.Waived+stats.Counter(why)] }))
	}
	total := func(s *sums) (sum int64) {
		for _, part := range s.of[stats.Waived:][:talk.Reasons] {
			sum += part
		}
		return sum
	}
	b.columns = append(b.columns, amount("waived", "Waived", total), amount("over_budget", "Over budget", func(s *sums) int64 { return s.of[stats.NotWaived] }))
	return b
}
