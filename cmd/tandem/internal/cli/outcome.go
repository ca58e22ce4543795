package cli

import (
	"fmt"
	"sync"

	"tandem/node/client"
)

// outcomes counts what the API has reported about the changes that a command has requested.
type outcomes struct {
	mu                 sync.Mutex // guards the counts, because some commands send requests concurrently
	changed, unchanged int
}

// observe counts the outcome of a request, and prints its warnings even if --quiet is set.
func (a *Session) observe(outcome string, warnings []string) {
	for _, text := range warnings {
		fmt.Fprintf(a.ErrOut, "warning: %s\n", text)
	}
	o := &a.outcomes
	o.mu.Lock()
	defer o.mu.Unlock()
	if outcome == client.OutcomeUnchanged {
		o.unchanged++
	} else {
		o.changed++
	}
}

// takeUnchanged reports whether the API has changed nothing for any request since the previous invocation.
func (o *outcomes) takeUnchanged() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	none := o.unchanged > 0 && o.changed == 0
	o.changed, o.unchanged = 0, 0
	return none
}
