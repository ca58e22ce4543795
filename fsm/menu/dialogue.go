package menu

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// MaxTarget is the maximum length in bytes of a URL or number after its placeholders have been replaced.
const MaxTarget = 1024

// Wait says what a dialogue is waiting for.
type Wait uint8

// The states in which a voice menu can wait. In most states, the menu plays a phrase (Dialogue.Say) and then waits for
// a timeout (Dialogue.InputTimeout). When the timeout expires, the node that owns the call reports an [Input] with no
// key pressed. The states Talking and Ending have no such timeout.
const (
	Starting  Wait = iota // the call has just been answered
	Listening             // the caller hears a phrase, which a key skips
	Reading               // the caller is pressing keys
	Asking                // the owner must fetch the URL in Target
	Quoting               // the owner must query the lookup servers about the number in Target, so that it can be priced
	Dialling              // like Quoting, but the number is then dialled
	Talking               // another call is ringing or connected
	Connected             // the other call has ended after it was answered
	Failed                // the other call has ended without an answer
	Echoing               // the caller hears itself
	Ending                // the owner must hang up after Say
)

// Dialogue is the position of one caller in a menu. It is part of the call's record, so that the caller continues at
// the same position after a node failover. A stored Dialogue is never modified.
type Dialogue struct {
	Access string // the access number that the caller has dialled
	Caller string
	Payer  string // the account of the caller's card or bound number; empty until the caller has signed in
	Card   string // the card that Payer belongs to, if any
	Bound  bool   // the caller was recognised by its number, and has entered no PIN

	Seq          uint32 // number of changes so far; an input is applied only if it names the current number
	Info         uint32 // identifies the SIP INFO that carried the latest key, to recognise its retransmission
	Step         string
	Wait         Wait
	Say          string    // a phrase of package media/prompt
	Since        core.Time // when Say begins
	InputTimeout time.Duration
	Target       string

	Keys    string    // the keys that the step has read; a PIN is stored as one * for each digit
	PIN     core.Hash // keyed hash of the digits of a PIN so far
	Latest  string    // the result of the latest collect or ask step, for branch steps
	Message string    // a prompt that precedes the phrase of the next step
	Visited []Visit
}

// Visit records how often a caller has reached a menu step, and the value that the step has collected: the caller's
// keys or the response of an HTTP service.
type Visit struct {
	Step  string
	Times uint8
	Value string
}

// Fields implements [core.Encodable].
func (v *Visit) Fields(c *wire.Codec) {
	core.WireName(c, &v.Step)
	c.U8(&v.Times)
	core.WireName(c, &v.Value)
	c.Extra().End()
}

// Fields implements [core.Encodable].
func (d *Dialogue) Fields(c *wire.Codec) {
	core.WireDigits(c, &d.Access)
	core.WireDigits(c, &d.Caller)
	core.WireName(c, &d.Payer)
	core.WireName(c, &d.Card)
	c.Bool(&d.Bound)
	c.U32(&d.Seq)
	c.U32(&d.Info)
	core.WireName(c, &d.Step)
	wire.Enum(c, &d.Wait, Ending)
	core.WireMemo(c, &d.Say)
	wire.Int(c, &d.Since)
	wire.Int(c, &d.InputTimeout)
	c.String(&d.Target, MaxTarget)
	core.WireName(c, &d.Keys)
	c.Fixed(d.PIN[:])
	core.WireName(c, &d.Latest)
	core.WireName(c, &d.Message)
	wire.Slice(c, &d.Visited, maxSteps, core.WireEach[Visit])
	c.Extra().End()
}

// AfterCall returns the new state of a voice menu after an outbound call that the menu placed has ended. If the
// outbound call was not answered, its end reason decides which prompt the caller hears, such as "busy".
func (d Dialogue) AfterCall(answered bool, reason core.EndReason, now core.Time) *Dialogue {
	d.Seq, d.Wait, d.Say, d.Since, d.InputTimeout = d.Seq+1, Failed, "", now, 0
	switch {
	case answered:
		d.Wait = Connected
	case reason == core.EndBusy:
		d.Message = "busy"
	case reason == core.EndNoAnswer || reason == core.EndTimeout:
		d.Message = "no-answer"
	case reason != core.EndCanceled:
		d.Message = "not-connected"
	}
	return &d
}
