package listing

import (
	"strings"

	"tandem/fsm"
	"tandem/fsm/ledger"
)

// PaymentQuery holds the query parameters that select payments. An empty field matches every payment.
type PaymentQuery struct {
	Account   string `query:"account" maxLength:"64"`
	Type      string `query:"type" enum:"topup,debit,opening,adjustment,zeroing,reversal"`
	Method    string `query:"method" maxLength:"64"`
	Reference string `query:"reference" maxLength:"64"`
	Actor     string `query:"actor" maxLength:"64" doc:"The user or token that booked the payment"`
	Search    string `query:"q" maxLength:"100" doc:"Text that occurs in the account, reference, method, memo or amount. Case is ignored"`
}

// Matches reports whether a payment matches the query and is visible to the given reseller. For the staff, the argument
// reseller is "".
func (q *PaymentQuery) Matches(st *fsm.State, reseller string, p *ledger.Payment) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	if !is(q.Account, p.Account) || !is(q.Type, p.Type.String()) || !is(q.Method, p.Method) || !is(q.Reference, p.Reference) ||
		!is(q.Actor, p.Actor) || !mayShow(st, reseller, p) {
		return false
	}
	if q.Search == "" {
		return true
	}
	text := strings.Join([]string{p.Account, p.Reference, p.Method, p.Memo, p.Amount.String()}, " ")
	return strings.Contains(strings.ToLower(text), strings.ToLower(q.Search))
}

// Payment returns the payment with the given number. It reports false if the payment does not exist or if the reseller
// may not see it.
func Payment(st *fsm.State, reseller string, number uint64) (ledger.Payment, bool) {
	if p, ok := st.Ledger.Payment(number); ok && mayShow(st, reseller, &p) {
		return p, true
	}
	return ledger.Payment{}, false
}

// mayShow reports whether a reseller may see a payment. It hides the payments of unrelated accounts, the payments of a
// deleted account with the same ID, and the payments that a customer made to a previous seller.
func mayShow(st *fsm.State, reseller string, p *ledger.Payment) bool {
	switch {
	case reseller == "":
		return true
	case !st.Ledger.InBranch(reseller, p.Account):
		return false
	case p.Account == reseller:
		return p.At >= st.Ledger.FindAccount(reseller).Created
	}
	return p.At >= st.Ledger.FindAccount(p.Account).CustomerSince()
}
