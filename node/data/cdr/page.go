package cdr

import (
	"cmp"
	"context"
	"time"
)

// The default and the maximum number of rows in a page of results.
const (
	DefaultLimit = 100
	MaxLimit     = 1000
)

// pageTime is how long a search looks for the rows of one page. It then returns fewer rows and a cursor, so that a screen
// can show the first results of a search through years of history within a second.
const pageTime = 500 * time.Millisecond

// page returns the newest selected rows for which match is true, at most limit. The next page has the rows before the
// sequence number next, which is 0 on the last page. The results are valid also if the error is [Incomplete].
func (st *stream[T]) page(ctx context.Context, sel selection, limit int, match func(*T) bool) (rows []T, next uint64, err error) {
	var begun time.Time // after the first part, so that waiting for the disk does not shorten the page
	limit, sel.backward = min(cmp.Or(max(limit, 0), DefaultLimit), MaxLimit), true
	sel.progress = func(_, left Span) error {
		if begun = cmp.Or(begun, time.Now()); time.Since(begun) < pageTime || left.Len() == 0 {
			return nil
		}
		next = left.Last + 1
		return ErrStop
	}
	err = st.scan(ctx, sel, func(r *T) error {
		switch {
		case !match(r):
		case len(rows) == limit:
			next = st.header(r).seq + 1
			return ErrStop
		default:
			rows = append(rows, *r)
		}
		return nil
	})
	return rows, next, err
}
