package call

import "tandem/fsm"

// submit proposes a command of a call. A StartCall first gets the answers of the lookups that
// apply to it; their time counts towards the time that it may take.
func (c *Control) submit(cmd Command, done func(fsm.Result, error)) {
	if start, ok := cmd.Body.(*fsm.StartCall); ok && c.cfg.Lookups != nil {
		if questions := c.cfg.Lookups.Questions(start); len(questions) > 0 {
			informed, cmd := *start, cmd // the call may read its own meanwhile
			c.cfg.Lookups.Ask(questions, func(answers []fsm.LookupAnswer) {
				informed.Answers, cmd.Body = answers, &informed
				c.cfg.Proposer.Submit(cmd, done)
			})
			return
		}
	}
	c.cfg.Proposer.Submit(cmd, done)
}

// lookingUp returns how many calls wait for a server. They say nothing about the cluster's load.
func (c *Control) lookingUp() int {
	if c.cfg.Lookups == nil {
		return 0
	}
	return c.cfg.Lookups.Waiting()
}
