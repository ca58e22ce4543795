package client

import (
	"context"
	"fmt"
	"strings"

	"tandem/billing"
)

// Package is a product that an account can buy or subscribe to.
type Package struct {
	ID string `json:"id" doc:"ID of the package"`
	PackageSettings
	Created Time `json:"created,omitzero" doc:"When the package was created"`
}

// Subscription is a package that an account rents.
type Subscription struct {
	ID string `json:"id" doc:"ID of the subscription"`
	SubscriptionSettings
	Status   string         `json:"status" enum:"pending,active,waiting,skipped,ended" doc:"Status of the subscription. waiting and skipped mean that the rent could not be paid"`
	Began    Time           `json:"began,omitzero" doc:"Start of the current period"`
	Due      Time           `json:"due,omitzero" doc:"When the next charge is due"`
	Spent    billing.Amount `json:"spent" doc:"Amount spent on calls in this period, before tax"`
	GiftLeft billing.Amount `json:"gift_left" doc:"Unused gift money, which expires at the end of this period"`
}

// Buy is a request to buy a package.
type Buy struct {
	Package string `json:"package" minLength:"1" maxLength:"64" doc:"ID of the package"`
	Memo    string `json:"memo,omitempty" maxLength:"256" doc:"Description stored with the ledger entry"`
}

// Bought is the response to a purchase. A repeated request returns the same response as the first.
type Bought struct {
	Account  string `json:"account" doc:"Account that bought the package"`
	Package  string `json:"package" doc:"ID of the package"`
	Purchase uint64 `json:"purchase" doc:"Number of the purchase, which is also the number of the ledger transfer that issued its talk time"`
	Index    uint64 `json:"index" doc:"Log index at which the package was bought"`
	At       Time   `json:"at" doc:"When the package was bought"`
}

// Purchase is a package that an account has bought, with its remaining talk time.
type Purchase struct {
	ID        uint64   `json:"id" doc:"Number of the purchase"`
	Package   string   `json:"package" doc:"ID of the package"`
	Left      Seconds  `json:"left" doc:"Remaining talk time"`
	Reserved  Seconds  `json:"reserved" doc:"Part of the remaining talk time that is reserved for live calls"`
	Prefixes  []string `json:"prefixes,omitempty" nullable:"false" doc:"Prefixes of the numbers that the talk time covers; absent for all numbers"`
	Hours     string   `json:"hours,omitempty" doc:"Hours in which the talk time can be used; absent for all hours"`
	Priority  int32    `json:"priority,omitempty" doc:"Priority of the package, which decides the order in which purchases are used"`
	BoughtAt  Time     `json:"bought_at" doc:"When the package was bought"`
	ValidTill Time     `json:"valid_till,omitzero" doc:"When the remaining talk time expires"`
}

// PackageUse is the talk time that a call has reserved or used from a package.
type PackageUse struct {
	Package  string  `json:"package" doc:"ID of the package"`
	Purchase uint64  `json:"purchase" doc:"Number of the purchase"`
	Time     Seconds `json:"time" doc:"Talk time, in seconds"`
}

// BuyPackage buys a package for an account. The key is an idempotency key: repeating a request with the same key never
// buys twice. If key is empty, a new key is generated.
func (c *Client) BuyPackage(ctx context.Context, account string, b Buy, key string) (out Bought, err error) {
	if key == "" {
		key = NewKey()
	}
	_, err = c.post(ctx, path("accounts", account, "packages"), key, b, &out)
	return out, err
}

// Purchases returns the packages that an account has bought, in the order in which its calls use them.
func (c *Client) Purchases(ctx context.Context, account string) (List[Purchase], error) {
	return fetch[Purchase](ctx, c, path("accounts", account, "packages"), query{})
}

// PackagesText describes the part of a call that packages paid for.
func PackagesText(uses []PackageUse) string {
	var texts []string
	for _, u := range uses {
		texts = append(texts, fmt.Sprintf("%v of %s (purchase %d)", u.Time.Duration(), u.Package, u.Purchase))
	}
	return strings.Join(texts, ", ")
}
