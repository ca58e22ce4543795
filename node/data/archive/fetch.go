package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/data/filecopy"
)

const (
	rpcRead = "history.read"
	// fetchRetry is the pause before the next attempt to fetch a segment.
	fetchRetry = 10 * time.Second
	// maxFailures ends a round of fetching, so that a long list of unavailable segments does not delay new ones.
	maxFailures = 64
)

// Source is a place that may have the file of a segment: another node, the history bucket or a backup.
type Source interface {
	// Open returns the content of the segment's file, which the caller checks. It may be another revision. The error
	// wraps fs.ErrNotExist if the source is certain that it has no such file.
	Open(context.Context, *history.Segment) (io.ReadCloser, error)
}

// externalSources returns the sources outside the cluster.
func (k *Maintainer) externalSources() (sources []Source) {
	if f := k.usableBucket(); f != nil {
		sources = append(sources, f)
	}
	if k.Sources != nil && !k.Witness {
		sources = append(sources, k.Sources()...)
	}
	return sources
}

func (k *Maintainer) copyFrom(ctx context.Context, from Source, g *history.Segment) error {
	content, err := from.Open(ctx, g)
	if err != nil {
		return err
	}
	defer content.Close()
	return k.CDRs.Install(g, content)
}

// fetch installs a segment from the first source that has it. Readers that need the same segment share one download.
func (k *Maintainer) fetch(ctx context.Context, g *history.Segment) error {
	release, err := k.claim(ctx, g)
	if err != nil {
		return err
	}
	defer release()
	if k.CDRs.Has(g) {
		return nil
	}
	if !k.hasRoomFor(g.Bytes) {
		return errors.New("this node's disk is full")
	}
	err = errors.New("no other copy is reachable")
	for _, name := range k.peers() {
		if err = k.copyFrom(ctx, peer{k.Cluster, name}, g); err == nil {
			return nil
		}
	}
	lacking := false
	for _, from := range k.externalSources() {
		if err = k.copyOrAdopt(ctx, from, g); err == nil {
			return nil
		}
		_, isBucket := from.(*Bucket)
		lacking = lacking || isBucket && lacks(err)
	}
	if f := k.usableBucket(); f != nil && g.InBucket() && lacking {
		return cmp.Or(k.confirm(ctx, f, g), err)
	}
	if k.CDRs.InTail(g) && !k.Witness { // both copies were lost before this node had fetched the file
		return k.reseal(ctx, g)
	}
	return err
}

// lacks reports whether an error proves that a source does not have the current revision of a segment.
func lacks(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, cdr.ErrWrongHash) || errors.Is(err, cdr.ErrEarlier)
}

// reseal writes a segment again from the rows in the tail, which undoes any purges and erasures.
func (k *Maintainer) reseal(ctx context.Context, g *history.Segment) error {
	next, err := k.CDRs.Revert(ctx, g)
	if err != nil {
		return err
	}
	return k.publish(ctx, &check{Segment: *next}, g.Sum)
}

// claim waits until nobody else fetches the segment.
func (k *Maintainer) claim(ctx context.Context, g *history.Segment) (release func(), _ error) {
	for mine := make(chan struct{}); ; {
		k.mu.Lock()
		other := k.fetching[g.Sum]
		if other == nil {
			k.fetching[g.Sum] = mine
		}
		k.mu.Unlock()
		if other == nil {
			return func() {
				k.mu.Lock()
				defer k.mu.Unlock()
				delete(k.fetching, g.Sum)
				close(mine)
			}, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// copyOrAdopt copies a segment. If the cluster was restored to a time before the segment's last rewrite, the source has
// only the later revision, which then replaces the segment in the catalogue.
func (k *Maintainer) copyOrAdopt(ctx context.Context, from Source, g *history.Segment) error {
	if err := k.copyFrom(ctx, from, g); !errors.Is(err, cdr.ErrWrongHash) {
		return err
	}
	return k.adopt(ctx, from, g, false)
}

func (k *Maintainer) adopt(ctx context.Context, from Source, g *history.Segment, revert bool) error {
	content, err := from.Open(ctx, g)
	if err != nil {
		return err
	}
	defer content.Close()
	next, err := k.CDRs.Adopt(ctx, g, content, revert)
	if err != nil {
		return err
	}
	return k.publish(ctx, &check{Segment: *next}, g.Sum)
}

// fetchSegments copies the segments that this node should have, newest first. Segments that are in the bucket are
// copied only while there is plenty of room, or when the cluster is leaving the bucket.
func (k *Maintainer) fetchSegments(ctx context.Context) {
	b, disk := k.Bucket(), k.usage()
	room := disk.budget/100*prefetchPercent - disk.bytes()
	absent := slices.DeleteFunc(k.CDRs.Catalogue().All(), func(g *history.Segment) bool { return g.Lost || k.CDRs.Has(g) })
	slices.SortStableFunc(absent, func(a, b *history.Segment) int { return cmp.Compare(b.Booked, a.Booked) })
	var last error
	retryAt, failures, begun := map[[32]byte]time.Time{}, 0, time.Now()
	for _, g := range absent {
		if room -= g.Bytes; g.InBucket() && (k.Witness || room < 0 && (b == nil || !b.Paused)) {
			continue
		}
		if at := k.retryAt[g.Sum]; time.Now().Before(at) || failures == maxFailures || time.Since(begun) > alarmGrace || ctx.Err() != nil {
			retryAt[g.Sum] = at
		} else if err := k.fetch(ctx, g); err != nil {
			last, failures = fmt.Errorf("%s: %w", g.Name(), err), failures+1
			retryAt[g.Sum] = time.Now().Add(fetchRetry + time.Duration(len(k.retryAt)/maxFailures)*Every)
		}
	}
	if k.retryAt = retryAt; last != nil || len(retryAt) == 0 {
		k.report("fetching", last)
	}
}

// chunk is a request for a part of a segment's file.
type chunk struct {
	Segment history.Segment
	Offset  int64
}

// Fields implements [core.Encodable].
func (r *chunk) Fields(c *wire.Codec) {
	r.Segment.Fields(c)
	c.Int(&r.Offset)
}

func (k *Maintainer) serveRead(_ context.Context, _ string, req []byte) ([]byte, error) {
	var want chunk
	if err := core.Decode(req, &want); err != nil {
		return nil, err
	}
	f, err := k.CDRs.OpenLocal(&want.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return filecopy.Chunk(f, want.Offset, want.Segment.Bytes)
}

// peer is another node as a [Source].
type peer struct {
	cluster Cluster
	name    string
}

// Open implements [Source].
func (p peer) Open(ctx context.Context, g *history.Segment) (io.ReadCloser, error) {
	return io.NopCloser(filecopy.Pull(ctx, g.Bytes, func(ctx context.Context, offset int64) ([]byte, error) {
		b, err := p.cluster.Call(ctx, p.name, rpcRead, core.Encode(nil, &chunk{*g, offset}))
		if err != nil {
			return nil, fmt.Errorf("node %s: %w", p.name, err)
		}
		return b, nil
	})), nil
}
