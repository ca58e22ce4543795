package call

import (
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// submit proposes a command of a call. A StartCall first gets the answers of the lookups that
// apply to it; their time counts towards the time that it may take.
func (c *Control) submit(cmd Command, done func(fsm.Result, error)) {
	if start, ok := cmd.Body.(*calls.StartCall); ok && c.cfg.Lookups != nil {
		if questions := c.cfg.Lookups.Questions(start); len(questions) > 0 {
			informed := *start // the call may read its own meanwhile
			c.submitAnswered(cmd, &informed, questions, &informed.Answers, done)
			return
		}
	}
	if divert, ok := cmd.Body.(*calls.DivertCall); ok && c.cfg.Lookups != nil {
		if questions := c.cfg.Lookups.DiversionQuestions(divert); len(questions) > 0 {
			informed := *divert
			c.submitAnswered(cmd, &informed, questions, &informed.Answers, done)
			return
		}
	}
	c.cfg.Proposer.Submit(cmd, done)
}

// submitAnswered proposes a command with another body, once the answers have been put into that.
func (c *Control) submitAnswered(cmd Command, body core.Body, questions []calls.Question, into *[]calls.LookupAnswer, done func(fsm.Result, error)) {
	c.cfg.Lookups.Ask(questions, func(answers []calls.LookupAnswer) {
		*into, cmd.Body = answers, body
		c.cfg.Proposer.Submit(cmd, done)
	})
}

// lookingUp returns how many calls wait for a server. They say nothing about the cluster's load.
func (c *Control) lookingUp() int {
	if c.cfg.Lookups == nil {
		return 0
	}
	return c.cfg.Lookups.Waiting()
}
