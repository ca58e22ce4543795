package client

import (
	"context"

	"tandem/billing"
)

// The account types.
const (
	AccountCustomer = "customer" // a customer, who pays us
	AccountCarrier  = "carrier"  // a carrier, whom we pay
)

// Account is the account of a customer or a carrier.
type Account struct {
	ID string `json:"id" doc:"ID of the account"`
	AccountSettings
	State        string         `json:"state" enum:"active,low,empty,expired,locked" doc:"low: the balance is below its alarm threshold; empty: no money is left for calls"`
	DaysLeft     *int64         `json:"days_left,omitempty" doc:"Whole days until the money runs out, at the average daily cost of the last 7 days or at today's cost if that is higher. Only lists have this field, and only for accounts that had calls and can run out"`
	Balance      billing.Amount `json:"balance" doc:"Funds of a customer, or the amount that we owe a carrier. Negative if the customer owes us, or if we have prepaid the carrier"`
	Gift         billing.Amount `json:"gift,omitzero" doc:"Unused call credit from subscriptions. It is not part of the balance, and can pay only for calls"`
	Reserved     billing.Amount `json:"reserved" doc:"Amount reserved for live calls"`
	Available    billing.Amount `json:"available" doc:"Balance plus call credit and credit limit, minus the reserved amount. For a carrier that is prepaid or has max_owed, the amount that further calls may cost"`
	Arrears      billing.Amount `json:"arrears,omitzero" doc:"Charges that were due and could not be paid. The next payment settles them first"`
	Invoiced     billing.Amount `json:"invoices_open,omitzero" doc:"Sum of the open amounts of the customer's invoices"`
	Overdue      bool           `json:"overdue_lock,omitempty" doc:"True while calls are rejected because an invoice is overdue; the state is then locked"`
	ResellerLock bool           `json:"reseller_lock,omitempty" doc:"True while calls are rejected because a reseller above the account is locked, has expired or has no money; the state is then locked"`
	Spent        billing.Amount `json:"spent" doc:"Amount spent today"`
	Live         uint32         `json:"live" doc:"Number of live calls that a customer pays for, or that a carrier's routing gateways carry"`
	IsCard       bool           `json:"is_card,omitempty" doc:"True if the account holds the balance of a calling card"`
	CallsTotal   uint64         `json:"calls_total" doc:"Total number of calls so far"`
	Created      Time           `json:"created,omitzero" doc:"When the account was created"`

	TurnedOff []TurnedOff `json:"turned_off,omitempty" nullable:"false" doc:"The settings that have no effect, because a parameter or another setting turns them off"`
}

// Payment is a request to add money to an account or to deduct money from it.
type Payment struct {
	Amount    billing.Amount `json:"amount" doc:"Negative amounts deduct. A payment to a carrier reduces what we owe it, with either sign; book a refund from a carrier as an adjustment" example:"100.00"`
	Currency  string         `json:"currency,omitempty" doc:"If given, must match the account's currency"`
	Memo      string         `json:"memo,omitempty" maxLength:"256" doc:"Description stored with the ledger entry"`
	Method    string         `json:"method,omitempty" maxLength:"64" example:"bank" doc:"How the money was paid, such as bank or cash"`
	Reference string         `json:"reference,omitempty" maxLength:"64" doc:"Bank or invoice reference. Each reference can be used only once per account, unless its payment is undone"`
	Invoice   string         `json:"invoice,omitempty" maxLength:"128" doc:"Number of the invoice that the payment settles first, or that a refund opens again. Default: a payment settles the oldest open invoices"`
	Opening   bool           `json:"opening,omitempty" doc:"Marks the amount as the account's opening balance"`
}

// Posted is the response to a payment. A repeated request returns the same response as the first.
type Posted struct {
	Number   uint64         `json:"number,omitempty" doc:"Payment number"`
	Account  string         `json:"account" doc:"Account whose balance was changed"`
	Kind     string         `json:"kind" enum:"payment,adjustment" doc:"Whether a payment or a correction was booked"`
	Amount   billing.Amount `json:"amount" doc:"Change of the balance; negative for a payment to a carrier"`
	Currency string         `json:"currency" doc:"Currency of the amounts, such as USD"`
	Memo     string         `json:"memo,omitempty" doc:"Description stored with the ledger entry"`
	Index    uint64         `json:"index" doc:"Log index at which the payment was booked"`
	At       Time           `json:"at" doc:"When the payment was booked"`

	Duplicate bool `json:"duplicate,omitzero" doc:"True if nothing was booked, because an earlier payment has this key. It is not set for a retry within 24 hours, which gets the first response"`
}

// Done is the response to a deletion, or to another change that has no result of its own.
type Done struct {
	Index uint64    `json:"index" doc:"Log index at which the change took effect"`
	At    Time      `json:"at" doc:"When the change took effect"`
	Count uint64    `json:"count,omitempty" doc:"Number of objects affected, if the request can affect several"`
	Undo  *RateUndo `json:"undo,omitempty" doc:"Only after the removal of a rate, and only if a single request restores the previous rates exactly"`
	Until Time      `json:"until,omitzero" doc:"Only after the removal of a rate: when a scheduled version gives the prefix a rate again"`
}

// Transfer is one double entry of the ledger.
type Transfer struct {
	Seq      uint64         `json:"seq" doc:"Sequence number. Numbers are never reused, and have no gaps except after a restore"`
	At       Time           `json:"at" doc:"When the transfer was booked"`
	Index    uint64         `json:"index" doc:"Log index at which the transfer was booked"`
	Kind     string         `json:"kind" enum:"payment,adjustment,charge,cost,loss,amendment,use,package,lapse,tax,commission,rent,minimum,gift,arrears,rounding,credit-note,netting,gift-use,cards" doc:"Why the money was moved"`
	Debit    string         `json:"debit" doc:"Ledger account that pays" example:"customer:acme"`
	Credit   string         `json:"credit" doc:"Ledger account that receives" example:"house:revenue"`
	Amount   billing.Amount `json:"amount" doc:"Amount moved from the debit account to the credit account"`
	Currency string         `json:"currency" doc:"Currency of the amount. For the talk time of a package it is sec:ID, and 1.00 means one second"`
	Call     string         `json:"call,omitempty" doc:"ID of the call that caused the transfer"`
	CDR      uint64         `json:"cdr,omitempty" doc:"Number of that call's CDR"`
	Memo     string         `json:"memo,omitempty" doc:"Description of the transfer"`
	Actor    string         `json:"actor,omitempty" doc:"Token or user that requested the transfer"`
	Reverses []uint64       `json:"reverses,omitempty" doc:"Sequence numbers of the first and the last transfer that this transfer reverses. A credit note reverses the invoiced transfers in this range"`
}

// LedgerQuery selects the transfers of an account, newest first.
type LedgerQuery struct {
	Page
	Account string // account ID
	LedgerPeriod
}

// LedgerPeriod selects the same transfers as the account's statement with these parameters.
type LedgerPeriod struct {
	Period string `query:"period" maxLength:"40" doc:"Only transfers of this period, as in a statement: today, yesterday, this-week, last-week, this-month, last-month, 2026-11 or 2026-11-21"`
	From   string `query:"from" maxLength:"40" doc:"Start of the period, instead of the parameter period: 2026-11-21, 2026-11-21T10:00, RFC 3339 or an age such as 24h"`
	To     string `query:"to" maxLength:"40" doc:"End of the period, exclusive, in the same formats as from; default: now"`
	Zone   string `query:"zone" maxLength:"64" doc:"Time zone of the period; default: the account's time zone, or else TIME_ZONE"`
}

// At returns a copy of the query with its cursor set to cursor.
func (q LedgerQuery) At(cursor string) LedgerQuery {
	q.Cursor = cursor
	return q
}

// TopUp books a payment from a customer or to a carrier. The key is an idempotency key: repeating a request with the
// same key never pays twice. If key is empty, a new key is generated.
func (c *Client) TopUp(ctx context.Context, id string, p Payment, key string) (Posted, error) {
	return c.pay(ctx, path("accounts", id, "topups"), p, key)
}

// Adjust corrects an account's balance. The key is an idempotency key, as in TopUp.
func (c *Client) Adjust(ctx context.Context, id string, p Payment, key string) (Posted, error) {
	return c.pay(ctx, path("accounts", id, "adjustments"), p, key)
}

func (c *Client) pay(ctx context.Context, path string, p Payment, key string) (out Posted, err error) {
	if key == "" {
		key = NewKey()
	}
	_, err = c.post(ctx, path, key, p, &out)
	return out, err
}

// LockAccount locks or unlocks an account. All calls of a locked account are rejected.
func (c *Client) LockAccount(ctx context.Context, id string, locked bool) (a Account, r Receipt, err error) {
	verb := "unlock"
	if locked {
		verb = "lock"
	}
	r, err = c.post(ctx, path("accounts", id, verb), "", nil, &a)
	return a, r, err
}

// Ledger returns a page of an account's transfers, newest first.
func (c *Client) Ledger(ctx context.Context, q LedgerQuery) (List[Transfer], error) {
	v := q.values()
	v.set("period", q.Period)
	v.set("from", q.From)
	v.set("to", q.To)
	v.set("zone", q.Zone)
	return fetch[Transfer](ctx, c, path("accounts", q.Account, "ledger"), v)
}
