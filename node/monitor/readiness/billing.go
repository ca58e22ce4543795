package readiness

import (
	"cmp"
	"fmt"

	"tandem/fsm"
	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/fonts"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
)

const (
	importDeck        = "Import a rate deck."
	stoppedByReseller = "Its calls are rejected, because its reseller is locked, has expired or has no money."
)

func (c *check) account(a *ledger.Account) {
	c.hasRates(a.RateTable)
	if a.Type == ledger.Carrier {
		c.carrier(a)
		return
	}
	if above := StoppingReseller(c.State, a); above != nil {
		c.add(core.Blocker(above.Subject(), "", stoppedByReseller, "Check the reseller's account."))
	}
	if a.RateTable == "" && c.needsRates(a) {
		c.block("rate_table", "This customer has no rate table, so its calls are rejected.", "Set a rate table.")
	}
	if a.Invoicing.Period != ledger.InvoiceManually {
		c.add(c.Invoices.Gaps(a)...)
	}
}

// StoppingReseller returns the nearest reseller whose state rejects the calls of a customer, or nil.
func StoppingReseller(s *fsm.State, customer *ledger.Account) *ledger.Account {
	for a := range s.Ledger.ResellersOf(customer) {
		empty := !a.AllowDebt && a.Balance.Available().Plus(a.Balance.Reserved) <= 0
		if a.Resells() && (a.Locked || a.Overdue || a.Expired(s.At()) || empty) {
			return a
		}
	}
	return nil
}

func (c *check) carrier(a *ledger.Account) {
	routes := c.usedBy(core.SubjectRouting)
	if !routes && c.usedBy(core.SubjectMapping, core.SubjectDID) {
		return // it only supplies DIDs
	}
	if a.RateTable == "" {
		c.warn("rate_table", "This carrier has no rate table, so the cost and the profit of its calls are unknown.",
			"Import the carrier's rate deck and set the rate table.")
	}
	if !routes {
		g := core.Blocker(core.Subject{Kind: core.SubjectRouting}, "", "This carrier has no routing gateway, so it gets no calls.", "Add a routing gateway.")
		g.Owner = a.ID
		c.add(g)
	}
}

// needsRates reports whether some calls of a customer are priced with the rate table of its account.
func (c *check) needsRates(a *ledger.Account) bool {
	if users := c.Referrers(c.about); len(users) <= maxUsers {
		for user := range users {
			if user.Kind == core.SubjectPhone && c.Directory.FindPhone(user.ID).RateTable == "" ||
				user.Kind == core.SubjectMapping && c.Directory.FindMappingGateway(user.ID).RateTable == "" {
				return true
			}
		}
	}
	return a.Commission == 0 && !c.usedBy(core.SubjectMapping, core.SubjectPhone, core.SubjectRouting, core.SubjectDID)
}

// prices checks that an object's calls have prices, from its own rate table or else from the table of its account.
func (c *check) prices(a *ledger.Account, own string) {
	if own+a.RateTable == "" {
		c.add(core.Blocker(a.Subject(), "rate_table", fmt.Sprintf("Its calls have no price, because account %q has no rate table.", a.ID), "Set a rate table."))
	}
	c.hasRates(cmp.Or(own, a.RateTable))
}

func (c *check) hasRates(table string) {
	if t := c.Rates.FindRateTable(table); t != nil && t.Active == 0 {
		c.add(core.Blocker(t.Subject(), "", fmt.Sprintf("Its calls have no price, because rate table %q has no rates in force.", t.ID), importDeck))
	}
}

func (c *check) rateTable(t *rates.RateTable) {
	if t.Active == 0 {
		c.block("", "It has no rates in force.", importDeck)
	}
	c.needsUser(core.SubjectAccount, "rate_table", "Choose it as the rate table of an account.")
}

func (c *check) talkPackage(p *ledger.Package) { c.hasRates(p.RateTable) }

func (c *check) subscription(s *ledger.Subscription) {
	if s.Status == ledger.SubscriptionWaiting || s.Status == ledger.SubscriptionSkipped {
		c.add(core.Blocker(core.Subject{Kind: core.SubjectAccount, ID: s.Account}, "",
			"The customer could not pay for the current period.", "Book a payment for the customer."))
	}
}

func (c *check) cardBatch(b *cards.Batch) {
	c.expired("expiry", b.Expiry)
	if b.Cards == 0 {
		c.block("", "It has no cards yet.", "Generate cards.")
	}
	if b.RateTable != "" { // otherwise the cards only top up accounts
		c.hasRates(b.RateTable)
		c.needsAccessNumber()
	}
}

func (c *check) letterhead(l *exports.Letterhead) { c.add(c.Invoices.SellerGaps(l)...) }

func (c *check) font(f *fonts.Font) {
	if !f.Complete() {
		c.block("", "Its upload was interrupted.", "Upload the file again.")
	}
}

func (c *check) paymentProvider(p *checkout.Provider) {
	if !p.Disabled && p.Secret == "" {
		c.block("secret", "It has no signing secret, so its payments cannot be booked.", "Enter the provider's signing secret.")
	}
}
