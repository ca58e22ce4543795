package menu

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/fsm/core"
)

const (
	// PINLength is the number of digits in the PIN of a calling card.
	PINLength = 14
	// maxInputs is the number of key presses and timeouts after which a dialogue is ended. The limit exists because
	// each input is written to the replicated log.
	maxInputs = 2000

	defaultTries   = 3
	defaultKeyWait = 6 * time.Second
	defaultAskWait = 2 * time.Second
	defaultEcho    = 5 * time.Minute
)

// Host gives a voice menu access to the rest of the switch: calling cards, balances and calls. Methods that can fail
// return a string, failure. It is empty on success, and otherwise names the error prompt to play to the caller.
type Host interface {
	// Recognise signs the caller in without a PIN if the caller's number is bound to a card or an account. It reports
	// whether the caller was signed in.
	Recognise(d *Dialogue) bool
	// Hash adds one digit to the hash of a PIN.
	Hash(pin core.Hash, digit byte) core.Hash
	// SignIn authenticates the caller by calling card. The card is identified by the hash of its PIN (d.PIN).
	SignIn(d *Dialogue) (failure string)
	// TopUp transfers the balance of a prepaid card to the paying account (d.Payer). The card is identified by the hash
	// of its PIN (d.PIN).
	TopUp(d *Dialogue) (failure string)
	// Balance returns the available money of d.Payer as a phrase to be spoken, such as "amount:12.50:USD".
	Balance(d *Dialogue) string
	// Quote returns the talk time that the account d.Payer can afford for a call to the number d.Target. It returns 0
	// if the call would be rejected.
	Quote(d *Dialogue) time.Duration
	// Dial calls the number in d.Target and connects the menu's caller to that call.
	Dial(d *Dialogue) (failure string)
	// Release hangs up the outgoing call that the menu placed with the Dial method.
	Release()
	// Pressed notifies event subscribers that the caller has pressed a key. It is not called for secret input, such as
	// a PIN.
	Pressed(d *Dialogue, key byte)
}

// Input is an event that advances a dialogue: either the caller has pressed a key, or the current wait has ended.
type Input struct {
	Key      byte   // 0-9, *, # or A-D; 0 means that the wait is over
	Answered bool   // the HTTP service of an ask step has answered
	Answer   string // see [ValidAnswer]
}

// keys lists the DTMF keys.
const keys = "0123456789*#ABCD"

// IsKey reports whether a byte is one of the 16 DTMF keys.
func IsKey(key byte) bool { return strings.IndexByte(keys, key) >= 0 }

// ValidAnswer reports whether a text that an HTTP service returned to a voice menu is safe to insert into spoken
// phrases, URLs and phone numbers.
func ValidAnswer(text string) bool {
	return len(text) <= core.MaxName && core.IsName(cmp.Or(strings.Trim(text, "+*#"), "0"))
}

// Run holds everything that a voice menu needs to process one input, such as a key press: the menu, the caller's
// progress in it, and details of the call.
type Run struct {
	Dialogue
	Menu     *Menu // nil if the menu or its access number has been deleted
	Host     Host
	Call     core.CallID
	Language string
	Now      core.Time
}

// Advance moves the voice menu forward after an input, such as a key press. It updates r.Dialogue, and copies slices
// before changing them so that the dialogue in the replicated state is not modified.
func (r *Run) Advance(in Input) {
	r.Seq, r.Visited = r.Seq+1, slices.Clone(r.Visited)
	switch {
	case r.Wait == Ending:
	case r.Wait == Talking:
		if in.Key == '#' { // the owner reports only the second key of ##
			r.Host.Release()
		}
	case r.Menu == nil || r.Seq > maxInputs || r.Wait != Starting && r.Menu.index(r.Step) < 0:
		r.end("goodbye")
	case in.Key == 0:
		r.proceed(in)
	default:
		for in.Key != '#' && (r.Wait == Starting || r.Wait == Listening) { // callers who know the menu type ahead
			r.proceed(Input{})
		}
		if r.Wait == Reading {
			r.press(in.Key)
		}
	}
}

func (r *Run) step() *Step { return &r.Menu.Steps[r.Menu.index(r.Step)] }

// proceed continues the voice menu after a wait has ended for a reason other than a key press.
func (r *Run) proceed(in Input) {
	switch r.Wait {
	case Starting:
		r.Message = "pause:500" // phones need a moment before they play audio
		r.enter(0)
	case Reading:
		r.read()
	case Asking:
		r.forgetSecrets()
		if in.Answered = in.Answered && ValidAnswer(in.Answer); in.Answered {
			r.visit(r.Step).Value, r.Latest = in.Answer, in.Answer
		}
		r.leave(in.Answered)
	case Quoting:
		if talk := r.Host.Quote(&r.Dialogue); talk > 0 {
			if talk >= time.Minute {
				talk = talk.Truncate(time.Minute)
			}
			r.await(Dialling, fmt.Sprintf("time-left duration:%d", talk/time.Second), 0)
			return
		}
		fallthrough // dial all the same, so that the rejection is counted and gets its CDR
	case Dialling:
		if r.Message = r.Host.Dial(&r.Dialogue); r.Message != "" {
			r.leave(false)
			return
		}
		r.await(Talking, "", 0)
	case Connected:
		for i := range r.Visited { // a follow-on call is not a retry
			r.Visited[i].Times = 0
		}
		r.leave(true)
	default:
		r.leave(r.Wait != Failed)
	}
}

// leave finishes the current step and enters the next step, which depends on whether the current step has succeeded.
func (r *Run) leave(succeeded bool) { r.enter(r.Menu.after(r.Menu.index(r.Step), succeeded)) }

// enter starts step i of the IVR menu, or ends the call if i is negative.
func (r *Run) enter(i int) {
	r.Keys, r.PIN, r.Target = "", core.Hash{}, ""
	if i < 0 {
		r.end("")
		return
	}
	s := &r.Menu.Steps[i]
	r.Step = s.Name
	v := r.visit(s.Name)
	if v.Times++; v.Times > cmp.Or(s.Tries, defaultTries) {
		r.end("goodbye")
		return
	}
	say := expand(s.Say, r.value)
	switch s.Action {
	case Play:
		r.await(Listening, say, 0)
	case Balance:
		r.await(Listening, cmp.Or(say, "balance")+" "+r.Host.Balance(&r.Dialogue), 0)
	case Card, TopUp:
		if s.Action == Card && (r.Payer != "" || r.Host.Recognise(&r.Dialogue)) {
			r.leave(true)
			return
		}
		r.await(Reading, cmp.Or(say, "enter-pin"), cmp.Or(s.Timeout, defaultKeyWait))
	case Collect:
		r.await(Reading, say, cmp.Or(s.Timeout, defaultKeyWait))
	case Branch:
		r.branch(s)
	case Ask, Dial:
		r.aim(s, say)
	case Echo:
		r.await(Echoing, say, cmp.Or(s.Timeout, defaultEcho))
	default:
		r.end(say)
	}
}

func (r *Run) branch(s *Step) {
	for c := range strings.FieldsSeq(s.Value) {
		if match, name, _ := strings.Cut(c, "="); match == r.Latest {
			r.enter(r.Menu.index(name))
			return
		}
	}
	r.leave(false)
}

// aim starts a voice menu step that either queries an HTTP service or dials a number. It fills in the step's template
// to get the URL or the number, and stores the result in r.Target.
func (r *Run) aim(s *Step, say string) {
	wait, limit, value := Dialling, core.MaxNumber, r.value
	if s.Action == Ask {
		escape := strings.NewReplacer("+", "%2B", "#", "%23", "*", "%2A")
		wait, limit, value = Asking, MaxTarget, func(name string) string { return escape.Replace(r.value(name)) }
	} else if r.Payer != "" {
		wait = Quoting
	}
	if r.Target = expand(s.Value, value); r.Target == "" || len(r.Target) > limit {
		r.leave(false)
		return
	}
	r.await(wait, say, 0)
}

// AskTimeout returns how long the HTTP service of a dialogue's current step may take to answer.
func (m *Menu) AskTimeout(d *Dialogue) time.Duration {
	if i := m.index(d.Step); i >= 0 && m.Steps[i].Timeout > 0 {
		return min(m.Steps[i].Timeout, LongestAsk)
	}
	return defaultAskWait
}

// press adds a key to the current step's input. Unless the step reads a single key, # ends the input and * clears it.
func (r *Run) press(key byte) {
	s := r.step()
	limit, pin := int(cmp.Or(s.Digits, core.MaxNumber)), s.Action != Collect
	if pin {
		limit = PINLength
	}
	if !pin && !s.Secret {
		r.Host.Pressed(&r.Dialogue, key)
	}
	switch {
	case limit == 1:
		r.Keys = string(key)
	case key == '#' && r.Keys == "": // the caller has ended an input that was already complete
		return
	case key == '#':
		limit = 0
	case key == '*':
		r.Keys, r.PIN = "", core.Hash{}
	case pin:
		r.Keys, r.PIN = r.Keys+"*", r.Host.Hash(r.PIN, key)
	default:
		r.Keys += string(key)
	}
	r.Say, r.Since = "", r.Now
	if len(r.Keys) >= limit {
		r.read()
	}
}

// read processes the keys that the caller has entered at the current step, and moves on to the next step.
func (r *Run) read() {
	switch s := r.step(); {
	case r.Keys == "":
		r.leave(false)
	case s.Action == Card:
		r.Message = r.Host.SignIn(&r.Dialogue)
		r.leave(r.Message == "")
	case s.Action == TopUp:
		failure := r.Host.TopUp(&r.Dialogue)
		r.Message = cmp.Or(failure, "topped-up")
		r.leave(failure == "")
	default:
		if r.visit(s.Name).Value, r.Latest = r.Keys, r.Keys; s.Secret {
			r.Latest = ""
		}
		r.leave(true)
	}
}

// await makes the voice menu play a phrase to the caller and then wait. The phrase is a list of prompts separated by
// spaces. A prompt is skipped if it does not fit within [core.MaxMemo] bytes.
func (r *Run) await(w Wait, phrase string, timeout time.Duration) {
	say, separator := "", ""
	if r.Language != "" {
		separator = r.Language + "/"
	}
	for item := range strings.FieldsSeq(r.Message + " " + phrase) {
		if len(say)+len(separator)+len(item) <= core.MaxMemo {
			say, separator = say+separator+item, ","
		}
	}
	r.Wait, r.Say, r.Since, r.InputTimeout, r.Message = w, say, r.Now, timeout, ""
}

// end erases the caller's input, plays a final phrase and then ends the call.
func (r *Run) end(phrase string) {
	r.Keys, r.PIN, r.Target, r.Visited = "", core.Hash{}, "", nil
	r.await(Ending, phrase, 0)
}

// visit returns the Visit record for the named step. It creates the record if the caller has not reached that step
// before.
func (r *Run) visit(step string) *Visit {
	if i := slices.IndexFunc(r.Visited, func(v Visit) bool { return v.Step == step }); i >= 0 {
		return &r.Visited[i]
	}
	// An operator may have edited the menu during the call. Forget visits to steps that no longer exist, so that the
	// list of visits never has more than maxSteps entries.
	r.Visited = slices.DeleteFunc(r.Visited, func(v Visit) bool { return r.Menu.index(v.Step) < 0 })
	r.Visited = append(r.Visited, Visit{Step: step})
	return &r.Visited[len(r.Visited)-1]
}

// value returns the text that replaces the placeholder {name}.
func (r *Run) value(name string) string {
	switch name {
	case "caller":
		return r.Caller
	case "callee":
		return r.Access
	case "call":
		return fmt.Sprintf("%x", r.Call[:])
	}
	return r.visit(name).Value
}

func (r *Run) forgetSecrets() {
	for _, s := range r.Menu.Steps {
		if s.Secret && s.Action == Collect {
			r.visit(s.Name).Value = ""
		}
	}
}
