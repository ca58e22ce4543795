package call

import "fmt"

// phase is the stage that a call has reached on the node that owns it. The package comment lists the transitions.
type phase uint8

const (
	created   phase = iota // the call has not had its first event
	starting               // StartCall is being committed; nothing has been dialled
	hunting                // candidates are being tried
	answering              // the callee sent a 200; AnswerCall is in progress
	talking                // both sides know that they are connected
	ending                 // EndCall is being committed
	over                   // the call has ended and only waits for late messages
)

func (p phase) String() string {
	return [...]string{"created", "starting", "hunting", "answering", "talking", "ending", "over"}[p]
}

// leadsTo reports whether a call may change from phase p to the given phase.
func (p phase) leadsTo(to phase) bool {
	switch to {
	case starting:
		return p == created
	case hunting:
		return p == created || p == starting
	case answering:
		return p == hunting
	case talking:
		return p == created || p == answering
	case ending:
		return p != created && p != over
	}
	return to == over
}

// enter is the only method that changes the phase.
func (c *Call) enter(to phase) {
	if !c.phase.leadsTo(to) {
		c.do(bug{fmt.Errorf("call: phase %s after %s", to, c.phase)})
	}
	c.phase = to
}
