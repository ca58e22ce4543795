package calls

import (
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/route"
)

// measureFailures adds a call's failed attempts to the quality statistics of their gateways. It covers the candidates
// with the indexes c.Candidate to next-1. A gateway counts once, with its last response, even if several of its
// addresses were tried.
func (s *domains) measureFailures(tx *core.Tx, c *Call, next int, attempts []Attempt) {
	for i := int(c.Candidate); i < next; i++ {
		k := &c.Candidates[i]
		a := cdrs.LastAttempt(attempts, k.Gateway)
		if a == nil {
			continue
		}
		s.measureAttempt(tx, c, k, route.OutcomeOf(a.Status, a.PDD > 0), a)
		switch g := s.directory.EditRoutingGateway(tx, k.Gateway); {
		case g == nil:
		case a.Status/100 == 3 && k.Profile.Redirect != directory.RedirectFail: // a redirect is a normal response from a redirect server
			g.Stall = route.Stall{}
		case i > int(c.Candidate): // no command was committed for this attempt, so count it now
			s.directory.CountAttempt(tx, g)
		}
	}
}

// measureAttempt adds the outcome of one attempt to its gateway's quality statistics. The argument a is nil if the
// call's owner node has not reported the attempt's details.
func (s *domains) measureAttempt(tx *core.Tx, c *Call, k *Candidate, outcome route.Outcome, a *Attempt) {
	var counts route.Counts
	counts.Outcomes[outcome] = 1
	if a != nil && a.PDD > 0 {
		counts.Rang, counts.Delay = 1, a.PDD
	}
	s.measure(tx, c, k, &counts)
}

// measureEnd updates the quality statistics of a call's gateways when the call ends.
func (s *domains) measureEnd(tx *core.Tx, c *Call, r *CDR) {
	switch {
	case c.State != CallAnswered:
		s.measureFailures(tx, c, len(c.Candidates), r.Attempts)
	case c.Answered != 0:
		s.measure(tx, c, c.candidate(), &route.Counts{Ended: 1, Talk: r.Duration})
		s.measureAudio(tx, c.candidate(), r)
	}
}

// measureAudio adds the verdict about a call's audio to the statistics of its gateway.
func (s *domains) measureAudio(tx *core.Tx, k *Candidate, r *CDR) {
	audio := r.Audio()
	if k.Contact == "" && audio.Worst() != cdrs.AudioUnknown && !audio.Excused(cdrs.CalleeSide) {
		s.directory.MeasureAudio(tx, k.Gateway, audio.Problem(cdrs.CalleeSide).Bad())
	}
}

// measure adds a route attempt to its gateway's quality statistics. It ignores attempts to registered phones.
func (s *domains) measure(tx *core.Tx, c *Call, k *Candidate, counts *route.Counts) {
	if k.Contact == "" {
		s.directory.MeasureGateway(tx, k.Gateway, c.Account, c.Ported.Routed(c.Callee), c.Started, counts)
	}
}
