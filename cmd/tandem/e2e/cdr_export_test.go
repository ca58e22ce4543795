//go:build e2e

package e2e_test

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
)

// Searches through all history and full exports, on each node in turn, cause no rejected call. SIPp places the calls,
// because the garbage collection of our own load generator takes a whole core for seconds at this rate.
//
// At the full rate, a cluster of three needs more than two cores: it then rejects some calls even without an export. On
// such a machine, a single node takes all calls and serves the export.
func TestExportDuringCalls(t *testing.T) {
	cps, stored := length(20, 500), length(5000, 500_000)
	nodes := 3
	if runtime.NumCPU() <= 2 {
		nodes = length(3, 1)
	}
	l := labWithHistory(t, nodes, stored)
	l.mainCarrier("carrier")
	customers := l.customers(traffic{prefix: "49300", caller: "442079460001", cps: cps, calls: 3600 * cps, talk: time.Second})
	for round := 0; round < 3 || time.Since(customers[0].born) < 5*time.Second; round++ {
		node, began := l.nodes[round%len(l.nodes)].http(), time.Now()
		if out := l.must("cdr", "search", "--addr", node, "--part", "99999999999"); out != "none\n" {
			t.Fatal(out)
		}
		rows := checkExport(t, l.must("cdr", "export", "--addr", node), stored)
		t.Logf("%s: searched and exported %d CDRs in %v", node, rows, time.Since(began))
	}
	for _, c := range customers {
		c.signal(syscall.SIGUSR1, time.Minute) // SIPp finishes its calls
	}
	all, failed, slowest := l.finish(customers, time.Minute), map[string]int{}, time.Duration(0)
	for _, p := range all {
		if slowest = max(slowest, p.setUp()); p.answer < 0 {
			failed[fmt.Sprint(p.at(p.invite).Format(time.TimeOnly), " status ", p.status)]++
		}
	}
	if t.Logf("%d calls; slowest setup: %v", len(all), slowest); len(failed) > 0 || len(all) < cps {
		t.Errorf("calls were rejected or not answered: %v", failed)
	}
}

// checkExport checks that a CSV file has each CDR once, newest first, and returns their number.
func checkExport(t *testing.T, file string, atLeast int) int {
	rows := strings.Split(strings.TrimSpace(file), "\n")[1:]
	if len(rows) < atLeast {
		t.Fatalf("the export has %d CDRs, want at least %d", len(rows), atLeast)
	}
	for i, row := range rows {
		if !strings.HasPrefix(row, strconv.Itoa(len(rows)-i)+",") {
			t.Fatalf("row %d of %d is %s", i, len(rows), row)
		}
	}
	return len(rows)
}

// labWithHistory starts a cluster that has the CDRs of the given number of calls, and accepts calls from customerIP.
func labWithHistory(t *testing.T, nodes, calls int) *lab {
	l := initializedWith(t, nodes)
	first, err := config.Load(filepath.Join(l.dir, l.nodes[0].file()))
	if err == nil {
		err = recovery.Seed(first, func(apply func(fsm.Entry) (fsm.Applied, error)) error {
			w := &week{t: t, apply: apply}
			w.play(calls, "127.0.0.1:9")
			w.put(&ledger.Account{ID: "live", Type: ledger.Customer, Currency: "USD", RateTable: "acme"},
				&directory.MappingGateway{
					ID: "live", Account: "live", MaxCPS: 1000,
					Addrs: []core.Prefix{{IP: netip.MustParseAddr(customerIP).As16(), Bits: 128}},
				})
			w.must(&ledger.TopUp{Account: "live", Amount: 1_000_000 * billing.Unit},
				&fsm.Delete{Entity: core.SubjectReportSchedule, ID: "daily"})
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	l.counted()
	return l
}
