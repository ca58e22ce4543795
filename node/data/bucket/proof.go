package bucket

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// proofLasts is how long a bucket is trusted after it has passed the test.
const proofLasts = time.Hour

// Proofs remembers which buckets have recently stored, listed, returned and deleted a test object. An upload alone does
// not prove that the object can be found again, or erased. The zero value is ready for use, by any goroutine.
type Proofs struct {
	mu     sync.Mutex // guards latest
	latest map[Bucket]*proof
}

// proof is one test of a bucket.
type proof struct {
	object string // the same in consecutive tests, so that failed tests leave at most one object
	began  time.Time
	done   chan struct{} // closed when the fields below are final

	versioned bool
	err       error
}

// prove tests the bucket unless it is trusted already. Concurrent callers share one test. The result versioned is true
// if the bucket is known to keep old versions, even if it has failed the test. A nil Proofs tests nothing.
func (p *Proofs) prove(ctx context.Context, b Bucket) (versioned bool, _ error) {
	if p == nil {
		return false, nil
	}
	t, mine := p.current(b)
	if mine {
		defer close(t.done)
		t.err = t.run(ctx, b)
		return t.versioned, t.err
	}
	select {
	case <-t.done:
		return t.versioned, t.err
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// current returns the test that counts for a bucket, and reports whether it is a new test that the caller must run.
func (p *Proofs) current(b Bucket) (_ *proof, mine bool) {
	b.Transport = nil // it may not be comparable
	p.mu.Lock()
	defer p.mu.Unlock()
	next := &proof{object: "tandem-test-" + rand.Text(), began: time.Now(), done: make(chan struct{}), err: errors.New("the test of the bucket was interrupted")}
	if t := p.latest[b]; t != nil {
		select {
		case <-t.done:
		default:
			return t, false
		}
		if t.err == nil && time.Since(t.began) < proofLasts {
			return t, false
		}
		next.object, next.versioned = t.object, t.versioned
	}
	if p.latest == nil {
		p.latest = map[Bucket]*proof{}
	}
	maps.DeleteFunc(p.latest, func(_ Bucket, t *proof) bool { return time.Since(t.began) > 2*proofLasts }) // former settings
	p.latest[b] = next
	return next, true
}

func (t *proof) run(ctx context.Context, b Bucket) error {
	c, err := b.client()
	if err != nil {
		return err
	}
	c.versioned = t.versioned
	defer func() { t.versioned = c.versioned }()
	content := rand.Text()
	listed := func(want bool, otherwise string) error {
		names, err := c.names(ctx, t.object, "")
		if err == nil && slices.Contains(names, t.object) != want {
			return errors.New(otherwise)
		}
		return err
	}
	for _, step := range []struct {
		verb string
		do   func() error
	}{
		{"delete", func() error { return c.delete(ctx, t.object) }}, // first, so that nothing is stored that would have to stay
		{"store", func() error {
			return c.put(ctx, t.object, io.NewSectionReader(strings.NewReader(content), 0, int64(len(content))))
		}},
		{"list", func() error { return listed(true, "the listing lacks it") }},
		{"read", func() error {
			got, err := c.get(ctx, t.object, 1, int64(len(content)))
			if err == nil && string(got) != content[1:] {
				return errors.New("its content has changed")
			}
			return err
		}},
		{"delete", func() error { return cmp.Or(c.delete(ctx, t.object), listed(false, "it is still listed")) }},
	} {
		if err := step.do(); err != nil {
			return fmt.Errorf("cannot %s a test object: %v", step.verb, err) // not wrapped: the caller's object may exist
		}
	}
	return nil
}
