package access

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
)

// maxSettingBytes is the maximum encoded size of a setting that a reseller changes. It is enough for about 250
// prefixes. This limit and the limit on the number of records (maxBranchRecords) keep a reseller from using too much
// memory on the nodes.
const maxSettingBytes = 2048

// maxRechecked limits how many records may use an account or rate table whose owner, currency or type a reseller changes.
// Apply must check each of those records again.
const maxRechecked = 1000

// maxBranchRecords limits, for each kind of record, how many records a reseller and the accounts below it may have. At
// the limit, the reseller cannot create more.
var maxBranchRecords = map[core.SubjectKind]int{
	core.SubjectAccount: maxCustomers, core.SubjectPhone: 10_000, core.SubjectMapping: 500, core.SubjectRateTable: 50,
	core.SubjectUser: 2000, core.SubjectReportSchedule: 4,
}

// agentLimit checks whether a reseller has reached a limit on creating records. It returns an error message
// that names the limit, or "" if no limit has been reached.
func (s *State) agentLimit(agent string, about core.Subject) string {
	most, bounded := maxBranchRecords[about.Kind]
	if !bounded || s.env.Record(about) != nil {
		return ""
	}
	n := 0
	for at := range s.branch(s.ledger.TenantOf(agent).Branch) {
		if at.Kind == about.Kind {
			n++
		}
	}
	if n >= most {
		return fmt.Sprintf("the reseller has reached the limit of %d %ss, which it shares with its sub-resellers", n, about.Kind)
	}
	return ""
}

// BranchRateRows implements [rates.Resellers]. It counts the rate rows of the whole reseller hierarchy that contains
// the given account. The hierarchy consists of the topmost reseller and all accounts below it. All versions of their
// rate tables count.
func (s *State) BranchRateRows(agent string) int {
	agent = s.ledger.TenantOf(agent).Branch
	return s.rates.RowsOwnedBy(func(owner string) bool { return s.ledger.InBranch(agent, owner) })
}

// NoteRestrictions records that the switch's operator has locked a reseller's customer or blocked prefixes for it. The
// reseller cannot lift these restrictions. The last argument is the account as it was before the change, or nil.
func (s *State) NoteRestrictions(tx *core.Tx, account string, before core.Record) {
	if a := s.ledger.FindAccount(account); a == nil || a.Agent == "" {
		return
	}
	a, was := s.ledger.EditAccount(tx, account), cmp.Or(before, core.Record(&ledger.Account{})).(*ledger.Account)
	if a.Locked != was.Locked {
		a.ProviderLock = a.Locked
	}
	// Update ProviderBlocks, the blocked prefixes that the operator has set. It keeps the entries that are still
	// blocked, and gains the prefixes that this change adds.
	a.ProviderBlocks = slices.DeleteFunc(slices.Clone(a.BlockCallee), func(prefix string) bool {
		return sortedHas(was.BlockCallee, prefix) && !sortedHas(a.ProviderBlocks, prefix)
	})
}

func sortedHas(list []string, item string) bool {
	_, found := slices.BinarySearch(list, item)
	return found
}

// restrictionsEvaded checks whether a reseller's update would evade a restriction that the switch's operator has set.
// For example, a reseller may not move gateways or phones out of a restricted account. It may not delete the account
// either, because that would end the account's fraud incidents. The result is the reason for rejecting the update, or
// "" if the update is allowed. A nil update means that the record is being deleted.
func (s *State) restrictionsEvaded(record core.Record, b *core.Update) string {
	a := s.ledger.FindAccount(accountOf(record))
	if _, isTable := record.(*rates.RateTable); a == nil || isTable {
		return ""
	}
	leaves := b == nil || slices.ContainsFunc(schema.Of(b.Record).Where(b.Changes), func(f *schema.Field) bool {
		return f.Name == "account" && f.String() != a.ID
	})
	if leaves && (a.ProviderLock || len(a.ProviderBlocks) > 0 || s.fraud.Suspected(a.ID)) {
		return fmt.Sprintf("the provider has restricted account %q, so only the provider can delete or move %s", a.ID, record.Subject())
	}
	if b == nil || record.Subject().Kind != core.SubjectAccount {
		return ""
	}
	next := b.Record.(*ledger.Account)
	for _, f := range schema.Of(next).Where(b.Changes) {
		unblocked := func(prefix string) bool { return number.Permitted(nil, next.BlockCallee, prefix) }
		switch {
		case f.Name == "locked" && a.ProviderLock && !next.Locked:
			return fmt.Sprintf("the provider has locked account %q, so only the provider can unlock it", a.ID)
		case f.Name == "block_callee" && slices.ContainsFunc(a.ProviderBlocks, unblocked):
			return fmt.Sprintf("the provider has blocked prefix %q, so it must stay in block_callee", a.ProviderBlocks[slices.IndexFunc(a.ProviderBlocks, unblocked)])
		}
	}
	return ""
}
