package monitor_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/data/stats"
	"tandem/node/monitor"
	"tandem/node/notify/alarm"
)

// world is a state machine with a monitor, whose inputs a test sets.
type world struct {
	t    *testing.T
	stop func()

	mu      sync.Mutex // guards the fields below
	state   *fsm.State
	status  cluster.Status
	seen    []alarm.Alarm
	traffic map[stats.Dimension]map[string]*stats.Totals
	behind  bool
	gauges  monitor.Gauges
	sent    []client.Notification
	hang    string // name of a channel that accepts messages but never responds
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, state: fsm.New(fsm.Config{}), status: cluster.Status{ID: "n1", Leader: "n1"}}
		w.do(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
		w.do(&fsm.Put{Record: &alarms.Channel{ID: "noc", URL: "https://example.com", Alarms: core.Warning}})
		w.start()
		defer func() { w.stop() }()
		w.after(6 * time.Second)
		test(t, w)
	})
}

// start runs a monitor with empty state, as a new leader does.
func (w *world) start() {
	m := monitor.New(monitor.Config{
		Node:   w,
		Status: func() (st cluster.Status) { w.with(func() { st = w.status }); return st },
		Gauges: func(context.Context) (all map[string]monitor.Gauges) {
			w.with(func() { all = map[string]monitor.Gauges{"n1": w.gauges} })
			return all
		},
		Stats: w,
		Notify: func(ctx context.Context, c *alarms.Channel, n *client.Notification) error {
			var hangs bool
			if w.with(func() { w.sent, hangs = append(w.sent, *n), w.hang == c.ID }); hangs {
				<-ctx.Done()
			}
			if c.ID == "broken" {
				return errors.New("refused")
			}
			return ctx.Err()
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- m.Run(ctx) }()
	w.stop = func() { cancel(); <-done }
}

func (w *world) with(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) View(f func(*fsm.State)) { w.with(func() { f(w.state) }) }
func (w *world) LogTime() core.Time      { return core.Time(time.Now().UnixMicro()) }

func (w *world) Behind() (behind bool) {
	w.with(func() { behind = w.behind })
	return behind
}

func (w *world) Sum(_ context.Context, q stats.Query) (sums map[string]*stats.Totals, _ error) {
	w.with(func() { sums = w.traffic[q.By] })
	return sums, nil
}

func (w *world) Alarms(context.Context) (seen []alarm.Alarm) {
	w.with(func() { seen = w.seen })
	return seen
}

func (w *world) Propose(ctx context.Context, _ cluster.Priority, _ string, body core.Body) (r fsm.Result, _ error) {
	if _, err := fsm.AppendBody(nil, "", body); err != nil || ctx.Err() != nil {
		return r, errors.Join(err, ctx.Err())
	}
	cmd := core.Command{Body: body}
	if !body.Kind().Administrative() && body.Kind() != core.KindNodeUp {
		cmd.Origin = core.Origin{Node: "n1", Incarnation: 1}
	}
	w.View(func(s *fsm.State) {
		r = s.Apply(s.Index()+1, fsm.Entry{At: w.LogTime(), Commands: []core.Command{cmd}}).Results[0]
	})
	return r, nil
}

func (w *world) do(body core.Body) {
	w.t.Helper()
	if r, err := w.Propose(context.Background(), 0, "", body); err != nil || r.Code != core.OK {
		w.t.Fatalf("%s: %v %s %v", body.Kind(), r.Code, r.Detail, err)
	}
}

// after lets virtual time pass and returns the alarms as one line of text.
func (w *world) after(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	var lines []string
	w.View(func(s *fsm.State) {
		for _, a := range monitor.Current(s, w.seen, w.LogTime()) {
			lines = append(lines, a.State+" "+a.Headline())
		}
	})
	return strings.Join(lines, "; ")
}

func (w *world) want(d time.Duration, want string) {
	w.t.Helper()
	if got := w.after(d); got != want {
		w.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func (w *world) messages() (sent []client.Notification) {
	w.with(func() { sent = w.sent })
	return sent
}

func (w *world) see(kind alarm.Kind, subject, text string) {
	w.with(func() {
		w.seen = append(w.seen, alarm.Alarm{Kind: kind, Subject: subject, Text: text, Severity: alarm.Critical, Since: time.Now()})
	})
}

func (w *world) had(by stats.Dimension, name string, c stats.Totals) {
	w.with(func() { w.traffic = map[stats.Dimension]map[string]*stats.Totals{by: {name: &c}} })
}

// business makes the customer acme, and the carrier telco with some gateways.
func (w *world) business(gateways int) {
	w.do(&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
	w.do(&rates.ImportRates{Table: "std", Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "49", Price: 1000, First: 1, Next: 1}})})
	w.do(&rates.ActivateRates{Table: "std", Version: 1, Rows: 1})
	w.do(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", RateTable: "std"}})
	w.do(&fsm.Put{Record: &ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: "USD", RateTable: "std"}})
	w.do(&ledger.TopUp{Account: "acme", Amount: billing.Unit})
	at, _ := core.ParseAddr("192.0.2.1:5060")
	w.do(&fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: "acme", Addrs: []core.Prefix{{IP: at.IP, Bits: 128}}}})
	for i := range gateways {
		w.do(&fsm.Put{Record: &directory.RoutingGateway{ID: fmt.Sprint("out", i), Account: "telco", Prefixes: []string{"49"}, Addrs: []core.Addr{at}}})
	}
}

func (w *world) talk(callCount int) {
	w.business(1)
	for i := range callCount {
		id := core.CallID{1, byte(i)}
		w.do(&calls.StartCall{Call: id, MappingGateway: "in", Callee: fmt.Sprint("4930", i)})
		w.do(&calls.AnswerCall{Call: id, Epoch: 1})
	}
}

func TestEveryMetricRaisesItsAlarm(t *testing.T) {
	type calls = stats.Totals
	had := func(by stats.Dimension, c calls) func(*world) { return func(w *world) { w.had(by, "x", c) } }
	gauge := func(name string, v float64) func(*world) {
		return func(w *world) { w.with(func() { w.gauges = monitor.Gauges{name: v} }) }
	}
	cases := map[string]func(*world){
		"routing-asr x has an ASR of 14%":                              had(stats.Gateway, calls{stats.Attempts: 100, stats.Answered: 14}),
		"routing-acd x has an ACD of 3 s":                              had(stats.Gateway, calls{stats.Answered: 20, stats.Talk: 60_000}),
		"routing-pdd x has a post-dial delay of 9.0 s":                 had(stats.Gateway, calls{stats.Rung: 20, stats.Delay: 180_000}),
		"routing-failures x fails 50%":                                 had(stats.Gateway, calls{stats.Attempts: 20, stats.Answered: 5, stats.Declined: 5}),
		"routing-drop x has 100% fewer":                                had(stats.Gateway, calls{stats.Talk: 20 * 15 * 60_000}),
		"mapping-asr x has an ASR of 5%":                               had(stats.MappingGateway, calls{stats.Attempts: 20, stats.Answered: 1}),
		"mapping-acd x has an ACD of 3 s":                              had(stats.MappingGateway, calls{stats.Answered: 20, stats.Talk: 60_000}),
		"mapping-drop x has 100% fewer":                                had(stats.MappingGateway, calls{stats.Talk: 20 * 15 * 60_000}),
		"carrier-audio x has bad audio on the carrier's side in 20%":   had(stats.Carrier, calls{stats.Judged: 20, stats.CarrierAudio: 4, stats.CustomerAudio: 9}),
		"customer-audio x has bad audio on the customer's side in 45%": had(stats.Customer, calls{stats.Judged: 20, stats.CarrierAudio: 4, stats.CustomerAudio: 9}),
		"routing-rise out0 has 200% more":                              func(w *world) { w.talk(60) },
		"mapping-rise in has 200% more":                                func(w *world) { w.talk(60) },
		"illegal-calls cluster has rejected 10":                        func(w *world) { w.had(stats.All, "", calls{stats.Unauthorised: 1000}) },
		"cpu n1 uses 85%":                                              gauge("cpu", 85),
		"memory n1 uses 90%":                                           gauge("memory", 90),
		"disk-usage n1 uses 85%":                                       gauge("disk-usage", 85),
		"rx-packets n1 receives 500000":                                gauge("rx-packets", 5e5),
		"tx-packets n1 sends 500000":                                   gauge("tx-packets", 5e5),
		"rx-bandwidth n1 receives 800":                                 gauge("rx-bandwidth", 800),
		"tx-bandwidth n1 sends 800":                                    gauge("tx-bandwidth", 800),
		"sign-ins n1 rejects 10":                                       gauge("sign-ins", 10),
		"pending-cdrs n1 has 100":                                      gauge("pending-cdrs", 100),
		"replica-lag n2 is 10000":                                      func(w *world) { w.with(func() { w.status.Peers = []cluster.Peer{{ID: "n2", Lag: 10_000}} }) },
		"restart n1 has restarted":                                     func(w *world) { w.do(&members.NodeUp{Node: "n1", Incarnation: 2, Level: fsm.Level}) },
		"call-duration acme has a call that has lasted 1": func(w *world) {
			w.talk(1)
			w.do(&fsm.Put{Record: &alarms.AlarmRule{ID: "call-duration", Metric: "call-duration", Threshold: 10}})
		},
		"spend x has spent 5.00": func(w *world) {
			w.had(stats.Customer, "x", calls{stats.Charge: int64(5 * billing.Unit)})
			w.do(&fsm.Put{Record: &alarms.AlarmRule{ID: "spend", Metric: "spend", Threshold: 5}})
		},
		"failover n2 is not serving 1": func(w *world) {
			w.do(&members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "192.0.2.9", Move: members.MoveNetlink}}})
			w.do(&members.NodeDown{Node: "n2", Incarnation: 1, Exited: true})
		},
		"backup-age cluster has had no backup for 48": func(w *world) {
			w.stop()
			time.Sleep(time.Hour)
			w.do(&alarms.BackupTaken{})
			time.Sleep(48 * time.Hour)
			w.start()
		},
		"undelivered broken has 2 undelivered": func(w *world) {
			w.do(&fsm.Put{Record: &alarms.Channel{ID: "broken", URL: "https://example.com", Alarms: core.Major}})
			w.do(&alarms.RaiseAlarm{Subject: "ups", Text: "fails"})
		},
	}
	untested := slices.Clone(fsm.EntityOf(core.SubjectAlarmRule).Fields().Named("metric").Values)
	for want, cause := range cases {
		untested = slices.DeleteFunc(untested, func(metric string) bool { return strings.HasPrefix(want, metric+" ") })
		inWorld(t, func(t *testing.T, w *world) {
			cause(w)
			if got := w.after(12 * time.Minute); !strings.Contains(got, "open "+want) || w.messages()[0].Alarm.Next == "" {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
	if len(untested) > 0 {
		t.Errorf("no case for %v", untested)
	}
}

func TestQuietClusterCommitsNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.had(stats.Gateway, "x", stats.Totals{stats.Attempts: 19}) // too few calls to evaluate the rule
		var before uint64
		w.View(func(s *fsm.State) { before = s.Index() })
		w.want(15*time.Minute, "")
		w.View(func(s *fsm.State) {
			if s.Index() != before || len(s.Alarms.AlarmRules()) != len(monitor.ReadyRules()) {
				t.Errorf("%d commits, %d rules", s.Index()-before, len(s.Alarms.AlarmRules()))
			}
		})
	})
}

func TestWhileAWitnessLeads(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.do(&members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level})
		w.do(&members.NodeUp{Node: "arbiter", Incarnation: 1, Level: fsm.Level, Witness: true})
		w.had(stats.Gateway, "x", stats.Totals{stats.Attempts: 100, stats.Declined: 100})
		for want, leader := range []string{"n2", "arbiter"} {
			w.with(func() { w.status.Leader = leader })
			if w.after(15 * time.Minute); len(w.messages()) != want {
				t.Errorf("%s leads, and n1 has sent %v", leader, w.messages())
			}
		}
	})
}

func TestHysteresisAcrossLeaders(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		answers := func(n int64) {
			w.had(stats.Gateway, "x", stats.Totals{stats.Attempts: 100, stats.Answered: n, stats.Declined: 100 - n})
		}
		answers(14)
		for range 5 { // each leader stops before the rule's delay has passed
			w.want(time.Minute, "")
			w.stop()
			w.start()
		}
		w.want(time.Minute, "open routing-asr x has an ASR of 14% (threshold 15)")
		answers(16)
		const still = "open routing-asr x has an ASR of 16% (threshold 15)"
		w.want(10*time.Minute, still)
		w.with(func() { w.traffic, w.behind = nil, true })
		w.want(5*time.Minute, still)
		w.with(func() { w.behind = false })
		answers(17)
		w.want(time.Minute, still+" (resolved)")
		w.want(2*time.Minute, "")
		if sent := w.messages(); len(sent) != 1 {
			t.Errorf("sent %+v", sent)
		}
	})
}

func TestOneCarrierIsOneAlarm(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.business(60)
		w.with(func() {
			w.seen = []alarm.Alarm{{Kind: alarm.Quality, Subject: "out0", Severity: alarm.Warning, Since: time.Now()}}
		})
		w.after(90 * time.Second) // three rounds of OPTIONS
		for i := range 60 {
			w.see(alarm.Gateway, fmt.Sprint("out", i), "is dead")
			w.after(time.Second / 2)
		}
		w.had(stats.MappingGateway, "in", stats.Totals{stats.Attempts: 100})
		w.want(time.Hour, "open gateway out0 is dead (and 52 more)") // 49 gateways, "others", the demotion and the customer
		if sent := w.messages(); len(sent) != 1 || sent[0].Alarm.Group != "carrier telco" {
			t.Errorf("sent %d", len(sent))
		}
		w.had(stats.MappingGateway, "late", stats.Totals{stats.Attempts: 100})
		w.want(6*time.Minute, "open gateway out0 is dead (and 51 more); open mapping-asr late has an ASR of 0% (threshold 10)")
	})
}

func TestRuleChoosesSubjectsAndHours(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) { // at midnight
		w.do(&fsm.Put{Record: &alarms.AlarmRule{ID: "node", Except: []string{"lab"}, QuietHours: "mon-sun 00:00-00:10", Severity: core.Minor, Next: "call about NAME"}})
		w.see(alarm.Node, "lab", "is down")
		w.see(alarm.Node, "n2", "is\x1b"+strings.Repeat("é", 500))
		w.want(9*time.Minute, "pending node lab is down; pending node n2 is "+strings.Repeat("é", 126))
		w.after(2 * time.Minute)
		if sent := w.messages(); len(sent) != 1 || sent[0].Alarm.Next != "call about n2" || sent[0].Alarm.Severity != "minor" {
			t.Errorf("sent %+v", sent)
		}
	})
}

func TestMessageOfDeadLeaderIsRepeatedAndMarked(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.do(&fsm.Put{Record: &alarms.Channel{ID: "other", URL: "https://example.com", Alarms: core.Major, Delay: time.Minute}})
		w.with(func() { w.hang = "noc" })
		w.do(&alarms.RaiseAlarm{Subject: "ups", Text: "fails"})
		if w.after(70 * time.Second); len(w.messages()) != 2 {
			t.Fatal("a channel that hangs delays another")
		}
		w.stop()
		w.with(func() { w.hang = "" })
		w.start()
		w.after(10 * time.Minute)
		if sent := w.messages(); len(sent) != 3 || sent[2].ID != sent[0].ID || sent[0].Attempt != 1 || sent[2].Attempt != 2 {
			t.Errorf("sent %+v", sent)
		}
	})
}

func TestWithoutQuorum(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.see(alarm.Disk, "n2", "is full")
		w.after(2 * time.Minute)
		w.with(func() { w.status.Leader, w.seen, w.sent = "", nil, nil })
		w.see(alarm.Lease, "n1", "is alone")
		w.want(10*time.Minute, "open disk n2 is full; pending lease n1 is alone")
		if sent := w.messages(); len(sent) != 1 || sent[0].Alarm.Line() != "lease n1 has no quorum" {
			t.Errorf("sent %+v", sent)
		}
	})
}
