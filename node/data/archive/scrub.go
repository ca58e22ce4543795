package archive

import (
	"context"
	"time"

	"tandem/fsm/history"
	"tandem/node/notify/alarm"
)

const (
	// scrubRate is how fast segments are checked, in bytes per second. A terabyte takes three days.
	scrubRate = 4 << 20
	// tailScrubRate is lower, because the rows of the tail must be decoded.
	tailScrubRate = 32 << 10
	// scrubPause is the pause after all files have been checked.
	scrubPause = 30 * time.Second
	// noticeFor is how long an alarm stays open about something that has happened and is over.
	noticeFor = time.Hour
)

// scrubber is the state of the job that looks for damage.
type scrubber struct {
	left           []*history.Segment
	next, nextTail time.Time
	reported       uint64
}

// scrub checks the next few files. The store turns damage into gaps, which the other jobs fill.
func (k *Maintainer) scrub(ctx context.Context) {
	s, now := &k.scrubber, time.Now()
	if !now.Before(s.nextTail) {
		for stream := range history.Streams {
			_ = k.CDRs.ScrubTail(ctx, stream, k.CDRs.Newest(stream)) // damage is reported below
		}
		unsealed, _ := k.CDRs.Size()
		s.nextTail = now.Add(scrubPause + time.Duration(unsealed/tailScrubRate)*time.Second)
	}
	if !now.Before(s.next) {
		for s.next = now; len(s.left) > 0 && s.next.Sub(now) < Every; s.left = s.left[1:] {
			if k.CDRs.Scrub(s.left[0]) == nil {
				s.next = s.next.Add(time.Duration(s.left[0].Bytes) * time.Second / scrubRate)
			}
		}
		if len(s.left) == 0 {
			s.left, s.next = k.CDRs.Catalogue().All(), s.next.Add(scrubPause)
		}
	}
	if d := k.CDRs.Damage(); d.Count > s.reported {
		s.reported = d.Count
		k.Alarms.Raise(alarm.Alarm{Kind: alarm.HistoryDamage, Subject: string(k.Node), Text: "has found damage in " + d.Last, For: noticeFor})
	}
}
