package api

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/billing"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/host/budget"
)

var (
	largeAccounts = flag.Int("accounts", 2000, "number of customers in the large installation of BenchmarkRequests")
	onlyRequests  = flag.String("requests", "", "regular expression that selects the lines of BenchmarkRequests")
)

// allPages marks a request whose further pages are read too, as the command line does.
const allPages = " (all pages)"

// BenchmarkRequests sends every GET operation and the common changes to a small and to a large installation, as an
// administrator, a reseller and a customer. It prints the CPU time of each request, the slowest first, and the longest
// time for which the request has locked the state. "make requests" runs it with 100,000 accounts.
func BenchmarkRequests(b *testing.B) {
	small, large := newInstallation(b, 1000).measure(), newInstallation(b, *largeAccounts).measure()
	fmt.Printf("%10s %10s %10s %10s  request\n", "small, ms", "large, ms", "locked, ms", "kB sent")
	for _, name := range slices.SortedFunc(maps.Keys(large), func(a, b string) int { return cmp.Compare(large[b].cpu, large[a].cpu) }) {
		c := large[name]
		fmt.Printf("%10.1f %10.1f %10.1f %10d  %s\n", small[name].cpu.Seconds()*1000, c.cpu.Seconds()*1000, c.locked.Seconds()*1000, c.bytes/1000, name)
	}
}

// cost is what one request has used.
type cost struct {
	cpu, locked time.Duration
	bytes       int
}

// installation is a world with many objects, which measures how long the API locks its state.
type installation struct {
	*world
	accounts int
	current  cost
	callID   uint64
}

func cpuTime(clock int32) time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(clock, &now) // fails only for an unknown clock
	return time.Duration(now.Nano())
}

// locking runs work that keeps Apply from running. The CPU time of the thread does not depend on the machine's load.
func (in *installation) locking(work func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := cpuTime(unix.CLOCK_THREAD_CPUTIME_ID)
	work()
	in.mu.Lock()
	defer in.mu.Unlock()
	in.current.locked = max(in.current.locked, cpuTime(unix.CLOCK_THREAD_CPUTIME_ID)-began)
}

func (in *installation) View(fn func(*fsm.State)) { in.locking(func() { in.world.View(fn) }) }

func (in *installation) Propose(ctx context.Context, p cluster.Priority, key string, body core.Body) (r fsm.Result, err error) {
	in.locking(func() { r, err = in.world.Propose(ctx, p, key, body) })
	return r, err
}

// newInstallation creates n customers, of which a twelfth belong to the reseller "north" and another twelfth to small resellers.
// There is a mapping gateway and a routing gateway for every tenth customer. The customer "acme" has many phones and DIDs.
func newInstallation(b *testing.B, n int) *installation {
	in := &installation{accounts: n}
	in.world = newWorldAt(b, fsm.Level, func(c *Config) { c.State, c.Proposer = in, in })
	in.business()
	in.put(
		&exports.Letterhead{ID: exports.DefaultLetterhead, Name: "Tandem", Address: "1 Main Street"},
		&ledger.Package{ID: "monthly", Currency: "USD", Price: billing.Unit, Period: ledger.RentMonthly},
		&ledger.Account{ID: "north", Type: ledger.Customer, Currency: "USD", RateTable: "retail", IsReseller: true, AllowDebt: true},
	)
	if _, err := in.admin.PatchObject(b.Context(), "/accounts", "north", client.Patch{"reseller_numbers": []string{"4940"}, "reseller_networks": []string{"192.0.2.64/26"}}); err != nil {
		b.Fatal(err)
	}
	in.must(&fsm.Put{Record: &rates.RateTable{ID: "north.retail", Currency: "USD", Reseller: "north"}})
	if _, err := in.admin.ImportRates(b.Context(), "retail", []byte(carrier+"49,Germany,0.01,1,1\n"), client.ImportQuery{}); err != nil {
		b.Fatal(err)
	}
	in.tryOwned(&alarms.InstallAlarmRules{Rules: []alarms.AlarmRule{{ID: "probe"}}})
	in.must(&core.SetParameter{Name: "API_RATE_LIMIT", Value: "100000"})
	for i := range n / 1000 {
		in.addSuppliers(i)
	}
	for i := range n {
		in.addCustomer(i)
	}
	for i := 0; i < n; i += 20 {
		in.call()
	}
	return in
}

func (in *installation) put(records ...core.Record) {
	for _, r := range records {
		in.must(&fsm.Put{Record: r})
	}
}

// addSuppliers adds what there is for each thousand customers.
func (in *installation) addSuppliers(i int) {
	id, rows, numbers, generate := fmt.Sprint("s", i), make([]rates.RateRow, 1000), make([]string, 1000), &cards.Generate{Batch: fmt.Sprint("s", i)}
	for j := range rows {
		numbers[j] = fmt.Sprint(4430_000_000 + i*1000 + j)
		rows[j] = rates.RateRow{Prefix: numbers[j], Area: fmt.Sprint("Area ", j/10), Price: billing.Price(10_000_000 + j*i), First: 1, Next: 1}
		generate.PINs = append(generate.PINs, in.state.Cards.HashPIN(numbers[j]))
	}
	in.put(&rates.RateTable{ID: id, Currency: "USD"})
	in.must(&rates.ImportRates{Table: id, Version: 1, Rows: rates.PackRates(rows)})
	in.must(&rates.ActivateRates{Table: id, Version: 1, Rows: uint32(len(rows))})
	in.put(
		&ledger.Account{ID: "carrier-" + id, Type: ledger.Carrier, Currency: "USD", RateTable: id},
		&ledger.Account{ID: "reseller-" + id, Type: ledger.Customer, Currency: "USD", RateTable: "retail", IsReseller: true, AllowDebt: true},
		&lists.NumberList{Name: id, Numbers: numbers}, &cards.Batch{ID: id, Value: billing.Unit, Currency: "USD", RateTable: "retail"},
	)
	in.must(generate)
}

func (in *installation) addCustomer(i int) {
	scattered := i * 7919 % in.accounts
	id, number, supplier := fmt.Sprint("c", scattered), fmt.Sprint(4930_100_0000+scattered), fmt.Sprint("s", i/1000)
	a := &ledger.Account{ID: id, Name: fmt.Sprint("Shop ", i), Type: ledger.Customer, Currency: "USD", RateTable: "retail", Email: []string{id + "@example.com"}, Address: "2 High Street"}
	a.Reseller = map[int]string{1: "north", 2: "reseller-" + supplier}[i%12]
	owner := id
	if i%50 == 0 {
		owner = "acme"
	}
	phone := &directory.Phone{Number: number, Account: owner, Secrets: []directory.Secret{{Algorithm: "MD5", Realm: "tandem", HA1: []byte(number)}}}
	if i%50 == 0 {
		in.tryOwned(&alarms.ReportSymptoms{Present: []alarms.Symptom{{SymptomKey: alarms.SymptomKey{Kind: "probe", Subject: id}, Group: id, Severity: core.Major, Text: "fails"}}})
	}
	if i%4 == 0 {
		phone.RouteFilter.Routes = []string{"telco-out"}
	}
	in.put(a, phone)
	in.put(&dids.DID{Number: number, Account: owner, Supplier: "telco", Target: dids.Target{Phone: number}})
	in.must(&ledger.TopUp{Account: id, Amount: billing.Amount(2+scattered%997) * billing.Unit, Reference: number})
	switch ip := [16]byte{10: 0xff, 11: 0xff, 12: 10, 13: byte(i >> 16), 14: byte(i >> 8), 15: byte(i)}; i % 10 {
	case 0, 5:
		if in.put(&ledger.Subscription{ID: id, Account: id, Package: "monthly"}); a.Reseller == "" {
			in.must(&invoices.Issue{Account: id})
		}
	case 3:
		in.put(&directory.MappingGateway{ID: id, Account: id, Addrs: []core.Prefix{{IP: ip, Bits: 128}}})
	case 4:
		prefixes := []string{fmt.Sprint(3000 + i%997), fmt.Sprint(5000 + i%991), fmt.Sprint(70000 + i%9973)}
		in.put(&directory.RoutingGateway{ID: "out-" + id, Account: "carrier-" + supplier, Addrs: []core.Addr{{IP: ip, Port: 5060}}, Prefixes: prefixes})
	case 6:
		in.must(&fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: number, List: fraud.Malicious}, Forever: true})
	case 1, 7:
		in.put(&access.User{ID: id, Role: access.RolePortal, Account: id})
	}
}

// call starts a call of the customer "acme".
func (in *installation) call() {
	var id core.CallID
	in.callID++
	copy(id[:], fmt.Sprint(in.callID))
	source, _ := core.ParseAddr("192.0.2.10:5060")
	in.must(&ledger.TopUp{Account: "acme", Amount: 10 * billing.Unit})
	in.owned(&calls.StartCall{Call: id, Source: source, SourceVia: "udp", Caller: fmt.Sprint(4420_7000_0000 + in.callID), Callee: "8613800138000", SIPCallID: "x@y"})
}

// variants holds the queries that the console and the commands send, besides those that all lists get.
var variants = map[string][]string{
	"/accounts": {
		"where=type=customer,is_card=false&totals=true", "where=days_left<7&sort=days_left&totals=true", "where=type=carrier&totals=true",
		"sort=name&totals=true", "account=north&limit=1&sort=-spent", "where=reseller=north,is_card=false", "sort=-balance&limit=1000" + allPages,
	},
	"/phones":           {"account=acme&totals=true", "where=account=acme&q=77", "sort=account&totals=true", "sort=-number&limit=1000" + allPages},
	"/dids":             {"account=acme&totals=true", "where=state=free&totals=true", "account=telco&totals=true"},
	"/gateways/routing": {"where=delivers_dids=true", "sort=-live&totals=true", "account=carrier-s0&totals=true"},
	"/invoices":         {"state=overdue", "account=c0"},
	"/payments":         {"account=c7919", "reference=none", "method=cash"},
	"/calls":            {"account=c0", "gateway=telco-out", "number=77"},
	"/blacklist":        {"account=c0"},
	"/numbers":          {"range=4930"},
	"/readiness": {
		"entity=account&id=acme", "entity=account&id=north", "entity=account&id=telco", "entity=rate+table&id=retail",
		"entity=phone&id=49301000000", "entity=routing+gateway&id=telco-out",
	},
}

// changes holds common changes, in an order in which they succeed. The staff and the reseller both send each of them.
var changes = []string{
	`PUT /accounts/north.new {"type": "customer", "currency": "USD", "reseller": "north", "rate_table": "north.retail"}`,
	`PATCH /accounts/north.new {"credit": "5"}`, `POST /accounts/north.new/lock `,
	`PUT /phones/4940123456 {"account": "north.new", "password": "seven lazy herons"}`, `DELETE /phones/4940123456 `,
	`PUT /gateways/mapping/north.new {"account": "north.new", "addrs": ["192.0.2.77"]}`, `DELETE /gateways/mapping/north.new `,
	`DELETE /accounts/north.new `,
	`PATCH /accounts/north {"name": "North"}`, `PATCH /accounts/telco {"name": "Telco"}`, `PATCH /accounts/acme {"max_calls": 90000}`,
	`POST /accounts/acme/topups {"amount": "5"}`, `POST /accounts/c7919/topups {"amount": "5"}`,
	`PUT /gateways/routing/new {"account": "telco", "addrs": ["192.0.2.8"], "prefixes": ["44"]}`,
	`PATCH /gateways/routing/new {"prefixes": ["45"]}`, `PATCH /gateways/routing/new {"max_calls": 5}`, `DELETE /gateways/routing/new `,
	`PATCH /rate-tables/retail {"notice_days": 1}`, `PATCH /packages/monthly {"price": "2"}`,
}

// reads returns requests for all GET operations, except for those that take a fixed time or read no objects.
func (in *installation) reads() (all []string) {
	for template, operations := range readDocument(in.t).Paths {
		op, readable := operations["get"]
		if !readable || regexp.MustCompile(`^/(events|pprof|backup)|/audio$`).MatchString(template) {
			continue
		}
		queries := append([]string{""}, variants[template]...)
		for _, p := range op.Parameters {
			if p.Name == "cursor" && template == "/audit" { // nobody reads the whole trail
				continue
			}
			queries = append(queries, map[string][]string{"totals": {"totals=true"}, "q": {"q=77", "q=nothing"}, "cursor": {"limit=1000" + allPages}}[p.Name]...)
		}
		ids := []string{"1"}
		for _, e := range fsm.Entities() {
			if strings.HasPrefix(template, e.Path+"/{id}") {
				ids = slices.DeleteFunc([]string{"acme", "north", "telco", "retail", "s0", "telco-out", "acme-in", "49301000000", "monthly", "c0"},
					func(id string) bool { return in.state.Record(core.Subject{Kind: e.Kind, ID: id}) == nil })
			}
		}
		for _, id := range ids {
			for _, query := range queries {
				all = append(all, "GET "+strings.NewReplacer("{id}", id, "{number}", "4430000001", "{seq}", "1").Replace(template)+"?"+query)
			}
		}
	}
	return all
}

// measure returns the costs of the requests that have succeeded.
func (in *installation) measure() map[string]cost {
	customer := in.user("of-acme", client.Patch{"role": access.RolePortal, "account": "acme"})
	customer.signIn(http.StatusOK, "of-acme", userPassword, "")
	senders := map[string]*testBrowser{
		"admin":    {world: in.world, ip: customer.ip, ticket: in.token(client.RoleAdmin)},
		"reseller": {world: in.world, ip: customer.ip, ticket: in.resellerToken("north")},
		"customer": customer,
	}
	costs, selected := map[string]cost{}, regexp.MustCompile(*onlyRequests)
	record := func(name string, run func() bool) {
		if selected.MatchString(name) {
			in.current, in.budgets = cost{}, budget.Meter{}
			if began := cpuTime(unix.CLOCK_PROCESS_CPUTIME_ID); run() {
				in.current.cpu = cpuTime(unix.CLOCK_PROCESS_CPUTIME_ID) - began
				costs[name] = in.current
			}
		}
	}
	runtime.GC()
	for role, sender := range senders {
		for _, request := range in.reads() {
			record(role+" "+strings.TrimSuffix(request, "?"), func() bool { return in.read(sender, request) })
		}
		for i, change := range changes {
			parts := strings.SplitN(change, " ", 3)
			record(role+" "+change+", then a call", func() bool {
				sender.key = fmt.Sprint("change-", i)
				defer in.locking(in.call) // it builds the indexes that the change has dropped
				return sender.send(parts[0]+" "+parts[1], parts[2]).Code < http.StatusMultipleChoices
			})
		}
	}
	return costs
}

// read sends a GET request, and reports whether it has succeeded.
func (in *installation) read(sender *testBrowser, request string) bool {
	request, whole := strings.CutSuffix(request, allPages)
	for cursor := ""; ; {
		answer := sender.send(request+cursor, "")
		in.current.bytes += answer.Body.Len()
		var page struct{ Next string }
		if !whole || json.Unmarshal(answer.Body.Bytes(), &page) != nil || page.Next == "" {
			return answer.Code == http.StatusOK
		}
		cursor = "&cursor=" + url.QueryEscape(page.Next)
	}
}
