package shaken

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"tandem/chaos/contain"
	"tandem/fsm/core"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
)

const (
	// downloadTimeout limits a download. It is longer than a call may wait, so that a slow download still helps the
	// calls that follow.
	downloadTimeout = 5 * time.Second
	// retryAfter is how long a failed download is not tried again. After a temporary failure, the pause doubles from
	// firstRetry up to retryAfter.
	firstRetry = time.Second
	retryAfter = 30 * time.Second
	// retryExpired is the pause after a server has sent a file that has already expired.
	retryExpired = 5 * time.Minute
	// graceTime is how long an outdated file is still used while it cannot be downloaded again.
	graceTime = 24 * time.Hour
	// maxDownloads limits the downloads in progress, and maxDownloadsPerHost those from one server.
	maxDownloads        = 256
	maxDownloadsPerHost = 32
)

// The texts of these errors are the results under which failed downloads are counted.
var (
	errPrivate  = errors.New("private-address")
	errFailed   = errors.New("failed")
	errBusy     = fmt.Errorf("%w", errFailed) // a temporary failure
	errTooLarge = errors.New("too-large")
	errFormat   = errors.New("malformed")
)

// cache holds downloaded files of one kind in parsed form. It evicts the least recently used file first.
type cache[T any] struct {
	maxSize int64
	parse   func([]byte) (*T, error)
	expires func(*T) time.Time // when a file is downloaded again at the latest; nil or the zero time sets no limit

	mu    sync.Mutex                        // guards files and the fields of their entries
	files *simplelru.LRU[string, *entry[T]] // by URL
}

type entry[T any] struct {
	file          *T            // nil if no download has succeeded
	loaded, tried time.Time     // the end of the latest successful download, and of the latest download
	pause         time.Duration // how long after tried no download starts, unless the cache time is shorter
	pauses        *retry.Pauses
	pending       chan struct{} // closed when the download in progress ends; nil if there is none
}

func newCache[T any](files int, maxSize int64, parse func([]byte) (*T, error)) *cache[T] {
	lru, _ := simplelru.NewLRU[string, *entry[T]](files, nil) // fails only for a size below one
	return &cache[T]{maxSize: maxSize, parse: parse, files: lru}
}

// get returns the file at a URL, or nil if the file is not available before the call's timeout.
func (c *cache[T]) get(ctx context.Context, v *verification, url string) *T {
	e, pending := c.start(ctx, v, url)
	if pending != nil {
		if v.stalled.Add(1) <= maxStalled {
			select {
			case <-pending:
			case <-v.giveUp:
			}
		} else {
			v.count("download", "overloaded")
		}
		v.stalled.Add(-1)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(e.loaded) > v.fresh+graceTime {
		return nil
	}
	return e.file
}

// start begins to download a file, unless the file is fresh, is being downloaded, or has just failed. It returns the
// file's entry, and a channel that is closed when the download ends. The channel is nil if no download is in progress.
func (c *cache[T]) start(ctx context.Context, v *verification, url string) (*entry[T], <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, found := c.files.Get(url)
	if !found {
		e = &entry[T]{pauses: retry.Doubling(firstRetry, retryAfter)}
	}
	_, host := core.SchemeAndHost(url)
	if e.pending != nil || time.Since(e.tried) < min(e.pause, v.fresh) || !v.reserve(host) {
		return e, e.pending
	}
	e.pending = make(chan struct{})
	c.files.Add(url, e)
	v.running.Go(func() {
		var file *T
		err := errFormat
		_ = contain.Do(v.log, "STIR download", func() { file, err = c.download(ctx, v.trust.transport(), url) })
		v.release(host, err)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.record(e, file, err)
		close(e.pending)
		e.pending = nil
	})
	return e, e.pending
}

// record stores the outcome of a download, and decides when the next one may start. The caller holds c.mu.
func (c *cache[T]) record(e *entry[T], file *T, err error) {
	switch e.tried = time.Now(); err {
	case nil:
		e.file, e.loaded, e.pause = file, e.tried, math.MaxInt64
		if e.pauses.Reset(); c.expires != nil && !c.expires(file).IsZero() {
			if e.pause = c.expires(file).Sub(e.tried); e.pause <= 0 {
				e.pause = retryExpired
			}
		}
	case errBusy:
		e.pause = e.pauses.Next()
	default:
		e.pause = retryAfter
	}
}

// download fetches and parses a file. It follows no redirects, and returns one of the errors of this file.
func (c *cache[T]) download(ctx context.Context, transport *http.Transport, url string) (*T, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, errFailed
	}
	req.Header.Set("User-Agent", "tandem")
	res, err := outbound.Patient{Next: transport, Plan: retry.ForCall(), MaxBody: c.maxSize}.RoundTrip(req)
	switch {
	case errors.Is(err, outbound.ErrForbidden):
		return nil, errPrivate
	case errors.Is(err, outbound.ErrTooLarge):
		return nil, errTooLarge
	case outbound.Broken(err), err == nil && outbound.Busy(res.StatusCode):
		return nil, errBusy
	case err != nil, res.StatusCode != http.StatusOK:
		return nil, errFailed
	}
	body, _ := io.ReadAll(res.Body) // it is in memory
	return c.parse(body)
}

// reserve reports whether another download from a host may start, and counts the download if so.
func (s *Service) reserve(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active >= maxDownloads || s.downloads[host] >= maxDownloadsPerHost {
		s.counts[Outcome{"download", "overloaded"}]++
		return false
	}
	s.active++
	s.downloads[host]++
	return true
}

// release records the end of a download.
func (s *Service) release(host string, failure error) {
	result := "loaded"
	if failure != nil {
		result = failure.Error()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[Outcome{"download", result}]++
	s.active--
	if s.downloads[host]--; s.downloads[host] == 0 {
		delete(s.downloads, host)
	}
}
