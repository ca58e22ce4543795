// Package retry repeats a request to an outside service that has failed temporarily.
//
// It does not know which failures are temporary, and keeps nothing across a restart. Work that must survive a node failure is
// scheduled in the replicated state instead.
//
//	err := retry.Within(5*time.Second).Do(ctx, isThrottled, request)
package retry

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Plan says how often a request is repeated. Each pause is about twice as long as the previous pause, up to a minute. Pauses
// vary at random, so that requests which have failed together are not repeated together.
type Plan struct {
	First    time.Duration // the mean pause before the second attempt
	Patience time.Duration // no attempt starts later than this after the first
	Attempts uint          // 0 leaves the limit to Patience
}

// Within returns the plan for work that may take the given time.
func Within(patience time.Duration) Plan {
	return Plan{First: 200 * time.Millisecond, Patience: patience}
}

// ForCall returns the plan for a request for which a call waits. A server that is down delays the call by less than 0.1 s.
func ForCall() Plan {
	return Plan{First: 20 * time.Millisecond, Patience: 2 * time.Second, Attempts: 3}
}

// ForPerson returns the plan for a request for which a person waits in a browser.
func ForPerson() Plan {
	return Plan{First: 200 * time.Millisecond, Patience: 5 * time.Second, Attempts: 4}
}

// Do calls try until it succeeds, or fails with an error that is not temporary. It starts no attempt after ctx has ended, and
// no pause that would outlast the deadline of ctx. It returns the error of the last attempt.
func (p Plan) Do(ctx context.Context, temporary func(error) bool, try func() error) (last error) {
	if deadline, ok := ctx.Deadline(); ok {
		p.Patience = min(p.Patience, max(time.Until(deadline), 1))
	}
	pauses := backoff.NewExponentialBackOff()
	pauses.InitialInterval, pauses.Multiplier = p.First, 2
	_, _ = backoff.Retry(ctx, func() (none struct{}, _ error) { // its error would hide last once ctx has ended
		if last = try(); last != nil && temporary(last) {
			return none, last
		}
		return none, nil
	}, backoff.WithBackOff(pauses), backoff.WithMaxElapsedTime(p.Patience), backoff.WithMaxTries(p.Attempts))
	return last
}

// After wraps the error of an attempt with the pause that the service has asked for. [Plan.Do] then waits for that time, or
// gives up at once if the plan does not allow it.
func After(pause time.Duration, err error) error { return backoff.RetryAfter(pause, err) }

// Pauses holds the growing pause of a loop that never gives up, or that does other work between its attempts.
type Pauses struct{ next backoff.ExponentialBackOff }

// Doubling returns pauses that double from first up to longest.
func Doubling(first, longest time.Duration) *Pauses {
	return &Pauses{backoff.ExponentialBackOff{InitialInterval: first, Multiplier: 2, MaxInterval: longest}}
}

// Next returns the pause after one more failure.
func (p *Pauses) Next() time.Duration { return p.next.NextBackOff() }

// Reset starts again with the first pause.
func (p *Pauses) Reset() { p.next.Reset() }
