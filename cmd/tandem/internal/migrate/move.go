package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// paymentMethod marks the payments that transfer a balance.
const paymentMethod = "vos3000"

// MoveOptions controls a [Move].
type MoveOptions struct {
	Settle      time.Duration  // how long the balances must stay unchanged
	CarrierSign billing.Amount // 1 if a carrier's positive balance is owed to it, -1 if it is prepaid; 0: unknown
	DropPeriods bool           // move accounts although they lose the rest of a package period
	Again       bool           // transfer a balance although an earlier move of the account has transferred one
	DryRun      bool
}

// Moved is the outcome for one account.
type Moved struct {
	Account string         `json:"account"` // the name in VOS3000
	ID      string         `json:"id"`
	Balance billing.Amount `json:"balance"`
	Result  string         `json:"result"`
}

// transfer is the move of one account.
type transfer struct {
	departure
	account client.Account
	etag    string
	done    bool             // an earlier run has finished the move
	again   bool             // an earlier move of the account has booked a payment
	zeroed  billing.Amount   // the amount that an earlier run has transferred, if VOS3000 now shows zero
	fees    objects.Document // subscriptions and the monthly fees of phones
}

// Move transfers the balances of the named accounts from the live database, starts their recurring fees and unlocks
// them. It checks all accounts before it changes any. It can be repeated at any time, also concurrently, and then
// finishes an interrupted move. With an error, it returns the accounts that were moved before the error.
func Move(ctx context.Context, d *Database, c *client.Client, names []string, o MoveOptions) (out []Moved, _ error) {
	s, departures, err := d.settled(ctx, names, o.Settle)
	if err != nil {
		return nil, err
	}
	moved, err := departed(ctx, c)
	if err != nil {
		return nil, err
	}
	devices, err := readObstacles(ctx, c, s)
	if err != nil {
		return nil, err
	}
	var transfers []*transfer
	for _, from := range departures {
		t := &transfer{departure: from}
		if err := cmp.Or(t.checkIdentity(moved), t.prepare(ctx, c, s, transfers, o), t.checkDevices(devices)); err != nil {
			return nil, fmt.Errorf("nothing was moved: account %q: %w", t.name, err)
		}
		transfers = append(transfers, t)
	}
	err = c.DryRunIf(ctx, o.DryRun, func(c *client.Client) error {
		for _, t := range transfers {
			result, err := t.move(ctx, c, o.DryRun)
			if err != nil {
				return err
			}
			out = append(out, Moved{t.name, t.account.ID, t.balance, result})
		}
		return nil
	})
	return out, err
}

// move moves the account unless it has moved before, and describes the result. In a dry run, c must be the client of that
// dry run.
func (t *transfer) move(ctx context.Context, c *client.Client, dry bool) (string, error) {
	switch {
	case t.zeroed != 0:
		return fmt.Sprintf("already moved; if late calls have used up the same %s in VOS3000, book %s in Tandem", t.zeroed, -t.zeroed), nil
	case t.done:
		return "already moved", nil
	}
	switch err := t.run(ctx, c); {
	case err != nil && dry:
		return "", fmt.Errorf("nothing was moved, and the move of account %q would fail: %w", t.name, err)
	case err != nil:
		return "", fmt.Errorf("the move of account %q is unfinished, and can safely be repeated: %w", t.name, err)
	case dry:
		return "ready to move", nil
	case t.account.Locked:
		return "moved, but still locked because it was locked at the import or in Tandem", nil
	}
	return "moved", nil
}

// prepare checks that the account can move after the given transfers. It changes nothing.
func (t *transfer) prepare(ctx context.Context, c *client.Client, s Snapshot, before []*transfer, o MoveOptions) error {
	a, receipt, err := c.Account(ctx, vos.ID(t.name))
	if err != nil {
		return fmt.Errorf("read the imported account: %w", err)
	}
	t.account, t.etag = a, receipt.ETag
	if t.carrier {
		if o.CarrierSign == 0 {
			return errors.New("say what a carrier's positive balance means in your VOS3000: add --carrier-balance prepaid or owed")
		}
		t.balance *= o.CarrierSign
	}
	last, err := newestPayment(ctx, c, client.PaymentQuery{Account: a.ID, Method: paymentMethod, Type: ledger.PaymentOpening.String()})
	_, started := startedAfter(a.Note)
	t.again = last.Number != 0
	switch {
	case err != nil:
		return err
	case hasMoved(a.Note):
		t.done = true
		if _, row := vos.CutRow(a.Note); strings.HasSuffix(row, vos.NoTransfer) {
			last = client.PaymentRecord{} // the payment belongs to an earlier move
		}
		return t.compare(last)
	case !started && last.Number != 0 && last.UndoneBy == 0 && !o.Again:
		return fmt.Errorf("payment %d has already transferred its balance: add --yes if the account has since returned to VOS3000 and has %s there", last.Number, t.balance)
	case !started && a.Note != noteWaiting && a.Note != noteLocked:
		return errors.New("the import has disabled it: resolve its entries in findings.csv, then import and apply again")
	case t.carrier != (a.Type == client.AccountCarrier) || vos.ID(t.reseller) != a.Reseller:
		return errors.New("its type or its agent has changed: import and apply again")
	case t.carrier:
		return nil
	case !started && (!a.Locked || a.Balance != 0 || a.Live > 0):
		return errors.New("it is already in use in Tandem: it must be locked there, with no calls and a balance of zero")
	case t.balance < -a.Credit && !a.AllowDebt:
		return fmt.Errorf("its debt of %s exceeds its credit limit of %s: settle the debt in VOS3000, or raise the limit in Tandem", -t.balance, a.Credit)
	}
	if a.Reseller != "" && !slices.ContainsFunc(before, func(other *transfer) bool { return other.name == t.reseller }) {
		if above, _, err := c.Account(ctx, a.Reseller); err != nil {
			return err
		} else if !hasMoved(above.Note) {
			return fmt.Errorf("its reseller %q pays for its calls and has not moved: name the reseller too", t.reseller)
		}
	}
	return cmp.Or(t.checkLimits(s), t.prepareFees(ctx, c, s, o.DropPeriods))
}

// startedAfter reports whether a note marks a move in progress, and returns the newest payment when the move started.
func startedAfter(note string) (payment uint64, ok bool) {
	_, err := fmt.Sscanf(note, noteMoving, &payment)
	return payment, err == nil
}

func hasMoved(note string) bool {
	_, started := startedAfter(note)
	return !started && !strings.HasPrefix(note, noteWaiting)
}

// compare checks that VOS3000 has booked nothing since the account moved, except for setting the balance to zero.
func (t *transfer) compare(paid client.PaymentRecord) error {
	switch {
	case paid.UndoneBy != 0:
		return fmt.Errorf("its transfer of %s, payment %d, has been reversed, and VOS3000 shows %s: check its ledger", paid.Amount, paid.Number, t.balance)
	case t.balance == 0:
		t.zeroed = paid.Amount
		return nil
	case t.balance == paid.Amount:
		return nil
	case paid.Number == 0:
		return fmt.Errorf("its note in Tandem does not say that it waits to move, and no recent payment has transferred its balance of %s: check its ledger", t.balance)
	}
	// The balance alone does not show whether it was set to zero in between.
	return fmt.Errorf("payment %d has transferred %s, but VOS3000 now shows %s: if you have already set the balance there to zero, "+
		"book %[3]s in Tandem; otherwise book the difference of %s; then set the balance in VOS3000 to zero",
		paid.Number, paid.Amount, t.balance, t.balance-paid.Amount)
}

// run moves the account. The first change of the note fixes the reference of the payment, so that every run uses the
// same reference, and the cluster books only one payment with it. From then on, "tandem apply" skips the account.
func (t *transfer) run(ctx context.Context, c *client.Client) error {
	newest, err := newestPayment(ctx, c, client.PaymentQuery{})
	if err != nil {
		return err
	}
	if rest, waits := strings.CutPrefix(t.account.Note, noteWaiting); waits {
		if err := t.patch(ctx, c, client.Patch{"note": vos.WithRow(fmt.Sprintf(noteMoving, newest.Number), t.row) + rest}); err != nil {
			return err
		}
	}
	if err := t.pay(ctx, c, newest.Number); err != nil {
		return err
	}
	if err := t.fees.Apply(ctx, c, objects.Options{}); err != nil {
		return err
	}
	row := t.row
	if t.again && t.balance == 0 {
		row += vos.NoTransfer
	}
	note := vos.WithRow(vos.Note(t.name), row)
	if len(note) > int(core.LongText.Max) || schema.CheckText(note) != nil {
		note = vos.WithRow("", row)
	}
	locked := strings.HasSuffix(t.account.Note, vos.StaysLocked)
	if t.carrier { // a carrier is not locked for the move, so its lock has another reason
		locked = t.account.Locked
	}
	return t.patch(ctx, c, client.Patch{"note": note, "locked": locked})
}

// pay books the balance, unless an earlier run has booked it. The last argument is the cluster's newest payment.
func (t *transfer) pay(ctx context.Context, c *client.Client, newest uint64) error {
	start, _ := startedAfter(t.account.Note)
	reference := fmt.Sprintf("%s-%d", paymentMethod, start)
	paid, err := newestPayment(ctx, c, client.PaymentQuery{Account: t.account.ID, Reference: reference})
	switch {
	case err != nil:
		return err
	case paid.UndoneBy != 0:
		return fmt.Errorf("its transfer, payment %d, has been reversed: to start again, set its note to %q", paid.Number, noteWaiting)
	case paid.Number != 0 && paid.Amount != t.balance:
		return fmt.Errorf("%s was transferred, but VOS3000 now shows %s: reverse payment %d", paid.Amount, t.balance, paid.Number)
	case paid.Number != 0:
		return nil
	case newest >= start+ledger.MaxPayments/4: // the cluster keeps at least this many payments
		return errors.New("the move started so long ago that its payment may have expired: check the ledger, and finish the move by hand")
	case t.balance == 0:
		return nil
	}
	_, err = c.TopUp(ctx, t.account.ID, client.Payment{
		Amount: t.balance, Opening: true, Method: paymentMethod, Reference: reference, Memo: "Balance in VOS3000",
	}, "")
	return err
}

// patch changes the account, unless someone else has changed its settings since they were read.
func (t *transfer) patch(ctx context.Context, c *client.Client, p client.Patch) error {
	a, receipt, err := c.PatchAccount(ctx, t.account.ID, p, client.IfMatch(t.etag))
	if err == nil && a.Note != p["note"] { // the response shows the account at a later time than the change
		return errors.New("someone else is changing the account")
	}
	t.account, t.etag = a, receipt.ETag
	return err
}

// newestPayment returns the newest payment that matches, or the zero record.
func newestPayment(ctx context.Context, c *client.Client, q client.PaymentQuery) (client.PaymentRecord, error) {
	q.Limit = 1
	for p, err := range client.Each(ctx, q, c.Payments) {
		return p, err
	}
	return client.PaymentRecord{}, nil
}
