package demo

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
)

// This file describes the small wholesaler of [Showcase], for its past and its live calls alike.

type customer struct {
	id, name string
	ip       netip.Addr
	cps      float64 // in the busy hour
	funds    billing.Amount
}

var customers = []customer{
	{"northwind", "Northwind Contact Centres", loopback(21), 0.45, 5000 * billing.Unit},
	{"bluebird", "Bluebird Mobile", loopback(22), 0.30, 3000 * billing.Unit},
	{"harbour", "Harbour Hotels", loopback(23), 0.15, 1500 * billing.Unit},
	{"kestrel", "Kestrel Logistics", loopback(24), 0.08, 600 * billing.Unit},
	{"lumen", "Lumen Calling Cards", loopback(25), 0.02, 0},
}

type carrier struct {
	id, name  string
	ip        netip.Addr
	prefixes  []string
	pdd       time.Duration
	congested int // percent of calls that it answers with 503
}

var carriers = []carrier{
	{"eurolink", "Eurolink Carrier Services", loopback(31), []string{"3", "4"}, 1100 * time.Millisecond, 3},
	{"pacific", "Pacific Voice", loopback(32), []string{"6", "8", "9"}, 2400 * time.Millisecond, 25},
	{"atlas", "Atlas Global", loopback(33), []string{""}, 1700 * time.Millisecond, 1},
}

var destinations = []struct {
	prefix, area string
	price        billing.Price // in thousandths a minute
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

// talk is how long a callee talks: less than the first reservation of a call pays for.
func talk(callee string) time.Duration {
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

// founding returns the commands that set the wholesaler up.
func founding() []core.Body {
	bodies := append(priceList("retail", 100), priceList("wholesale", 78)...)
	put := func(r core.Record) { bodies = append(bodies, &fsm.Put{Record: r}) }
	for _, c := range customers {
		source, _ := core.ParsePrefix(c.ip.String()) // an address is a network
		put(&ledger.Account{ID: c.id, Name: c.name, Type: ledger.Client, Currency: "USD", RateTable: "retail", LowBalance: 100 * billing.Unit})
		put(&directory.MappingGateway{ID: c.id + "-sbc", Account: c.id, Addrs: []core.Prefix{source}, MaxCalls: 120})
		if c.funds > 0 {
			bodies = append(bodies, &ledger.TopUp{Account: c.id, Amount: c.funds, Memo: "bank transfer", Actor: "admin"})
		}
	}
	for _, c := range carriers {
		put(&ledger.Account{ID: c.id, Name: c.name, Type: ledger.Vendor, Currency: "USD", RateTable: "wholesale"})
		put(&directory.RoutingGateway{ID: c.id, Account: c.id, Prefixes: c.prefixes, Addrs: []core.Addr{sipAddr(c.ip)}, MaxCalls: 120})
	}
	return bodies
}

func priceList(table string, percent billing.Price) []core.Body {
	const thousandth = 1_000_000
	var rows []rates.RateRow
	for _, d := range destinations {
		rows = append(rows, rates.RateRow{Prefix: d.prefix, Area: d.area, Price: d.price * thousandth * percent / 100, First: 6, Next: 6})
	}
	return []core.Body{
		&fsm.Put{Record: &rates.RateTable{ID: table, Currency: "USD"}},
		&rates.ImportRates{Table: table, Version: 1, Rows: rates.PackRates(rows)},
		&rates.ActivateRates{Table: table, Version: 1, Rows: uint32(len(rows))},
	}
}

func sipAddr(ip netip.Addr) core.Addr { return core.AddrFrom16(ip.As16(), sipPort) }
