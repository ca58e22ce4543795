package lookup

import (
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
)

// Inquiry asks other servers for the data that a command needs, and calls done with a copy of the command that holds
// their answers. It never blocks, and may call done before it returns.
type Inquiry func(done func(informed core.Body))

// InquiryFor returns the inquiry that must be made before a command is proposed. It returns nil if the command needs no
// inquiry, which is true of most commands, or if c is nil.
func (c *Client) InquiryFor(body core.Body) Inquiry {
	if c == nil {
		return nil
	}
	var questions []directory.Question
	switch b := body.(type) {
	case *calls.StartCall:
		now := c.now()
		if c.state.View(func(s *fsm.State) { questions = s.Calls.Questions(b, now) }); len(questions) > 0 {
			informed := *b // copy, because the call may read the original concurrently
			return c.asking(questions, &informed, &informed.Answers)
		}
	case *calls.DivertCall:
		if c.state.View(func(s *fsm.State) { questions = b.Questions(s.Calls) }); len(questions) > 0 {
			informed := *b
			return c.asking(questions, &informed, &informed.Answers)
		}
	case *calls.ReferCall:
		now := c.now()
		if c.state.View(func(s *fsm.State) { questions = b.Questions(s.Calls, now) }); len(questions) > 0 {
			informed := *b
			return c.asking(questions, &informed, &informed.Answers)
		}
	case *ivr.Continue:
		if b.Key == 0 {
			return func(done func(core.Body)) { c.Inform(*b, func(informed *ivr.Continue) { done(informed) }) }
		}
	}
	return nil
}

// asking returns an inquiry that queries the lookup servers and stores their answers in *into, a field of body.
func (c *Client) asking(questions []directory.Question, body core.Body, into *[]directory.LookupAnswer) Inquiry {
	return func(done func(core.Body)) {
		c.Ask(questions, func(answers []directory.LookupAnswer) {
			*into = answers
			done(body)
		})
	}
}
