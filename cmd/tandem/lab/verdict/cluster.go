package verdict

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/local"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

// Scope says how much of a cluster belongs to a run. The zero value means that the cluster was started for the run.
type Scope struct {
	// Since is the start of a run on a cluster that has other calls too. Older CDRs are then ignored, other calls may go
	// on, and the checks write nothing to the cluster.
	Since time.Time
	// Healed is the log index at which the last fault ended. An older state hash says nothing about that fault.
	Healed uint64
}

func (s Scope) shared() bool { return !s.Since.IsZero() }

// settleTime is how long the checks wait for the last calls to end.
const settleTime = 45 * time.Second

// Cluster appends the checks of the CDRs, the ledger and the state of all running nodes. It compares the CDRs with the
// given calls. A node that does not respond fails a check, but the other nodes are still examined.
func (v *Verdict) Cluster(ctx context.Context, c *local.Cluster, placed []chaos.Call, scope Scope) {
	sameState := c.Agree
	if !scope.shared() {
		settling, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		err := released(settling, c)
		if err != nil {
			live, _ := c.Client().Calls(ctx, client.CallQuery{Page: client.Page{Limit: maxDescribed}}) // err stands without details
			err = withLiveCalls(err, live.Items, time.Now())
		}
		v.Fact("released", err, "no call is live and no money is reserved")
		sameState = c.SameState
	}
	checkpoint, stateErr := sameState(ctx)
	cdrs, node, cdrErr := readCDRs(ctx, c, scope)
	v.records(placed, cdrs)
	v.charges(ctx, c.Client(node), cdrs, scope)
	sums, err := c.Balanced(ctx)
	var parts []string
	for _, s := range sums {
		parts = append(parts, fmt.Sprintf("%s: customers %s + carriers %s + house %s = %s", s.Currency, s.Customers, s.Carriers, s.House, s.Sum))
	}
	v.Fact("ledger", err, strings.Join(parts, ", "))
	if cdrErr != nil {
		v.Fact("same CDRs", cdrErr, "")
	} else {
		v.Add("same CDRs", len(cdrs), true, "%d CDRs on each running node", len(cdrs))
	}
	v.state(checkpoint, stateErr, scope)
}

// state appends the result of comparing the nodes' state hashes.
func (v *Verdict) state(checkpoint client.Checkpoint, err error, scope Scope) {
	if err == nil && (checkpoint.Hash == "" || checkpoint.Index < scope.Healed) {
		v.Checks = append(v.Checks, Check{"same state", NotChecked, "not checked: the nodes have no recent common hash; raise --duration or --cps"})
	} else {
		v.Fact("same state", err, fmt.Sprintf("all nodes have the hash %.12s… at log entry %d", checkpoint.Hash, checkpoint.Index))
	}
}

// released waits until no call is live and no money is reserved. A cancelled call can keep money reserved for 32 s.
func released(ctx context.Context, c *local.Cluster) error {
	if err := c.Idle(ctx, 0); err != nil {
		return err
	}
	for {
		sums, err := c.Client().Cluster().LedgerSums(ctx)
		for _, s := range sums.Items {
			if s.Reserved != 0 {
				err = fmt.Errorf("%s %s are still reserved", s.Reserved, s.Currency)
			}
		}
		if deadline, _ := ctx.Deadline(); err == nil || ctx.Err() != nil || time.Until(deadline) < 2*time.Second {
			return err
		}
		time.Sleep(time.Second)
	}
}

// maxDescribed is the number of live calls that a failed check describes.
const maxDescribed = 5

// withLiveCalls adds the state of the remaining calls to an error, because the cluster may be gone when someone reads it.
func withLiveCalls(err error, live []client.Call, now time.Time) error {
	for _, c := range live {
		silence := ""
		if c.Silent {
			silence = ", and is silent"
		}
		err = fmt.Errorf("%w; call %s started %v ago, is %s on %s in epoch %d%s",
			err, c.SIPCallID, now.Sub(c.Started.Time).Round(time.Second), c.State, c.Node, c.Epoch, silence)
	}
	return err
}

// readCDRs returns the CDRs of the first node that responds, in order, and that node. The error says which nodes do not
// respond or have different CDRs.
func readCDRs(ctx context.Context, c *local.Cluster, scope Scope) (first []client.CDR, node int, failure error) {
	found, upTo := false, uint64(0)
	for i := range c.Nodes() {
		if !c.Running(i) {
			continue
		}
		sums, lagging := c.Client(i).Cluster().LedgerSums(ctx) // this read makes the node catch up with the leader
		cdrs, err := c.CDRsFrom(ctx, i, scope.Since)
		slices.SortFunc(cdrs, func(a, b client.CDR) int { return cmp.Compare(a.Seq, b.Seq) })
		if !found {
			upTo = sums.Index
		}
		// Later CDRs belong to other traffic, or sum up rejected calls. The first node may not have had them yet.
		cdrs = slices.DeleteFunc(cdrs, func(r client.CDR) bool { return r.Index > upTo })
		switch err = cmp.Or(err, lagging); {
		case err != nil:
			failure = errors.Join(failure, err)
		case !found:
			first, node, found = cdrs, i, true
		case !slices.EqualFunc(first, cdrs, func(a, b client.CDR) bool { return reflect.DeepEqual(a, b) }):
			failure = errors.Join(failure, fmt.Errorf("the %d CDRs of %s differ from the %d CDRs of %s", len(cdrs), c.Name(i), len(first), c.Name(node)))
		}
	}
	return first, node, failure
}

// records checks that each answered call has exactly one CDR, with the talk time that the caller measured.
func (v *Verdict) records(placed []chaos.Call, cdrs []client.CDR) {
	byCall := map[string][]*client.CDR{}
	for i, r := range cdrs {
		byCall[r.SIPCallIDA] = append(byCall[r.SIPCallIDA], &cdrs[i])
	}
	var count, duration findings
	for _, call := range placed {
		var final chaos.Final
		for _, r := range byCall[call.ID] {
			c := calls.CDR{Seq: r.Seq, Amends: r.Amends, SIPCallIDA: r.SIPCallIDA, Duration: r.Duration.Duration(), Fee: r.Fee, Estimated: r.Estimated}
			if !r.Answered.IsZero() {
				c.Answered = core.Time(r.Answered.UnixMicro())
			}
			final.CDRs = append(final.CDRs, c)
		}
		// The callee has answered at some time after the call began.
		final.Node, call.Callee = "the cluster", call.ID
		h := chaos.History{Calls: []chaos.Call{call}, Legs: []chaos.Leg{{Callee: call.Callee, Answered: call.Began}}, Finals: []chaos.Final{final}}
		if count.examined++; call.Ended != 0 {
			duration.examined++
		}
		h.Run("one CDR per call", count.report)
		h.Run("duration", duration.report)
	}
	v.add("CDRs", count, 0, "%d calls, %d with a missing, duplicated or false CDR")
	v.add("talk time", duration, 0, "%d CDRs compared with the caller's clock, %d differ")
}

// booking identifies the money that one CDR has moved for one account.
type booking struct {
	account string
	cdr     uint64
}

// charges checks that each fee and cost follows from its rate, and that the ledger has booked it exactly once.
func (v *Verdict) charges(ctx context.Context, api *client.Client, cdrs []client.CDR, scope Scope) {
	f := findings{examined: len(cdrs)}
	booked, read := map[booking]billing.Amount{}, map[string]bool{"": true}
	latest := map[uint64]*client.CDR{} // by the number of the original CDR
	for i, r := range cdrs {
		for _, account := range []string{r.Account, r.Carrier} {
			if read[account] {
				continue
			}
			read[account] = true
			if err := readLedger(ctx, api, account, scope, booked); err != nil {
				f.report("account %s: %v", account, err)
			}
		}
		was, known := latest[r.Amends] // an amendment books only the difference; its original may be older than the run
		latest[cmp.Or(r.Amends, r.Seq)] = &cdrs[i]
		fee, cost := booked[booking{r.Account, r.Seq}], booked[booking{r.Carrier, r.Seq}]
		if known {
			fee, cost = fee+was.Fee, cost+was.Cost
		}
		if err := local.Charged(r); err != nil && r.OverGrant == 0 {
			f.report("%v", err)
		} else if (r.Amends == 0 || known) && (fee != r.Fee || cost != r.Cost) {
			f.report("CDR %d has the fee %s and the cost %s, but the ledger has booked %s and %s", r.Seq, r.Fee, r.Cost, fee, cost)
		}
	}
	v.add("charges", f, 0, "%d CDRs, %d not booked exactly once at rate x duration")
}

// readLedger adds the fees and costs of an account's calls to booked. It also compares the account's balance with the
// sum of its transfers, unless the cluster is shared.
func readLedger(ctx context.Context, api *client.Client, id string, scope Scope, booked map[booking]billing.Amount) error {
	sums := map[string]billing.Amount{}
	for t, err := range client.Each(ctx, client.LedgerQuery{Page: client.Page{Limit: 1000}, Account: id}, api.Ledger) {
		if err != nil || t.At.Before(scope.Since) {
			return err
		}
		switch amends := t.Kind == "amendment"; {
		case !ledger.IsMoney(t.Currency):
		case t.Kind == "charge", t.Kind == "cost", amends && (t.Debit == "customer:"+id || t.Credit == "carrier:"+id):
			booked[booking{id, t.CDR}] += t.Amount
		case amends && (t.Credit == "customer:"+id || t.Debit == "carrier:"+id):
			booked[booking{id, t.CDR}] -= t.Amount
		}
		if t.Debit == "customer:"+id || t.Debit == "carrier:"+id {
			sums[t.Currency] -= t.Amount
		} else if t.Credit == "customer:"+id || t.Credit == "carrier:"+id {
			sums[t.Currency] += t.Amount
		}
	}
	if scope.shared() {
		return nil
	}
	account, _, err := api.Account(ctx, id)
	if err == nil && account.Balance != sums[account.Currency] {
		return fmt.Errorf("the balance is %s, but the transfers sum to %s", account.Balance, sums[account.Currency])
	}
	return err
}
