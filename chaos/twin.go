package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// Twin applies the same log to two states: an original, and a copy that was restored from a snapshot. It verifies that
// the copy behaves like the original, which has never been restored.
type Twin struct {
	State *fsm.State
	// Features is the feature level that the restored copy of the state supports. Set it to simulate restoring a
	// snapshot with a particular version of Tandem.
	Features fsm.Features
	// OnApply is called with each entry and its results. It may be nil.
	OnApply func(fsm.Entry, []fsm.Result)
	// Describe runs queries against a state and returns one answer per line. The original and the restored copy must
	// give the same answers. It may be nil.
	Describe func(*fsm.State) string

	restored *fsm.State // nil before the first call of Restore
}

// Apply applies a log entry to the original state and to its copy restored from a snapshot. It returns the results from
// the original, and an error if the copy has diverged.
func (t *Twin) Apply(index uint64, e fsm.Entry) (fsm.Applied, error) {
	applied := t.State.Apply(index, e)
	if t.OnApply != nil {
		t.OnApply(e, applied.Results)
	}
	if err := errors.Join(encodable(applied.Results), encodable(applied.CDRs), encodable(applied.Transfers), encodable(applied.Changes)); err != nil || t.restored == nil {
		return applied, err
	}
	if len(e.Commands) == 1 && e.Skip == nil && leavesNothing(&e.Commands[0], &applied.Results[0]) {
		// Check that a rejected command changes nothing: the second state machine skips the command, so the two state
		// hashes will differ if the command changed the first.
		t.restored.Apply(index, fsm.Entry{At: e.At})
		return applied, nil
	}
	again := t.restored.Apply(index, e)
	sameCDR := func(a, b calls.CDR) bool { return a.Link == b.Link } // the link is a hash of the whole CDR
	switch {
	case !slices.EqualFunc(applied.Results, again.Results, func(a, b fsm.Result) bool { return same(&a, &b) }):
		return applied, fmt.Errorf("the results are %+v, but %+v after a restore", applied.Results, again.Results)
	case !slices.EqualFunc(applied.CDRs, again.CDRs, sameCDR):
		return applied, fmt.Errorf("the CDRs are %+v, but %+v after a restore", applied.CDRs, again.CDRs)
	case !slices.Equal(applied.Transfers, again.Transfers):
		return applied, fmt.Errorf("the transfers are %+v, but %+v after a restore", applied.Transfers, again.Transfers)
	}
	return applied, nil
}

// encodable returns an error if a field of a record exceeds its limit.
func encodable[T any, P interface {
	*T
	core.Encodable
}](records []T) error {
	c := wire.Encoder(nil)
	for i := range records {
		if P(&records[i]).Fields(c); c.Err() != nil {
			return fmt.Errorf("encode %T: %w", records[i], c.Err())
		}
	}
	return nil
}

// leavesNothing reports whether a command was rejected and must have left the state unchanged. It returns false in the
// four cases in which a rejection does change the state:
//   - The result is stored if the command has a sequence number or an idempotency key.
//   - A failed sign-in is counted.
//   - A CDR is written for a rejected call.
//   - An import is discarded if one of its chunks is rejected.
func leavesNothing(cmd *core.Command, r *fsm.Result) bool {
	switch body, _, _ := fsm.Asked(cmd); body.Kind() {
	case core.KindSignIn, core.KindStartCall, core.KindOriginate, core.KindTransferCall,
		core.KindImportRates, core.KindActivateRates, core.KindImportNumbers, core.KindActivateNumbers:
		return false
	}
	return r.Code != core.OK && cmd.Origin.Seq == 0 && cmd.Key == ""
}

// Restore takes a snapshot of the original state, and replaces the copy with a state restored from that snapshot. It
// returns an error if the restore fails. It also returns an error if the old or the new copy differs from the original
// or breaks an invariant.
func (t *Twin) Restore() error {
	if err := errors.Join(t.State.Overlong(), t.compare()); err != nil {
		return err
	}
	view := t.State.Snapshot()
	defer view.Release()
	var b bytes.Buffer
	if _, err := view.WriteTo(&b); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	restored, err := t.Features.Restore(&b)
	if err != nil {
		return err
	}
	t.restored = restored
	if t.Describe != nil {
		want, got := strings.Split(t.Describe(t.State), "\n"), strings.Split(t.Describe(restored), "\n")
		if text := differ(want, got); text != "" {
			return fmt.Errorf("the answers before and after a restore differ: %s", text)
		}
	}
	return t.compare()
}

func (t *Twin) compare() error {
	if t.restored == nil {
		return nil
	}
	if t.restored.Hash() != t.State.Hash() {
		return errors.New("the hashes of the state and of its restored copy differ")
	}
	return t.restored.Check()
}

// Books returns all balances of a state: accounts, their packages, and the operator's own accounts.
func Books(s *fsm.State) (all []Account) {
	var accounts []ledger.Account
	for page := s.Ledger.Accounts("", table.MaxPage); len(page) > 0; page = s.Ledger.Accounts(page[len(page)-1].ID, table.MaxPage) {
		accounts = append(accounts, page...)
	}
	for _, a := range accounts {
		name := "customer:" + a.ID
		if a.Type == ledger.Carrier {
			name = "carrier:" + a.ID
		}
		all = append(all, Account{Name: name, Currency: a.Currency, Balance: a.Balance})
		if a.Type == ledger.Customer {
			all = append(all, Account{Name: ledger.GiftPrefix + a.ID, Currency: a.Currency, Balance: billing.Balance{Funds: a.Balance.Gift}},
				Account{Name: ledger.ArrearsPrefix + a.ID, Currency: a.Currency, Balance: billing.Balance{Funds: -a.Arrears, Overdraft: true}})
		}
		for _, p := range s.Ledger.Purchases(a.ID) {
			unit := ledger.PackageUnit(p.Package)
			i := slices.IndexFunc(all, func(b Account) bool { return b.Name == name && b.Currency == unit })
			if i < 0 {
				i, all = len(all), append(all, Account{Name: name, Currency: unit})
			}
			all[i].Balance.Funds += p.Balance.Funds
			all[i].Balance.Reserved += p.Balance.Reserved
		}
	}
	for _, h := range s.Ledger.Houses() {
		all = append(all, Account{Name: h.Name, Currency: h.Currency, Balance: billing.Balance{Funds: h.Amount, Overdraft: true}})
	}
	return all
}
