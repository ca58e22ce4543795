//go:build e2e

package e2e_test

import (
	"math"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/office/sink/target"
)

// sampleRecords holds the CDRs of a call that is amended twice, a call at a loss, and a flood from a hostile caller.
func sampleRecords() []target.Record {
	at := core.Time(time.Now().Add(-time.Hour).UnixMicro())
	first := cdrs.CDR{
		Seq: 1, Call: core.CallID{'a'}, Account: "acme", Carrier: "telco", RoutingGateway: "out", Caller: "44", Callee: "491", RatePrefix: "49", Area: "Germany",
		Started: at, Answered: at, Ended: at, At: at, PDD: time.Second, Duration: time.Hour, Billed: time.Hour, CostRate: billing.Rate{First: 1, Next: 1},
		Currency: "USD", CostCurrency: "USD", Fee: 9_000_000, Cost: 2_000_000, MediaA: cdrs.MediaStats{Packets: 100}, MediaB: cdrs.MediaStats{Packets: 90, Lost: 10},
	}
	second, third, loss := first, first, first
	second.Seq, second.Amends = 2, 1
	third.Seq, third.Amends, third.Fee = 3, 1, 5_000_001
	loss.Seq, loss.Call, loss.Fee, loss.MediaB = 4, core.CallID{'b'}, 1_000_000, cdrs.MediaStats{}
	flood := cdrs.CDR{
		Seq: 5, Aggregate: 7, Started: at, Ended: at, At: at, Reason: core.EndBlocked, SIPStatus: 403, Q850: 21,
		RawCaller: "\x00\xff\t\n\\.\n');--", RawCallee: `\N`, SIPCallIDA: strings.Repeat("é", 300) + `\`,
	}
	return []target.Record{{CDR: &first}, {CDR: &second}, {CDR: &third}, {CDR: &loss}, {CDR: &flood}}
}

// sampleReports holds, for each query that we ship, the end of the single row that it returns for sampleRecords.
var sampleReports = []string{
	"acme USD 2 120 6.000001 0", "telco USD 2 120 4", "Germany USD 6.000001 4 2.000001", "acme out 49 USD 1 1", "out 2 100 3600",
	"out 1000 1000", "blocked 403 21 7", " 9 2", "acme 44 USD 1 6.000001", "out 10 1",
}

func (s *sinkServer) open(password, table string) (target.Target, error) {
	u, err := target.ParseURL(s.url)
	if err != nil {
		return nil, err
	}
	return target.Open(s.t.Context(), target.Config{Type: s.kind, URL: u, Username: s.user, Password: password, Table: table, Dialer: target.Dialer(nil)})
}

// knows checks that a database tells its records from those of another branch that have the same IDs.
func (s *sinkServer) knows(records []target.Record) {
	to, err := s.open(sinkPassword, "")
	if err != nil {
		s.t.Fatal(err)
	}
	defer to.Close()
	for _, r := range records {
		other := *r.CDR
		other.At = other.At.Add(3 * time.Second)
		if m, err := to.(target.Keeper).Newest(s.t.Context(), 1, r.Seq); err != nil || !m.Matches(&r) || m.Matches(&target.Record{CDR: &other}) {
			s.t.Errorf("%s, record %d: %+v, %v", s.kind, r.Seq, m, err)
		}
	}
	if m, err := to.(target.Keeper).Newest(s.t.Context(), uint64(len(records))+1, math.MaxInt64); err != nil || m.ID != 0 {
		s.t.Errorf("%s, after the last record: %+v, %v", s.kind, m, err)
	}
}

func (s *sinkServer) send(password, table string, records []target.Record) error {
	to, err := s.open(password, table)
	if err != nil {
		return err
	}
	defer to.Close()
	return to.Write(s.t.Context(), target.Batch{Records: records})
}

// Real servers must accept hostile text, drop the duplicates that are sent after they crash, and return the right
// results for the queries that we ship.
func TestSinkTargets(t *testing.T) {
	records, servers := sampleRecords(), sinkServers(t)
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range servers {
		if err := s.send("wrong-one", "", records); err == nil || strings.Contains(err.Error(), "wrong-one") {
			t.Errorf("%s with a wrong password: %v", s.kind, err)
		}
		check(s.send(sinkPassword, "", records[:4]))
		s.proc.kill()
		s.start()
		check(s.send(sinkPassword, "", records[2:]))
		ids, err := s.ids()
		check(err)
		if eachOnce(t, s.kind, ids, len(records)); s.sql == nil {
			continue
		}
		s.knows(records)
		text, err := target.Queries(s.kind, target.DefaultTable)
		check(err)
		for i, want := range sampleReports {
			row, err := s.sql(strings.Split(text, ";\n")[i])
			row = regexp.MustCompile(`\.0+\b`).ReplaceAllString(strings.ReplaceAll(row, "\t", " "), "")
			if err != nil || !strings.HasSuffix(row, want) || strings.Contains(row, "\n") {
				t.Errorf("%s, query %d: %q, %v; want %q", s.kind, i+1, row, err, want)
			}
		}
	}

	postgres := servers[0]
	_, err := postgres.sql(`CREATE TABLE own (note text, LIKE tandem_cdr, PRIMARY KEY (id, ended)) PARTITION BY RANGE (ended);
		CREATE TABLE own_rest PARTITION OF own DEFAULT; CREATE USER writer PASSWORD 'w'; GRANT SELECT, INSERT ON own TO writer`)
	check(err)
	_, err = postgres.sql("CREATE DATABASE postgres_latin ENCODING 'LATIN1' TEMPLATE template0")
	check(err)
	latin := *postgres
	if latin.url += "_latin"; latin.send(sinkPassword, "", nil) == nil {
		t.Error("a database is accepted that cannot store every caller")
	}
	postgres.user = "writer"
	check(postgres.send("w", "own", records))
	check(postgres.send("w", "own", records))
	ids, _ := postgres.column("SELECT id FROM own")()
	eachOnce(t, "the operator's own table", ids, len(records))
	records[0].Call = core.CallID{'c'} // a call of another cluster
	if err := postgres.send("w", "own", records); err == nil || !strings.Contains(err.Error(), "a different call") {
		t.Errorf("two clusters share a table: %v", err)
	}
}
