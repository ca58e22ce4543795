//go:build e2e

package e2e_test

import (
	"testing"
	"time"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/office/sink/target"
)

// The sink feeds a Distributed table of ClickHouse. A CDR and its amendments are on different shards.
func TestSinkShards(t *testing.T) {
	s := &sinkServer{t: t, dir: t.TempDir()}
	s.clickHouse()
	s.start()
	sql := func(query string) string {
		out, err := s.sql(query)
		if err != nil {
			t.Fatalf("%s: %v: %s", query, err, out)
		}
		return out
	}
	for _, shard := range []string{"one", "two"} {
		sql("CREATE DATABASE " + shard)
		sql(target.Schema("clickhouse", shard+".cdr_shard")[0])
	}
	sql("CREATE TABLE tandem_cdr AS one.cdr_shard ENGINE = Distributed(two, '', cdr_shard, id)")
	url, _ := target.ParseURL(s.url)
	sink, err := target.Open(t.Context(), target.Config{Type: s.kind, URL: url, Password: sinkPassword, Dialer: target.Dialer(nil)})
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Close()
	var batch target.Batch
	for i, amends := range []uint64{0, 1, 1, 0} {
		now := core.Time(time.Now().UnixMicro())
		batch.Records = append(batch.Records, target.Record{CDR: &cdrs.CDR{Seq: uint64(i + 1), Amends: amends, Started: now, Ended: now, At: now}})
	}
	for range 2 { // a repeated batch changes nothing
		if err := sink.Write(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
		for table, want := range map[string]string{"one.cdr_shard FINAL": "2\n4", "two.cdr_shard FINAL": "1\n3", "tandem_cdr_calls": "3\n4"} {
			if got := sql("SELECT id FROM " + table + " ORDER BY id"); got != want {
				t.Errorf("%s has %q, want %q", table, got, want)
			}
		}
	}
}
