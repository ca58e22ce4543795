package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/api/reset"
	"tandem/node/client"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/events"
	"tandem/node/data/recording"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/host/budget"
	"tandem/node/host/faults"
	"tandem/node/host/vault"
	"tandem/node/notify/channel"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var epoch = core.Time(time.Date(2026, 11, 21, 10, 0, 0, 0, time.UTC).UnixMicro())

// world is the API over a real state machine, behind a cluster of one node that
// applies commands directly.
type world struct {
	t           testing.TB
	url         string
	handler     http.Handler
	dataDir     string
	cdrs        *cdr.Store
	vault       *vault.Vault
	admin       *client.Client
	logs        *bytes.Buffer
	kept        ring      // SIP messages
	overtaking  core.Body // a competing command that is applied just before each proposal
	feed        *events.Feed
	budgets     budget.Meter
	awaitsClock atomic.Bool
	recordings  *recording.Store
	resets      *reset.Mailer // a test that needs mail must run it
	issuer      fakeIssuer

	mu     sync.Mutex // guards the fields below
	state  *fsm.State
	index  uint64
	at     core.Time
	status cluster.Status
	err    error    // error that all consensus operations return
	late   error    // error that only proposals return
	asked  int      // number of ReadIndex calls
	gone   []string // nodes that were taken out of consensus
	tokens map[string]client.Credential
}

func newWorld(t testing.TB) *world {
	t.Helper()
	return newWorldAt(t, fsm.Level, func(*Config) {})
}

// newWorldAt returns a world whose cluster is at a feature level.
func newWorldAt(t testing.TB, level uint16, configure func(*Config)) *world {
	t.Helper()
	w := offlineWorldAt(t, level, configure)
	server := httptest.NewServer(w.handler)
	t.Cleanup(func() {
		server.Close()
		http.DefaultClient.CloseIdleConnections()
	})
	w.url = server.URL
	w.admin = w.as(client.RoleAdmin)
	return w
}

// newOfflineWorld returns a world that has a handler but no server, so it can run in virtual time.
func newOfflineWorld(t testing.TB, configure func(*Config)) *world {
	t.Helper()
	return offlineWorldAt(t, fsm.Level, configure)
}

func offlineWorldAt(t testing.TB, level uint16, configure func(*Config)) *world {
	t.Helper()
	w := &world{
		t: t, state: fsm.New(fsm.Config{Level: level}), at: epoch, logs: &bytes.Buffer{}, tokens: map[string]client.Credential{},
		kept: ring{trace.New(trace.Config{})},
		status: cluster.Status{
			ID: "n1", ClusterID: "c1", State: "Leader", Leader: "n1", Term: 3,
			Members: []cluster.Member{{ID: "n1", Addr: "10.0.0.11:7946", Alive: true}, {ID: "n2", Addr: "10.0.0.12:7946", Alive: true}, {ID: "n3", Addr: "10.0.0.13:7946"}},
			Peers: []cluster.Peer{
				{ID: "n1", Addr: "10.0.0.11:7946", Voter: true, Leader: true},
				{ID: "n2", Addr: "10.0.0.12:7946", Voter: true, LastContact: 20 * time.Millisecond},
				{ID: "n3", Addr: "10.0.0.13:7946", Voter: true, LastContact: time.Second},
			},
		},
	}
	store, err := cdr.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error)
	sums := stats.New(store, nil)
	writing, stop := context.WithCancel(context.Background())
	go func() { stopped <- store.Run(writing) }()
	go func() { stopped <- sums.Run(ctx); stop() }()
	w.cdrs, w.dataDir = store, t.TempDir()
	w.feed = events.New(1)
	v, err := vault.New(make([]byte, 16))
	if err != nil {
		t.Fatal(err)
	}
	logs := slog.NewJSONHandler(checkedLog{w}, &slog.HandlerOptions{Level: slog.LevelDebug})
	w.resets = reset.NewMailer(reset.Config{View: w.View, Propose: w.Propose, Channels: channel.Opener{Vault: v}, Logger: slog.New(logs)})
	w.recordings = w.newRecordings()
	cfg := Config{
		IdentityTransport: &w.issuer,
		Resets:            w.resets, Recordings: w.recordings,
		Node: "n1", Version: "1.2.3", Proposer: w, State: w, Cluster: w, Operator: w, CDRs: store, Stats: sums, Traces: w.kept,
		Lookups: refuseAll, History: fixedHistory{}, Branches: oneOldNode{},
		Chaos:   faults.New("n1", slog.New(slog.DiscardHandler)),
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "tandem_calls_active 7") }),
		Events:  w.feed,
		Budgets: &w.budgets,
		Vault:   v,
		DataDir: w.dataDir,
		Logger:  slog.New(logs),
	}
	configure(&cfg)
	w.vault = cfg.Vault
	if w.handler, err = New(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		if err := errors.Join(<-stopped, <-stopped); err != nil {
			t.Error(err)
		}
	})
	w.apply("", &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level, Version: "1.2.3"})
	return w
}

// checkedLog stores the API's log, and fails the test if an operation returns an error that it does not list.
type checkedLog struct{ *world }

func (l checkedLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(unlistedProblem)) {
		l.t.Errorf("add this error to internal/openapi/errors.go: %s", line)
	}
	return l.logs.Write(line)
}

// as returns a client whose token has the given role.
func (w *world) as(role string) *client.Client {
	w.t.Helper()
	c, err := client.New(client.Config{Addrs: []string{w.url}, Token: w.token(role)})
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

func (w *world) token(role string) string {
	w.t.Helper()
	if w.tokens[role].ID == "" {
		made := client.NewCredential()
		w.tokens[role] = made
		w.must(&fsm.Put{Record: &access.Token{ID: made.ID, Name: role, Role: role, Hash: made.Hash()}})
	}
	return w.tokens[role].String()
}

// allowListening gives the administrator's token the permission to listen to calls, which no role includes.
func (w *world) allowListening() {
	w.token(client.RoleAdmin)
	token, _ := w.state.Access.Token(w.tokens[client.RoleAdmin].ID)
	token.MayListen, token.MayCall = true, true
	w.must(&fsm.Put{Record: &token})
}

// apply advances log time by a millisecond and commits a command.
func (w *world) apply(key string, body core.Body) fsm.Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.index++
	w.at = w.at.Add(time.Millisecond)
	done := w.state.Apply(w.index, fsm.Entry{At: w.at, Commands: []core.Command{{Key: key, Body: body}}})
	w.feed.Publish(w.index, w.at, w.state.Notices())
	if err := w.cdrs.Append(&done); err != nil {
		w.t.Error(err)
	}
	return done.Results[0]
}

// must commits a command that has to succeed.
func (w *world) must(body core.Body) fsm.Result {
	w.t.Helper()
	r := w.apply("", body)
	if r.Code != core.OK {
		w.t.Fatalf("%s: %s: %s", body.Kind(), r.Code, r.Detail)
	}
	return r
}

// wait lets log time pass.
func (w *world) wait(d time.Duration) {
	w.mu.Lock()
	w.at = w.at.Add(d)
	w.mu.Unlock()
	w.apply("", &fsm.Tick{})
}

func (w *world) breakWith(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = err
	if errors.Is(err, cluster.ErrNoLeader) {
		w.status.Leader = ""
	}
}

func (w *world) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// Propose implements Proposer. It encodes and decodes the command, as in production.
func (w *world) Propose(_ context.Context, _ cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	w.mu.Lock()
	late := cmp.Or(w.err, w.late)
	w.mu.Unlock()
	if late != nil {
		return fsm.Result{}, late
	}
	b, err := fsm.AppendBody(nil, key, body)
	if err != nil {
		return fsm.Result{}, err
	}
	key, body, err = fsm.DecodeBody(b)
	if err != nil {
		return fsm.Result{}, err
	}
	if w.overtaking != nil {
		w.must(w.overtaking)
	}
	return w.apply(key, body), nil
}

// View implements State.
func (w *world) View(fn func(*fsm.State)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn(w.state)
}

// Freeze implements State.
func (w *world) Freeze() *fsm.View {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state.Snapshot()
}

// ReadIndex implements Cluster.
func (w *world) ReadIndex(context.Context) (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked++
	return w.index, w.err
}

// Status implements Cluster.
func (w *world) Status() cluster.Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	st := w.status
	st.Commit, st.Applied = w.index, w.index
	return st
}

// Backup implements Operator. It writes a complete backup, or stops partway if the test has set an error.
func (w *world) Backup(_ context.Context, out io.Writer) (backup.Manifest, error) {
	b := backup.NewWriter(out, []byte("key"), backup.Head{ClusterID: "c1"})
	if _, err := io.WriteString(b.State(), strings.Repeat("state", 100_000)); err != nil {
		return backup.Manifest{}, err
	}
	if err := w.failure(); err != nil {
		return backup.Manifest{}, err
	}
	return b.Close(7, epoch.Std())
}

// Transfer implements Operator.
func (w *world) Transfer(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.status.Leader = "n2"
	return w.err
}

// Remove implements Operator. It simulates a cluster of three voters, so a removal requires force.
func (w *world) Remove(_ context.Context, node string, force bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !force {
		return fmt.Errorf("remove %s: %w: 2 voters would be left, but at least 3 are required", node, cluster.ErrQuorum)
	}
	w.gone = append(w.gone, node)
	return w.err
}

// HostsTime implements Cluster.
func (*world) HostsTime() (time.Time, bool) { return time.Now(), true }

// AwaitsClock implements Cluster.
func (w *world) AwaitsClock() bool { return w.awaitsClock.Load() }

// Spread implements Operator: there is no other replica to wait for.
func (*world) Spread(context.Context) {}

// request makes a plain HTTP request and returns the response and its body.
func (w *world) request(method, path, token, body string, headers ...string) (*http.Response, string) {
	w.t.Helper()
	req, err := http.NewRequestWithContext(w.t.Context(), method, w.url+path, strings.NewReader(body))
	if err != nil {
		w.t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		w.t.Fatal(err)
	}
	defer res.Body.Close()
	if res.Header.Get("Content-Type") == client.EventStreamType {
		return res, "" // an event stream never ends
	}
	b, err := io.ReadAll(res.Body)
	if err != nil {
		w.t.Fatal(err)
	}
	return res, string(b)
}

// problemOf returns the API problem that err contains.
func problemOf(t *testing.T, err error) *client.Problem {
	t.Helper()
	var p *client.Problem
	if !errors.As(err, &p) {
		t.Fatalf("error %v is no problem of the API", err)
	}
	return p
}

// wants checks the HTTP status and the problem code of an error.
func wants(t *testing.T, err error, status int, code string) *client.Problem {
	t.Helper()
	p := problemOf(t, err)
	if p.Status != status || p.Code != code {
		t.Fatalf("problem %d %s (%s), want %d %s", p.Status, p.Code, p.Detail, status, code)
	}
	if p.Node != "n1" || p.Type != "/problems/"+code || p.Title == "" || p.Detail == "" {
		t.Errorf("problem is not complete: %+v", p)
	}
	return p
}

const carrier = `prefix,area,price,first,next
44,United Kingdom,0.02,1,1
4420,London,0.01,60,60
8613,China Mobile,0.0145,1,1
`

// business sets up a customer with a mapping gateway, a carrier with a routing gateway, rates and a balance.
func (w *world) business() {
	w.t.Helper()
	c, ctx := w.admin, w.t.Context()
	ok := func(err error) {
		w.t.Helper()
		if err != nil {
			w.t.Fatal(err)
		}
	}
	for _, table := range []string{"retail", "wholesale"} {
		_, _, err := c.PutRateTable(ctx, table, client.RateTableSettings{Currency: "USD"})
		ok(err)
		_, err = c.ImportRates(ctx, table, []byte(carrier), client.ImportQuery{})
		ok(err)
	}
	_, _, err := c.PutAccount(ctx, "acme", client.AccountSettings{Type: client.AccountCustomer, Currency: "USD", RateTable: "retail"})
	ok(err)
	_, _, err = c.PutAccount(ctx, "telco", client.AccountSettings{Type: client.AccountCarrier, Currency: "USD", RateTable: "wholesale"})
	ok(err)
	_, err = c.TopUp(ctx, "acme", client.Payment{Amount: 100_000_000}, "")
	ok(err)
	_, _, err = c.PutMappingGateway(ctx, "acme-in", client.MappingSettings{Account: "acme", Addrs: []string{"192.0.2.10"}})
	ok(err)
	_, _, err = c.PutRoutingGateway(ctx, "telco-out", client.RoutingSettings{
		Account: "telco", Prefixes: []string{""}, Addrs: []string{"203.0.113.9"},
	})
	ok(err)
}

// place starts a call and has it answered.
func (w *world) place(n byte, callee string) core.CallID {
	w.t.Helper()
	id := core.CallID{15: n}
	source, err := core.ParseAddr("192.0.2.10:5060")
	if err != nil {
		w.t.Fatal(err)
	}
	start := calls.StartCall{Call: id, Source: source, SourceVia: "udp", Caller: "442071234567", Callee: callee, SIPCallID: "x@y"}
	w.owned(&start)
	w.owned(&calls.AnswerCall{Call: id, Epoch: 1, Codec: "PCMA"})
	return id
}

// owned commits a command on behalf of node n1.
func (w *world) owned(body core.Body) fsm.Result {
	w.t.Helper()
	r := w.tryOwned(body)
	if r.Code != core.OK {
		w.t.Fatalf("%s: %s: %s", body.Kind(), r.Code, r.Detail)
	}
	return r
}

// tryOwned is like owned, but the command may be rejected.
func (w *world) tryOwned(body core.Body) fsm.Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.index++
	w.at = w.at.Add(time.Millisecond)
	origin := core.Origin{Node: "n1", Incarnation: 1, Seq: w.index, Low: w.index}
	done := w.state.Apply(w.index, fsm.Entry{At: w.at, Commands: []core.Command{{Origin: origin, Body: body}}})
	if err := w.cdrs.Append(&done); err != nil {
		w.t.Error(err)
	}
	return done.Results[0]
}
