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
}

// folder is the part of the bucket that one generation of the cluster writes to. A restored cluster only reads the
// folders of earlier generations, because their cluster may still be running.
type folder struct {
	*Bucket
	cluster    string
	generation uint32
}

// folder returns nil if this node cannot use a bucket. A witness cannot decrypt the password.
func (k *Maintainer) folder() *folder {
	b := k.Bucket()
	if b == nil || k.Witness {
		return nil
	}
	st := k.Cluster.Status()
	return &folder{b, st.ClusterID, max(st.Generation, 1)}
}

func (f *folder) prefix(generation uint32) string {
	return fmt.Sprintf("%s-%d/", f.cluster, generation)
}

// Open implements [Source]. After a restore, the catalogue may not know that an earlier generation has uploaded a file.
func (f *folder) Open(ctx context.Context, g *history.Segment) (io.ReadCloser, error) {
	for generation := cmp.Or(g.Folder, f.generation); ; generation-- {
		content, err := f.Bucket.Open(ctx, f.prefix(generation)+g.Name())
		if !errors.Is(err, fs.ErrNotExist) || generation == 1 {
			return content, err
		}
	}
}

// verify downloads a segment from the folder that the catalogue names, and checks its hash.
func (f *folder) verify(ctx context.Context, g *history.Segment) error {
	content, err := f.Bucket.Open(ctx, f.prefix(g.Folder)+g.Name())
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
func (k *Maintainer) confirm(ctx context.Context, f *folder, g *history.Segment) error {
	err := f.verify(ctx, g)
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, cdr.ErrWrongHash) {
		return err
	}
	local := *g
	local.Folder = 0
	if failed := k.commit(ctx, &history.PutSegment{Segment: local, Replaces: g.Sum}); failed != nil {
		return failed // for example, the segment has been rewritten
	}
	k.Alarms.Raise(alarm.Alarm{Kind: alarm.HistoryDamage, Subject: f.Sink, Text: "has no intact copy of " + g.Name(), For: noticeFor})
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
	f, c := k.folder(), k.CDRs.Catalogue()
	if f == nil {
		return nil
	}
	for _, g := range slices.Backward(c.All()) {
		if g.Lost || f.Paused && !g.InBucket() || !f.Paused && g.Folder == f.generation {
			continue
		}
		var failed error
		switch now := k.Bucket(); {
		case now == nil || now.URL != f.URL || now.Paused != f.Paused:
			return err
		case f.Paused:
			failed = k.withdraw(ctx, g)
		default:
			failed = k.put(ctx, f, g)
		}
		if err = cmp.Or(err, failed); failed != nil && !errors.Is(failed, cdr.ErrMissing) {
			return failed
		}
	}
	if f.Paused {
		return err
	}
	return cmp.Or(err, k.scrubBucket(ctx, f, c))
}

func (k *Maintainer) put(ctx context.Context, f *folder, g *history.Segment) error {
	if k.CDRs.Catalogue().Find(g.Stream, g.First) != g {
		return nil // an old revision must not overwrite a new one
	}
	file, err := k.CDRs.OpenSegment(ctx, g)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := f.Put(ctx, f.prefix(f.generation)+g.Name(), file, g.Bytes); err != nil {
		return fmt.Errorf("sink %s: %w", f.Sink, err)
	}
	stored := *g
	stored.Folder = f.generation
	return k.commit(ctx, &history.PutSegment{Segment: stored, Replaces: g.Sum, Bucket: f.URL})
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

func (k *Maintainer) scrubBucket(ctx context.Context, f *folder, c *history.Catalogue) error {
	u, now := &k.uploader, time.Now()
	newPass := len(u.left) == 0 && !now.Before(u.nextPass)
	if newPass || u.swept != c.Expired {
		if err := f.sweep(ctx, c); err != nil {
			return fmt.Errorf("sink %s: %w", f.Sink, err)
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
		if err := k.confirm(ctx, f, g); err != nil {
			return fmt.Errorf("sink %s: %w", f.Sink, err)
		}
	}
	u.left, u.next = u.left[1:], now.Add(bucketScrubEvery)
	return nil
}

// sweep deletes the segments in the folder that the catalogue has passed and does not list. They have expired.
func (f *folder) sweep(ctx context.Context, c *history.Catalogue) error {
	for stream := range history.Streams {
		prefix := f.prefix(f.generation) + stream.String() + "/"
		for after := ""; ; {
			names, err := f.List(ctx, prefix, after)
			if err != nil {
				return err
			}
			if len(names) == 0 || names[len(names)-1] <= after {
				break
			}
			for _, after = range names {
				var day, first uint64
				if _, err := fmt.Sscanf(strings.TrimPrefix(after, prefix), "%d-%d.parquet", &day, &first); err != nil || first > c.Sealed(stream) {
					continue
				}
				if g := c.Find(stream, first); g == nil || !strings.HasSuffix(after, g.Name()) {
					if err := f.Delete(ctx, after); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}
