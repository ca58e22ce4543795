package call

import (
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/call/lookup"
)

// submit proposes a command to the cluster. If the command needs answers from other servers, such as number lookups,
// submit first adds these answers to it. The wait counts towards the command's timeout.
func (c *Control) submit(cmd Command, done func(fsm.Result, error)) {
	if inquiry := c.cfg.Lookups.InquiryFor(cmd.Body); inquiry != nil {
		c.submitInformed(cmd, inquiry, done)
		return
	}
	c.cfg.Proposer.Submit(cmd, done)
}

// submitInformed is a separate function so that only the commands with an inquiry are copied to the heap.
func (c *Control) submitInformed(cmd Command, inquiry lookup.Inquiry, done func(fsm.Result, error)) {
	inquiry(func(informed core.Body) {
		cmd.Body = informed
		c.cfg.Proposer.Submit(cmd, done)
	})
}
