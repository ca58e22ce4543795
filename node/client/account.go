package client

import (
	"context"

	"tandem/billing"
)

// The account types.
const (
	AccountClient = "client" // a customer, who pays us
	AccountVendor = "vendor" // a carrier, whom we pay
)

// Account is the account of a customer or a carrier.
type Account struct {
	ID string `json:"id"`
	AccountSettings
	Balance    billing.Amount `json:"balance" doc:"What the account has; negative is what it owes"`
	Reserved   billing.Amount `json:"reserved" doc:"What live calls have set aside"`
	Available  billing.Amount `json:"available" doc:"Balance and credit, less what is reserved"`
	Arrears    billing.Amount `json:"arrears,omitzero" doc:"What came due and could not be paid; the next money goes there first"`
	Spent      billing.Amount `json:"spent" doc:"Today"`
	Live       uint32         `json:"live" doc:"Calls at this moment"`
	CallsTotal uint64         `json:"calls_total"`
	Created    Time           `json:"created,omitzero"`
}

// Payment is a request to add money to an account or to deduct money from it.
type Payment struct {
	Amount    billing.Amount `json:"amount" doc:"Negative amounts deduct" example:"100.00"`
	Currency  string         `json:"currency,omitempty" doc:"When given, it has to be the account's"`
	Memo      string         `json:"memo,omitempty" maxLength:"256" doc:"Kept in the ledger"`
	Method    string         `json:"method,omitempty" maxLength:"64" example:"bank"`
	Reference string         `json:"reference,omitempty" maxLength:"64" doc:"Of the bank or the invoice; an account takes each one once"`
	Opening   bool           `json:"opening,omitempty" doc:"It is the balance that the account brings along"`
}

// Posted is the response to a payment. A repeated request returns the same response as the first.
type Posted struct {
	Number   uint64         `json:"number,omitempty" doc:"Of the payment"`
	Account  string         `json:"account"`
	Kind     string         `json:"kind" enum:"payment,adjustment"`
	Amount   billing.Amount `json:"amount"`
	Currency string         `json:"currency"`
	Memo     string         `json:"memo,omitempty"`
	Index    uint64         `json:"index" doc:"Log index at which the money moved"`
	At       Time           `json:"at"`
}

// Done is the response to a deletion, or to another change that has no result of its own.
type Done struct {
	Index uint64 `json:"index" doc:"Log index at which it took effect"`
	At    Time   `json:"at"`
	Count uint64 `json:"count,omitempty" doc:"How many were affected, when that is not one"`
}

// Transfer is one double entry of the ledger.
type Transfer struct {
	Seq      uint64         `json:"seq" doc:"Dense within a generation of the cluster, never given out again"`
	At       Time           `json:"at"`
	Index    uint64         `json:"index"`
	Kind     string         `json:"kind" enum:"payment,adjustment,charge,cost,loss,amendment,use,package,lapse,tax,commission,rent,minimum,gift,arrears"`
	Debit    string         `json:"debit" doc:"Ledger account that pays" example:"client:acme"`
	Credit   string         `json:"credit" doc:"Ledger account that receives" example:"house:revenue"`
	Amount   billing.Amount `json:"amount"`
	Currency string         `json:"currency" doc:"Of money; sec:ID: seconds of a package, 1.00 is a second"`
	Call     string         `json:"call,omitempty"`
	CDR      uint64         `json:"cdr,omitempty"`
	Memo     string         `json:"memo,omitempty"`
	Actor    string         `json:"actor,omitempty" doc:"Token that asked for it"`
}

// LedgerQuery selects the transfers of an account, newest first.
type LedgerQuery struct {
	Page
	Account string // account ID
}

// At returns a copy of the query with its cursor set to cursor.
func (q LedgerQuery) At(cursor string) LedgerQuery {
	q.Cursor = cursor
	return q
}

// TopUp pays money into an account. The key is an idempotency key: repeating a request with the same key never pays
// twice. If key is empty, a new key is generated.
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
	return fetch[Transfer](ctx, c, path("accounts", q.Account, "ledger"), q.values())
}
