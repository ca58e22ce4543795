// Package rest holds the parameters and responses that API operations share, so that a group of operations can live in
// its own package. It checks no permissions: package api authenticates each request before an operation runs. A group
// receives a [Server], and registers its operations with package openapi.
package rest

import (
	"context"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

// Server gives a group of operations access to the node that serves the request.
type Server struct {
	Node string // name of this node
	// View calls a function with the local replica of the state, which the function must not change or keep.
	View func(func(*fsm.State))
	// Commit commits a command in the name of the user who makes the request. The key is the request's idempotency key,
	// or empty. A rejected command is returned as a [problem.Error].
	Commit func(ctx context.Context, key string, body core.Body) (fsm.Result, error)
	// Unavailable converts an error of the cluster to a response.
	Unavailable func(error) *problem.Error
	// User returns the name of the user or API token that makes the request.
	User func(context.Context) string
}

// Do commits a command, and returns a response that confirms the commit and contains no object.
func (s Server) Do(ctx context.Context, key string, body core.Body) (*Object[client.Done], error) {
	return Done(s.Commit(ctx, key, body))
}

// Done converts the result of a commit to a response that confirms the commit.
func Done(r fsm.Result, err error) (*Object[client.Done], error) {
	if err != nil {
		return nil, err
	}
	return &Object[client.Done]{Index: r.Index, Body: client.Done{Index: r.Index, At: view.Time(r.At), Count: r.Count}}, nil
}

// Reading holds the parameters that all read operations accept.
type Reading struct {
	Consistency string `query:"consistency" enum:"leader,stale" default:"leader" doc:"leader includes every change that was confirmed before the request. stale reads this node's copy, which may be out of date, and works without a leader"`
}

// Named holds the object name from a URL path.
type Named struct {
	ID string `path:"id" minLength:"1" maxLength:"64"`
}

// Keyed holds the idempotency key of a write request, which makes retries safe.
type Keyed struct {
	Key string `header:"Idempotency-Key" maxLength:"100" doc:"Unique key of this request. For 24 hours, a retry with the same key changes nothing and returns the first response"`
}

// Object is a response that contains one object.
type Object[T any] struct {
	Index uint64 `header:"X-Tandem-Index" doc:"Log index at which the data was read"`
	ETag  string `header:"ETag" doc:"Revision of the object's settings, for use in If-Match"`
	Body  T
}

// Page is a response that contains one page of a list.
type Page[T any] struct {
	Index uint64 `header:"X-Tandem-Index" doc:"Log index at which the data was read"`
	Link  string `header:"Link" doc:"The next page (RFC 8288)"`
	Body  client.List[T]
}

// Whole returns a list that fits on one page. The index is the log index at which the items were read.
func Whole[T any](items []T, index uint64) *Page[T] {
	if items == nil {
		items = []T{}
	}
	return &Page[T]{Index: index, Body: client.List[T]{Items: items, Index: index}}
}
