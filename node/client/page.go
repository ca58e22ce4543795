package client

import (
	"context"
	"iter"
	"net/url"
	"strconv"

	"tandem/billing"
)

// Page selects one page of a list.
type Page struct {
	Cursor string // List.Next of the previous page; empty for the first page
	Limit  int    // items per page, 1 to 1000; 0 means 100
}

// List is one page of a list.
type List[T any] struct {
	Items   []T     `json:"items" nullable:"false" doc:"The items on this page"`
	Next    string  `json:"next,omitempty" doc:"Cursor of the next page; absent on the last page"`
	Index   uint64  `json:"index" doc:"Log index at which the list was read"`
	Partial bool    `json:"partial,omitempty" doc:"True if items may be missing, because the node is still fetching data or a part of the history is lost"`
	Totals  *Totals `json:"totals,omitempty" doc:"Present if the request asks for totals"`
}

// Totals describes all objects that match a search, on all its pages.
type Totals struct {
	Count int                                  `json:"count" doc:"Number of matching objects"`
	Sums  map[string]map[string]billing.Amount `json:"sums,omitempty" doc:"Sums of amounts such as balance, by currency and then by field"`
}

// pager is a list query that can be moved to another page.
type pager[Q any] interface{ At(cursor string) Q }

// Each iterates over the items on all pages of a list, starting at the page that q selects. It stops after the first
// error.
func Each[T any, Q pager[Q]](ctx context.Context, q Q, list func(context.Context, Q) (List[T], error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for {
			page, err := list(ctx, q)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range page.Items {
				if !yield(item, nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			q = q.At(page.Next)
		}
	}
}

// At returns a copy of p with its cursor set to cursor.
func (p Page) At(cursor string) Page {
	p.Cursor = cursor
	return p
}

// values returns the query parameters that select the page.
func (p Page) values() query {
	v := query{url.Values{}}
	v.set("cursor", p.Cursor)
	if p.Limit > 0 {
		v.set("limit", strconv.Itoa(p.Limit))
	}
	return v
}

// query is a query string in which empty values are left out.
type query struct{ url.Values }

func (q query) set(name, value string) {
	if value != "" {
		q.Values.Set(name, value)
	}
}

// getter is a [Client] or one of its groups of operations, such as [Cluster].
type getter interface {
	get(ctx context.Context, path string, query url.Values, out any) (Receipt, error)
}

// fetch reads one page of a list.
func fetch[T any](ctx context.Context, c getter, path string, q query) (List[T], error) {
	var out List[T]
	_, err := c.get(ctx, path, q.Values, &out)
	return out, err
}
