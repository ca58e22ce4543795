package call

import (
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/call/lookup"
)

// submit proposes a command to the cluster. If the command needs answers from other servers, submit first adds them. It
// verifies a signature before it makes the number lookups, so that no lookup is paid for a call that verification
// rejects. The waits count towards the command's timeout.
func (c *Control) submit(cmd Command, done func(fsm.Result, error)) {
	if verification := c.cfg.Identities.InquiryFor(cmd.Body); verification != nil {
		inform(cmd, verification, c.submit, done)
	} else if lookups := c.cfg.Lookups.InquiryFor(cmd.Body); lookups != nil {
		inform(cmd, lookups, c.cfg.Proposer.Submit, done)
	} else {
		c.cfg.Proposer.Submit(cmd, done)
	}
}

// inform is a separate function so that only the commands with an inquiry are copied to the heap.
func inform(cmd Command, inquiry lookup.Inquiry, next func(Command, func(fsm.Result, error)), done func(fsm.Result, error)) {
	inquiry(func(informed core.Body) {
		cmd.Body = informed
		next(cmd, done)
	})
}
