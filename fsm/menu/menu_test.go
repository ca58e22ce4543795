package menu

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

func parse(t *testing.T, account, steps string) *Menu {
	t.Helper()
	m := &Menu{ID: "m", Account: account}
	if err := schema.Of(m).Named("steps").Parse(steps); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestCheck(t *testing.T) {
	for steps, want := range map[string]string{
		"a|play|x,a|hangup":            "already in use",
		"a|hangup,b|play|x":            `step "b" can never be reached`,
		"a|play|x||b":                  `step "b" not found`,
		"a|branch||1=b":                `step "b" not found`,
		"a|branch||1":                  "write the cases",
		"a|play":                       "a sound is required",
		"a|dial||44":                   "no account would pay",
		"a|card||||b,b|dial||44":       "no account would pay",
		"a|balance":                    "needs the caller's calling card",
		"a|ask||file://x/y":            "must be a URL",
		"a|collect,b|ask||http://{a}/": "must be a URL",
		"a|ask||http://h/||||4s":       "the timeout for an HTTP request can be at most",
		"a|play|digits:{b}":            "invalid placeholder {b}",
		"a|collect||||||||true,b|play|digits:{a}":      "holds secret digits",
		"a|play|x||a||||21":                            "at most 20",
		"a|card,b|collect,c|dial||{b}|b|b":             "",
		"a|collect||||||||true,b|ask||http://h/?x={a}": "",
	} {
		if err := parse(t, "", steps).Check(); want == "" && err != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", steps, err, want)
		}
	}
}

// recorder is a Host that accepts one PIN, and notes the keys and numbers that it gets.
type recorder struct{ seen string }

func (*recorder) Recognise(*Dialogue) bool           { return false }
func (*recorder) Hash(h core.Hash, d byte) core.Hash { h[0] += d - '0'; return h }
func (*recorder) TopUp(*Dialogue) string             { return "" }
func (*recorder) Balance(*Dialogue) string           { return "amount:5:USD" }
func (*recorder) Quote(*Dialogue) time.Duration      { return 150 * time.Second }
func (h *recorder) Dial(d *Dialogue) string          { h.seen += "(" + d.Target + ")"; return "" }
func (h *recorder) Release()                         { h.seen += "(release)" }
func (h *recorder) Pressed(_ *Dialogue, key byte)    { h.seen += string(key) }

func (*recorder) SignIn(d *Dialogue) string {
	if d.PIN[0] != PINLength {
		return "invalid-pin"
	}
	d.Payer = "card"
	return ""
}

func TestAdvance(t *testing.T) {
	const choice = "hi|play|welcome,key|collect|options||||1,pick|branch||1=one *=hi||key,one|dial||4420"
	const ask = "pin|collect||||||||true,check|ask||http://h/?p={pin}&c={caller}||no,yes|hangup|{check},no|hangup|blocked"
	const card = "pin|card,left|balance,to|collect|enter-number,out|dial||{to}"
	// In an input, a dot ends the wait, and ! ends it with the answer "ok".
	for _, c := range []struct{ steps, input, want string }{
		{choice, ".", "hi pause:500,welcome "},
		{choice, ".1.", "one  1(4420)"},
		{choice, "..*", "hi welcome *"},
		{choice, "..999", "key goodbye 999"},
		{choice, ".....", "key goodbye "},
		{choice, "1.#", "one  1(4420)(release)"},
		{ask, ".12*34#", "check  http://h/?p=34&c=49"},
		{ask, ".34#!", "yes ok "},
		{ask, ".34#.", "no blocked "},
		{card, ".11111111111111#", "left balance,amount:5:USD "},
		{card, ".11111111111112#", "pin invalid-pin,enter-pin "},
		{card, ".1111111111111144#.", "out time-left,duration:120 44#44"},
	} {
		h := new(recorder)
		r := Run{Menu: parse(t, "acme", c.steps), Host: h, Dialogue: Dialogue{Caller: "49"}}
		for _, key := range []byte(c.input) {
			if key == '.' || key == '!' {
				r.Advance(Input{Answered: key == '!', Answer: "ok"})
			} else {
				r.Advance(Input{Key: key})
			}
			if strings.Contains(fmt.Sprint(r.Dialogue), "111") {
				t.Errorf("the digits of a PIN are stored: %+v", r.Dialogue)
			}
		}
		if r.Wait == Talking {
			r.Target = ""
		}
		if got := r.Step + " " + r.Say + " " + h.seen + r.Target; got != c.want {
			t.Errorf("%s with %s: got %q, want %q", c.steps, c.input, got, c.want)
		}
	}
}

// Whatever a caller does, the dialogue can be encoded and comes to an end.
func TestEveryDialogueEnds(t *testing.T) {
	m := parse(t, "acme", "a|collect|"+strings.Repeat("digits:{a} ", 14)+"|||b|||20,b|ask||http://h/"+strings.Repeat("{a}", 60)+"|c|c|||20,c|branch||1=c||a|||20")
	if err := m.Check(); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := Run{Menu: m, Host: new(recorder), Language: strings.Repeat("x", core.MaxName)}
		for r.Wait != Ending {
			in := Input{Key: "0123456789"[rng.IntN(10)]}
			if rng.IntN(1+int(seed)*5) == 0 {
				in = Input{Answered: true, Answer: []string{"1", "a b", "../x"}[rng.IntN(3)]}
			}
			r.Advance(in)
			if core.Encode(nil, &r.Dialogue); r.Seq > maxInputs+1 {
				t.Fatalf("seed %d: the dialogue does not end", seed)
			}
		}
	}
}

// A menu dials a second number only if the dial step names another step.
func TestTry(t *testing.T) {
	const choice = "key|collect|welcome||||1,pick|branch||1=sales 2=support||key,"
	const plain, chained = choice + "sales|dial||41,support|dial||42", choice + "sales|dial||41|support|key,support|dial||42"
	for _, c := range []struct{ steps, inputs, want string }{
		{plain, "1 answered", "41 end"},
		{plain, "1 busy", "41 end"},
		{plain, "9 timeout 2", "42"},
		{plain, "timeout timeout timeout", "end"},
		{chained, "1 answered", "41 42"},
		{chained, "1 no-answer 1", "41 41"},
		{"pin|card,desk|ask||http://h/,out|dial||{desk}", "1# 43", "43"},
		{plain, "busy", "error"},
		{plain, "1 2", "error"},
		{plain, "1 busy 1", "error"},
	} {
		var got []string
		passed, err := parse(t, "acme", c.steps).Try("49", strings.Fields(c.inputs))
		if err != nil {
			got = append(got, "error")
		}
		for _, d := range passed {
			switch d.Wait {
			case Talking:
				got = append(got, d.Target)
			case Ending:
				got = append(got, "end")
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s with %s: got %q and %v, want %q", c.steps, c.inputs, got, err, c.want)
		}
	}
}
