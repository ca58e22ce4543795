package metrics

import (
	"go/ast"
	"go/parser"
	"go/token"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/media"
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/call/shaken"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/recording"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/edge/admission"
	"tandem/node/edge/gatekeeper"
	"tandem/node/edge/health"
	"tandem/node/edge/phones"
	"tandem/node/failover"
	"tandem/node/host/budget"
	"tandem/node/notify/alarm"
	"tandem/sip"
	"tandem/sip/h323"
)

type state struct{ *fsm.State }

func (s state) View(fn func(*fsm.State)) { fn(s.State) }

type box int

func (b box) Len() int { return int(b) }

// sources returns all metric sources that a test can provide without sockets.
func sources(t *testing.T) Sources {
	t.Helper()
	st := fsm.New(fsm.Config{})
	carrier := ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: "USD"}
	gateway := directory.RoutingGateway{ID: "out", Account: "telco", Host: "sip.example", Prefixes: []string{"44"}, Disabled: true, Login: directory.Login{User: "u", Register: true}}
	dynamic := directory.RoutingGateway{ID: "roaming", Account: "telco", Protocol: directory.H323, Prefixes: []string{"49"}, Login: directory.Login{User: "gw1", Dynamic: true}}
	post := alarms.Channel{ID: "post", URL: "smtp://127.0.0.1", From: "we@example.com"}
	schedule := exports.ReportSchedule{ID: "calls", Report: exports.CDRs, Every: "day", Channel: "post"}
	for i, body := range []core.Body{&fsm.Put{Record: &post}, &fsm.Put{Record: &schedule}, &fsm.Put{Record: &carrier}, &fsm.Put{Record: &gateway}, &fsm.Put{Record: &dynamic}, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level}} {
		done := st.Apply(uint64(i+1), fsm.Entry{At: 1_000_000, Commands: []core.Command{{Body: body}}})
		if r := done.Results[0]; r.Code != core.OK {
			t.Fatal(r.Detail)
		}
	}
	store, err := cdr.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	g := admission.New(func(calls.Refused) {})
	g.Refused(time.Now(), admission.Refusal{Reason: core.EndUnknownSource})
	g.Limits.Note(sip.LimitConnections, "192.0.2.1")
	endpoint := &sip.Stats{}
	endpoint.ResponsesOut[2].Add(3)
	checks, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	backedUp := client.SinkStatus{Restorable: client.Time{Time: time.Now()}}
	return Sources{
		Throttled:       new(budget.Meter).Rejected,
		APILimited:      func() map[[2]string]uint64 { return map[[2]string]uint64{{"import-rates", "too-large"}: 1} },
		PanelRequests:   func() map[[2]string]uint64 { return map[[2]string]uint64{{"Pay", "ok"}: 1} },
		ClusterExports:  func() map[string]uint64 { return map[string]uint64{"written": 3} },
		Profiles:        func() map[string]uint64 { return map[string]uint64{"heap": 2} },
		RefusedSignIns:  func() uint64 { return 1 },
		Recordings:      func() recording.Stats { return recording.Stats{} },
		Sinks:           func() map[string]client.SinkStatus { return map[string]client.SinkStatus{"db": backedUp} },
		Traces:          func() trace.Stats { return trace.Stats{} },
		RejectedNotices: func() uint64 { return 1 },
		History:         func() client.History { return client.History{Tables: []client.HistoryTable{{Name: "cdrs"}}} },
		Panics:          func() uint64 { return 0 },
		DeniedWaivers:   func() uint64 { return 0 },
		Audio:           func(visit func(verdict, fault string, n uint64)) { visit("loss", "callee", 3) },
		ChargeRules:     func() map[string]uint64 { return map[string]uint64{"vanished": 2} },
		HTTPRejected:    func() uint64 { return 1 },
		Version:         "1.2.3", State: state{st}, Admission: g, Health: checks, Phones: &phones.Stats{}, RAS: &gatekeeper.Stats{}, CDRs: store, Stats: stats.New(store, nil), Outbox: box(7),
		H323: func() []*h323.Stats { return []*h323.Stats{{}, {}} },
		SIP:  func() []*sip.Stats { return []*sip.Stats{endpoint, endpoint} },
		Alarms: func() []alarm.Alarm {
			return []alarm.Alarm{{Kind: alarm.Gateway, Subject: "out", Severity: alarm.Critical}}
		},
		Lookups: func() map[lookup.Outcome]uint64 {
			return map[lookup.Outcome]uint64{{Lookup: "lrn", Result: "failed"}: 2}
		},
		Identities: func() map[shaken.Outcome]uint64 {
			return map[shaken.Outcome]uint64{{Action: "verify", Result: "revoked"}: 4}
		},
		Unacknowledged: func() map[string]uint64 { return map[string]uint64{"in": 3} },
		Certificates:   func() map[string]time.Time { return map[string]time.Time{"sip": time.Unix(1, 0)} },
		Media: func() []media.Totals {
			return []media.Totals{{Packets: 4, PortsInUse: 2}, {Packets: 5, KernelPackets: 3}}
		},
		Transcoding: new(media.Budget),
	}
}

func TestScrape(t *testing.T) {
	h, err := Handler(sources(t))
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	for _, line := range []string{
		`tandem_build_info{go=`, `tandem_sip_responses_total{class="2xx",dir="out"} 6`, `tandem_rtp_packets_total 9`,
		`tandem_rtp_kernel_packets_total 3`, `tandem_rtp_kernel_active 0`,
		`tandem_alarm{kind="gateway",severity="critical",subject="out"} 1`,
		`tandem_rtp_ports{state="used"} 2`, `tandem_gateway_up{gateway="out"} 0`, `tandem_gateway_channels{gateway="out",role="routing"} 0`,
		`tandem_state_bound_usage_ratio{bound="fraud_rule"} 0.125`, `tandem_lookups_total{lookup="lrn",result="failed"} 2`,
		`tandem_stir_total{action="verify",result="revoked"} 4`, `tandem_charge_rules_total{rule="vanished"} 2`,
		`tandem_audio_verdicts_total{fault="callee",verdict="loss"} 3`,
		`tandem_state_records{kind="account"} 1`, `tandem_state_time_seconds 1`, `tandem_outbox_depth 7`,
		`tandem_refused_early_total{reason="unknown-source"} 1`, `tandem_profiles_total{kind="heap"} 2`,
		`tandem_cluster_exports_total{result="written"} 3`, `go_goroutines`, `process_open_fds`,
	} {
		if !strings.Contains(w.Body.String(), line) {
			t.Errorf("no %s in\n%s", line, w.Body)
		}
	}
}

// A witness has no calls and no media, but its metrics can still be scraped.
func TestNothingThere(t *testing.T) {
	if got := gather(t, newCollector(Sources{})); len(got) != 1 || got[0] != BuildInfo {
		t.Errorf("metrics %v, want the build alone", got)
	}
}

// gather returns the names of a collector's metrics, after Prometheus has validated them.
func gather(t *testing.T, c prometheus.Collector) (names []string) {
	t.Helper()
	r := prometheus.NewPedanticRegistry()
	if err := r.Register(c); err != nil {
		t.Fatal(err)
	}
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	problems, err := promlint.NewWithMetricFamilies(families).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
	for _, f := range families {
		names = append(names, f.GetName())
	}
	return names
}

// whole collects the metrics of every component, so that every metric name appears.
type whole struct{ *collector }

func (w whole) Collect(out chan<- prometheus.Metric) {
	w.collector.Collect(out)
	s := &scrape{w.collector, out}
	s.cluster(cluster.Status{
		ID: "n1", Leader: "n1", Peers: []cluster.Peer{{ID: "n1"}, {ID: "n2", Lag: 3}}, Members: []cluster.Member{{ID: "n1", Alive: true}},
	}, cluster.Counters{Committed: 9})
	for i := range call.Counters {
		if name := result(i); name != "" {
			s.add(CallsTotal, 0, name)
		} else {
			s.add(CallEventsTotal, 0, event(i))
		}
	}
	s.add(CallsActive, 0)
	s.add(CallsPending, 0)
	s.takeover(failover.Takeover{Serving: true, Open: 1}, cluster.Counters{LeaseLost: 1})
}

// Each documented metric is collected exactly once and follows the Prometheus conventions.
func TestNames(t *testing.T) {
	collected := gather(t, whole{newCollector(sources(t))})
	var documented []string
	for _, m := range all() {
		documented = append(documented, m.name)
		if !slices.Contains(collected, m.name) {
			t.Errorf("%s is described and not collected", m.name)
		}
	}
	if constants := constantsOf(t, "names.go"); !slices.Equal(constants, documented) {
		t.Errorf("names %q\ndescribed %q", constants, documented)
	}
}

func constantsOf(t *testing.T, file string) (names []string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING && strings.HasPrefix(lit.Value, `"tandem_`) {
			name, err := strconv.Unquote(lit.Value)
			if err != nil {
				t.Error(err)
			}
			names = append(names, name)
		}
		return true
	})
	return names
}

// Every counter of call control is a result or an event, and no two counters share a name.
func TestCallCounters(t *testing.T) {
	seen := map[string]call.Counter{}
	for i := range call.Counters {
		r, e := result(i), event(i)
		if (r == "") == (e == "") {
			t.Errorf("counter %d is result %q and event %q", i, r, e)
		}
		if other, ok := seen[r+"/"+e]; ok {
			t.Errorf("counters %d and %d are both %q", i, other, r+e)
		}
		seen[r+"/"+e] = i
	}
}
