package ledger

// Tenant identifies the customer, carrier or reseller that has caused a request or a command. The zero value stands for
// the operator of the switch.
type Tenant struct {
	Account string
	// Branch is the highest reseller above Account, or else Account itself. A reseller can create accounts, so every
	// limit that protects other tenants must also apply to the branch as a whole.
	Branch string
}

// BranchFactor is how many times larger the budget of a branch is than the budget of one account. A single customer
// therefore cannot use up the budget of its reseller.
const BranchFactor = 4

// TenantOf returns the tenant that an account belongs to. The account need not exist.
func (s *State) TenantOf(account string) Tenant {
	t := Tenant{account, account}
	if a := s.accounts.Get(account); a != nil {
		for above := range s.ResellersOf(a) {
			if above.Resells() {
				t.Branch = above.ID
			}
		}
	}
	return t
}
