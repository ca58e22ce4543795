package fsm_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// edited returns a text with a few random insertions and deletions.
func edited(rng *rand.Rand, text []byte) []byte {
	text = slices.Clone(text)
	for range rng.IntN(6) {
		at, fresh := rng.IntN(len(text)+1), make([]byte, rng.IntN(60))
		for i := range fresh {
			fresh[i] = byte(rng.IntN(3)) // few values, so that ranges repeat
		}
		text = slices.Replace(text, at, min(at+rng.IntN(20), len(text)), fresh...)
	}
	return text
}

func partsOf(c *calls.Call) [][]byte { return [][]byte{c.DialogA, c.DialogB, c.Media} }

// A command with a Delta either stores exactly the parts that its sender has meant, or changes nothing.
func TestDeltaIsExactOrRejected(t *testing.T) {
	p, id, rng := storyAt(t, 2), call("c1"), rand.New(rand.NewPCG(1, 2))
	p.must("topup acme 5\nstart c1")
	earlier, codes := p.liveCall(id), map[core.Code]int{}
	for range 1500 {
		now := p.liveCall(id)
		meant := [][]byte{edited(rng, now.DialogA), edited(rng, now.DialogB), edited(rng, now.Media[:min(len(now.Media), 500)])}
		if rng.IntN(20) == 0 {
			meant = [][]byte{[]byte("short"), []byte("again"), nil}
		}
		delta, intact := now.Delta(meant[0], meant[1], meant[2]), false
		switch rng.IntN(5) {
		case 0: // another command has overtaken this one
			delta = earlier.Delta(meant[0], meant[1], meant[2])
		case 1:
			delta[rng.IntN(len(delta))] ^= 1 << rng.IntN(8)
		case 2:
			delta = delta[:1+rng.IntN(len(delta)-1)]
		default:
			intact = true
		}
		code := p.applyBody(&calls.Progress{Call: id, Epoch: 1, Delta: delta}).Code
		want := partsOf(now)
		for i := range want {
			if code == core.OK && len(meant[i]) > 0 {
				want[i] = meant[i]
			}
		}
		if got := partsOf(p.liveCall(id)); code != core.OK && (intact || code != core.Outdated) || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("%v after the delta %x:\n%x\nwant\n%x", code, delta, got, want)
		}
		codes[code]++
		earlier = now
	}
	if codes[core.OK] < 500 || codes[core.Outdated] < 500 {
		t.Errorf("results: %v", codes)
	}
}

func TestAnswerWithDelta(t *testing.T) {
	early, other := bytes.Repeat([]byte("early dialog "), 30), bytes.Repeat([]byte("another fork "), 30)
	final := append(slices.Clone(early), "and its SDP"...)
	for name, c := range map[string]struct {
		level  uint16
		stored []byte
		want   core.Code
	}{
		"the record that the sender has read": {2, early, core.OK},
		"a record that has changed":           {2, other, core.Outdated},
		"feature level 1":                     {1, early, core.Outdated},
	} {
		p, id := storyAt(t, c.level), call("c1")
		p.must("topup acme 5\nstart c1")
		p.applyBody(&calls.Progress{Call: id, Epoch: 1, DialogA: c.stored})
		answer := &calls.AnswerCall{Call: id, Epoch: 1, Delta: (&calls.Call{DialogA: early}).Delta(final, nil, nil)}
		for range 2 { // a repetition has the same result
			code := p.applyBody(answer).Code
			rec, wantState, wantDialog := p.liveCall(id), calls.CallRinging, c.stored
			if c.want == core.OK {
				wantState, wantDialog = calls.CallAnswered, final
			}
			if code != c.want || rec.State != wantState || !bytes.Equal(rec.DialogA, wantDialog) || len(answer.Delta) > 30 {
				t.Errorf("%s: %v after %d bytes, state %v, dialog %q", name, code, len(answer.Delta), rec.State, rec.DialogA)
			}
		}
	}
}
