package demo

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
)

// This file defines the fictional wholesale business that [Showcase] demonstrates. The simulated call history and the
// live calls both use this definition.

type customer struct {
	id, name string
	ip       netip.Addr
	cps      float64        // calls per second in the busy hour
	funds    billing.Amount // paid at the start of the simulated day
}

// reseller is the account of the reseller. The IDs of its customers begin with this ID and a dot.
const reseller = "partner"

// postpaidCustomer spends more than it has paid, so its invoice stays open.
const postpaidCustomer = "northwind"

var customers = []customer{
	{postpaidCustomer, "Northwind Contact Centres", loopback(21), 0.45, 400 * billing.Unit},
	{"bluebird", "Bluebird Mobile", loopback(22), 0.30, 3000 * billing.Unit},
	{"harbour", "Harbour Hotels", loopback(23), 0.15, 1500 * billing.Unit},
	{"kestrel", "Kestrel Logistics", loopback(24), 0.08, 600 * billing.Unit},
	{"lumen", "Lumen Calling Cards", loopback(25), 0.02, 0},
	{reseller + ".shop", "Call shop", loopback(26), 0.03, 400 * billing.Unit},
}

type carrier struct {
	id, name  string
	ip        netip.Addr
	prefixes  []string
	pdd       time.Duration
	congested int             // percentage of calls that the carrier rejects with 503
	prices    []billing.Price // see rateTable
}

var carriers = []carrier{
	{"eurolink", "Eurolink Carrier Services", loopback(31), []string{"3", "4"}, 1100 * time.Millisecond, 3, []billing.Price{72, 82}},
	{"pacific", "Pacific Voice", loopback(32), []string{"6", "8", "9"}, 2400 * time.Millisecond, 25, []billing.Price{84, 68, 76}},
	{"atlas", "Atlas Global", loopback(33), []string{""}, 1700 * time.Millisecond, 1, []billing.Price{78}},
}

var destinations = []struct {
	prefix, area string
	price        billing.Price // per minute, in thousandths of the currency unit
}{
	{"1212", "USA New York", 9}, {"2348", "Nigeria Mobile", 118}, {"336", "France Mobile", 42}, {"3491", "Spain Madrid", 11},
	{"4420", "UK London", 8}, {"447", "UK Mobile", 24}, {"4915", "Germany Mobile", 38}, {"4930", "Germany Berlin", 10},
	{"5511", "Brazil Sao Paulo", 14}, {"658", "Singapore Mobile", 21}, {"8613", "China Mobile", 64}, {"919", "India Mobile", 19},
}

func loopback(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }

func anyCaller(int) string { return fmt.Sprintf("44207946%04d", rand.N(10_000)) }

func anyCallee(int) string {
	return fmt.Sprintf("%s%08d", destinations[rand.N(len(destinations))].prefix, rand.N(100_000_000))
}

// warmUpSuffix ends the numbers that the demo's first calls dial. Calls to such numbers are short. If all the first
// calls were long, no CDR would be written for a while, and the charts would show a dip.
const warmUpSuffix = "00000"

// calleesAfter returns a function that chooses the called number of the nth call. The first warmUp calls go to numbers
// whose calls end quickly.
func calleesAfter(warmUp int) func(n int) string {
	return func(n int) string {
		callee := anyCallee(n)
		if n < warmUp {
			return callee[:len(callee)-len(warmUpSuffix)] + warmUpSuffix
		}
		return callee
	}
}

// talk returns the talk time of a call to callee. It is short enough for the call's first reservation to cover it.
func talk(callee string) time.Duration {
	if strings.HasSuffix(callee, warmUpSuffix) {
		return (1 + time.Duration(sha256.Sum256([]byte(callee))[0])/3) * time.Second
	}
	return (10 + time.Duration(sha256.Sum256([]byte(callee))[0])) * time.Second
}

// refusal returns the status with which the carrier refuses a call, or 0.
func (c carrier) refusal(string) int {
	if rand.N(100) < c.congested {
		return 503
	}
	statuses := [16]int{486, 486, 486, 480, 480, 404}
	return statuses[rand.N(len(statuses))]
}

// founding returns the commands that configure the demo wholesaler.
func founding() []core.Body {
	bodies := slices.Concat(rateTable("retail", 100), rateTable("partner", 90))
	put := func(r core.Record) { bodies = append(bodies, &fsm.Put{Record: r}) }
	put(&ledger.Account{ID: reseller, Name: "Regional reseller", Type: ledger.Customer, Currency: "USD", RateTable: "partner", IsReseller: true})
	bodies = append(bodies, &ledger.TopUp{Account: reseller, Amount: 1000 * billing.Unit, Memo: "bank transfer", Actor: "admin"})
	for _, c := range customers {
		source, _ := core.ParsePrefix(c.ip.String()) // a single address always parses as a network
		account := &ledger.Account{ID: c.id, Name: c.name, Type: ledger.Customer, Currency: "USD", RateTable: "retail", LowBalance: 100 * billing.Unit}
		account.Address = "2 Example Road; London"
		if strings.HasPrefix(c.id, reseller+".") {
			account.Reseller = reseller
		}
		if c.id == postpaidCustomer {
			account.Balance.Credit, account.LowBalance = 5000*billing.Unit, 0
		}
		if c.id == phoneCustomer {
			account.PhoneBook = []ledger.PhoneBookEntry{{Short: "11", Number: phones[0], Name: "Reception"}}
		}
		put(account)
		put(&directory.MappingGateway{ID: c.id + "-sbc", Account: c.id, Addrs: []core.Prefix{source}, MaxCalls: 120})
		if c.funds > 0 {
			bodies = append(bodies, &ledger.TopUp{Account: c.id, Amount: c.funds, Memo: "bank transfer", Actor: "admin"})
		}
	}
	for _, c := range carriers {
		bodies = append(bodies, rateTable(c.id+"-rates", c.prices...)...)
		put(&ledger.Account{ID: c.id, Name: c.name, Type: ledger.Carrier, Currency: "USD", RateTable: c.id + "-rates"})
		put(&directory.RoutingGateway{ID: c.id, Account: c.id, Prefixes: c.prefixes, Addrs: []core.Addr{sipAddr(c.ip)}, MaxCalls: 120})
	}
	return slices.Concat(bodies, office(), onlinePayments())
}

// rateTable creates a table whose prices are percentages of the retail prices. The destinations use the percentages in
// turn, so that no carrier is the cheapest everywhere.
func rateTable(table string, percentages ...billing.Price) []core.Body {
	const thousandth = 1_000_000
	var rows []rates.RateRow
	for i, d := range destinations {
		percent := percentages[i%len(percentages)]
		rows = append(rows, rates.RateRow{Prefix: d.prefix, Area: d.area, Price: d.price * thousandth * percent / 100, First: 6, Next: 6})
	}
	return []core.Body{
		&fsm.Put{Record: &rates.RateTable{ID: table, Currency: "USD"}},
		&rates.ImportRates{Table: table, Version: 1, Rows: rates.PackRates(rows)},
		&rates.ActivateRates{Table: table, Version: 1, Rows: uint32(len(rows))},
	}
}

func sipAddr(ip netip.Addr) core.Addr { return core.AddrFrom16(ip.As16(), sipPort) }
