package listing

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"tandem/node/client"
)

// Limits of the remembered orders. A list with more rows takes another pass for each part.
const (
	maxOrders     = 4
	maxOrderRows  = 100_000
	orderLifetime = time.Minute
)

// Orders remembers the order of the lists that clients are reading, so that further pages need no pass over all records. The
// order and the totals can be a minute old, but each page has the current values. A cursor stays valid without its order, for
// example on another node. The zero value is ready to use, and safe for concurrent use.
type Orders struct {
	mu     sync.Mutex // guards orders
	orders []*order   // the oldest first
}

// order holds the rest of a list. It is never modified.
type order struct {
	id, source string
	query      Query
	made       time.Time
	rows       []position
	more       bool // further rows follow
	totals     client.Totals
}

// page returns the page after a bookmark.
func (o *Orders) page(ctx context.Context, s *search, from Source, q Query, at *bookmark) (page Page, _ error) {
	limit := s.limit
	known := o.find(func(k *order) bool {
		return k.id == at.Order && k.source == from.Name && k.query == q && (!k.more || len(k.rest(s, at.position)) >= limit)
	})
	if known == nil {
		s.limit = maxOrderRows
		if err := s.scan(ctx, from, false); err != nil {
			return page, err
		}
		known = &order{id: rand.Text(), source: from.Name, query: q, made: time.Now(), rows: s.best, more: s.more, totals: s.totals}
	}
	rest, last := known.rest(s, at.position), at.position
	for len(page.Rows) < limit && len(rest) > 0 {
		n := min(len(rest), limit-len(page.Rows))
		page.Rows = s.appendRows(page.Rows, from, rest[:n])
		rest, last = rest[n:], rest[n-1]
	}
	if q.Totals {
		page.Totals = new(known.totals)
	}
	if len(rest) > 0 || known.more {
		page.Next = bookmark{last, known.id}.cursor()
	}
	o.keep(known, len(rest) > 0)
	return page, nil
}

// rest returns the rows after a position.
func (k *order) rest(s *search, after position) []position {
	i, found := slices.BinarySearchFunc(k.rows, after, s.compare)
	if found {
		i++
	}
	return k.rows[i:]
}

func (o *Orders) find(match func(*order) bool) *order {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.orders = slices.DeleteFunc(o.orders, func(k *order) bool { return time.Since(k.made) > orderLifetime })
	if i := slices.IndexFunc(o.orders, match); i >= 0 {
		return o.orders[i]
	}
	return nil
}

// keep remembers an order as the newest one if it is still needed, and otherwise forgets it.
func (o *Orders) keep(k *order, needed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.orders = slices.DeleteFunc(o.orders, func(other *order) bool { return other == k }); needed {
		o.orders = append(o.orders, k)
		o.orders = slices.Delete(o.orders, 0, max(len(o.orders)-maxOrders, 0))
	}
}
