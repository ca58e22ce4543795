package api

import (
	"maps"
	"net/http"
	"sync"

	"github.com/danielgtaylor/huma/v2"
)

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

func (l *Limited) count(op *huma.Operation, p *refusal) {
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
