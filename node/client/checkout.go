package client

import (
	"context"
	"strconv"

	"tandem/billing"
)

// PaymentProvider is a service through which customers pay online. Its secrets are never shown.
type PaymentProvider struct {
	ID string `json:"id" doc:"ID of the payment provider"`
	PaymentProviderSettings
	WebhookPath string `json:"webhook_path" doc:"The path, on any node, to which the provider must send its notices"`
	Unmatched   int    `json:"unmatched" doc:"Number of received payments that an operator must assign to an account"`
}

// PaymentOption is a payment provider as a customer sees it.
type PaymentOption struct {
	Provider string         `json:"provider" doc:"ID of the payment provider"`
	Name     string         `json:"name" doc:"Name that customers see"`
	Minimum  billing.Amount `json:"minimum,omitempty" doc:"Smallest top-up"`
	Maximum  billing.Amount `json:"maximum,omitempty" doc:"Largest top-up"`
}

// Checkout is a request to start an online payment. It has either an amount or an invoice.
type Checkout struct {
	Provider string         `json:"provider,omitempty" maxLength:"64" doc:"Required if the account can use several providers"`
	Amount   billing.Amount `json:"amount,omitempty" doc:"Amount of a top-up, in the account's currency"`
	Invoice  string         `json:"invoice,omitempty" maxLength:"256" doc:"Number of an invoice whose open amount is paid"`
}

// OnlinePayment is a payment through a payment provider.
type OnlinePayment struct {
	Number    uint64         `json:"number" doc:"Sequence number of the online payment"`
	At        Time           `json:"at" doc:"When the payment was started or first reported"`
	Provider  string         `json:"provider" doc:"ID of the payment provider"`
	Reference string         `json:"reference,omitempty" doc:"The provider's ID of the payment"`
	Account   string         `json:"account,omitempty" doc:"Account that the payment is for"`
	Invoice   string         `json:"invoice,omitempty" doc:"Number of the invoice that the payment settles"`
	Amount    billing.Amount `json:"amount" doc:"Amount of the payment; 0 if the provider has reported only a refund or a chargeback"`
	Returned  billing.Amount `json:"returned,omitempty" doc:"Total of the refunds and chargebacks"`
	Undone    bool           `json:"undone,omitempty" doc:"True if an operator has undone the credit, so that the account has kept none of the amount"`
	Currency  string         `json:"currency" doc:"Currency of the amounts, such as USD"`
	Status    string         `json:"status" enum:"pending,failed,credited,unmatched,dismissed" doc:"Status of the payment. An unmatched payment was received or returned, and waits for an operator to assign or dismiss it"`
	Problem   string         `json:"problem,omitempty" doc:"Why the payment could not be booked automatically"`
	URL       string         `json:"url,omitempty" doc:"The page on which the customer pays. Present only in the response that starts the payment"`
}

// Assignment is an operator's decision about an unmatched online payment.
type Assignment struct {
	Account string `json:"account" minLength:"1" maxLength:"64" doc:"The customer that gets the money"`
}

// OnlinePaymentQuery selects online payments. An empty field matches every payment.
type OnlinePaymentQuery struct {
	Page
	Account, Status string
}

// At returns a copy of the query that requests the page at the given cursor.
func (q OnlinePaymentQuery) At(cursor string) OnlinePaymentQuery {
	q.Cursor = cursor
	return q
}

// Online holds the operations on online payments.
type Online struct{ *conn }

// Online returns the operations on online payments.
func (c *Client) Online() Online { return Online{&c.conn} }

// Start starts an online payment, and returns it with the URL of the payment page.
func (c Online) Start(ctx context.Context, account string, in Checkout) (out OnlinePayment, r Receipt, err error) {
	r, err = c.post(ctx, path("accounts", account, "checkouts"), NewKey(), in, &out)
	return out, r, err
}

// Payments returns a page of online payments, newest first.
func (c Online) Payments(ctx context.Context, q OnlinePaymentQuery) (List[OnlinePayment], error) {
	v := q.values()
	v.set("account", q.Account)
	v.set("status", q.Status)
	return fetch[OnlinePayment](ctx, c, "/online-payments", v)
}

// Assign credits an unmatched payment to an account.
func (c Online) Assign(ctx context.Context, number uint64, account string) (out OnlinePayment, r Receipt, err error) {
	r, err = c.post(ctx, path("online-payments", strconv.FormatUint(number, 10), "assign"), NewKey(), Assignment{account}, &out)
	return out, r, err
}

// Dismiss closes an unmatched payment without crediting it.
func (c Online) Dismiss(ctx context.Context, number uint64) (out OnlinePayment, r Receipt, err error) {
	r, err = c.post(ctx, path("online-payments", strconv.FormatUint(number, 10), "dismiss"), NewKey(), nil, &out)
	return out, r, err
}
