//go:build e2e

package e2e_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
)

// Searches through all history and full exports, on each node in turn, cause no rejected call.
func TestExportDuringCalls(t *testing.T) {
	cps, stored := length(20, 500), length(5000, 500_000)
	l := labWithHistory(t, stored)
	var placed atomic.Int64
	var outcomes sync.Map // by callee
	callee := func(n int64) string { return fmt.Sprintf("493%08d", n) }
	cfg := load.CallersConfig{
		Listen: listenUDP, Addr: netip.AddrPortFrom(netip.MustParseAddr(customerIP), customerPort), CPS: float64(cps), Talk: time.Second,
		Callee: func(int) string { return callee(placed.Add(1) - 1) },
		OnEnd:  func(o load.Outcome) { outcomes.Store(o.Callee, o) },
	}
	for _, m := range l.nodes {
		cfg.Targets = append(cfg.Targets, netip.MustParseAddrPort(m.sip()))
	}
	carrier, carrierErr := load.NewCarrier(load.CarrierConfig{Listen: listenUDP, Addr: netip.AddrPortFrom(netip.MustParseAddr(vendorIP), vendorPort)})
	callers, err := load.NewCallers(cfg)
	if err := cmp.Or(carrierErr, err); err != nil {
		t.Fatal(err)
	}
	var peers sync.WaitGroup
	t.Cleanup(peers.Wait)
	peers.Go(func() { _ = carrier.Run(t.Context()) }) // a failure shows as unanswered calls
	peers.Go(func() { _, _ = callers.Run(t.Context()) })
	within(t, time.Minute, "calls are running", func() (bool, string) { return placed.Load() > int64(cps), "" })

	for round := 0; round < len(l.nodes) || placed.Load() < int64(5*cps); round++ {
		node, began := l.nodes[round%len(l.nodes)].http(), time.Now()
		if out := l.must("cdr", "search", "--addr", node, "--part", "99999999999"); out != "none\n" {
			t.Fatal(out)
		}
		rows := checkExport(t, l.must("cdr", "export", "--addr", node), stored)
		t.Logf("%s: searched and exported %d CDRs in %v", node, rows, time.Since(began))
	}
	statuses, slowest := map[int]int{}, time.Duration(0)
	for n := range placed.Load() {
		within(t, time.Minute, "the call has ended", func() (bool, string) {
			o, ended := outcomes.Load(callee(n))
			if ended {
				statuses[o.(load.Outcome).Status]++
				slowest = max(slowest, o.(load.Outcome).Setup)
			}
			return ended, callee(n)
		})
	}
	if t.Logf("calls by status: %v; slowest setup: %v", statuses, slowest); len(statuses) > 1 || statuses[200] == 0 {
		t.Error("calls were rejected or not answered")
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
func labWithHistory(t *testing.T, calls int) *lab {
	l := initialized(t)
	first, err := config.Load(filepath.Join(l.dir, l.nodes[0].file()))
	if err == nil {
		err = recovery.Seed(first, func(apply func(fsm.Entry) (fsm.Applied, error)) error {
			w := &week{t: t, apply: apply}
			w.play(calls, "127.0.0.1:9")
			w.put(&ledger.Account{ID: "live", Type: ledger.Client, Currency: "USD", RateTable: "acme"},
				&directory.MappingGateway{ID: "live", Account: "live", Addrs: []core.Prefix{{IP: netip.MustParseAddr(customerIP).As16(), Bits: 128}}})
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
