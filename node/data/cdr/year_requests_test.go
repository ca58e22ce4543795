package cdr_test

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/api"
	"tandem/node/api/reset"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
	"tandem/node/data/recording"
	"tandem/node/data/stats"
	"tandem/node/host/vault"
)

var onlyRequests = flag.String("requests", "", "a regular expression that selects the requests of BenchmarkHistory")

// screenRequests are sent by the console's screens and by commands. A request that begins with "reseller" uses the token
// of a reseller. The words in capitals stand for parts of one CDR, and for a customer that seldom calls. MONTH is the
// first month of the history, and RECENT is the last whole month, for which the totals of all filters are still kept. A request with
// a body is a POST. The word "job" marks a request that must read all CDRs of its selection, and shows its progress.
const screenRequests = `
/cdrs
/cdrs?account=customer0
/cdrs?account=customer300
/cdrs?account=RARE
/cdrs?account=nobody
/cdrs?gateway=route2500
/cdrs?account=customer1&gateway=trunk2
/cdrs?number=CALLEE
/cdrs?part=CALLEE
/cdrs?part=SUFFIX
/cdrs?part=27919
/cdrs?part=CALLID
/cdrs?reason=no-money
/cdrs?mode=illegal
/cdrs?source=198.51.200.7
/cdrs?min_duration=3600
/cdrs?answered=true&max_duration=1
/cdrs?to=ENDED
/cdrs?limit=1000&account=customer20
/cdrs/SEQ
/cdrs/traceback?callee=CALLEE&at=ENDED
job /cdrs/export?account=customer300&format=csv
/cdrs/days
reseller /cdrs
/accounts/customer0/ledger
/accounts/customer300/ledger
/accounts/RARE/ledger
/audit?limit=50
/audit?limit=50&kind=account&id=customer5
/audit?limit=50&by=nobody
/audit?limit=50&since=ENDED
/traffic?minutes=60
/traffic?minutes=43200
/traffic?minutes=1455&step=15
/traffic?minutes=43560&step=360
/traffic?minutes=15&by=mapping_gateway
/traffic?minutes=60&by=account&top=8
/traffic?minutes=1440&by=account&top=8
/traffic?minutes=4000&by=account&top=8
/traffic?minutes=43200&by=account&top=8
/traffic?minutes=43200&by=routing_gateway&top=8
/traffic?minutes=1440&by=account&name=customer0
/traffic?minutes=4000&by=account&name=customer0
/traffic?minutes=4000&by=account&name=RARE
/traffic?minutes=4000&by=mapping_gateway&name=trunk300
/traffic?minutes=4000&by=routing_gateway&name=route2500
/traffic?minutes=10140&step=60&by=account&name=customer300
/reports/morning
/reports/profit?limit=1000
/reports/traffic?limit=1000
/reports/fraud?limit=1000
/reports/causes
/reports/distribution
/reports/illegal
/reports/top
/reports/balance?limit=1000&RECENT
/reports/balance?limit=1000&MONTH
/reports/bill?limit=1000&MONTH
/reports/settlement?limit=1000&MONTH
/reports/profit?limit=1000&MONTH&by=customer
/reports/profit?limit=1000&MONTH&by=carrier
/reports/profit?limit=1000&MONTH&by=mapping_gateway
/reports/profit?limit=1000&MONTH&by=gateway
/reports/profit?limit=1000&MONTH&by=destination
/reports/profit?limit=1000&MONTH&by=callee_country
/reports/profit?limit=1000&MONTH&by=phone
/reports/profit?limit=1000&MONTH&by=hour
/reports/profit?limit=1000&MONTH&by=destination&account=customer0
/reports/profit?limit=1000&MONTH&by=customer&account=carrier0
/reports/profit?limit=1000&RECENT&by=customer&gateway=route0
job /reports/profit?limit=1000&MONTH&by=customer&gateway=route0
/reports/profit?limit=1000&MONTH&by=customer&destination=Destination+0
/reports/profit?limit=1000&RECENT&by=gateway&mapping_gateway=trunk300
job /reports/profit?limit=1000&MONTH&by=gateway&mapping_gateway=trunk300
/reports/traffic?limit=1000&by=5m&account=customer300
/reports/traffic?limit=1000&by=gateway&account=customer300
/reports/traffic?limit=1000&by=hour&zone=Asia/Kolkata&period=168h&account=customer300
/reports/traffic?limit=1000&by=gateway&zone=Asia/Kolkata&period=yesterday&account=customer300
/reports/traffic?limit=1000&by=destination&zone=Asia/Kolkata&period=yesterday&mapping_gateway=trunk300
/reports/statement?MONTH&account=customer0
/reports/statement?MONTH&account=RARE
/reports/statement?MONTH&account=carrier0
job /reports/carrier-prices?limit=1000
reseller /reports/profit?limit=1000&MONTH
job /audit/chain
job /fraud-rules/burst/dry-run
job /blacklist/dry-run {"parameters": {}}
job /accounts/carrier0/reconciliations caller,callee,start,duration,cost\n442079460001,CALLEE,ENDED,60,0.02
`

// installation is a node without a cluster, whose state has the accounts of the generated traffic.
type installation struct {
	api.Proposer
	api.Cluster
	api.Operator
	state *fsm.State
}

func (n *installation) View(fn func(*fsm.State))                  { fn(n.state) }
func (n *installation) Freeze() *fsm.View                         { return n.state.Snapshot() }
func (n *installation) ReadIndex(context.Context) (uint64, error) { return n.state.Index(), nil }
func (n *installation) Status() cluster.Status                    { return cluster.Status{Leader: "n1"} }

// change applies a command of an administrator, and returns its entries of the audit trail.
func (n *installation) change(b *testing.B, at core.Time, body core.Body) []access.Audited {
	do, err := fsm.AppendBody(nil, "", body)
	must(b, err)
	done := n.state.Apply(n.state.Index()+1, fsm.Entry{At: at, Commands: []core.Command{{Body: &fsm.Change{By: access.Author{Name: "admin"}, Do: do}}}})
	if r := done.Results[0]; r.Code != core.OK {
		b.Fatal(r.Code, r.Detail)
	}
	return done.Changes
}

// install creates the accounts, stores their audit trail, and returns the tokens of the staff and of a reseller.
func install(b *testing.B, s *cdr.Store) (n *installation, tokens map[string]string) {
	n, tokens = &installation{state: fsm.New(fsm.Config{})}, map[string]string{}
	var trail []access.Audited
	put := func(r core.Record) { trail = append(trail, n.change(b, newYear, &fsm.Put{Record: r})...) }
	for i := range cdrtest.Resellers {
		put(&ledger.Account{ID: fmt.Sprint("reseller", i), Type: ledger.Customer, Currency: "USD", IsReseller: true})
	}
	for i := range cdrtest.Carriers {
		put(&ledger.Account{ID: fmt.Sprint("carrier", i), Type: ledger.Carrier, Currency: "USD"})
	}
	for i := range uint64(customers()) {
		put(&ledger.Account{ID: fmt.Sprint("customer", i), Type: ledger.Customer, Currency: "USD", Reseller: cdrtest.ResellerOf(i)})
	}
	if s.Newest(history.Audit) == 0 {
		must(b, s.FillChanges(trail))
		sealUpTo(b, s, history.Audit, s.Newest(history.Audit))
	}
	for _, token := range []access.Token{{Role: client.RoleAdmin}, {Role: access.RoleReseller, Reseller: "reseller0"}} {
		made := client.NewCredential()
		token.ID, token.Name, token.Hash, tokens[token.Role] = made.ID, token.Role, made.Hash(), made.String()
		put(&token)
	}
	put(&fraud.FraudRule{ID: "burst", Limits: fraud.Limits{Window: time.Minute, Calls: 100}})
	put(&ledger.Account{ID: "nobody", Type: ledger.Customer, Currency: "USD"})
	now := cdrAt(b, s, s.Newest(history.CDRs)).At
	n.change(b, now, &ledger.TopUp{Account: "nobody", Amount: 1}) // without a transfer, a report would not read the ledger
	return n, tokens
}

// timeRequests sends the requests of screens to the API, and reports the CPU time of the slowest response to each.
func timeRequests(b *testing.B, s *cdr.Store, sample *cdrs.CDR, report func(value, limit float64, unit string)) {
	sums := stats.New(s, nil)
	ctx, stop := context.WithCancel(b.Context())
	defer func() { stop(); must(b, sums.Run(ctx)) }() // closes the files
	n, tokens := install(b, s)
	v, err := vault.New(make([]byte, 16))
	must(b, err)
	handler, err := api.New(api.Config{
		Node: "n1", Proposer: n, State: n, Cluster: n, Operator: n, Vault: v, CDRs: s, Stats: sums, DataDir: b.TempDir(),
		Resets: new(reset.Mailer), Recordings: new(recording.Store),
	})
	must(b, err)
	words := strings.NewReplacer("RARE", fmt.Sprint("customer", customers()/20), "CALLEE", sample.Callee, "SUFFIX", sample.Callee[6:],
		"CALLID", sample.SIPCallIDA, "ENDED", sample.Ended.Std().UTC().Format(time.RFC3339), "SEQ", fmt.Sprint(sample.Seq),
		"RECENT", "zone=Asia/Shanghai&period="+newYear.Std().AddDate(0, 0, max(*days-31, 0)).Format("2006-01"),
		"MONTH", "period=2026-01&zone=Asia/Shanghai", `\n`, "\n")
	for line := range strings.SplitSeq(strings.TrimSpace(screenRequests), "\n") {
		if !regexp.MustCompile(*onlyRequests).MatchString(line) {
			continue
		}
		request, job := strings.CutPrefix(words.Replace(line), "job ")
		role, path, _ := strings.Cut(request, "/")
		if strings.HasPrefix(path, "traffic") || strings.HasPrefix(path, "reports") {
			countAll(b, s, sums, report)
		}
		slowest, all, bytes := fillScreen(b, handler, tokens[cmp.Or(strings.TrimSpace(role), client.RoleAdmin)], path)
		limit := time.Second
		if job {
			limit = time.Hour
		}
		report(slowest.Seconds()*1000, limit.Seconds()*1000, fmt.Sprintf("ms, %6d ms for all pages, %5d kB: %s", all.Milliseconds(), bytes/1000, line))
	}
}

// countAll brings the statistics up to date, as a new node does.
func countAll(b *testing.B, s *cdr.Store, sums *stats.Store, report func(value, limit float64, unit string)) {
	backlog := func() uint64 { return sums.Backlog(s.Newest(history.CDRs), s.Newest(history.Transfers)) }
	if backlog() == 0 {
		return
	}
	var counting cost
	for backlog() > 0 {
		counting.add(func() { must(b, sums.Sync(b.Context())) })
	}
	report(float64(counting.cpu.Microseconds())/float64(s.Newest(history.CDRs)), 200, "µs to count a CDR in the statistics")
}

// fillScreen follows the cursors of a request until it has 50 items, as the console does.
func fillScreen(b *testing.B, handler http.Handler, token, path string) (slowest, all time.Duration, bytes int) {
	method := http.MethodGet
	path, body, hasBody := strings.Cut(path, " ")
	if hasBody {
		method = http.MethodPost
	}
	for cursor, items := "", 0; ; {
		r, w := httptest.NewRequest(method, client.Prefix+"/"+path, strings.NewReader(body)), httptest.NewRecorder()
		r.URL.RawQuery += cursor
		r.Header.Set("Authorization", "Bearer "+token)
		var spent cost
		spent.add(func() { handler.ServeHTTP(w, r) })
		if slowest, all, bytes = max(slowest, spent.cpu), all+spent.cpu, bytes+w.Body.Len(); w.Code != http.StatusOK {
			b.Errorf("%s: %s", path, w.Body)
		}
		var page client.List[json.RawMessage]
		_ = json.Unmarshal(w.Body.Bytes(), &page) // only lists have a next page
		if cursor, items = "&cursor="+page.Next, items+len(page.Items); page.Next == "" || items >= 50 {
			return slowest, all, bytes
		}
	}
}
