package load

import (
	"cmp"
	"time"

	"tandem/chaos"
	"tandem/media"
)

// Call converts the outcome for the checkers of package chaos. Times are measured from begin.
func (o Outcome) Call(begin time.Time) chaos.Call {
	c := chaos.Call{
		ID: o.CallID, Node: o.Target.String(), Began: o.Start.Sub(begin), Heard: o.Finished.Sub(begin) + o.ByeTook,
		Status: o.Status, Caller: o.Caller, Callee: o.Callee, Cut: o.Cut, ByeLost: o.ByeLost, Talked: o.Talk,
	}
	if !o.Answered() {
		return c
	}
	c.Answered = c.Began + o.Setup
	if !o.ByeLost {
		c.Ended, c.Released = c.Answered+o.Talk, c.Heard
	}
	if o.Voice {
		c.Silences = silences(o.RTP, begin, o.Start.Add(o.Setup), o.Finished)
	}
	return c
}

// Leg converts the outcome for the checkers of package chaos. Times are measured from begin.
func (o LegOutcome) Leg(begin time.Time) chaos.Leg {
	l := chaos.Leg{ID: o.CallID, Callee: o.Callee, Began: o.Start.Sub(begin)}
	if !o.Finished.IsZero() {
		l.Ended = o.Finished.Sub(begin)
	}
	if o.Answered.IsZero() {
		return l
	}
	l.Answered = o.Answered.Sub(begin)
	if o.Voice {
		l.Silences = silences(o.RTP, begin, o.Answered, cmp.Or(o.Finished, time.Now()))
	}
	return l
}

// Gap returns the longest time from the answer to the end of the call in which the caller received no RTP. It is 0 for a
// call without RTP.
func (o Outcome) Gap() time.Duration {
	h := chaos.History{Calls: []chaos.Call{o.Call(o.Start)}}
	return h.Gaps()[o.CallID]
}

// silences returns the silence before a call's first packet, the longest silence between two packets, and the silence
// after the last packet.
func silences(r media.StreamReport, begin, answered, ended time.Time) []chaos.Period {
	period := func(from, to time.Time) chaos.Period { return chaos.Period{From: from.Sub(begin), To: to.Sub(begin)} }
	if r.LongestGap == 0 { // at most one packet has arrived
		return []chaos.Period{period(answered, ended)}
	}
	return []chaos.Period{period(answered, r.First), period(r.Resumed.Add(-r.LongestGap), r.Resumed), period(r.Last, ended)}
}
