package client

import (
	"cmp"
	"context"
	"strconv"

	"tandem/billing"
)

// PaymentRecord is a payment that was made.
type PaymentRecord struct {
	Number     uint64         `json:"number" doc:"Payment number"`
	At         Time           `json:"at" doc:"When the payment was booked"`
	Account    string         `json:"account" doc:"Account whose balance was changed"`
	Type       string         `json:"type" enum:"topup,debit,opening,adjustment,zeroing,reversal" doc:"Kind of the payment"`
	Amount     billing.Amount `json:"amount" doc:"Amount added to the balance"`
	Currency   string         `json:"currency" doc:"Currency of the amounts, such as USD"`
	Method     string         `json:"method,omitempty" doc:"How the money was paid, such as bank or cash"`
	Reference  string         `json:"reference,omitempty" doc:"Bank or invoice reference"`
	Memo       string         `json:"memo,omitempty" doc:"Description stored with the ledger entry"`
	Actor      string         `json:"actor,omitempty" doc:"Token or user that booked the payment"`
	Undoes     uint64         `json:"undoes,omitempty" doc:"Number of the original payment that this payment reverses or restores"`
	Reversed   billing.Amount `json:"reversed,omitzero" doc:"Part of the amount that has been undone, refunded or charged back"`
	UndoneBy   uint64         `json:"undone_by,omitempty" doc:"Number of the payment that reversed this payment"`
	UndoAmount billing.Amount `json:"undo_amount,omitzero" doc:"Amount that an undo of this payment would add to the balance. Only lists have this field"`
	NoUndo     string         `json:"no_undo,omitempty" doc:"Why the payment cannot be undone. Only lists have this field"`
}

// Remark is a request body that gives the reason for an operation.
type Remark struct {
	Memo string `json:"memo,omitempty" maxLength:"256" doc:"Description stored with the ledger entry"`
}

// PaymentQuery selects payments. An empty field matches every payment.
type PaymentQuery struct {
	Page
	Account, Type, Method, Reference, Actor string
	Search                                  string // text that occurs in the account, reference, method, memo or amount
}

// At returns a copy of the query that requests the page at the given cursor.
func (q PaymentQuery) At(cursor string) PaymentQuery {
	q.Cursor = cursor
	return q
}

// Payments returns a page of payments, newest first.
func (c *Client) Payments(ctx context.Context, q PaymentQuery) (List[PaymentRecord], error) {
	v := q.values()
	v.set("account", q.Account)
	v.set("type", q.Type)
	v.set("method", q.Method)
	v.set("reference", q.Reference)
	v.set("actor", q.Actor)
	v.set("q", q.Search)
	return fetch[PaymentRecord](ctx, c, "/payments", v)
}

// UndoPayment reverses a payment with a counter-entry. The key is an idempotency key, as in TopUp.
func (c *Client) UndoPayment(ctx context.Context, number uint64, memo, key string) (out PaymentRecord, r Receipt, err error) {
	r, err = c.post(ctx, path("payments", strconv.FormatUint(number, 10), "undo"), cmp.Or(key, NewKey()), Remark{memo}, &out)
	return out, r, err
}

// ZeroAccount sets an account's balance to zero. The key is an idempotency key, as in TopUp.
func (c *Client) ZeroAccount(ctx context.Context, id, memo, key string) (out PaymentRecord, r Receipt, err error) {
	r, err = c.post(ctx, path("accounts", id, "zero"), cmp.Or(key, NewKey()), Remark{memo}, &out)
	return out, r, err
}
