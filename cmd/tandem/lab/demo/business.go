package demo

import (
	"bytes"
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/cmd/tandem/internal/objects"
	"tandem/node/client"
)

// The prices and balances of the demo. Each prefix has a different price, so that a wrong rate is noticed.
const (
	sellBase   = billing.Price(20_000_000) // 0.02 a minute
	buyBase    = billing.Price(14_000_000)
	priceStep  = billing.Price(17_000)
	prepaid    = 1000 * billing.Unit
	firstArea  = 100 // the first prefix; the others count up from it
	splitDigit = "5" // first digit of the second carrier's numbers
)

// area returns the nth prefix of the rate tables.
func area(n int) string { return fmt.Sprint(firstArea + n) }

// business returns the demo's configuration: customers and carriers with their rates and gateways.
func business(cfg Config) objects.Document {
	var doc objects.Document
	doc.AddRates("sell", "USD", rateDeck(cfg.Rates, sellBase))
	doc.AddRates("buy", "USD", rateDeck(cfg.Rates, buyBase))
	for i, ip := range cfg.Customers {
		id := fmt.Sprintf("customer-%d", i+1)
		doc.Add(id, client.AccountSettings{Type: client.AccountCustomer, Currency: "USD", RateTable: "sell"})
		doc.Add(id, client.MappingSettings{Account: id, Addrs: []string{ip.String()}})
		doc.TopUps = append(doc.TopUps, objects.TopUp{Account: id, Amount: prepaid, Key: "demo-" + id})
	}
	for i, ip := range cfg.Carrier {
		id := fmt.Sprintf("carrier-%d", i+1)
		doc.Add(id, client.AccountSettings{Type: client.AccountCarrier, Currency: "USD", RateTable: "buy"})
		doc.Add(id, client.RoutingSettings{Account: id, Prefixes: share(i), Addrs: []string{fmt.Sprintf("%s:%d", ip, sipPort)}})
	}
	return doc
}

// share returns the leading digits of the phone numbers that a demo carrier serves. Carrier 0 serves numbers that start
// with a digit below splitDigit, and the other carriers serve all other numbers.
func share(carrier int) []string {
	var out []string
	for digit := '1'; digit <= '9'; digit++ {
		if (string(digit) < splitDigit) == (carrier == 0) {
			out = append(out, string(digit))
		}
	}
	return out
}

// rateDeck returns a rate deck with n rows. They are billed per second, except that every third row has a connect fee
// and 30/6 increments.
func rateDeck(n int, base billing.Price) []byte {
	prefixes := make([]string, n)
	for i := range prefixes {
		prefixes[i] = area(i)
	}
	slices.Sort(prefixes)
	var b bytes.Buffer
	b.WriteString("prefix,area,price,connect_fee,first,next\n")
	for i, p := range prefixes {
		fee, first, next := "0", 1, 1
		if i%3 == 0 {
			fee, first, next = "0.002", 30, 6
		}
		fmt.Fprintf(&b, "%s,Area %s,%s,%s,%d,%d\n", p, p, base+priceStep*billing.Price(i), fee, first, next)
	}
	return b.Bytes()
}

// callee returns the number for the nth call. The numbers are spread over the whole rate table.
func callee(n, rates int) string {
	const stride = 7919 // prime, so that every prefix is called
	return fmt.Sprintf("%s%06d", area(n*stride%rates), n%1_000_000)
}

// blockedCaller is on the blacklist during the whole demo.
const blockedCaller = "442079460666"

// caller returns the caller number of the nth call. Every tenth call comes from blockedCaller.
func caller(n int) string {
	if n%10 == 9 {
		return blockedCaller
	}
	return fmt.Sprintf("4420%07d", n)
}
