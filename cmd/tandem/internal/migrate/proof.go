package migrate

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/node/client/vos"
	"tandem/node/office/deck"
	"tandem/node/office/tabular"
)

// tolerance is the largest difference that counts as agreement. VOS3000 stores a double, which may lie on the other
// side of a rounding tie than the exact fee.
const tolerance billing.Amount = 1

// The causes in a [Sum] that are not differences.
const (
	Agrees     = "agrees"     // the amounts are equal
	Unanswered = "unanswered" // the call has no talk time and no charge, so it checks no rate
)

// Sum adds up the fees or the costs of the CDRs that differ for the same cause.
type Sum struct {
	Side    string         `json:"side"` // "fee" or "cost"
	Cause   string         `json:"cause"`
	CDRs    int            `json:"cdrs"`
	VOS3000 billing.Amount `json:"vos3000"`
	Tandem  billing.Amount `json:"tandem"`
}

// Differs reports whether the sum counts differences.
func (s Sum) Differs() bool { return s.Cause != Agrees && s.Cause != Unanswered }

// Unchecked returns the names of the accounts' rate tables with which [Plan.Prove] has priced no CDR.
func (p *Plan) Unchecked() (names []string) {
	for _, a := range p.accounts {
		if a.rates != nil && !a.rates.checked && !a.omitted {
			names = append(names, a.rates.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Prove prices the CDRs of the newest days with the plan's rate decks and the cluster's billing parameters. It writes
// each difference to out as CSV, and returns the sums by cause.
func (p *Plan) Prove(ctx context.Context, d *Database, days int, params core.Params, out io.Writer) ([]Sum, error) {
	x := prover{p, params, map[string]*account{}}
	for _, a := range p.accounts {
		if !a.omitted {
			x.accounts[a.name] = a
		}
	}
	write := func(cells ...string) error {
		_, err := out.Write(tabular.AppendCSV(nil, cells))
		return err
	}
	if err := write("table", "flowno", "side", "cause", "account", "callee", "seconds", "prefix", "vos3000", "tandem"); err != nil {
		return nil, err
	}
	sums := map[[2]string]Sum{}
	err := d.scan(ctx, "pricing CDRs", d.cdrTables(days), func(table string, r *row) (err error) {
		for _, c := range x.charges(r) {
			cause := x.price(r, &c)
			key := [2]string{c.side, cause}
			sum := sums[key]
			sums[key] = Sum{c.side, cause, sum.CDRs + 1, sum.VOS3000.Plus(c.theirs), sum.Tandem.Plus(c.ours)}
			if sums[key].Differs() {
				err = cmp.Or(err, write(table, r.get("flowno").text, c.side, cause, c.account, r.get("calleee164").text,
					r.get("holdtime").text, c.prefix, c.theirs.String(), c.ours.String()))
			}
		}
		return err
	})
	return slices.SortedFunc(maps.Values(sums), func(a, b Sum) int {
		return cmp.Or(cmp.Compare(b.Side, a.Side), cmp.Compare(a.Cause, b.Cause))
	}), err
}

type prover struct {
	plan     *Plan
	params   core.Params
	accounts map[string]*account // by name
}

// charge is the customer's or the carrier's side of a CDR.
type charge struct {
	side, account string
	columns       string   // the start of the names of this side's columns
	callees       []string // the first number that has a rate is priced
	free          time.Duration

	prefix       string
	theirs, ours billing.Amount
}

func (x *prover) charges(r *row) []charge {
	callee := strings.TrimPrefix(r.get("calleee164").text, "+")
	fee := charge{side: "fee", account: r.get("customeraccount").text, callees: []string{callee}, free: x.params.FreeTime}
	cost := charge{side: "cost", account: r.get("agentaccount").text, callees: []string{callee}, columns: "agent"}
	if cost.account == "" && r.get("agentfee").zero() {
		return []charge{fee}
	}
	// As in a live call, the carrier charges for the rewritten number if the dial plan replaces or removes digits.
	plan := x.plan.routes[r.get("calleegatewayid").text]
	if sent, ok := plan.Apply(callee, 0); ok && number.Valid(callee) == nil {
		parties := number.Parties{Callee: number.Received(callee)}
		parties.SendCallee(sent, plan.Rest(callee))
		if parties.Translated != "" {
			cost.callees = []string{number.International(parties.Translated)}
		} else if rest := parties.Callee.Number; rest != "" && strings.HasSuffix(callee, rest) {
			cost.callees = []string{rest, callee}
		}
	}
	return []charge{fee, cost}
}

// price fills in the amounts of a charge, and returns the cause of their difference.
func (x *prover) price(r *row, c *charge) (cause string) {
	get := func(column string) value { return r.get(c.columns + column) }
	packaged := !get("suitefee").zero() || !get("suitefeetime").zero()
	if r.get("holdtime").zero() && get("fee").zero() && get("tax").zero() && !packaged {
		return Unanswered
	}
	seconds, timeErr := strconv.ParseUint(r.get("holdtime").text, 10, 31)
	start, startErr := strconv.ParseInt(r.get("starttime").text, 10, 64)
	fee, feeErr := vos.Amount(get("fee").float())
	tax, taxErr := vos.Amount(value{text: cmp.Or(get("tax").text, "0")}.float())
	c.theirs = fee + tax
	a := x.accounts[c.account]
	switch {
	case cmp.Or(timeErr, startErr, feeErr, taxErr) != nil:
		return "invalid CDR"
	case a == nil:
		return "unknown account"
	case a.rates == nil:
		return "no rate"
	}
	found, ok := a.rates.prices.find(c.callees, start/1000)
	if c.prefix = found.Prefix; !ok {
		return "no rate"
	} else if found.Kind == rates.KindLocked {
		return "locked rate"
	}
	rate, talk := found.Rate(), time.Duration(seconds)*time.Second
	rate.Free = billing.Seconds(c.free / time.Second)
	exact := rate.Cost(talk)
	rate.Rounding = x.params.Rounding()
	c.ours = rate.Cost(talk)
	a.rates.checked = a.rates.checked || !packaged && c.ours != 0
	switch {
	case packaged:
		return "package"
	case tax != 0:
		return "tax"
	case agree(c.ours, fee):
		return Agrees
	case get("feetime").text != "" && get("feetime").float() != rate.Billed(talk).Seconds():
		return "billed time"
	case agree(exact, fee) || rounded(exact, fee):
		return "rounding"
	}
	return "price"
}

func agree(ours, theirs billing.Amount) bool {
	return ours >= theirs-tolerance && ours <= theirs+tolerance
}

// rounded reports whether rounding the exact amount up or down to between two and five decimals gives the other amount.
func rounded(exact, other billing.Amount) bool {
	for unit := billing.Amount(10); unit <= billing.Unit/100; unit *= 10 {
		if other > 0 && other%unit == 0 && exact > other-unit && exact < other.Plus(unit) {
			return true
		}
	}
	return false
}

// priceList finds the rows of a rate deck by prefix.
type priceList struct {
	deck *deck.Deck
	rows map[string][]int
}

func pricesOf(d *deck.Deck) priceList {
	l := priceList{d, map[string][]int{}}
	for i := range d.Len() {
		prefix := d.Row(i).Prefix
		l.rows[prefix] = append(l.rows[prefix], i)
	}
	return l
}

// find returns the row with the longest prefix that is in force at a Unix time, for the first callee that has a row.
func (l priceList) find(callees []string, at int64) (deck.Row, bool) {
	for _, callee := range callees {
		for n := min(len(callee), billing.MaxPrefix); n >= 0; n-- {
			for _, i := range l.rows[callee[:n]] {
				if r := l.deck.Row(i); int64(r.From) <= at && (r.Until == 0 || at < int64(r.Until)) {
					return r, true
				}
			}
		}
	}
	return deck.Row{}, false
}
