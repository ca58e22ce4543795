package objects

import (
	"context"
	"errors"
	"fmt"

	"tandem/billing"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

// Options controls how a document is applied.
type Options struct {
	Accept bool       // allow rate imports that remove over a fifth of a table's prefixes
	Report func(Step) // called for each object in turn; may be nil

	unwritten map[string][]byte // in a dry run: the output files, by path
}

// The actions that a Step can report.
const (
	Created   = "created"
	Changed   = "changed"
	Unchanged = "unchanged"
	Extra     = "extra"   // the cluster has it, but the documents do not
	Removed   = "removed" // it was extra
	Kept      = "kept"    // it is extra, but must not or cannot be removed
)

// PasswordNotCompared is the note of a dry run about an object that differs from its document at most by its password.
const PasswordNotCompared = "a dry run does not compare the password"

// hidden replaces a secret in a [Step].
const hidden = "(hidden)"

// Step describes what happened to one object, or what would happen in a dry run.
type Step struct {
	Kind    string            `json:"kind"`
	ID      string            `json:"id"`
	Action  string            `json:"action"`
	Changes []settings.Change `json:"changes,omitempty"`
	Note    string            `json:"note,omitempty"`
	Index   uint64            `json:"index,omitempty"` // log index of the change; 0 if nothing was written
}

// Apply creates or updates the document's objects in order, and stops at the first object that the cluster
// rejects. Running Apply again continues from that object.
func (d *Document) Apply(ctx context.Context, c *client.Client, o Options) error {
	return c.Batch(ctx, func(c *client.Client) error { return applier{ctx, c, o}.document(d) })
}

// Apply applies documents in order, and stops at the first error.
func Apply(ctx context.Context, c *client.Client, docs []Document, o Options) error {
	for i := range docs {
		if err := docs[i].Apply(ctx, c, o); err != nil {
			return err
		}
	}
	return nil
}

// DryRun is like [Apply], but works on a private copy of the cluster's state, and writes no files.
func DryRun(ctx context.Context, c *client.Client, docs []Document, o Options) error {
	o.unwritten = map[string][]byte{}
	return c.DryRun(ctx, func(c *client.Client) error { return Apply(ctx, c, docs, o) })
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
	for _, p := range d.RateDecks {
		if err := a.rateDeck(d, p); err != nil {
			return fmt.Errorf("rate deck %q: %w", p.Name, err)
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
	if a.o.unwritten != nil {
		s.Index = 0
	}
	if a.o.Report != nil {
		a.o.Report(s)
	}
}

// absent returns true and no error if err is a not-found error (404). Otherwise it returns false and err.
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
	if old.Kind == "zone" && old.Value != p.Value {
		old.Value = zoneName(old.Value)
	}
	if !old.Has(p.Value) {
		s.Action, s.Changes = Changed, []settings.Change{{Name: "value", Old: old.Setting(), New: p.Value}}
		_, r, err := a.c.SetParameter(a.ctx, p.Name, p.Value)
		if err != nil {
			return err
		}
		s.Index = r.Index
	}
	a.report(s)
	return nil
}

// topUp books a payment unless it was booked before. The cluster stores the key with the payment. At feature level 1 it
// forgets the key after a day, so the key is also written into the payment's memo.
func (a applier) topUp(t TopUp) error {
	s := Step{Kind: "top-up", ID: t.Account + "/" + t.Key, Action: Unchanged}
	switch paid, err := a.paid(t.Account, t.Key); {
	case err != nil:
		return err
	case paid == 0:
	case paid != max(t.Amount, -t.Amount):
		return fmt.Errorf("top-up %s was already booked with the amount %s, not %s; give each payment its own key", s.ID, paid, t.Amount)
	default:
		a.report(s)
		return nil
	}
	payment := client.Payment{Amount: t.Amount, Memo: ledger.KeyedMemo(t.Memo, t.Key), Method: t.Method, Reference: t.Reference}
	posted, err := a.c.TopUp(a.ctx, t.Account, payment, ledger.LastingKey(t.Account, t.Key))
	if err != nil {
		return err
	}
	if !posted.Duplicate {
		s.Action, s.Note, s.Index = Created, t.Amount.String(), posted.Index
	}
	a.report(s)
	return nil
}

// paid returns the absolute amount of the payment whose memo has the given key, or 0 if there is none. It searches the payment
// records first, because they are kept longer than the ledger. It then searches the ledger, which is the only place
// that has payments from before payment records were introduced.
func (a applier) paid(account, key string) (billing.Amount, error) {
	page := client.Page{Limit: ledgerPage}
	for p, err := range client.Each(a.ctx, client.PaymentQuery{Page: page, Account: account}, a.c.Payments) {
		if _, err := absent(err); err != nil || ledger.MemoHasKey(p.Memo, key) {
			return max(p.Amount, -p.Amount), err
		}
	}
	for transfer, err := range client.Each(a.ctx, client.LedgerQuery{Page: page, Account: account}, a.whole) {
		missing, err := absent(err)
		if missing {
			return 0, fmt.Errorf("account %q not found", account)
		}
		if err != nil || ledger.MemoHasKey(transfer.Memo, key) {
			return transfer.Amount, err
		}
	}
	return 0, nil
}

// errPartial means that the contacted node cannot tell whether a payment was already booked, because its copy of the
// ledger is incomplete.
var errPartial = errors.New("cannot tell whether the payment was already booked, because this node is still fetching " +
	"its ledger; wait, or choose another node with --addr")

// whole fetches a page of the ledger. It returns errPartial if transfers may be missing from the page.
func (a applier) whole(ctx context.Context, q client.LedgerQuery) (client.List[client.Transfer], error) {
	list, err := a.c.Ledger(ctx, q)
	if err == nil && list.Partial {
		err = errPartial
	}
	return list, err
}

// ledgerPage is the number of transfers requested per page, which is the API's maximum.
const ledgerPage = 1000
