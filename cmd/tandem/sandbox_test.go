package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/cli"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/node/api"
	"tandem/node/api/reset"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/recording"
	"tandem/node/data/replica/replicatest"
	"tandem/node/data/stats"
	"tandem/node/host/vault"
)

// sandbox runs command lines against the real API and a real state machine, without consensus. It starts in an empty
// directory.
type sandbox struct {
	api.Operator
	t      *testing.T
	url    string
	tokens map[string]string // by role
	env    map[string]string // further environment variables
	cdrs   *cdr.Store        // if not nil, it stores the transfers, and the state cannot be restored
	ahead  atomic.Int64      // by how many microseconds log time is ahead of the wall clock

	mu    sync.Mutex
	state *fsm.State
}

func newSandbox(t *testing.T, keepHistory bool) *sandbox { return sandboxAt(t, fsm.Level, keepHistory) }

// sandboxAt returns a sandbox at the given feature level.
func sandboxAt(t *testing.T, level uint16, keepHistory bool) *sandbox {
	t.Chdir(t.TempDir())
	s := &sandbox{t: t, state: fsm.New(fsm.Config{Level: level}), tokens: map[string]string{}}
	cdrs, err := cdr.Open(t.TempDir(), nil)
	s.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- cdrs.Run(ctx) }()
	t.Cleanup(func() { cancel(); s.check(<-stopped) })
	if keepHistory {
		s.cdrs = cdrs
	}
	keys, err := vault.New(make([]byte, 16))
	s.check(err)
	leader := replicatest.Leader{Commit: s.apply}
	handler, err := api.New(api.Config{
		Node: "n1", Proposer: leader, State: s, Cluster: leader, Operator: s, Vault: keys, CDRs: cdrs, Stats: stats.New(cdrs, nil), Now: s.now,
		Resets: reset.NewMailer(reset.Config{}), Recordings: new(recording.Store),
	})
	s.check(err)
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	s.url = server.URL
	for _, node := range []core.NodeID{"n1", "n2", "n3"} {
		s.commit(&members.NodeUp{Node: node, Incarnation: 1, Level: fsm.Level})
	}
	s.commit(&core.SetParameter{Name: "API_RATE_LIMIT", Value: "10000"})
	for _, role := range []string{client.RoleAdmin, client.RoleViewer} {
		made := client.NewCredential()
		s.tokens[role] = made.String()
		s.commit(&fsm.Put{Record: &access.Token{ID: made.ID, Name: role, Role: role, Hash: made.Hash()}})
	}
	return s
}

func wallTime() core.Time { return core.Time(time.Now().UnixMicro()) }

func (s *sandbox) now() core.Time { return wallTime() + core.Time(s.ahead.Load()) }

func (s *sandbox) check(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sandbox) commit(body core.Body) {
	if r, err := s.apply("", body); err != nil || r.Code != core.OK {
		s.t.Fatal(r, err)
	}
}

func (s *sandbox) apply(key string, body core.Body) (fsm.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	done := s.state.Apply(s.state.Index()+1, fsm.Entry{At: s.now(), Commands: []core.Command{{Key: key, Body: body}}})
	if s.cdrs != nil {
		return done.Results[0], s.cdrs.Append(&done)
	}
	return done.Results[0], nil
}

func (s *sandbox) View(fn func(*fsm.State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn(s.state)
}

func (s *sandbox) Freeze() (view *fsm.View) {
	s.View(func(st *fsm.State) { view = st.Snapshot() })
	return view
}

func (*sandbox) Spread(context.Context) {}

// save returns a function that restores the present state.
func (s *sandbox) save() (restore func()) {
	var snapshot bytes.Buffer
	view := s.Freeze()
	defer view.Release()
	_, err := view.WriteTo(&snapshot)
	s.check(err)
	return func() {
		state, err := fsm.Restore(bytes.NewReader(snapshot.Bytes()))
		s.check(err)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.state = state
	}
}

// run executes a command line, which is split as a shell would split it.
func (s *sandbox) run(line string) (printed string, code int) {
	var out bytes.Buffer
	env := map[string]string{"TANDEM_ADDR": s.url, "TANDEM_TOKEN": s.tokens[client.RoleAdmin]}
	maps.Copy(env, s.env)
	a := &app{&cli.Session{In: io.MultiReader(), Out: &out, ErrOut: &out, Env: func(name string) string { return env[name] }}}
	code = a.run(s.t.Context(), shellWords(strings.TrimPrefix(line, "tandem ")))
	return out.String(), code
}

// shellWords splits a line at spaces, and removes single quotes and backslashes as a POSIX shell does.
func shellWords(line string) (all []string) {
	var word []rune
	begun, quoted, escaped := false, false, false
	for _, c := range line + " " {
		switch {
		case escaped || quoted && c != '\'':
			word, escaped = append(word, c), false
		case c == '\'':
			begun, quoted = true, !quoted
		case c == '\\':
			begun, escaped = true, true
		case c != ' ':
			begun, word = true, append(word, c)
		case begun:
			all, word, begun = append(all, string(word)), nil, false
		}
	}
	return all
}

// must executes command lines that have to succeed, one on each line.
func (s *sandbox) must(lines string) {
	s.t.Helper()
	for line := range strings.Lines(lines) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		if out, code := s.run(line); code != 0 {
			s.t.Fatalf("%s: %s", line, out)
		}
	}
}

func (s *sandbox) write(files map[string]string) {
	for name, text := range files {
		s.check(os.WriteFile(name, []byte(text), 0o600))
	}
}

// objects describes everything that commands can change, apart from records of the past, such as payments.
func (s *sandbox) objects() map[string]string {
	all := map[string]string{}
	s.View(func(st *fsm.State) {
		for _, e := range fsm.Entities() {
			for _, r := range st.Records(&e, "", 1000) {
				describe(st, r, all)
			}
		}
		for _, b := range st.Fraud.BlacklistEntries(0, nil, 1000) {
			all[fmt.Sprint("block ", b.Number, " ", b.List, " ", b.Scope, " ", b.Account)] = fmt.Sprint(b.Until, b.Both, b.Manual, b.Memo)
		}
		for _, a := range st.Alarms.List() {
			all[fmt.Sprint("alarm ", a.ID)] = fmt.Sprint(a.State, a.Until, a.Note)
		}
		for _, m := range st.Members.List() {
			all[string(m.Node)] = fmt.Sprint(m.Draining, m.DrainReason)
		}
		parameters, err := json.Marshal(st.Params())
		all["parameters"] = fmt.Sprint(string(parameters), err)
	})
	return all
}

// describe adds the settings and the contents of a record to a description.
func describe(st *fsm.State, r core.Record, all map[string]string) {
	name := r.Subject().String()
	for _, f := range schema.Of(r) {
		if f.IsSet() {
			all[name+" "+f.Name] = fmt.Sprintf("%s (%x)", f.String(), crc32.ChecksumIEEE(f.Bytes()))
		}
	}
	if r.Subject().ID != lists.Whitelist { // it is created on demand, and an empty list allows nothing
		all[name] = "exists"
	}
	switch r := r.(type) {
	case *ledger.Account:
		all[name] = fmt.Sprint(r.Balance)
	case *lists.NumberTable:
		all[name] = fmt.Sprint(r.Active.Version)
	case *rates.RateTable:
		for _, p := range append([]rates.PendingRates{{Version: r.Active}}, r.Pending...) {
			shown, _ := st.Rates.RateChunks(r.ID, p.Version)
			for layer, version := range []rates.RateChunks{shown, shown.Prices()} {
				for rows := range rates.ByPrefix(version.From("")) {
					if rows = rates.Shortest(rows, core.InstantOf(wallTime()), 0); len(rows) > 0 {
						all[fmt.Sprint(name, " from ", p.From, ", layer ", layer, ": ", rows[0].Prefix)] = fmt.Sprint(rows)
					}
				}
			}
		}
	}
}

// changesSince lists the differences between the present objects and an earlier result of [sandbox.objects].
func (s *sandbox) changesSince(before map[string]string) (changes []string) {
	now, all := s.objects(), maps.Clone(before)
	maps.Copy(all, now)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if before[name] != now[name] {
			changes = append(changes, fmt.Sprintf("%s: %.200q, but was %.200q", name, now[name], before[name]))
		}
	}
	return changes
}
