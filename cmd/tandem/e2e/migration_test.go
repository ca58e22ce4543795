//go:build e2e

package e2e_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/migrate"
	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// beijing is the customer whose gateway has the address customerIP.
const beijing = "北京客户"

// migration is a cluster beside a VOS3000 database.
type migration struct {
	*lab
	db     *vosDatabase
	groups map[int]naiveGroup
}

// TestMigration follows the manual's page "Migrate from VOS3000".
func TestMigration(t *testing.T) {
	m := migration{lab: initialized(t), db: startVOSDatabase(t)}
	accounts, cdrs := length(30, 1000), length(2000, 100_000)
	m.groups = m.db.fill(accounts, length(5000, 500_000), cdrs)
	carrier, err := load.NewCarrier(load.CarrierConfig{Listen: listenUDP, Addr: netip.AddrPortFrom(netip.MustParseAddr(carrierIP), carrierPort)})
	if err != nil {
		t.Fatal(err)
	}
	var answering sync.WaitGroup
	answering.Go(func() { _ = carrier.Run(t.Context()) }) // a failure shows as failed calls
	t.Cleanup(answering.Wait)
	for _, node := range m.nodes {
		m.start(node)
	}
	m.ready()

	m.firstImport(cdrs)
	m.plantedDifferences()
	m.moveCustomer()
	m.moveSharedAccounts()
	m.interruptedMoves()
	m.recurringFees()
	m.wayBack()
	m.sameHashes()
}

func (m migration) importArgs(dir string) []string {
	return []string{"migrate", "import", dir, m.db.flag(), "--currency=USD", "--deny-list=黑名单", "--allow-list=gold"}
}

func (m migration) firstImport(cdrs int) {
	m.db.exec("SET GLOBAL read_only = 1")
	began := time.Now()
	terminal := *m.lab
	terminal.binary = "script"
	screen := terminal.must("-qec", fmt.Sprintf("'%s' '%s' -o json >sums.json", m.binary, strings.Join(m.importArgs("first"), "' '")), os.DevNull)
	m.t.Logf("reading and pricing: %v", time.Since(began))
	m.must("apply", "-f", "first/objects.toml")
	measured(m.t, "import and apply", time.Since(began), 5*time.Minute)
	if !strings.Contains(screen, "=] 100%") || strings.Contains(screen, "warning") {
		m.t.Errorf("want a progress bar and no warning: %q", screen)
	}
	var sums []migrate.Sum
	if err := json.Unmarshal([]byte(m.text("sums.json")), &sums); err != nil || len(sums) != 4 ||
		sums[0].CDRs+sums[1].CDRs != cdrs || sums[2].CDRs+sums[3].CDRs != cdrs { // each side agrees or is unanswered
		m.t.Fatalf("%+v: %v", sums, err)
	}
	m.t.Logf("%+v", sums)
	if a := m.expect(beijing, "0.00", true); a.Name != "北京 一号" || vos.Name(a.RateTable, "") != "费率 1" {
		m.t.Errorf("the names are lost: %+v", a)
	}
	if out := m.must("apply", "-f", "first/objects.toml"); !strings.Contains(out, "0 created, 0 changed") {
		m.t.Errorf("the second apply:\n%s", out)
	}
	m.move("read-only copy", beijing)
	m.db.exec("SET GLOBAL read_only = 0")
}

func (m migration) plantedDifferences() {
	plants := [][2]string{
		{"fee = fee + 0.000002", "fee,price"},
		{"agentfee = agentfee * 2", "cost,price"},
		{"fee = 0.25", "fee,rounding"},
		{"feetime = 61, fee = 0.125457", "fee,billed time"},
		{"tax = 0.01", "fee,tax"},
		{"suitefee = fee, fee = 0", "fee,package"},
		{"agentaccount = 'deleted'", "cost,unknown account"},
		{"calleee164 = '3312345678', agentaccount = '', agentfee = 0", "fee,no rate"},
		{"calleee164 = '4970123456'", "fee,locked rate"},
		{"fee = NULL", "fee,invalid CDR"},
	}
	for flow, p := range plants {
		m.db.exec(fmt.Sprintf("UPDATE e_cdr_20260101 SET %s WHERE flowno = %d", p[0], flow))
	}
	m.db.exec("INSERT INTO e_feerate (id, feerategroup_id, areacode, fee, period, tax) VALUES (-1, 1, '4970', 1, 60, 0.1)",
		"INSERT INTO e_feerate_update VALUES (1, 1, '', '49', 9, 60, 4000000000000, 0)",
		"ALTER TABLE e_customer ADD newlimit int", "UPDATE e_customer SET newlimit = 7 WHERE account = 'c6'",
		"UPDATE e_customer SET locktype = 1 WHERE account = 'c7'")
	out, errs, code := m.command(m.importArgs("second")...)
	m.t.Log("\n", out, errs)
	report := m.text("second/differences.csv")
	if code != cli.ExitBreached || !strings.Contains(errs, "not read-only") || strings.Count(report, "\n") != 1+len(plants) {
		m.t.Errorf("exit code %d\n%s", code, report)
	}
	for flow, p := range plants {
		if !strings.Contains(report, fmt.Sprintf("e_cdr_20260101,%d,%s,", flow, p[1])) {
			m.t.Errorf("%s is not reported as %s:\n%s", p[0], p[1], report)
		}
	}
	if findings := m.text("second/findings.csv"); !strings.Contains(findings, "c6,e_customer.newlimit,7") {
		m.t.Errorf("the unknown column is not named:\n%s", findings)
	}
	m.must("apply", "-f", "second/objects.toml")
	m.lock("c6")
	m.move("the import has disabled it", "c7", "c6")
	m.expect("c7", "0.00", true)
	m.move("still locked", "c7")
	m.expect("c7", "7.00", true)
}

func (m migration) moveCustomer() {
	m.dial("030123456", false)
	m.move("not locked in VOS3000", beijing)
	m.lock(beijing)
	m.db.exec("RENAME TABLE e_customer TO steady",
		"CREATE VIEW e_customer AS SELECT id, account, type, RAND() * 1e6 AS money, limitmoney, locktype, feerategroup_id FROM steady")
	m.move("still changing", beijing)
	m.db.exec("DROP VIEW e_customer", "RENAME TABLE steady TO e_customer", "UPDATE e_customer SET money = 90.1 WHERE id = 1")
	m.move("ready to move", beijing, "--dry-run")
	m.expect(beijing, "0.00", true)
	var racing sync.WaitGroup
	for range 4 {
		racing.Go(func() { m.move("", beijing) })
	}
	racing.Wait()
	m.must("apply", "-f", "second/objects.toml")
	m.expect(beijing, "90.10", false)
	m.expect("office", "0.00", true)
	if list := m.must("account", "list"); !strings.Contains(list, beijing) {
		m.t.Errorf("the list of accounts lacks the name %s", beijing)
	}

	for _, blocked := range []string{"090123456", "070123456", "004940000000001", "004940000030000"} {
		m.dial(blocked, false)
	}
	calls := []load.Outcome{m.dial("030123456", true), m.dial("004930123456", true)}
	b := m.settled(10 * time.Second)
	for _, call := range calls {
		c := b.byCall[call.CallID][0]
		_, fee := m.groups[1].charge("4930123456", 1)
		_, cost := m.groups[2].charge("4930123456", 1)
		if c.SentCallee != "77#4930123456" || c.Fee != billing.Amount(math.Round(fee*1e6)) || c.Cost != billing.Amount(math.Round(cost*1e6)) {
			m.t.Errorf("want a fee of %v and a cost of %v: %+v", fee, cost, c)
		}
	}
	m.move("already moved", beijing)
	m.db.exec("UPDATE e_customer SET money = 90 WHERE id = 1")
	m.move("difference of -0.10", beijing)
	m.expect(beijing, "89.8532", false)
}

func (m migration) moveSharedAccounts() {
	m.lock("north")
	m.move(`customer "bakery" can still spend`, "north")
	m.lock("bakery")
	m.move("name the reseller too", "bakery")
	m.move("", "bakery", "north", "bakery")
	m.expect("north", "50.00", false)
	m.expect("bakery", "-2.50", false)

	m.lock("carrier")
	m.move("can still carry calls", "carrier")
	m.db.exec("UPDATE e_gatewayrouting SET locktype = 3")
	m.move("--carrier-balance", "carrier")
	m.move("", "carrier", "--carrier-balance=prepaid")
	m.move("already moved", "carrier", "--carrier-balance=prepaid")
	m.expect("carrier", "-299.8766", false)
}

// interruptedMoves recreates the states in which a move can stop: before and after its payment.
func (m migration) interruptedMoves() {
	for _, name := range []string{"c8", "c9"} {
		m.lock(name)
		m.must("account", "set", name, "--note", "Moving from VOS3000 after payment 1")
	}
	m.must("account", "topup", "c9", "9", "--reference", "vos3000-1")
	m.move("", "c8", "c9")
	m.expect("c8", "8.00", false)
	m.expect("c9", "9.00", false)

	m.db.exec("UPDATE e_customer SET locktype = 1, money = 10 - id WHERE id IN (10, 11, 12)")
	m.move("", "c10")
	m.expect("c10", "0.00", false)
	m.move("exceeds its credit limit", "c11")
	m.must("account", "topup", "c12", "1")
	m.move("already in use", "c12")
}

func (m migration) recurringFees() {
	check := func(subscriptions int, fee billing.Amount) {
		phone, _, err := m.api.Phone(m.t.Context(), "8001")
		if got := all(m.t, client.ObjectQuery{}, m.api.Subscriptions); err != nil || len(got) != subscriptions || phone.MonthlyFee != fee {
			m.t.Errorf("subscriptions %+v, monthly fee %v: %v", got, phone.MonthlyFee, err)
		}
	}
	m.lock("office")
	m.move("--drop-periods", "office")
	check(0, 0)
	m.move("", "office", "--drop-periods")
	check(1, 3*billing.Unit)
	m.expect("office", "20.00", false) // VOS3000 has charged the current period
}

func (m migration) wayBack() {
	m.must("account", "lock", "c8")
	m.must("account", "zero", "c8")
	m.must("account", "set", "c8", "--note", vos.NoteWaiting)
	for _, balance := range []string{"8", "0", "6"} {
		m.db.exec("UPDATE e_customer SET money = " + balance + " WHERE id = 8")
		m.move("already transferred its balance", "c8")
	}
	m.move("", "c8", "--yes")
	m.expect("c8", "6.00", false)
	m.db.exec("UPDATE e_customer SET money = 0 WHERE id = 8")
	m.move("book -6.00", "c8")
}

func (m migration) lock(name string) {
	m.db.exec("UPDATE e_customer SET locktype = 1 WHERE account = '" + name + "'")
}

// move runs "tandem migrate move", whose output must contain the given text.
func (m migration) move(want string, args ...string) {
	m.t.Helper()
	out, errs, _ := m.command(append([]string{"migrate", "move", m.db.flag(), "--settle=0s"}, args...)...)
	if m.t.Logf("move %v: %s%s", args, out, errs); !strings.Contains(out+errs, want) {
		m.t.Fatalf("the output lacks %q", want)
	}
}

func (m migration) expect(name, balance string, locked bool) client.Account {
	m.t.Helper()
	a, _, err := m.api.Account(m.t.Context(), vos.ID(name))
	if err != nil || a.Balance.String() != balance || a.Locked != locked {
		m.t.Fatalf("%s: balance %v and locked %v, want %s and %v: %v", name, a.Balance, a.Locked, balance, locked, err)
	}
	return a
}

func (m migration) text(name string) string {
	text, err := os.ReadFile(filepath.Join(m.dir, name))
	if err != nil {
		m.t.Fatal(err)
	}
	return string(text)
}

// dial makes one call from the customer's gateway.
func (m migration) dial(callee string, answered bool) (call load.Outcome) {
	m.t.Helper()
	callers, err := load.NewCallers(load.CallersConfig{
		Listen: listenUDP, Addr: netip.AddrPortFrom(netip.MustParseAddr(customerIP), customerPort),
		Targets: []netip.AddrPort{netip.MustParseAddrPort(m.nodes[0].sip())}, CPS: 50, Calls: 1, Talk: time.Second,
		Callee: func(int) string { return callee }, OnEnd: func(o load.Outcome) { call = o },
	})
	if err == nil {
		_, err = callers.Run(m.t.Context())
	}
	if err != nil || call.Status == 0 || call.Answered() != answered {
		m.t.Fatalf("call to %s: %+v: %v", callee, call, err)
	}
	return call
}
