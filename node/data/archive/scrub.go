package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/members"
	"tandem/node/data/cdr"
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

	rpcLacks = "history.lacks"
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

// Unrecoverable returns the parts of the history of which no intact copy exists, for [history.AbandonSegment]. It fails
// unless every node, the bucket and the backups can be asked.
func (k *Maintainer) Unrecoverable(ctx context.Context) (lost []*history.Segment, _ error) {
	c := k.CDRs.Catalogue()
	suspects := slices.DeleteFunc(c.All(), func(g *history.Segment) bool { return g.Lost || g.InBucket() })
	for stream := range history.Streams {
		if gaps := k.tailGaps(stream); len(gaps) > 0 && gaps[0].First == c.Sealed(stream)+1 {
			g := &history.Segment{Stream: stream, First: gaps[0].First, Last: gaps[0].Last}
			if before := c.Find(stream, g.First-1); before != nil {
				g.From = before.From
			}
			next, _ := k.CDRs.Booked(ctx, stream, g.Last+1) // 0 if there is no such row
			g.To = cmp.Or(next, k.Now())
			g.Booked = g.To
			suspects = append(suspects, g)
		}
	}
	for _, g := range suspects {
		if k.CDRs.Has(g) {
			continue
		}
		if gone, err := k.goneEverywhere(ctx, g); err != nil {
			return nil, err
		} else if gone {
			lost = append(lost, g)
		}
	}
	return lost, nil
}

func (k *Maintainer) goneEverywhere(ctx context.Context, g *history.Segment) (bool, error) {
	var nodes []members.Member
	k.State.View(func(s *fsm.State) { nodes = s.Members.List() })
	for _, m := range nodes {
		if m.Node == k.Node {
			continue
		}
		if lacks, err := k.Cluster.Call(ctx, string(m.Node), rpcLacks, core.Encode(nil, g)); err != nil {
			return false, fmt.Errorf("node %s may have a copy, but does not answer: %w", m.Node, err)
		} else if len(lacks) == 0 {
			return false, nil
		}
	}
	for _, from := range k.externalSources() {
		if err := k.copyOrAdopt(ctx, from, g); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, cdr.ErrWrongHash) {
			return false, err
		}
	}
	return !k.hasAny(g), nil
}

// hasAny reports whether this node has a segment's file, or unsealed rows that must not be given up with it.
func (k *Maintainer) hasAny(g *history.Segment) bool {
	if g.Bytes > 0 {
		return k.CDRs.Scrub(g) == nil || k.CDRs.InTail(g)
	}
	return !slices.ContainsFunc(k.CDRs.Gaps(g.Stream, g.Last), func(gap cdr.Span) bool { return gap.First <= g.First && gap.Last == g.Last })
}

// serveLacks responds with one byte if this node has no copy of a segment.
func (k *Maintainer) serveLacks(_ context.Context, _ string, req []byte) ([]byte, error) {
	var g history.Segment
	if err := core.Decode(req, &g); err != nil || k.hasAny(&g) {
		return nil, err
	}
	return []byte{1}, nil
}
