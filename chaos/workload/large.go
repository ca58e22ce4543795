package workload

import (
	"fmt"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
)

// Large describes a large installation, for measurements. Its value is the size in thousandths of the full size, which
// is ten million rates, a million accounts and 100,000 concurrent calls.
type Large int

const (
	largeTables   = 10 // the first table holds the selling prices, and each other table belongs to a carrier
	largeGateways = 20 // mapping gateways for each thousandth of the full size
	rowsAChunk    = 1000
)

// Accounts returns the number of customers.
func (l Large) Accounts() int { return 1000 * int(l) }

// Calls returns the number of concurrent calls.
func (l Large) Calls() int { return 100 * int(l) }

// Prefixes returns the number of rates in each of the ten rate tables.
func (l Large) Prefixes() int { return rowsAChunk * int(l) }

// Account returns the ID of customer i.
func (l Large) Account(i int) string { return fmt.Sprintf("customer-%07d", i%l.Accounts()) }

// Table returns the ID of rate table i.
func (Large) Table(i int) string { return fmt.Sprint("table-", i) }

// Prefix returns the i-th destination prefix in the generated rate tables.
func (l Large) Prefix(i int) string { return fmt.Sprintf("4930%06d", i%l.Prefixes()) }

// Source returns the address of mapping gateway i.
func (l Large) Source(i int) core.Addr {
	i %= largeGateways * int(l)
	return core.Addr{IP: [16]byte{10: 0xff, 11: 0xff, 12: 127, 13: 1, 14: byte(i >> 8), 15: byte(i)}, Port: 5060}
}

// Build creates the rates, carriers and customers. It calls the function apply once per log entry, passing the entry's
// commands. Every fiftieth customer is prepaid and has a mapping gateway, and every tenth customer has a subscription
// with a daily rent.
func (l Large) Build(apply func(...core.Body)) {
	for i := range largeTables {
		apply(&fsm.Put{Record: &rates.RateTable{ID: l.Table(i), Currency: "USD"}})
		l.Import(i, 1, apply)
		if carrier := fmt.Sprint("carrier-", i); i > 0 {
			apply(
				&fsm.Put{Record: &ledger.Account{ID: carrier, Type: ledger.Carrier, Currency: "USD", RateTable: l.Table(i)}},
				&fsm.Put{Record: &directory.RoutingGateway{ID: carrier, Account: carrier, Addrs: []core.Addr{l.carrierAddr(i)}, Prefixes: []string{"49"}}},
			)
		}
	}
	apply(&fsm.Put{Record: &ledger.Package{ID: "daily", Currency: "USD", Price: billing.Unit / 10, Period: ledger.RentDaily}})
	const group = 1000 / largeGateways
	for first := 0; first < l.Accounts(); first += group {
		var entry []core.Body
		for i := first; i < first+group; i++ {
			a := &ledger.Account{ID: l.Account(i), Name: fmt.Sprint("Customer ", i), Type: ledger.Customer, Currency: "USD", RateTable: l.Table(0)}
			if i > first {
				a.Balance.Credit = 100 * billing.Unit
			}
			entry = append(entry, &fsm.Put{Record: a})
			if i%10 == 1 {
				entry = append(entry, &fsm.Put{Record: &ledger.Subscription{ID: a.ID, Account: a.ID, Package: "daily"}})
			}
		}
		id, from := l.Account(first), core.Prefix{IP: l.Source(first / group).IP, Bits: 128}
		apply(append(entry,
			&ledger.TopUp{Account: id, Amount: 1000 * billing.Unit},
			&fsm.Put{Record: &directory.MappingGateway{ID: id, Account: id, Addrs: []core.Prefix{from}}},
		)...)
	}
}

func (Large) carrierAddr(i int) core.Addr {
	return core.Addr{IP: [16]byte{10: 0xff, 11: 0xff, 12: 127, 13: 2, 15: byte(i)}, Port: 5060}
}

// Import imports and activates a version of rate table i.
func (l Large) Import(i int, version uint64, apply func(...core.Body)) {
	rows := make([]rates.RateRow, rowsAChunk)
	for chunk := range int(l) {
		area := fmt.Sprint("Area ", chunk)
		for j := range rows {
			price := billing.Price(10_000_000 + (chunk+j*i)%97*50_000)
			if i == 0 {
				price *= 2
			}
			rows[j] = rates.RateRow{Prefix: l.Prefix(chunk*rowsAChunk + j), Area: area, Price: price, First: 1, Next: 1}
		}
		apply(&rates.ImportRates{Table: l.Table(i), Version: version, Chunk: uint32(chunk), Rows: rates.PackRates(rows)})
	}
	apply(&rates.ActivateRates{Table: l.Table(i), Version: version, Rows: uint32(l.Prefixes())})
}
