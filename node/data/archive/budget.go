package archive

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"tandem/fsm/history"
	"tandem/node/notify/alarm"
)

const (
	// The history leaves 1/reserveShare of the disk free for the Raft log and snapshots, but at most maxReserve bytes.
	reserveShare = 20
	maxReserve   = 2 << 30
	// Copies of segments that are in the bucket are fetched ahead up to prefetchPercent of the budget, and are evicted
	// above cachePercent.
	prefetchPercent = 60
	cachePercent    = 80
	// diskGrace is how long a full disk must last before CDRs are dropped. Another program may have filled the disk.
	diskGrace = 10 * time.Minute
	// worthSealing is the size in bytes from which sealing frees space. Sealed rows need a third of the space.
	worthSealing = 64 << 10
	// warnDays is the number of days left at which an alarm opens.
	warnDays = 14
	// growthDays is the period over which the growth is measured.
	growthDays = 7
	day        = 24 * time.Hour
)

// usage describes the disk space of the history on one node, in bytes.
type usage struct {
	unsealed, sealed, traces int64
	budget                   int64
	limitedByDisk            bool // the disk has less room than HISTORY_DISK_BUDGET allows
}

// bytes returns the space that counts against the budget.
func (u usage) bytes() int64 { return u.unsealed + u.sealed + u.traces }

func (u usage) excess() int64 { return u.bytes() - u.budget }

// usage returns the space that the history uses on this node, and its budget.
func (k *Maintainer) usage() usage {
	u := usage{traces: k.Traces.Size(), budget: cmp.Or(int64(k.params().HistoryBudget)*1e6, math.MaxInt64)}
	u.unsealed, u.sealed = k.CDRs.Size()
	if free, reserve, ok := k.disk(); ok && u.bytes()+free-reserve < u.budget {
		u.budget, u.limitedByDisk = max(u.bytes()+free-reserve, 0), true
	}
	return u
}

func (k *Maintainer) disk() (free, reserve int64, known bool) {
	if k.DiskSpace == nil {
		return 0, 0, false
	}
	left, total, err := k.DiskSpace()
	return int64(left), int64(min(total/reserveShare, maxReserve)), err == nil
}

// hasRoomFor lets a file use half of the reserve, because a new segment or revision frees more space than it takes.
func (k *Maintainer) hasRoomFor(bytes int64) bool {
	free, reserve, known := k.disk()
	return !known || free-bytes >= reserve/2
}

// forecast returns the recent growth of the history in bytes per day, and the days until the budget is used up. The days
// are -1 if the retention period or the bucket keeps the history within the budget.
func (k *Maintainer) forecast(u usage) (perDay int64, days int) {
	now := k.Now()
	oldest, needed, recent := now, u.unsealed, int64(0)
	for _, g := range k.CDRs.Catalogue().All() {
		if oldest = min(oldest, g.From); now.Sub(g.Booked) < growthDays*day {
			recent += g.Bytes
		}
		if !g.InBucket() {
			needed += g.Bytes
		}
	}
	perDay = int64(float64(recent) / (min(max(now.Sub(oldest), time.Hour), growthDays*day).Hours() / 24))
	uploading := k.Bucket() != nil && needed-u.unsealed <= max(perDay/24, u.budget/10)
	if perDay == 0 || uploading || perDay*int64(k.params().CDRDays+1) < u.budget-u.unsealed && needed < u.budget {
		return perDay, -1
	}
	return perDay, int(max(u.budget-needed, 0) / perDay)
}

// Full reports whether this node must reject new calls, because it cannot make room for their CDRs.
func (k *Maintainer) Full() bool { return k.full.Load() }

// squeeze is the state of the job that keeps the budget.
type squeeze struct {
	since     time.Time // when the budget was exceeded
	shrinking bool      // a segment has been rewritten, and its old file may still be counted
	sealAsked time.Time
}

// keepBudget frees space step by step: first traces, then copies of segments that are in the bucket, then the CDRs of
// unanswered calls. If that is not enough, the node rejects new calls.
func (k *Maintainer) keepBudget(ctx context.Context) {
	u := k.usage()
	if u.excess() > 0 && u.traces > 0 {
		k.Traces.Shrink(max(u.traces-u.excess(), 0))
		k.notice("traces", "deletes SIP traces early")
	}
	k.report("eviction", k.evict(ctx))
	if u = k.usage(); u.excess() <= 0 {
		k.squeeze.since = time.Time{}
	}
	k.full.Store(u.excess() > 0 && !k.dropUnanswered(ctx, u))

	a := alarm.Alarm{Kind: alarm.HistoryBudget, Subject: string(k.Node)}
	switch _, days := k.forecast(u); {
	case k.Full():
		a.Severity, a.Meaning = alarm.Critical, "the node rejects all new calls except emergency calls"
		a.Text = fmt.Sprintf("has %d MB of history, but a budget of %d MB", u.bytes()/1e6, u.budget/1e6)
	case u.excess() > 0:
		a.Severity, a.Text = alarm.Minor, "has used up its disk budget for history"
	case days >= 0 && days < warnDays:
		a.Text = fmt.Sprintf("has room for %d more days of history", days)
	default:
		k.Alarms.Clear(a.Kind, a.Subject)
		return
	}
	k.Alarms.Raise(a)
}

func (k *Maintainer) notice(step, text string) {
	k.Alarms.Raise(alarm.Alarm{
		Kind: alarm.HistoryBudget, Subject: string(k.Node) + "/" + step, Severity: alarm.Minor, For: noticeFor,
		Text: text + ", because the disk budget for history is used up",
	})
}

// evict deletes copies of segments after checking that the bucket has them. A witness cannot check, and leaves that to
// the other nodes.
func (k *Maintainer) evict(ctx context.Context) error {
	u := k.usage()
	surplus := u.bytes() - u.budget/100*cachePercent
	if surplus <= 0 {
		return nil
	}
	for _, g := range k.CDRs.Cached() {
		if f := k.usableBucket(); f != nil && !f.Paused {
			if err := k.confirm(ctx, f, g); err != nil {
				return err
			}
		}
		if b := k.Bucket(); b == nil || b.Paused || k.CDRs.Catalogue().Find(g.Stream, g.First) != g {
			return nil
		}
		if u.excess() > 0 {
			k.notice("cache", "deletes its copies of files that are in the bucket")
		}
		err := k.CDRs.Evict(g)
		if surplus -= g.Bytes; err != nil || surplus <= 0 {
			return err
		}
	}
	return nil
}

// dropUnanswered takes the next step to shrink the history of the whole cluster. It reports whether new calls can
// continue.
func (k *Maintainer) dropUnanswered(ctx context.Context, u usage) bool {
	q, now := &k.squeeze, time.Now()
	q.since = cmp.Or(q.since, now)
	// A node that cannot evict its cache only because the bucket is unreachable keeps working while its disk has room.
	if k.Witness || k.Bucket() != nil && !u.limitedByDisk {
		return true
	}
	overdue := now.Sub(q.since) - 2*Every
	if u.limitedByDisk {
		overdue -= diskGrace
	}
	switch {
	case overdue < 0 || q.shrinking:
		q.shrinking = false
		return true
	case u.unsealed > worthSealing:
		due := q.sealAsked.Before(q.since) || now.Sub(q.sealAsked) >= alarmGrace && u.unsealed > u.excess() && len(k.orders()) == 0
		if due && k.commit(ctx, new(history.SealHistory)) == nil {
			q.sealAsked = now
		}
		if overdue < alarmGrace {
			return true
		}
	}
	list := k.CDRs.Catalogue().Segments[history.CDRs]
	i := slices.IndexFunc(list, func(g *history.Segment) bool { return g.Uncharged > 0 && !g.InBucket() && k.CDRs.Has(g) })
	if i < 0 {
		return false
	}
	err := k.rewrite(ctx, list[i], &history.Edit{DropUncharged: true})
	if err == nil {
		k.notice("unanswered", "has deleted the CDRs of unanswered calls up to "+list[i].Booked.Std().Format(time.DateTime)+" UTC")
	}
	q.shrinking = err == nil || k.CDRs.Catalogue().Find(history.CDRs, list[i].First) != list[i] // another node was faster
	return q.shrinking
}
