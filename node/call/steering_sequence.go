package call

import (
	"slices"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// The relay renumbers the RTP to a party who hears several sources in turn. A failover target
// has to go on above the last number, which it cannot know. So the number is committed now and
// then, and the target skips as many as can have been sent since.
const (
	// markEvery keeps that skip below 3,000, beyond which receivers see a restart (RFC 3550 appendix A.1).
	markEvery = 25 * time.Second
	// shortestPacket is the least voice in a packet.
	shortestPacket = 10 * time.Millisecond
	// maxSkipped stays within half of the sequence space, after however long an outage.
	maxSkipped = 4 * time.Minute
	// markWait bounds the wait for the first mark: a party on hold is sent no packets.
	markWait, markPoll = 200 * time.Millisecond, 10 * time.Millisecond
)

// sequenceMark is the RTP sequence number towards a party at a time; zero: none is known.
type sequenceMark struct {
	at     core.Time
	number uint16
}

// awaitsMarks reports that a party has to keep its source until its first mark is committed.
func (st *steering) awaitsMarks(now time.Time, rec *calls.Call) bool {
	o := st.orders
	if o.voice.codec == "" || st.media.session == nil {
		return false
	}
	if o.markedBy.IsZero() {
		st.resumeSequences(rec)
		if o.markedBy = now; st.unmarked() {
			o.markedBy = now.Add(markWait)
		}
	}
	st.markSequences(now)
	return now.Before(o.markedBy) && (st.unmarked() || !st.journal.drained())
}

func (st *steering) unmarked() bool {
	return slices.ContainsFunc(st.legs[:], func(l leg) bool { return l.mark.at == 0 && !l.vacant() })
}

// resumeSequences goes on above all that a former owner can have sent.
func (st *steering) resumeSequences(rec *calls.Call) {
	for i := range st.legs {
		l := &st.legs[i]
		if l.mark.at == 0 && l.other().dialog.CallID == "" {
			l.mark.at = rec.Answered // we have placed the call, and begin at 0
		}
		if l.mark.at != 0 {
			since := min(st.kit.cfg.Records.LogTime().Sub(l.mark.at)+time.Second, maxSkipped)
			st.media.session.Renumber(l.side, l.mark.number+uint16(since/shortestPacket))
		}
	}
}

// markSequences commits the marks that are missing or old.
func (st *steering) markSequences(now time.Time) {
	at, renewed := st.kit.cfg.Records.LogTime(), false
	for i := range st.legs {
		l := &st.legs[i]
		if number, ok := st.media.session.Sequence(l.side); ok && !l.vacant() && at.Sub(l.mark.at) >= markEvery {
			l.mark, l.changed, renewed = sequenceMark{at, number}, true, true
		}
	}
	if renewed {
		st.journal.flush(now)
	}
	st.markAt.set(now.Add(time.Second))
}
