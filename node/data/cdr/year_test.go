package cdr_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
)

var (
	days     = flag.Int("days", 4, "days of history in BenchmarkHistory")
	perDay   = flag.Int("per-day", batchCDRs, "CDRs per day in BenchmarkHistory; a multiple of 25,000")
	accounts = flag.Int("accounts", 100_000, "accounts in BenchmarkHistory, which has a tenth as many gateways")
	keptIn   = flag.String("dir", "", "a directory in which BenchmarkHistory keeps its history for the next run; it then times only requests")
	duckDB   = flag.String("duckdb", "", "the DuckDB program, with which BenchmarkHistory compares its searches")
)

const (
	batchCDRs = 25_000
	tailRows  = 131_072 // the longest normal tail
	// keptCatalogue is the file that replaces the replicated state for the next run in the same directory.
	keptCatalogue = "catalogue.json"
)

// customers returns the number of accounts that remain beside the carriers, the resellers and one unused account.
func customers() int { return *accounts - cdrtest.Carriers - cdrtest.Resellers - 1 }

// cost is the CPU time and the I/O of some work.
type cost struct {
	cpu           time.Duration
	read, written int64
}

func (c *cost) add(work func()) {
	sample := func() (s cost) {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		text, _ := os.ReadFile("/proc/self/io")
		_, _ = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &s.read, &s.written)
		s.cpu = time.Duration(u.Utime.Nano() + u.Stime.Nano())
		return s
	}
	before := sample()
	work()
	after := sample()
	c.cpu, c.read, c.written = c.cpu+after.cpu-before.cpu, c.read+after.read-before.read, c.written+after.written-before.written
}

// BenchmarkHistory measures the history against its targets. "make history" runs it with ten million CDRs.
func BenchmarkHistory(b *testing.B) {
	s, _ := open(b, cmp.Or(*keptIn, b.TempDir()))
	if kept, err := os.ReadFile(filepath.Join(s.Dir(), keptCatalogue)); err == nil {
		c := new(history.Catalogue)
		must(b, json.Unmarshal(kept, &c.Segments))
		s.Follow(c, history.Positions{})
	}
	// The history ends in the afternoon, so that the periods of requests do not fit the periods of the statistics.
	traffic := cdrtest.NewTraffic(newYear.Add(13*time.Hour+47*time.Minute), 24*time.Hour/time.Duration(*perDay))
	traffic.Spread(customers(), *accounts/10)
	if newest := s.Newest(history.CDRs); newest > 0 {
		traffic.Resume(cdrAt(b, s, newest), s.Newest(history.Transfers))
	}
	n := float64(*days * *perDay)
	report := func(value, limit float64, unit string) {
		if fmt.Printf("%10.2f %s (target %.4g)\n", value, unit, limit); value > limit {
			b.Errorf("%s: over the target", unit)
		}
	}
	var store, seal, copying, start, scan cost
	for s.Newest(history.CDRs) < uint64(n) {
		rows, transfers := traffic.Next(batchCDRs)
		store.add(func() { must(b, s.Fill(rows, transfers)) })
		seal.add(func() { sealDue(b, s) })
	}
	sample := cdrAt(b, s, uint64(n)/2)
	if timeRequests(b, s, sample, report); *keptIn != "" {
		return
	}
	seal.add(func() { must(b, cdrtest.Seal(b.Context(), s)) })
	_, bytes := s.Size()
	report(float64(bytes)/n, 260, "bytes per CDR, with transfers and indexes")
	report(float64((store.cpu+seal.cpu).Microseconds())/n, 40, "µs to store and seal a CDR")
	report(float64(store.written+seal.written)/n, 1500, "bytes written per CDR")

	other, stop := open(b, b.TempDir())
	copying.add(func() { catchUp(b, s, other) })
	report(copying.cpu.Seconds()/n*1e6, 2, "s to catch up a million CDRs, for sender and receiver together")
	compareSearches(b, s, sample, report)

	var heap uint64
	runtime.GC()
	scan.add(func() {
		must(b, s.Scan(b.Context(), cdr.Query{Progress: func(_, _ uint64) error {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			heap = max(heap, m.HeapInuse)
			return nil
		}}, func(*cdrs.CDR) error { return nil }))
	})
	report(float64(scan.cpu.Microseconds())/n, 40, "µs to scan a CDR")
	report(float64(heap)/1e6, 200, "MB of heap for a scan of everything")

	must(b, other.Fill(traffic.Next(tailRows)))
	stop()
	start.add(func() { open(b, other.Dir()) })
	report(start.cpu.Seconds(), 1, "s to start")
	report(float64(start.read)/1e6, 150, "MB read at the start")
}

func cdrAt(b *testing.B, s *cdr.Store, seq uint64) *cdrs.CDR {
	r, _, err := s.Get(b.Context(), seq)
	must(b, err)
	return &r
}

// sealDue seals rows if the tail is full or the next day has begun, as a node does.
func sealDue(b *testing.B, s *cdr.Store) {
	for stream := range history.Audit {
		sealed, newest := s.Catalogue().Sealed(stream), s.Newest(stream)
		first, _ := s.Booked(b.Context(), stream, sealed+1)
		if last, _ := s.Booked(b.Context(), stream, newest); core.DayOf(first) < core.DayOf(last) || newest-sealed > tailRows {
			sealUpTo(b, s, stream, min(newest, sealed+tailRows))
		}
	}
}

func sealUpTo(b *testing.B, s *cdr.Store, stream history.Stream, last uint64) {
	g, err := s.Draft(b.Context(), stream, last)
	must(b, err)
	cdrtest.Commit(s, g)
	if *keptIn != "" {
		kept, err := json.Marshal(s.Catalogue().Segments)
		must(b, errors.Join(err, os.WriteFile(filepath.Join(s.Dir(), keptCatalogue), kept, 0o600)))
	}
	must(b, s.Tidy(b.Context()))
}

func catchUp(b *testing.B, from, to *cdr.Store) {
	to.Follow(from.Catalogue(), history.Positions{})
	for _, g := range from.Catalogue().All() {
		f, err := from.OpenLocal(g)
		must(b, errors.Join(err, to.Install(g, f), f.Close()))
	}
	must(b, to.Tidy(b.Context()))
}

func compareSearches(b *testing.B, s *cdr.Store, r *cdrs.CDR, report func(value, limit float64, unit string)) {
	lookup := 100 + 3*float64(*days**perDay)/1e6
	numbers := "caller ~~ '%#%' OR callee ~~ '%#%' OR received_caller ~~ '%#%' OR received_callee ~~ '%#%' OR sent_caller ~~ '%#%' OR sent_callee ~~ '%#%'"
	for _, search := range []struct {
		name, where string
		query       cdr.Query
		indexed     bool
	}{
		{"number", "'#' IN (caller, callee)", cdr.Query{Number: r.Callee}, true},
		{"Call-ID", "'#' IN (call_id, inbound_call_id, outbound_call_id)", cdr.Query{Part: r.SIPCallIDA}, true},
		{"absent Call-ID", "'#' IN (call_id, inbound_call_id, outbound_call_id)", cdr.Query{Part: "7777@example.com"}, true},
		{"digits", numbers, cdr.Query{Part: r.Callee[3:]}, false},
		{"prefix", numbers, cdr.Query{Part: "27919"}, false},
		{"customer", "'#' IN (customer, carrier, resellers)", cdr.Query{Account: "customer99"}, false},
	} {
		var ours cost
		q, found := search.query, 0
		ours.add(func() { must(b, s.Scan(b.Context(), q, func(*cdrs.CDR) error { found++; return nil })) })
		if search.indexed {
			report(ours.cpu.Seconds()*1000, lookup, "ms to search by "+search.name)
		}
		if *duckDB == "" {
			continue
		}
		where := strings.ReplaceAll(search.where, "#", q.Number+q.Part+q.Account)
		cmd := exec.Command(*duckDB, "-csv", "-noheader", "-c", // like Scan, it reads all columns of the matching rows
			fmt.Sprintf("SELECT count(*), max(COLUMNS(*)) FROM '%s/cdrs/*.parquet' WHERE %s", s.Dir(), where))
		if out, err := cmd.CombinedOutput(); err != nil || !strings.HasPrefix(string(out), fmt.Sprint(found, ",")) {
			b.Fatalf("we find %d rows, DuckDB %s: %v", found, out, err)
		}
		theirs := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		report(ours.cpu.Seconds()/theirs.Seconds(), 2, fmt.Sprintf("times DuckDB's %.2f s to search by %s", theirs.Seconds(), search.name))
	}
}
