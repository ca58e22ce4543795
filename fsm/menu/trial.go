package menu

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"tandem/fsm/core"
)

// callOutcomes maps the inputs of a trial to the ways in which a dialled call can end.
var callOutcomes = map[string]core.EndReason{"answered": core.EndNormal, "busy": core.EndBusy, "no-answer": core.EndNoAnswer}

// Try runs the menu without a call, and returns the positions that the caller passes. Whenever the menu waits, Try takes
// the next input:
//
//   - for keys: the keys, such as "12#", or "timeout"
//   - for an HTTP service: its response, or "timeout"
//   - for a dialled call: "answered", "busy" or "no-answer"
//
// It returns an error if an input does not fit.
func (m *Menu) Try(caller string, inputs []string) ([]Dialogue, error) {
	t := trial{Run: Run{Menu: m, Host: trialHost{}, Dialogue: Dialogue{Caller: caller}}}
	t.advance(Input{})
	for _, input := range inputs {
		if err := t.take(input); err != nil {
			return nil, fmt.Errorf("invalid input %.*q: %w", core.MaxName, input, err)
		}
	}
	return t.passed, nil
}

type trial struct {
	Run
	passed []Dialogue
}

// advance applies an input, and continues until the menu needs another input or ends.
func (t *trial) advance(in Input) {
	for ; ; in = (Input{}) {
		t.Advance(in)
		t.passed = append(t.passed, t.Dialogue)
		if t.Wait == Reading || t.Wait == Asking || t.Wait == Talking || t.Wait == Ending {
			return
		}
	}
}

func (t *trial) take(input string) error {
	switch {
	case t.Wait == Ending:
		return errors.New("the call has already ended")
	case t.Wait == Talking:
		reason, ok := callOutcomes[input]
		if !ok {
			return errors.New("the menu has dialled a number: use answered, busy or no-answer")
		}
		t.Dialogue = *t.AfterCall(reason == core.EndNormal, reason, 0)
		t.advance(Input{})
	case input == "timeout":
		t.advance(Input{})
	case t.Wait == Asking:
		t.advance(Input{Answered: true, Answer: input})
	case input == "" || strings.Trim(input, keys) != "":
		return errors.New("the menu waits for keys: use 0 to 9, *, # or timeout")
	default:
		for i := 0; i < len(input) && t.Wait == Reading; i++ {
			t.advance(Input{Key: input[i]})
		}
	}
	return nil
}

// trialHost is a [Host] without calls or money. It accepts every PIN and every number.
type trialHost struct{}

// Recognise implements [Host].
func (trialHost) Recognise(*Dialogue) bool { return false }

// Hash implements [Host].
func (trialHost) Hash(pin core.Hash, _ byte) core.Hash { return pin }

// SignIn implements [Host].
func (trialHost) SignIn(d *Dialogue) string {
	d.Payer = "trial"
	return ""
}

// TopUp implements [Host].
func (trialHost) TopUp(*Dialogue) string { return "" }

// Balance implements [Host].
func (trialHost) Balance(*Dialogue) string { return "amount:10:USD" }

// Quote implements [Host].
func (trialHost) Quote(*Dialogue) time.Duration { return time.Hour }

// Dial implements [Host].
func (trialHost) Dial(*Dialogue) string { return "" }

// Release implements [Host].
func (trialHost) Release() {}

// Pressed implements [Host].
func (trialHost) Pressed(*Dialogue, byte) {}
