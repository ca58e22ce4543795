//go:build e2e

package e2e_test

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/shopspring/decimal"

	"tandem/billing"
	"tandem/node/client"
)

// books holds the CDRs of a cluster after all its calls have ended.
type books struct {
	cdrs   []client.CDR            // oldest first
	byCall map[string][]client.CDR // by the customer's Call-ID; includes amendments
}

// settled waits until no call is live and all nodes have the same CDRs. CDRs that are written later are ignored,
// because nodes keep reporting rejected calls for seconds after an attack.
func (l *lab) settled(limit time.Duration) *books {
	l.t.Helper()
	var last uint64
	within(l.t, limit, "all calls are over, on all nodes", func() (bool, string) {
		var seen []uint64
		for _, m := range l.nodes {
			s, _, err := m.api.Status(l.t.Context())
			if err != nil {
				return false, fmt.Sprintf("%s: %v", m.name, err)
			}
			if s.Calls > 0 {
				return false, fmt.Sprintf("%s: %d calls live:%s", m.name, s.Calls, live(l.t, m.api))
			}
			seen = append(seen, s.CDRs)
		}
		last = slices.Max(seen)
		return slices.Min(seen) == last, fmt.Sprintf("sequences of the last CDRs: %v", seen)
	})
	b := &books{byCall: map[string][]client.CDR{}}
	query := client.CDRQuery{Page: client.Page{Limit: 1000}}
	for i, m := range l.nodes {
		rows := slices.DeleteFunc(all(l.t, query, m.api.CDRs), func(c client.CDR) bool { return c.Seq > last })
		slices.Reverse(rows)
		if i == 0 {
			b.cdrs = rows
			continue
		}
		if d := firstDifference(b.cdrs, rows); d >= 0 {
			l.t.Errorf("%s and %s differ in the CDR at place %d of %d and %d: %+v", l.nodes[0].name, m.name, d,
				len(b.cdrs), len(rows), rows[min(d, len(rows)-1)])
		}
	}
	for i := range b.cdrs {
		c := &b.cdrs[i]
		if c.Seq != uint64(i+1) {
			l.t.Errorf("CDR %d stands at place %d: a gap", c.Seq, i+1)
		}
		b.byCall[c.SIPCallIDA] = append(b.byCall[c.SIPCallIDA], *c)
	}
	return b
}

// live lists calls that are not over.
func live(t *testing.T, c *client.Client) string {
	var b strings.Builder
	calls, err := c.Calls(t.Context(), client.CallQuery{Page: client.Page{Limit: 10}})
	if err != nil {
		return err.Error()
	}
	for _, x := range calls.Items {
		fmt.Fprintf(&b, "\n  %s on %s, %s, started %v, answered %v, granted %v, epoch %d, %s", x.SIPCallID, x.Node, x.State,
			x.Started, x.Answered, x.Granted, x.Epoch, x.ID)
	}
	return b.String()
}

func firstDifference(a, b []client.CDR) int {
	for i := range max(len(a), len(b)) {
		if i >= len(a) || i >= len(b) || !reflect.DeepEqual(a[i], b[i]) {
			return i
		}
	}
	return -1
}

// balanced checks the ledger. The balances in each currency must sum to zero, no money may be reserved, each CDR must
// be charged according to its rate, and the transfers must match the CDRs.
func (l *lab) balanced(b *books) {
	l.t.Helper()
	for _, m := range l.nodes {
		sums, err := m.api.Cluster().LedgerSums(l.t.Context())
		if err != nil {
			l.t.Fatal(err)
		}
		for _, s := range sums.Items {
			if s.Sum != 0 || s.Reserved != 0 {
				l.t.Errorf("%s: the ledger in %s sums up to %v, %v is held", m.name, s.Currency, s.Sum, s.Reserved)
			}
		}
	}
	open := l.transfers()
	latest := map[uint64]client.CDR{} // by the number of the original CDR
	for i := range b.cdrs {
		c := &b.cdrs[i]
		charged(l.t, c)
		was := latest[c.Amends] // an amendment books only the difference, in either direction
		claim(l.t, open, c, c.ChargeSeq, max(c.Fee-was.Fee, was.Fee-c.Fee))
		claim(l.t, open, c, c.CostSeq, max(c.Cost-was.Cost, was.Cost-c.Cost))
		latest[cmp.Or(c.Amends, c.Seq)] = *c
	}
	for seq, x := range open {
		if x.Kind != "payment" && x.Kind != "adjustment" {
			l.t.Errorf("transfer %d, %s of %v from %s to %s, belongs to no CDR", seq, x.Kind, x.Amount, x.Debit, x.Credit)
		}
	}
}

// transfers reads the ledger of all accounts.
func (l *lab) transfers() map[uint64]client.Transfer {
	l.t.Helper()
	out := map[uint64]client.Transfer{}
	for _, a := range all(l.t, client.ObjectQuery{}, l.api.Accounts) {
		for _, x := range all(l.t, client.LedgerQuery{Account: a.ID, Page: client.Page{Limit: 1000}}, l.api.Ledger) {
			if _, twice := out[x.Seq]; twice {
				l.t.Errorf("transfer %d is there twice", x.Seq)
			}
			out[x.Seq] = x
		}
	}
	return out
}

// claim finds the transfer that belongs to a CDR, and removes it from the unmatched transfers.
func claim(t *testing.T, open map[uint64]client.Transfer, c *client.CDR, seq uint64, amount billing.Amount) {
	t.Helper()
	if seq == 0 {
		if amount != 0 {
			t.Errorf("CDR %d says %v and names no transfer", c.Seq, amount)
		}
		return
	}
	x, ok := open[seq]
	if !ok || x.CDR != c.Seq || x.Amount != amount {
		t.Errorf("CDR %d says %v by transfer %d, which is %+v (there: %v)", c.Seq, amount, seq, x, ok)
	}
	delete(open, seq)
}

// charged recomputes the charge of a CDR in exact decimals. It rounds the duration to whole seconds (up from 50 ms),
// applies the increments, the price and the connect fee, and rounds half up to six decimals. Talk time beyond the grant
// is not charged.
func charged(t *testing.T, c *client.CDR) {
	t.Helper()
	talk := exact(millis(c.Duration - c.Unrelayed - c.OverGrant))
	for _, side := range []struct {
		name   string
		rate   *client.CallRate
		talk   decimal.Decimal
		amount billing.Amount
	}{
		{"fee", c.Rate, talk, c.Fee},
		{"cost", c.CostRate, exact(millis(c.Duration + c.Unsold)), c.Cost},
	} {
		want := decimal.Zero
		if side.talk.IsPositive() && side.rate != nil {
			want = price(side.rate, side.talk)
		}
		if got := exact(side.amount.String()); !got.Equal(want) {
			t.Errorf("CDR %d: %s %v for %v s at %v a minute (%v/%v), want %v: %+v", c.Seq, side.name, got, side.talk,
				side.rate.Price, side.rate.First, side.rate.Next, want, *c)
		}
	}
}

// price returns the cost of a call that lasts the given number of seconds.
func price(r *client.CallRate, talk decimal.Decimal) decimal.Decimal {
	seconds := talk.Floor()
	if talk.Sub(seconds).GreaterThanOrEqual(exact("0.05")) {
		seconds = seconds.Add(exact("1"))
	}
	if seconds.IsZero() {
		return decimal.Zero
	}
	first, next := exact(millis(r.First)), exact(millis(r.Next))
	billed := first
	if seconds.GreaterThan(first) {
		billed = first.Add(seconds.Sub(first).Div(next).Ceil().Mul(next))
	}
	fee := exact(r.Price.String()).Mul(billed).Div(exact("60")).Add(exact(r.ConnectFee.String()))
	return fee.Round(6)
}

// millis prints a duration as seconds with three decimals.
func millis(s client.Seconds) string {
	ms := s.Duration().Milliseconds()
	return fmt.Sprintf("%d.%03d", ms/1000, ms%1000)
}

func exact(s string) decimal.Decimal { return decimal.RequireFromString(s) }

// sameHashes compares the state hashes of all nodes at the next checkpoint. To reach the checkpoint, it fills the log
// by repeatedly setting a parameter to its current value.
func (l *lab) sameHashes() {
	l.t.Helper()
	const every, askers, parameter = 1024, 8, "SS_GATEWAY_SWITCH_LIMIT"
	status, _, err := l.api.Status(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	next := (status.Commit/every + 1) * every
	p, _, err := l.api.Parameter(l.t.Context(), parameter)
	if err != nil {
		l.t.Fatal(err)
	}
	var wait sync.WaitGroup
	for range askers {
		wait.Go(func() {
			err := l.api.Batch(l.t.Context(), func(c *client.Client) error {
				for range every {
					if _, r, err := c.SetParameter(l.t.Context(), parameter, p.Value); err != nil || r.Index >= next {
						return err
					}
				}
				return nil
			})
			if err != nil {
				l.t.Errorf("set %s: %v", parameter, err)
			}
		})
	}
	wait.Wait()
	hashes := map[string]string{}
	within(l.t, 10*time.Second, "a hash at index "+strconv.FormatUint(next, 10), func() (bool, string) {
		for _, m := range l.nodes {
			checks, err := m.api.Cluster().Checkpoints(l.t.Context())
			if err != nil {
				return false, err.Error()
			}
			for _, c := range checks.Items {
				if c.Index == next {
					hashes[m.name] = c.Hash
				}
			}
		}
		return len(hashes) == len(l.nodes), fmt.Sprint(hashes)
	})
	for name, h := range hashes {
		if h != hashes[l.nodes[0].name] {
			l.t.Errorf("states differ at index %d: %s %s, %s %s", next, l.nodes[0].name, hashes[l.nodes[0].name], name, h)
		}
	}
}
