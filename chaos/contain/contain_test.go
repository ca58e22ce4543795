package contain_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos/contain"
)

func TestPanicIsNeverHidden(t *testing.T) {
	for _, log := range []*slog.Logger{nil, slog.Default()} {
		if contain.Catch(contain.Func(log, "job", func() { panic("bug") })) == nil {
			t.Error("a panic was contained although nothing reports it")
		}
	}
}

func TestJobIsRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports []*contain.Panic
		log := contain.Logger(slog.Default(), func(p *contain.Panic) { reports = append(reports, p) }).With("a", 1).WithGroup("g")
		began := time.Now()
		contain.Restart(t.Context(), log, "job", func() {
			if len(reports) < 3 {
				panic("bug")
			}
		})
		if p := reports[2]; time.Since(began) != 7*time.Second || p.Work != "job" || !strings.Contains(p.Stack, t.Name()) {
			t.Errorf("after %v: %+v", time.Since(began), *p)
		}
	})
}

func buggyPart() { panic("bug") }

func TestGroupPassesAPanicToItsOwner(t *testing.T) {
	var g contain.Group
	g.Go(buggyPart)
	g.Go(func() {})
	if p := contain.Catch(g.Wait); p == nil || p.Value != "bug" || !strings.Contains(p.Stack, "buggyPart") {
		t.Errorf("Wait has panicked with %v", p)
	}
}
