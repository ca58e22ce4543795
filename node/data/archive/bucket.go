package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/node/data/bucket"
	"tandem/node/data/cdr"
	"tandem/node/notify/alarm"
)

const (
	// The files in the bucket are downloaded and checked at most once in bucketPass, and one in bucketScrubEvery.
	bucketPass       = 24 * time.Hour
	bucketScrubEvery = time.Minute
)

// Bucket is the S3 storage that holds the history.
type Bucket struct {
	bucket.Bucket
	Sink   string // the name of its sink
	Paused bool   // the cluster is leaving the bucket: the nodes copy all segments back
	Frozen bool   // the cluster is a copy or has been replaced, and only reads
	// Folder names the folder that this cluster writes to. A restored cluster gets a new folder and only reads the old
	// one, because the old cluster may still be running.
	Folder core.Time
	// Check, unless it is nil, returns an error while nothing in the folder may be written or deleted.
	Check func(context.Context) error
}

// usableBucket returns nil if this node cannot use a bucket. A witness cannot decrypt the password.
func (k *Maintainer) usableBucket() *Bucket {
	if k.Witness {
		return nil
	}
	return k.Bucket()
}

func folderName(folder core.Time) string {
	return folder.Std().Format("history-20060102-150405.000000/")
}

// Open implements [Source].
func (b *Bucket) Open(ctx context.Context, g *history.Segment) (io.ReadCloser, error) {
	content, err := b.Bucket.Open(ctx, folderName(cmp.Or(g.Folder, b.Folder))+g.Name())
	if errors.Is(err, fs.ErrNotExist) && !g.InBucket() && g.Former != 0 {
		return b.Bucket.Open(ctx, folderName(g.Former)+g.Name())
	}
	return content, err
}

// verify downloads a segment from the folder that the catalogue names, and checks its hash.
func (b *Bucket) verify(ctx context.Context, g *history.Segment) error {
	content, err := b.Open(ctx, g)
	if err != nil {
		return err
	}
	defer content.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, io.LimitReader(content, g.Bytes+1)); err != nil || [32]byte(hash.Sum(nil)) == g.Sum {
		return err
	}
	return cdr.ErrWrongHash
}

// confirm checks the bucket's copy of a segment. If the copy is bad, the catalogue stops relying on it. The nodes then
// keep their copies and upload the file again.
func (k *Maintainer) confirm(ctx context.Context, b *Bucket, g *history.Segment) error {
	err := b.verify(ctx, g)
	if !lacks(err) {
		return err
	}
	local := *g
	local.Folder, local.Former = 0, g.Folder
	if failed := k.commit(ctx, &history.PutSegment{Segment: local, Replaces: g.Sum}); failed != nil {
		return failed // for example, the segment has been rewritten
	}
	k.Alarms.Raise(alarm.Alarm{Kind: alarm.HistoryDamage, Subject: b.Sink, Text: "has no intact copy of " + g.Name(), For: noticeFor})
	return err
}

// uploader is the state of the job that maintains the bucket.
type uploader struct {
	left           []*history.Segment // to be checked
	next, nextPass time.Time
	swept          history.Positions // the expired rows at the last sweep
}

// upload copies new and rewritten segments to the bucket, deletes the expired ones, and checks the others.
func (k *Maintainer) upload(ctx context.Context) (err error) {
	if b := k.Bucket(); b != nil && b.Frozen {
		return nil
	}
	var sink exports.Sink
	var restored bool
	k.State.View(func(s *fsm.State) {
		sink, _ = s.Exports.HistorySink()
		restored = s.Exports.NeedsTimeline(&sink)
	})
	if restored {
		return k.commit(ctx, &exports.AdvanceSink{Sink: sink.ID, Epoch: sink.Progress.Epoch, From: sink.Progress.Cursor})
	}
	b, c := k.usableBucket(), k.CDRs.Catalogue()
	if b == nil {
		return nil
	}
	if b.Check != nil && !b.Paused {
		if err := b.Check(ctx); err != nil {
			return err
		}
	}
	for _, g := range slices.Backward(c.All()) {
		if g.Lost || b.Paused && !g.InBucket() || !b.Paused && g.Folder == b.Folder {
			continue
		}
		var failed error
		switch now := k.Bucket(); {
		case now == nil || now.Folder != b.Folder || now.Paused != b.Paused:
			return err
		case b.Paused:
			failed = k.withdraw(ctx, g)
		default:
			failed = k.put(ctx, b, g)
		}
		if err = cmp.Or(err, failed); failed != nil && !errors.Is(failed, cdr.ErrMissing) {
			return failed
		}
	}
	if b.Paused {
		return err
	}
	return cmp.Or(err, k.scrubBucket(ctx, b, c))
}

func (k *Maintainer) put(ctx context.Context, b *Bucket, g *history.Segment) error {
	if k.CDRs.Catalogue().Find(g.Stream, g.First) != g {
		return nil // an old revision must not overwrite a new one
	}
	file, err := k.CDRs.OpenSegment(ctx, g)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := b.Put(ctx, folderName(b.Folder)+g.Name(), file, g.Bytes); err != nil {
		return fmt.Errorf("sink %s: %w", b.Sink, err)
	}
	stored := *g
	stored.Folder = b.Folder
	return k.commit(ctx, &history.PutSegment{Segment: stored, Replaces: g.Sum})
}

// withdraw makes the cluster independent of the bucket's copy of a segment.
func (k *Maintainer) withdraw(ctx context.Context, g *history.Segment) error {
	file, err := k.CDRs.OpenSegment(ctx, g)
	if err != nil {
		return err
	}
	defer file.Close()
	local := check{Segment: *g}
	local.Segment.Folder = 0
	return k.publish(ctx, &local, g.Sum)
}

func (k *Maintainer) scrubBucket(ctx context.Context, b *Bucket, c *history.Catalogue) error {
	u, now := &k.uploader, time.Now()
	newPass := len(u.left) == 0 && !now.Before(u.nextPass)
	if newPass || u.swept != c.Expired {
		if err := b.sweep(ctx, c); err != nil {
			return fmt.Errorf("sink %s: %w", b.Sink, err)
		}
		u.swept = c.Expired
	}
	if all := c.All(); newPass && len(all) > 0 {
		start := int(now.Unix()/int64(bucketScrubEvery/time.Second)) % len(all) // a new leader continues the pass
		u.left, u.nextPass = slices.Concat(all[start:], all[:start]), now.Add(bucketPass)
	} else if newPass {
		u.nextPass = now.Add(bucketScrubEvery)
	}
	if len(u.left) == 0 || now.Before(u.next) {
		return nil
	}
	if g := k.CDRs.Catalogue().Find(u.left[0].Stream, u.left[0].First); g != nil && g.InBucket() {
		err := k.confirm(ctx, b, g)
		if name := folderName(b.Folder) + g.Name(); err == nil && g.Folder == b.Folder {
			// Only now is it certain that no old version is the last intact copy.
			err = b.Prune(ctx, name, "", func(other string) bool { return other == name })
		}
		if err != nil {
			return fmt.Errorf("sink %s: %w", b.Sink, err)
		}
	}
	u.left, u.next = u.left[1:], now.Add(bucketScrubEvery)
	return nil
}

// sweep deletes the segments in the folder that the catalogue has passed and does not list. They have expired.
func (b *Bucket) sweep(ctx context.Context, c *history.Catalogue) error {
	for stream := range history.Streams {
		prefix := folderName(b.Folder) + stream.String() + "/"
		expired := func(name string) bool {
			var day, first uint64
			if _, err := fmt.Sscanf(strings.TrimPrefix(name, prefix), "%d-%d.parquet", &day, &first); err != nil || first > c.Sealed(stream) {
				return false
			}
			g := c.Find(stream, first)
			return g == nil || !strings.HasSuffix(name, g.Name())
		}
		for after := ""; ; {
			names, err := b.List(ctx, prefix, after)
			if err != nil {
				return err
			}
			if len(names) == 0 || names[len(names)-1] <= after {
				break
			}
			for _, after = range names {
				if expired(after) {
					if err := b.Delete(ctx, after); err != nil {
						return err
					}
				}
			}
		}
		if err := b.Prune(ctx, prefix, "", expired); err != nil {
			return err
		}
	}
	return nil
}
