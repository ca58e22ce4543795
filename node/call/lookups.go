package call

import (
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ivr"
)

// submit proposes a command to the cluster. If the command dials a number or continues a voice menu, submit first runs
// any external lookups and adds their answers to it. The lookups count towards the command's timeout.
func (c *Control) submit(cmd Command, done func(fsm.Result, error)) {
	if start, ok := cmd.Body.(*calls.StartCall); ok && c.cfg.Lookups != nil {
		if questions := c.cfg.Lookups.Questions(start); len(questions) > 0 {
			informed := *start // copy, because the call may read the original concurrently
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
	if order, ok := cmd.Body.(*calls.ReferCall); ok && c.cfg.Lookups != nil {
		if questions := c.cfg.Lookups.TransferQuestions(order); len(questions) > 0 {
			informed := *order
			c.submitAnswered(cmd, &informed, questions, &informed.Answers, done)
			return
		}
	}
	if input, ok := cmd.Body.(*ivr.Continue); ok && input.Key == 0 && c.cfg.Lookups != nil {
		c.cfg.Lookups.Inform(*input, func(informed *ivr.Continue) {
			cmd.Body = informed
			c.cfg.Proposer.Submit(cmd, done)
		})
		return
	}
	c.cfg.Proposer.Submit(cmd, done)
}

// submitAnswered queries the lookup servers, stores their answers in *into, and then submits cmd to the cluster.
func (c *Control) submitAnswered(cmd Command, body core.Body, questions []calls.Question, into *[]calls.LookupAnswer, done func(fsm.Result, error)) {
	c.cfg.Lookups.Ask(questions, func(answers []calls.LookupAnswer) {
		*into, cmd.Body = answers, body
		c.cfg.Proposer.Submit(cmd, done)
	})
}

// lookingUp returns the number of calls waiting for a lookup server. These calls put no load on the cluster.
func (c *Control) lookingUp() int {
	if c.cfg.Lookups == nil {
		return 0
	}
	return c.cfg.Lookups.Waiting()
}
