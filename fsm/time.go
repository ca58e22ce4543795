package fsm

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// AdvanceTime moves log time forward to match the nodes' clocks, after an operator or NTP has confirmed that they are
// correct (RULES.md, rule 2). Live calls keep their durations, and registrations keep their remaining lifetimes. All
// other deadlines up to the new time take effect, as if the time had passed normally. If log time has already reached
// To, nothing changes.
type AdvanceTime struct {
	To        core.Time
	Automatic bool // no operator has confirmed the time
}

// Limits on a leap that no operator has confirmed. A shorter leap is ignored, because several nodes may propose the same
// leap at slightly different times. A longer leap is rejected.
const (
	ShortestAutomaticLeap = 3 * time.Second
	LongestAutomaticLeap  = 7 * 24 * time.Hour
)

// Kind returns [core.KindAdvanceTime].
func (*AdvanceTime) Kind() core.Kind { return core.KindAdvanceTime }

// Fields implements [core.Encodable].
func (b *AdvanceTime) Fields(c *wire.Codec) {
	wire.Int(c, &b.To)
	c.Bool(&b.Automatic)
	c.Extra().End()
}

// longestLeap is the maximum amount by which one AdvanceTime command may move log time forward. The limit keeps
// durations from overflowing.
const longestLeap = 50 * 365 * 24 * time.Hour

func (s *State) advanceTime(b *AdvanceTime) core.Outcome {
	if b.To > min(s.env.Now.Add(longestLeap), core.LatestTime) {
		return core.Invalidf("to", "is more than 50 years in the future")
	}
	if b.Automatic && b.To > s.env.Now.Add(LongestAutomaticLeap) {
		return core.Invalidf("to", "is more than seven days in the future, so an operator must confirm it")
	}
	if b.To <= s.env.Now || b.Automatic && b.To < s.env.Now.Add(ShortestAutomaticLeap) {
		return core.Outcome{}
	}
	leap := b.To.Sub(s.env.Now)
	s.env.Now, s.env.Head.At, s.env.Head.Leap, s.env.Head.LeapTo = b.To, b.To, leap, b.To
	s.Calls.Postpone(s.tx, leap)
	s.Directory.PostponeBindings(s.tx, leap)
	return core.Outcome{}
}

// leapGrace is how long command deadlines are extended after an AdvanceTime command has moved the cluster's clock
// forward. A command that was created just before the jump would otherwise seem to have expired.
const leapGrace = time.Minute

// extended returns the effective deadline of a command. If an AdvanceTime command has just moved the cluster's clock
// forward, the given deadline is postponed by the same amount. Otherwise it is returned unchanged.
func (s *State) extended(deadline core.Time) core.Time {
	if s.env.Now < s.env.Head.LeapTo.Add(leapGrace) {
		return deadline.Add(s.env.Head.Leap)
	}
	return deadline
}
