package chaos_test

import (
	"cmp"
	"hash/crc32"
	"strings"
	"testing"

	"tandem/chaos"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// replayChanged applies the logs of random runs to new states, after change has modified each entry.
func replayChanged(t *testing.T, change func(a *alone, seed uint64, e *fsm.Entry)) {
	for seed := *from; seed < *from+cmp.Or(*seeds, 8); seed++ {
		a := newAlone(seed, new(totals))
		// These calls derive the most values from other calls. They come first, before random changes reject most of them.
		for range 40 {
			oneOf(a, a.referStep, a.referStep, a.menuStep, a.forwardStep)()
		}
		for range 300 {
			a.step()
		}
		twin := chaos.Twin{State: fsm.New(fsm.Config{})}
		for i, logged := range a.log {
			e, err := fsm.DecodeEntry(logged)
			if err != nil {
				t.Fatal(err)
			}
			change(a, seed, &e)
			if _, err = twin.Apply(uint64(i+1), e); err == nil && (i%32 == 0 || i == len(a.log)-1) {
				err = twin.Restore()
			}
			if err != nil {
				t.Errorf("invariants: seed %d, index %d: %s: %v", seed, i+1, fsm.Describe(&e.Commands[0]), err)
				break
			}
		}
	}
}

// TestExtremeTextsSwarm gives the texts of random commands their longest or emptiest value. Everything that Apply derives
// from them must fit into its field.
func TestExtremeTextsSwarm(t *testing.T) {
	replayChanged(t, func(a *alone, seed uint64, e *fsm.Entry) {
		// A changed configuration rejects most calls, so every second seed changes only the calls.
		if _, call := e.Commands[0].Body.(*calls.StartCall); seed%2 == 0 && !call {
			return
		}
		odd := a.rng.IntN(8) == 0 && e.Commands[0].Origin.Seq > 1
		e.Commands[0].Body = withTexts(e.Commands[0].Body, func(text string, limit int) string {
			// A name gets the same value wherever it appears, so that most commands are still accepted.
			choice := crc32.Update(uint32(seed), crc32.IEEETable, []byte(text)) % 12
			number := text != "" && strings.Trim(text, "+0123456789") == ""
			switch {
			case odd && a.rng.IntN(4) == 0:
				return ""
			case number && limit >= core.MaxRaw && choice < 9:
				at := oneOf(a, 1, len(text))
				return text[:at] + strings.Repeat("-", limit-len(text)) + text[at:] // separators leave the number as it is
			case odd && a.rng.IntN(4) == 0, text != "" && choice == 0 && seed%2 == 1, text != "" && limit >= core.MaxMemo && choice < 4:
				return text + strings.Repeat("1", limit-len(text))
			}
			return text
		})
	})
}

// withTexts returns a command with other texts, or the same command if the result could not get into the log.
func withTexts(body core.Body, replace func(text string, limit int) string) core.Body {
	if c, ok := body.(*fsm.Change); ok {
		_, inner, _ := fsm.DecodeBody(c.Do)
		c.Do, _ = fsm.AppendBody(nil, "", withTexts(inner, replace))
	}
	const header = 3 // version, kind and an empty key
	encoded, _ := fsm.AppendBody(nil, "", body)
	if _, changed, err := fsm.DecodeBody(append(encoded[:header], wire.ReplaceTexts(body.Fields, replace)...)); err == nil {
		return changed
	}
	return body
}

// TestSkippedStepsSwarm skips random commands and scheduled jobs. The state must keep its invariants, and a restored
// replica must suspend the same work.
func TestSkippedStepsSwarm(t *testing.T) {
	replayChanged(t, func(a *alone, _ uint64, e *fsm.Entry) {
		switch body, _, _ := fsm.Asked(&e.Commands[0]); {
		case e.Commands[0].Origin.Seq <= 1:
		case body.Kind() == core.KindEndCall && a.rng.IntN(4) == 0:
			e.Skip = []string{"1", "settlement"}
		case a.rng.IntN(20) == 0:
			e.Skip = []string{oneOf(a, "1", "1", "1", "-1", "calls", "ledger", "invoices", "dids", "rates", "fraud", "directory", "keys")}
		}
	})
}
