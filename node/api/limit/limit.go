// Package limit limits the request rates of the API's callers and counts the requests that met a limit.
//
// Its counts belong to one node and are not replicated. Ask [Rates.Allow] before serving a request.
package limit

import (
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/time/rate"

	"tandem/node/api/problem"
)

// Rates are the request rates of tokens, users or sources on this node.
type Rates struct {
	rate  rate.Limit
	burst int

	mu sync.Mutex // of
	of map[string]*rate.Limiter
}

// NewRates returns limits that give each caller the rate r and the given burst.
func NewRates(r rate.Limit, burst int) *Rates {
	return &Rates{rate: r, burst: burst, of: map[string]*rate.Limiter{}}
}

// Allow takes one request from a token's share.
func (l *Rates) Allow(token string, now time.Time) bool {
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
	return one.AllowN(now, 1)
}

// Limited counts the requests that have met a limit: of their size, of their rate, or of the
// state. The zero value is ready for use.
type Limited struct {
	mu     sync.Mutex // guards counts
	counts map[[2]string]uint64
}

// Totals returns the counts by operation and code of the problem.
func (l *Limited) Totals() map[[2]string]uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.counts)
}

// Count counts p if it is a rejection by a limit.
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

// maxLimited bounds the rates that are remembered. Beyond it all are forgotten.
const maxLimited = 10_000
