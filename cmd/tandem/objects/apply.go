package objects

import (
	"context"
	"errors"
	"fmt"

	"tandem/billing"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

// Options say how a document is applied.
type Options struct {
	DryRun bool
	Accept bool       // rates, too, that take the price of more than a fifth of a table's codes away
	Report func(Step) // called for each object in turn; may be nil
}

// The actions.
const (
	Created   = "created"
	Changed   = "changed"
	Unchanged = "unchanged"
)

// Step is what happened, or in a dry run would happen, to one object.
type Step struct {
	Kind    string            `json:"kind"`
	ID      string            `json:"id"`
	Action  string            `json:"action"`
	Changes []settings.Change `json:"changes,omitempty"`
	Note    string            `json:"note,omitempty"`
	Index   uint64            `json:"index,omitempty"` // 0: nothing was written
}

// Apply brings the cluster to what the document says, object by object, and
// stops at the first that is refused: running it again goes on from there.
func (d *Document) Apply(ctx context.Context, c *client.Client, o Options) error {
	return c.Batch(ctx, func(c *client.Client) error { return applier{ctx, c, o}.document(d) })
}

type applier struct {
	ctx context.Context
	c   *client.Client
	o   Options
}

func (a applier) document(d *Document) error {
	for _, p := range d.Parameters {
		if err := a.parameter(p); err != nil {
			return fmt.Errorf("parameter %s: %w", p.Name, err)
		}
	}
	if err := a.objects(d.Objects); err != nil {
		return err
	}
	for _, t := range d.TopUps {
		if err := a.topUp(t); err != nil {
			return fmt.Errorf("top-up %q of account %q: %w", t.Key, t.Account, err)
		}
	}
	for _, p := range d.PriceLists {
		if err := a.priceList(d, p); err != nil {
			return fmt.Errorf("price list %q: %w", p.Name, err)
		}
	}
	for _, r := range d.Reconciliations {
		if err := a.reconciliation(d, r); err != nil {
			return fmt.Errorf("reconciliation of %s: %w", r.File, err)
		}
	}
	return nil
}

func (a applier) report(s Step) {
	if a.o.Report != nil {
		a.o.Report(s)
	}
}

// absent turns a 404 into "not there".
func absent(err error) (bool, error) {
	var p *client.Problem
	if errors.As(err, &p) && p.Code == client.CodeNotFound {
		return true, nil
	}
	return false, err
}

func (a applier) parameter(p Parameter) error {
	old, _, err := a.c.Parameter(a.ctx, p.Name)
	if err != nil {
		return err
	}
	s := Step{Kind: "parameter", ID: p.Name, Action: Unchanged}
	if old.Value != p.Value {
		s.Action, s.Changes = Changed, []settings.Change{{Name: "value", Old: old.Value, New: p.Value}}
		if !a.o.DryRun {
			_, r, err := a.c.SetParameter(a.ctx, p.Name, p.Value)
			if err != nil {
				return err
			}
			s.Index = r.Index
		}
	}
	a.report(s)
	return nil
}

// topUp pays once. The cluster forgets idempotency keys after a day, but not the memos of
// payments: so the memo carries the key.
func (a applier) topUp(t TopUp) error {
	memo := "key " + t.Key
	if t.Memo != "" {
		memo = t.Memo + " (" + memo + ")"
	}
	s := Step{Kind: "top-up", ID: t.Account + "/" + t.Key, Action: Unchanged}
	switch paid, err := a.paid(t.Account, memo); {
	case err != nil:
		return err
	case paid == 0:
	case paid != max(t.Amount, -t.Amount):
		return fmt.Errorf("top-up %s: paid %s already, not %s; give another payment another key", s.ID, paid, t.Amount)
	default:
		a.report(s)
		return nil
	}
	s.Action, s.Note = Created, t.Amount.String()
	if !a.o.DryRun {
		posted, err := a.c.TopUp(a.ctx, t.Account, client.Payment{Amount: t.Amount, Memo: memo, Method: t.Method, Reference: t.Reference}, "apply/"+t.Account+"/"+t.Key)
		if err != nil {
			return err
		}
		s.Index = posted.Index
	}
	a.report(s)
	return nil
}

// paid returns how much money has moved under a memo, in either direction. The record of a
// payment outlives the days of the ledger; one from before there were records is there alone.
func (a applier) paid(account, memo string) (billing.Amount, error) {
	page := client.Page{Limit: ledgerPage}
	for p, err := range client.Each(a.ctx, client.PaymentQuery{Page: page, Account: account}, a.c.Payments) {
		if _, err := absent(err); err != nil || p.Memo == memo {
			return max(p.Amount, -p.Amount), err
		}
	}
	for transfer, err := range client.Each(a.ctx, client.LedgerQuery{Page: page, Account: account}, a.whole) {
		missing, err := absent(err)
		if missing && !a.o.DryRun {
			return 0, fmt.Errorf("account %q is not there", account)
		}
		if err != nil || transfer.Memo == memo {
			return transfer.Amount, err
		}
	}
	return 0, nil
}

// errPartial says that the ledger of the asked node may lack the payment that is looked for.
var errPartial = errors.New("the node is still filling gaps in its ledger: nobody knows whether it was paid; wait, or ask another one with --addr")

// whole is a page of a ledger of which nothing is missing.
func (a applier) whole(ctx context.Context, q client.LedgerQuery) (client.List[client.Transfer], error) {
	list, err := a.c.Ledger(ctx, q)
	if err == nil && list.Partial {
		err = errPartial
	}
	return list, err
}

// ledgerPage is how many transfers are asked for at once, the most that the API
// gives.
const ledgerPage = 1000
