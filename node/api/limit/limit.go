// Package limit limits the request rate of each API client and counts the requests that were rejected by a limit.
//
// Its counters are local to one node and are not replicated. Call [Rates.Allow] before serving a request.
package limit

import (
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/time/rate"

	"tandem/node/api/internal/problem"
)

// Rates limits the request rate of each token, user or source address on this node.
type Rates struct {
	mu    sync.Mutex // guards the fields below
	rate  rate.Limit
	burst int
	of    map[string]*rate.Limiter
}

// NewRates returns a limiter that allows each API client r requests per second, with the given burst size.
func NewRates(r rate.Limit, burst int) *Rates {
	return &Rates{rate: r, burst: burst, of: map[string]*rate.Limiter{}}
}

// Set changes the limit. If it differs from the current limit, every API client starts with a full burst.
func (l *Rates) Set(perSecond, burst int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rate != rate.Limit(perSecond) || l.burst != burst {
		l.rate, l.burst = rate.Limit(perSecond), burst
		clear(l.of)
	}
}

// Allow reports whether a request by the given token is within its rate limit, and if so counts the request.
func (l *Rates) Allow(token string, now time.Time) bool { return l.AllowN(token, now, 1) }

// AllowN reports whether the given token may make n more requests within its rate limit, and if so counts them.
func (l *Rates) AllowN(token string, now time.Time, n int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	one := l.of[token]
	if one == nil {
		if len(l.of) >= maxLimited {
			clear(l.of)
		}
		one = rate.NewLimiter(l.rate, l.burst)
		l.of[token] = one
	}
	return one.AllowN(now, n)
}

// Limited counts the requests that were rejected because they were too large, exceeded a rate limit, or would have
// exceeded a size limit of the replicated state. The zero value is ready for use.
type Limited struct {
	mu     sync.Mutex // guards counts
	counts map[[2]string]uint64
}

// Totals returns the counts, keyed by operation ID and problem code.
func (l *Limited) Totals() map[[2]string]uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.counts)
}

// Count counts an API request that was rejected for exceeding a limit (HTTP status 413, 429 or 507), by operation and
// error code. It ignores all other errors, and does nothing if the receiver is nil.
func (l *Limited) Count(op *huma.Operation, p *problem.Error) {
	if l == nil || p.Status != http.StatusRequestEntityTooLarge && p.Status != http.StatusTooManyRequests && p.Status != http.StatusInsufficientStorage {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts == nil {
		l.counts = map[[2]string]uint64{}
	}
	l.counts[[2]string{op.OperationID, p.Code}]++
}

// maxLimited is the maximum number of API clients whose request rates are tracked. When it is reached, all limiters are
// discarded.
const maxLimited = 10_000
