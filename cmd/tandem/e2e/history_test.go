//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/client"
	"tandem/node/data/bucket"
	"tandem/node/data/bucket/buckettest"
)

// TestHistory repairs a damaged file, and runs the manual's queries in DuckDB. In "make engines", two Trino nodes also run
// them on the bucket. The first query must give the revenue of our own report.
func TestHistory(t *testing.T) {
	l := newLab(t, "1000", "")
	l.mainCarrier("carrier")
	l.finish(l.customers(traffic{prefix: "49", caller: "442079460000", cps: 10, calls: 30, talk: time.Second}), time.Minute)
	acme, _, err := l.api.Account(t.Context(), "acme")
	for i := range 30 {
		id := fmt.Sprint("shop", i%3)
		if i < 3 {
			l.must("account", "create", id, "--currency", "USD", "--rate-table", acme.RateTable)
			l.must("account", "topup", id, "1000")
		}
		l.must("cdr", "charge", id, fmt.Sprint("call", i), "4915112345", time.Now().Add(-time.Hour).Format(time.RFC3339), fmt.Sprint(7+i*i, "s"))
	}
	l.must("cdr", "history", "seal")
	h := l.historyHas("all rows in files", func(h client.History) bool { return h.Tables[0].Unsealed == 0 })
	damaged, _ := filepath.Glob(h.Directory + "/cdrs/*")
	if err := errors.Join(err, os.Truncate(damaged[0], 1000)); err != nil {
		t.Fatal(err)
	}
	l.historyHas("the file repaired", func(now client.History) bool { return now.Node != h.Node || now.Damaged > 0 })

	tables := l.must("cdr", "history", "sql", "duckdb")
	l.checkQueries("DuckDB", func(query string) (rows [][]string) {
		out, err := exec.Command("duckdb", "-csv", "-noheader", "-c", tables+query).CombinedOutput()
		if err != nil {
			t.Fatalf("%s%s: %v: %s", tables, query, err, out)
		}
		for line := range strings.Lines(string(out)) {
			rows = append(rows, strings.Split(strings.TrimSpace(line), ","))
		}
		return rows
	})

	b := buckettest.Start(t)
	l.must("cdr", "sink", "create", "lake", "--type", "history", "--url", b.URL, "--username", b.AccessKey, "--password", b.SecretKey)
	l.historyHas("all files in the bucket", func(h client.History) bool {
		return !slices.ContainsFunc(h.Tables, func(t client.HistoryTable) bool { return t.InBucket < t.Files })
	})
	if bin := os.Getenv("TANDEM_TRINO"); bin != "" {
		tables = l.must("cdr", "history", "sql", "trino")
		run := startTrino(t, bin, b)
		for statement := range strings.SplitSeq(strings.TrimSuffix("CREATE SCHEMA tandem;\n"+tables, ";\n"), ";\n") {
			run(statement)
		}
		l.checkQueries("Trino", run)
	}
}

// historyHas waits until each node meets a condition and has published all files.
func (l *lab) historyHas(what string, met func(client.History) bool) (h client.History) {
	for _, m := range l.nodes {
		within(l.t, 2*time.Minute, m.name+" has "+what, func() (bool, string) {
			var err error
			h, err = m.api.History(l.t.Context())
			unfinished := slices.ContainsFunc(h.Tables, func(t client.HistoryTable) bool {
				names, _ := filepath.Glob(filepath.Join(h.Directory, t.Name, "*"))
				return len(names) < t.Files || t.Local < t.Files
			})
			return err == nil && h.Orders == 0 && !unfinished && met(h), fmt.Sprint(h, err)
		})
	}
	return h
}

func (l *lab) checkQueries(engine string, run func(query string) [][]string) {
	page, err := os.ReadFile("../manual/history-sql.md")
	var report client.Report
	if err := errors.Join(err, json.Unmarshal([]byte(l.must("report", "profit", "--by", "customer", "--period", "24h", "-o", "json")), &report)); err != nil {
		l.t.Fatal(err)
	}
	table, want, got := report.Tables[0], map[string]string{}, map[string]string{}
	revenue := slices.IndexFunc(table.Columns, func(c client.ReportColumn) bool { return c.Key == "revenue" })
	for _, row := range table.Rows {
		want[row[0]] = strings.TrimRight(row[revenue], "0")
	}
	for i, query := range regexp.MustCompile("(?s)```sql(.*?);").FindAllStringSubmatch(string(page), -1) {
		rows := run(query[1])
		if l.t.Log(engine, rows); len(rows) == 0 {
			l.t.Errorf("%s finds nothing: %s", engine, query[1])
		}
		for j := 0; i == 0 && j < len(rows); j++ {
			got[rows[j][0]] = strings.TrimRight(rows[j][2], "0")
		}
	}
	if len(want) != 4 || !maps.Equal(got, want) {
		l.t.Errorf("%s computes the revenue %v, but the report has %v", engine, got, want)
	}
	for _, name := range []string{"cdrs", "transfers", "audit"} { // every column must be readable
		if len(run("SELECT * FROM "+name)) == 0 {
			l.t.Errorf("%s finds nothing in %s", engine, name)
		}
	}
}

const trinoURL = "http://127.0.0.1:9480"

// startTrino starts a coordinator and a worker, and returns a function that runs a statement.
func startTrino(t *testing.T, bin string, b bucket.Bucket) func(string) [][]string {
	metastore, home := t.TempDir(), filepath.Join(bin, "../opt/trino-server")
	for i := range 2 {
		dir := t.TempDir()
		err := errors.Join(os.MkdirAll(dir+"/etc/catalog", 0o700), os.Mkdir(dir+"/plugin", 0o700), os.Symlink(home+"/plugin/hive", dir+"/plugin/hive"),
			os.WriteFile(dir+"/config", fmt.Appendf(nil, "coordinator=%v\nhttp-server.http.port=%d\ndiscovery.uri=%s\n", i == 0, 9480+i, trinoURL), 0o600),
			os.WriteFile(dir+"/etc/catalog/hive.properties", []byte(strings.Join([]string{
				"connector.name=hive", "hive.metastore=file", "hive.metastore.catalog.dir=file://" + metastore, "hive.timestamp-precision=MICROSECONDS",
				"hive.s3.endpoint=" + strings.TrimSuffix(b.URL, "/calls/site"), "hive.s3.path-style-access=true",
				"hive.s3.aws-access-key=" + b.AccessKey, "hive.s3.aws-secret-key=" + b.SecretKey,
			}, "\n")), 0o600))
		java := exec.CommandContext(t.Context(), bin+"/java", "-Xmx2G", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=1", "-Djdk.attach.allowAttachSelf=true",
			"-Dnode.environment=test", "-Dnode.internal-address=127.0.0.1", "-Dconfig=config", "-cp", home+"/lib/*", "io.trino.server.TrinoServer")
		var log bytes.Buffer
		java.Dir, java.Stdout, java.Stderr = dir, &log, &log
		if err := errors.Join(err, java.Start()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if _ = java.Wait(); t.Failed() {
				t.Logf("Trino: %s", log.Bytes()[max(0, log.Len()-3000):])
			}
		})
	}
	within(t, 5*time.Minute, "Trino has two nodes", func() (bool, string) {
		rows, err := trinoQuery("SELECT node_id FROM system.runtime.nodes WHERE state = 'active'")
		return len(rows) == 2, fmt.Sprint(rows, err)
	})
	return func(statement string) [][]string {
		rows, err := trinoQuery(statement)
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		return rows
	}
}

func trinoQuery(statement string) (rows [][]string, err error) {
	req, err := http.NewRequest(http.MethodPost, trinoURL+"/v1/statement", strings.NewReader(statement))
	for err == nil {
		req.Header = http.Header{"X-Trino-User": {"test"}, "X-Trino-Catalog": {"hive"}, "X-Trino-Schema": {"tandem"}}
		var res *http.Response
		if res, err = http.DefaultClient.Do(req); err != nil {
			break
		}
		var page struct {
			NextURI string
			Data    [][]any
			Error   *struct{ Message string }
		}
		if err = errors.Join(json.NewDecoder(res.Body).Decode(&page), res.Body.Close()); page.Error != nil {
			err = errors.New(page.Error.Message)
		}
		for _, row := range page.Data {
			rows = append(rows, strings.Fields(fmt.Sprintln(row...)))
		}
		if err != nil || page.NextURI == "" {
			break
		}
		req, err = http.NewRequest(http.MethodGet, page.NextURI, nil)
	}
	return rows, err
}
