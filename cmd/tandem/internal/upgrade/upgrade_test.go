package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/cluster/format"
	"tandem/node/client"
)

// world is a fake cluster. A drain takes a moment, and a restart begins a new incarnation with the installed version.
type world struct {
	t *testing.T

	mu        sync.Mutex // guards the fields below
	nodes     map[string]*client.Node
	leader    string
	level     uint16
	installed string          // the installed version
	log       []string        // the actions performed so far
	wrongHash string          // node whose state differs
	held      map[string]bool // nodes whose drain survives a restart
	unready   string          // node that does not take calls
	dead      string          // node that does not come back
	alarms    []client.Alarm
	changes   []client.LevelChange
}

func newWorld(t *testing.T) (*world, *Fleet) {
	t.Helper()
	w := &world{t: t, held: map[string]bool{}, nodes: map[string]*client.Node{}, leader: "n1", level: 1, installed: "v2"}
	var all *client.Client
	var each []*client.Client
	for _, name := range []string{"n1", "n2", "n3"} {
		w.nodes[name] = &client.Node{Node: name, Up: true, Incarnation: 1, Version: "v1", Level: 1, Calls: 5, Addresses: []client.ServiceAddress{{IP: name}}}
		srv := httptest.NewServer(http.StripPrefix(client.Prefix, w.handler(name)))
		t.Cleanup(srv.Close)
		c, err := client.New(client.Config{Addrs: []string{srv.URL}})
		if err != nil {
			t.Fatal(err)
		}
		each, all = append(each, c), c
	}
	f, err := NewFleet(t.Context(), all, each)
	if err != nil {
		t.Fatal(err)
	}
	return w, f
}

func (w *world) possible() uint16 {
	return min(w.nodes["n1"].Level, w.nodes["n2"].Level, w.nodes["n3"].Level)
}

// handler is the API of one node.
func (w *world) handler(name string) http.Handler {
	mux := http.NewServeMux()
	answer := func(pattern string, do func(r *http.Request) any) {
		mux.HandleFunc(pattern, func(rw http.ResponseWriter, r *http.Request) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if err := json.NewEncoder(rw).Encode(do(r)); err != nil {
				w.t.Error(err)
			}
		})
	}
	answer("GET /status", func(*http.Request) any {
		s := client.Status{Cluster: "c1", Node: name, Leader: w.leader, Health: client.Healthy, Voters: 3, InStep: 3, Level: w.level, Format: format.Name(w.level), Applied: 1000}
		s.PossibleLevel, s.Alarms = w.possible(), w.alarms
		s.Ready, s.NotReady = w.nodes[name].Up && !w.nodes[name].Draining && name != w.unready, "not ready"
		for _, n := range w.nodes {
			if !n.Up {
				s.Health, s.InStep = client.Degraded, s.InStep-1
			}
		}
		return s
	})
	answer("GET /nodes", func(*http.Request) any {
		list := client.List[client.Node]{}
		for _, n := range w.nodes {
			list.Items = append(list.Items, *n)
		}
		return list
	})
	answer("GET /nodes/{id}", func(r *http.Request) any { return w.nodes[r.PathValue("id")] })
	answer("POST /nodes/{id}/drain", func(r *http.Request) any {
		n := w.nodes[r.PathValue("id")]
		var d client.DrainRequest
		w.held[n.Node] = json.NewDecoder(r.Body).Decode(&d) == nil && d.Persistent
		w.log = append(w.log, "drain "+n.Node)
		n.Draining, n.Drained, n.Calls, n.Addresses = true, true, 0, []client.ServiceAddress{}
		if w.leader == n.Node {
			w.leader = map[string]string{"n1": "n2", "n2": "n3", "n3": "n1"}[n.Node]
		}
		return n
	})
	answer("POST /nodes/{id}/undrain", func(r *http.Request) any {
		n := w.nodes[r.PathValue("id")]
		n.Draining, w.held[n.Node] = false, false
		return n
	})
	answer("GET /raft/hashes", func(*http.Request) any {
		hash := "same"
		if name == w.wrongHash {
			hash = "other"
		}
		return client.List[client.Checkpoint]{Items: []client.Checkpoint{{Index: 2048, Hash: hash}, {Index: 1024, Hash: hash}}}
	})
	answer("GET /level", func(*http.Request) any {
		return client.Level{Level: w.level, Possible: w.possible(), Changes: w.changes, Confirmation: fmt.Sprint(len(w.changes))}
	})
	answer("PUT /level", func(r *http.Request) any {
		var l client.LevelSetting
		if err := json.NewDecoder(r.Body).Decode(&l); err != nil || l.Confirm != fmt.Sprint(len(w.changes)) {
			w.t.Error(l, err)
		}
		w.level = l.Level
		w.log = append(w.log, fmt.Sprint("level ", l.Level))
		return client.Done{}
	})
	return mux
}

// config returns a configuration that upgrades the fake cluster to v2, which supports feature level 2.
func (w *world) config(f *Fleet, path string) Config {
	return Config{
		Fleet: f, Store: NewStore(path), Want: "v2", Report: func(string, string) {},
		Waits: Waits{Drain: time.Second, Return: time.Second, Home: time.Second, Hash: time.Second},
		Restart: func(_ context.Context, n client.Node) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.log = append(w.log, "restart "+n.Node)
			if n.Node == w.dead {
				w.nodes[n.Node].Up = false
				return nil
			}
			*w.nodes[n.Node] = client.Node{Node: n.Node, Up: true, Incarnation: n.Incarnation + 1, Version: w.installed, Level: 2, Draining: w.held[n.Node]}
			return nil
		},
	}
}

// did returns the actions performed since the last call.
func (w *world) did() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	log := w.log
	w.log = nil
	return strings.Join(log, ", ")
}

func TestRun(t *testing.T) {
	w, f := newWorld(t)
	path := filepath.Join(t.TempDir(), "state", "upgrade.json")
	if err := Run(t.Context(), w.config(f, path)); err != nil {
		t.Fatal(err)
	}
	// n1 is the leader, so it is upgraded last.
	if did := w.did(); did != "drain n2, restart n2, drain n3, restart n3, drain n1, restart n1, level 2" {
		t.Error(did)
	}
	st, ok, err := NewStore(path).Read()
	if err != nil || !ok || !st.Ended || !slices.Equal(st.Done, []string{"n2", "n3", "n1"}) {
		t.Errorf("%+v, %v, %v", st, ok, err)
	}
}

// A run stops at the first failed check and leaves the other nodes alone. Once the cause is fixed, it continues with
// the same node.
func TestDoubt(t *testing.T) {
	for _, c := range []struct {
		name, step, why string
		breaks, heals   func(*world)
	}{
		{"the new program does not start", "return", "not joined the cluster",
			func(w *world) { w.dead = "n2" }, func(w *world) { w.dead = "" }},
		{"it is not the new program", "return", "runs version v1, not v2",
			func(w *world) { w.installed = "v1" }, func(w *world) { w.installed = "v2" }},
		{"its state differs", "hash", "its state differs",
			func(w *world) { w.wrongHash = "n2" }, func(w *world) { w.wrongHash = "" }},
		{"it takes no calls", "home", "not ready",
			func(w *world) { w.unready = "n2" }, func(w *world) { w.unready = "" }},
		{"another node is down", "check", "node n3 is down",
			func(w *world) { w.nodes["n3"].Up = false }, func(w *world) { w.nodes["n3"].Up = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, f := newWorld(t)
			c.breaks(w)
			cfg := w.config(f, filepath.Join(t.TempDir(), "upgrade.json"))
			err := Run(t.Context(), cfg)
			var d *StepError
			if !errors.As(err, &d) || d.Node != "n2" || d.Step != c.step || !strings.Contains(err.Error(), c.why) || d.Next == "" {
				t.Fatalf("%+v", err)
			}
			if did := w.did(); strings.Contains(did, "n3") || strings.Contains(did, "n1") {
				t.Errorf("did %s", did)
			}
			if st, _, err := cfg.Store.Read(); err != nil || st.Stopped == "" || st.Node != "n2" {
				t.Errorf("%+v, %v", st, err)
			}
			w.mu.Lock()
			if w.nodes["n2"].Draining != (c.step != "check") {
				t.Errorf("after the failed step: %+v", w.nodes["n2"])
			}
			c.heals(w)
			w.mu.Unlock()
			if err := Run(t.Context(), cfg); err != nil {
				t.Error(err)
			}
			if did := w.did(); !strings.HasSuffix(did, "level 2") {
				t.Errorf("did %s", did)
			}
		})
	}
}

// A pause takes effect before the next step. The next run continues with the same node.
func TestPause(t *testing.T) {
	w, f := newWorld(t)
	cfg := w.config(f, filepath.Join(t.TempDir(), "upgrade.json"))
	cfg.Replace = func(_ context.Context, n client.Node) error {
		if n.Node == "n3" {
			return cfg.Store.Pause()
		}
		return nil
	}
	if err := Run(t.Context(), cfg); !errors.Is(err, ErrPaused) {
		t.Fatal(err)
	}
	if did := w.did(); did != "drain n2, restart n2, drain n3" {
		t.Error(did)
	}
	cfg.Replace = nil
	if err := Run(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	if did := w.did(); did != "drain n3, restart n3, drain n1, restart n1, level 2" { // an existing drain may not be persistent
		t.Error(did)
	}
	if err := cfg.Store.Pause(); !errors.Is(err, ErrNone) {
		t.Errorf("paused what has ended: %v", err)
	}
	cfg.Want = "v3"
	if _, err := cfg.Store.Begin("c1", "v3"); err != nil {
		t.Errorf("a new upgrade after one that has ended: %v", err)
	}
	if _, err := cfg.Store.Begin("c1", "v4"); err == nil {
		t.Error("another upgrade was begun beside one that has not ended")
	}
}

// A node that runs the new program already is not restarted again after a pause.
func TestPauseAfterRestart(t *testing.T) {
	w, f := newWorld(t)
	cfg := w.config(f, filepath.Join(t.TempDir(), "upgrade.json"))
	restart := cfg.Restart
	cfg.Restart = func(ctx context.Context, n client.Node) error {
		return errors.Join(restart(ctx, n), cfg.Store.Pause())
	}
	if err := Run(t.Context(), cfg); !errors.Is(err, ErrPaused) {
		t.Fatal(err)
	}
	cfg.Restart = restart
	if err := Run(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	if did := w.did(); did != "drain n2, restart n2, drain n3, restart n3, drain n1, restart n1, level 2" {
		t.Error(did)
	}
}

func TestUnsupportedLevelStopsNoNode(t *testing.T) {
	w, f := newWorld(t)
	cfg := w.config(f, filepath.Join(t.TempDir(), "upgrade.json"))
	cfg.Levels = format.Levels{Oldest: 2, Newest: 3}
	if err := Run(t.Context(), cfg); !errors.Is(err, format.ErrMismatch) || !strings.Contains(err.Error(), "run Tandem 0.2 first") || w.did() != "" {
		t.Error(err)
	}
}

func TestSingleNodeIsNotDrained(t *testing.T) {
	w, f := newWorld(t)
	w.nodes["n2"].Witness, w.nodes["n3"].Witness = true, true
	if err := Run(t.Context(), w.config(f, filepath.Join(t.TempDir(), "upgrade.json"))); !errors.Is(err, ErrSingleNode) || w.did() != "" {
		t.Error(err)
	}
}

func TestNoNodeRunsAProgramThatFailsItsProof(t *testing.T) {
	const all = "drain n2, restart n2, drain n3, restart n3, drain n1, restart n1, level 2"
	differs := errors.New("entry 7 differs")
	before := func(proven bool, err error) Proof {
		return Proof{Before: func(context.Context, string) (bool, error) { return proven, err }}
	}
	onNode := func(err error) Proof {
		return Proof{OnNode: func(_ context.Context, n client.Node) error {
			if n.Node != "n2" {
				t.Errorf("checked %s", n.Node)
			}
			return err
		}}
	}
	for name, c := range map[string]struct {
		proof Proof
		did   string
		warns bool
	}{
		"none": {Proof{}, all, true}, "nothing to compare": {before(false, nil), all, true},
		"proven": {before(true, nil), all, false}, "differs": {before(false, differs), "", false},
		"proven on a node": {onNode(nil), all, false}, "differs on a node": {onNode(differs), "drain n2", false},
	} {
		w, f := newWorld(t)
		cfg, warned := w.config(f, filepath.Join(t.TempDir(), "upgrade.json")), false
		cfg.Proof, cfg.Report = c.proof, func(_, text string) { warned = warned || strings.Contains(text, "NOT CHECKED") }
		err := Run(t.Context(), cfg)
		if did := w.did(); did != c.did || warned != c.warns || errors.Is(err, differs) != (c.did != all) {
			t.Errorf("%s: did %q, warned %t: %v", name, did, warned, err)
		}
		if _, begun, _ := cfg.Store.Read(); begun != (c.did != "") {
			t.Errorf("%s: there is a progress file: %t", name, begun)
		}
	}
}

// A node whose replay has differed holds the state of its peers, so only its alarm shows the fault.
func TestStateAlarmStopsTheUpgrade(t *testing.T) {
	w, f := newWorld(t)
	w.alarms = []client.Alarm{{Others: []client.Symptom{{Kind: "state", Subject: "n2", Text: "bills differently"}}}}
	err := Run(t.Context(), w.config(f, filepath.Join(t.TempDir(), "upgrade.json")))
	if did := w.did(); err == nil || !strings.Contains(err.Error(), "n2 bills differently") || did != "drain n2, restart n2" {
		t.Errorf("did %q: %v", did, err)
	}
}

func TestChangedObjectsNeedAConfirmation(t *testing.T) {
	w, f := newWorld(t)
	w.changes = []client.LevelChange{{Object: "blacklist"}}
	cfg := w.config(f, filepath.Join(t.TempDir(), "upgrade.json"))
	cfg.Confirm = func(client.Level) bool { return false }
	if err := Run(t.Context(), cfg); !errors.Is(err, ErrUnconfirmed) || !strings.HasSuffix(w.did(), "restart n1") {
		t.Error(err)
	}
	if _, _, err := RaiseLevel(t.Context(), f.any, func(l client.Level) bool { return len(l.Changes) == 1 }); err != nil || w.did() != "level 2" {
		t.Error(err)
	}
}
