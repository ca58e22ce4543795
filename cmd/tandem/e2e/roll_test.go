//go:build e2e

package e2e_test

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/internal/upgrade"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/schema"
	"tandem/node/call/passport/passporttest"
	"tandem/node/client"
)

// A cluster under traffic gets a rolling upgrade between two builds of this source, and back. No call may be lost or
// fail, and the nodes' states must stay equal. TestUpgrade starts from the previous release instead.
func TestRoll(t *testing.T) {
	old, fresh := build(t, "previous"), build(t, "next")
	s := newHeld(t, holding{exe: old, voice: length(40, 200), cps: 20})
	intact := s.fill()
	churn := s.churn(length(5.0, 20.0))
	for _, to := range []struct{ exe, version string }{{fresh, "next"}, {old, "previous"}} {
		begun := time.Now()
		if err := s.roll(to.exe, to.version); err != nil {
			t.Fatal(err)
		}
		intact()
		t.Logf("rolled to %s in %v", to.version, time.Since(begun).Round(time.Second))
	}
	churn()
	s.finish()
}

// All nodes are restarted in turn by SIGTERM, which drains them.
func TestRollingRestart(t *testing.T) {
	s := newHeld(t, holding{voice: length(40, 200), cps: 20})
	churn := s.churn(length(5.0, 20.0))
	var moves, others []time.Duration // audio gaps: the p99 of the calls in each move, and all gaps of the other calls
	for i := range s.c.Nodes() {
		s.quiet()
		s.gaps()
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		err := s.c.Terminate(ctx, i)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		if up := s.established(); up < s.calls() {
			t.Errorf("after the stop of %s %d of %d calls are up", s.c.Name(i), up, s.calls())
		}
		if err := s.c.Run(i); err != nil {
			t.Fatal(err)
		}
		if err := s.c.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.quiet() // its address has moved twice by then
		for ip, gaps := range s.gaps() {
			if ip != s.c.IP(i) {
				others = append(others, gaps...)
				continue
			}
			p50, p99, longest := percentiles(gaps)
			moves = append(moves, p99)
			t.Logf("%s stopped and back: %d calls, silent for p50 %v, p99 %v, at most %v", s.c.Name(i), len(gaps), round(p50), round(p99), round(longest))
		}
	}
	const goal = 40 * time.Millisecond        // two packets
	_, stayed, longest := percentiles(others) // these gaps are caused by the machine's load
	t.Logf("calls that did not move were silent for p99 %v, at most %v", round(stayed), round(longest))
	measured(t, "p99 of the gaps of planned moves", slices.Max(moves), stayed+goal)
	churn()
	s.finish()
}

// roll upgrades the cluster to a program.
func (s *held) roll(exe, version string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Minute)
	defer cancel()
	var each []*client.Client
	for i := range s.c.Nodes() {
		each = append(each, s.c.Replica(i))
	}
	fleet, err := upgrade.NewFleet(ctx, s.api, each)
	if err != nil {
		return err
	}
	s.c.SetExe(exe)
	return upgrade.Run(ctx, upgrade.Config{
		Fleet: fleet, Store: upgrade.NewStore(filepath.Join(s.t.TempDir(), "upgrade.json")), Want: version, Reason: "test", KeepLevel: true,
		Restart: func(ctx context.Context, n client.Node) error {
			i, err := strconv.Atoi(n.Node[1:])
			if err != nil {
				return err
			}
			if err := s.c.Terminate(ctx, i-1); err != nil {
				return err
			}
			return s.c.Run(i - 1)
		},
		Report: func(node, text string) { s.t.Logf("%s  %s", node, text) },
		Waits:  upgrade.Waits{Hash: length(time.Second, 10*time.Second)},
	})
}

// fill creates an object of every entity of the last frozen version, with all its settings, and
// returns the check that every node still has them.
func (s *held) fill() (intact func()) {
	text, err := os.ReadFile("../../../fsm/testdata/versions/level-1/settings.json")
	all, bad := schema.Decode(text)
	// The frozen version has placeholders for certificates, which the API rejects.
	root := passporttest.NewRoot("root")
	signer, key := root.Signer(365*24*time.Hour), all["signing key/7700"].(map[string]any)
	key["certificate"], key["private_key"] = signer.PEM(), signer.KeyPEM()
	all["trust list/7700"].(map[string]any)["certificates"] = root.PEM()
	provider := all["payment provider/7700"].(map[string]any)
	provider["webhook_secret"] = "a-secret-of-the-provider"
	status, _, unknown := s.api.Status(s.t.Context())
	var doc objects.Document
	for name, settings := range all {
		o := objects.Object{Entity: fsm.EntityNamed(filepath.Dir(name)), ID: filepath.Base(name), Settings: settings.(map[string]any)}
		if status.Level > 1 {
			s.dropMisplaced(o)
		}
		doc.Objects = append(doc.Objects, o)
	}
	if err := errors.Join(err, bad, unknown, doc.Apply(s.t.Context(), s.api, objects.Options{})); err != nil {
		s.t.Fatal(err)
	}
	delete(key, "private_key") // secrets cannot be read back
	delete(provider, "webhook_secret")
	return func() {
		for i := range s.c.Nodes() {
			err := doc.Apply(s.t.Context(), s.c.Replica(i), objects.Options{Report: func(step objects.Step) {
				if step.Action != objects.Unchanged {
					s.t.Errorf("%s has lost settings: %+v", s.c.Name(i), step)
				}
			}})
			if err != nil {
				s.t.Error(err)
			}
		}
	}
}

// dropMisplaced removes the restrictions that level 2 rejects because they would have no effect, as the upgrade notes ask.
func (s *held) dropMisplaced(o objects.Object) {
	r := o.Entity.New(o.ID)
	succeeds(s.t, schema.Of(r).Load(o.Settings))
	for _, f := range access.Misplaced(o.Entity, r) {
		settings, path := o.Settings, strings.Split(f.Path(), ".")
		for _, group := range path[:len(path)-1] {
			settings = settings[group].(map[string]any)
		}
		delete(settings, path[len(path)-1])
	}
}

// churn places short calls. The returned function stops them and checks that none has failed.
func (s *held) churn(cps float64) func() {
	s.t.Helper()
	end := s.short(cps, nil)
	return func() {
		s.t.Helper()
		if calls := end(); len(answered(s.t, calls)) < len(calls) {
			s.t.Error("short calls failed")
		}
	}
}

// short places short calls to all targets except the ones that skip excludes. The returned function stops the calls and
// returns their outcomes.
func (s *held) short(cps float64, skip func(netip.AddrPort) bool) func() []load.Outcome {
	s.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var carriers sync.WaitGroup
	carrying, over := context.WithCancel(context.Background())
	p := s.placeWith(carrying, &carriers, ctx, 1, &part{name: "short"}, load.CallersConfig{CPS: cps, Talk: 2 * time.Second, Skip: skip})
	return func() []load.Outcome {
		s.t.Helper()
		cancel()
		if err := <-p.done; err != nil {
			s.t.Error(err)
		}
		over()
		carriers.Wait()
		return p.outcomes
	}
}

// build builds the program with another version number.
func build(t *testing.T, version string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tandem-"+version)
	cmd := exec.Command("go", "build", "-trimpath", "-o", path, "-ldflags", "-s -w -X main.version="+version, "./cmd/tandem")
	cmd.Dir = "../../.."
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return path
}
