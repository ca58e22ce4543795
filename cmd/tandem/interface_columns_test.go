package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/client"
	"tandem/node/data/replica/replicatest"
	"tandem/node/data/segment"
	"tandem/node/data/stats"
	"tandem/node/office/report"
)

// printingCommands lists the command lines whose columns are recorded, in addition to each "list" and "show". They must
// use nothing but the API.
const printingCommands = `account card list 1; account ledger 1; account package bought 1; account topup 1 1
account invoice numbers; alarm channel undelivered; alarm history; blacklist dry-run; blacklist why 44; calls count; calls stats
cdr days; cdr history status; cdr search; cdr traceback 44 --at 2026-11-21T10:00:00Z; cdr charge 1 1 44 2026-11-21T10:00:00Z 1s
cluster clock; cluster members; cluster raft elections; cluster raft peers
config docs; config doctor; config search 1; fraud; fraud rule dry-run 1; gateway ping 1; gateway show 1 --role mapping
gateway show 1 --role routing; node resources; node storage; number menu try 1; number owners 1-2; param get TIME_ZONE
rate at 1 44 2026-11-21; rate currency history; rate diff 1; rate get 1 44; rate groups 1; rate versions 1
route explain 1; route match 44 --list 1; route quality; route simulate 44 --account 1; status; user audit search
user audit verify; user sessions; version; version --deps`

// unrunCommands lists the source files of the commands whose columns need more than the API's examples, such as a backup
// or calls.
var unrunCommands = map[string]string{
	"tandem alarm channel": "channel*.go", "tandem calls": "calls*.go", "tandem cdr reconcile": "cdr_reconcile*.go",
	"tandem cluster backup": "backup*.go", "tandem cluster upgrade": "cluster_upgrade*.go", "tandem config context": "context*.go",
	"tandem config migrate": "migrate*.go", "tandem demo": "lab/demo*.go", "tandem lab bench": "lab/bench*.go",
	"tandem lab chaos": "lab/chaos*.go", "tandem lab load": "lab/load*.go", "tandem phone": "phone*.go",
	"tandem rate": "rate*.go", "tandem report": "report*.go", "tandem route": "route*.go", "tandem apply": "apply*.go",
}

var (
	headInSource = regexp.MustCompile(`(?:cli\.Col\(|Head: )"([^"]+)"`)
	csvHeader    = regexp.MustCompile(`^[a-z][a-z0-9_./%()-]*(,[a-z0-9_./%()-]+)*\n`)
	tableHeader  = regexp.MustCompile(`(?m)^ *[A-Z][A-Z0-9./%() -]*(  +[A-Z][A-Z0-9./%() -]*){2,}$`)
	cellGap      = regexp.MustCompile(`  +`)
)

// addCommandColumns runs commands against the API's examples, and adds the columns of their tables and their CSV output.
// A column has no type of its own, so the ways in which CSV writes durations, amounts and times are added too.
func (l listing) addCommandColumns(t *testing.T, api *openAPI) {
	srv := httptest.NewServer(exampleAPI(api))
	defer srv.Close()
	root := commandTree()
	for _, line := range append(listCommands(root), strings.FieldsFunc(printingCommands, func(c rune) bool { return c == ';' || c == '\n' })...) {
		c, _, _ := root.Find(words(line))
		csv, code := run(srv.URL, words(line+" --output csv")...)
		heads := strings.FieldsFunc(csvHeader.FindString(csv), func(c rune) bool { return c == ',' || c == '\n' })
		table, _ := run(srv.URL, words(line)...)
		for _, header := range tableHeader.FindAllString(table, -1) {
			heads = append(heads, cellGap.Split(strings.TrimSpace(header), -1)...)
		}
		if len(heads) == 0 {
			t.Logf("tandem %s prints no columns, and exits with %d: %.200s", line, code, csv)
		}
		for _, head := range heads {
			l.add("column", c.CommandPath(), csvName(head))
		}
	}
	for command, pattern := range unrunCommands {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range files {
			for _, m := range headInSource.FindAllStringSubmatch(readText(t, file), -1) {
				l.add("column", command, csvName(m[1]))
			}
		}
	}
	l.add("column", "--output csv", "duration", "90.5 s as "+render.Plain(client.Seconds(90500*time.Millisecond)))
	l.add("column", "--output csv", "amount", "1234.5 as "+render.Plain(12345*billing.Unit/10))
	l.add("column", "--output csv", "time", "the year 2030 as "+render.Plain(client.Time{Time: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}))
}

func csvName(head string) string { return strings.ReplaceAll(strings.ToLower(head), " ", "_") }

// listCommands returns a command line for each "list" and "show" below c that reads from the API.
func listCommands(c *cobra.Command) (lines []string) {
	path := strings.TrimPrefix(c.CommandPath(), "tandem ")
	if c.Hidden || path == "config context" || path == "cluster backup" {
		return nil
	}
	if (c.Name() == "list" || c.Name() == "show") && !c.HasSubCommands() {
		return []string{path + factIf(c.ValidateArgs(nil) != nil, " 1")}
	}
	for _, below := range c.Commands() {
		lines = append(lines, listCommands(below)...)
	}
	return lines
}

// exampleAPI answers each operation with its example. Every list has only one page.
func exampleAPI(api *openAPI) http.Handler {
	mux := http.NewServeMux()
	for name, op := range api.operations {
		for status, r := range op.Responses {
			var body map[string]json.RawMessage
			if status >= "300" || json.Unmarshal(r.Content["application/json"].Example, &body) != nil {
				continue
			}
			if body["items"] != nil {
				delete(body, "next")
			}
			mux.HandleFunc(strings.Replace(name, " ", " "+client.Prefix, 1), func(w http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(w).Encode(body) // the command reports a broken response
			})
			break
		}
	}
	return mux
}

// sqlColumn matches a column and its type in the output of "tandem cdr sink sql".
var sqlColumn = regexp.MustCompile(`(?m)^  (\w+) +(\S+?)(?: NOT NULL)?,? +-- `)

// addFileColumns adds the columns of the API's CSV files, of sinks and of the history's Parquet files. The tests of the
// CDR's fields compare the values in these columns.
func (l listing) addFileColumns(t *testing.T, api *openAPI) {
	for name, op := range api.operations {
		var file string
		if json.Unmarshal(op.Responses["200"].Content["text/csv"].Example, &file) != nil || strings.Contains(name, "/reports/") {
			continue
		}
		header, _, _ := strings.Cut(file, "\n")
		for i, column := range strings.Split(header, ",") {
			// The columns of objects follow their settings, so a new column can appear anywhere.
			l.add("column", name, column, factIf(name != "GET /dids/export" && !strings.HasSuffix(name, "/file/export"), fmt.Sprint("position ", i+1)))
		}
	}
	for _, database := range []string{"postgres", "clickhouse"} {
		sql, code := run("127.0.0.1:1", "cdr", "sink", "sql", database)
		if code != 0 {
			t.Error(sql)
		}
		for i, m := range sqlColumn.FindAllStringSubmatch(sql, -1) {
			l.add("column", "tandem cdr sink", m[1], database+" "+m[2], fmt.Sprint("position ", i+1))
		}
	}
	for _, table := range segment.Tables() {
		for _, c := range table.Columns {
			l.add("column", "tandem cdr history "+table.Name, c.Name, append(unitsIn(c.Doc), c.Type.SQL())...)
		}
	}
}

// addReportColumns makes each report in each of its groupings, for a cluster with one account and no calls.
func (l listing) addReportColumns(t *testing.T) {
	state, rows := replicatest.New(t, nil)
	at := time.Duration(time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC).UnixNano())
	replicatest.ApplyAt(t, state, 1, at, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	replicatest.ApplyAt(t, state, 2, at, &fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}})
	maker := report.Maker{State: state, Stats: stats.New(rows, nil), CDRs: rows}
	for _, kind := range report.Kinds() {
		owner := "tandem report " + kind.Name
		l.add("column", owner, "", slices.Concat(each("by", kind.By), each("filter", kind.Selections))...)
		for _, by := range append([]string{""}, kind.By...) {
			r, err := maker.Make(t.Context(), kind.Name, client.ReportQuery{By: by, Period: "today", Account: factIf(kind.Name == "statement", "acme")})
			if err != nil {
				t.Fatalf("%s by %q: %v", owner, by, err)
			}
			for _, table := range r.Tables {
				for _, c := range table.Columns {
					l.add("column", owner, c.Key, "table "+table.Key, factIf(c.Numeric, "number"), factIf(!c.Numeric, "text"))
				}
			}
		}
	}
}
