package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// Twin applies a log to a state and to a copy that was restored from a snapshot. It verifies that the copy behaves
// like the original, which has never been restored.
type Twin struct {
	State *fsm.State
	// Features lists the features of the program that restores the copy.
	Features fsm.Features
	// OnApply is called with each entry and its results. It may be nil.
	OnApply func(fsm.Entry, []fsm.Result)
	// Describe returns answers to queries, one per line, which must be the same after a restore. It may be nil.
	Describe func(*fsm.State) string

	restored *fsm.State // nil before the first call of Restore
}

// Apply applies an entry to both states and returns what the original decided. The error says how the copy differs.
func (t *Twin) Apply(index uint64, e fsm.Entry) (fsm.Applied, error) {
	applied := t.State.Apply(index, e)
	if t.OnApply != nil {
		t.OnApply(e, applied.Results)
	}
	if t.restored == nil {
		return applied, nil
	}
	if len(e.Commands) == 1 && leavesNothing(&e.Commands[0], &applied.Results[0]) {
		// The copy does not see the command, so the hashes will differ if it has changed the original.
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

// leavesNothing reports whether a command was rejected and must not have changed the state. The results of numbered and
// keyed commands are remembered. A failed sign-in is counted, a rejected call order writes a CDR, and a rejected part of
// an import discards the import.
func leavesNothing(cmd *core.Command, r *fsm.Result) bool {
	switch body, _, _ := fsm.Asked(cmd); body.Kind() {
	case core.KindSignIn, core.KindOriginate, core.KindTransferCall,
		core.KindImportRates, core.KindActivateRates, core.KindImportNumbers, core.KindActivateNumbers:
		return false
	}
	return r.Code != core.OK && cmd.Origin.Seq == 0 && cmd.Key == ""
}

// Restore replaces the copy by a new one from a snapshot of the original. It returns an error if the snapshot cannot
// be restored, or if either copy has another hash than the original or breaks an invariant.
func (t *Twin) Restore() error {
	if err := t.compare(); err != nil {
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

// Books returns all balances of a state: those of accounts, of their packages and of the house.
func Books(s *fsm.State) (all []Account) {
	for _, a := range s.Ledger.Accounts("", table.MaxPage) {
		name := "client:" + a.ID
		if a.Type == ledger.Vendor {
			name = "vendor:" + a.ID
		}
		all = append(all, Account{Name: name, Currency: a.Currency, Balance: a.Balance})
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
