package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// A batch passes each of its requests through the API, so that the usual handlers and rights decide about it. It does not wait
// for one commit before it begins the next. Each change names its predecessor instead, and Apply skips it if that one failed.

// A batch begins no further request after this time, or when its responses have reached this size.
const (
	batchTime  = 2 * time.Second
	batchBytes = 4 << 20
)

// batch is a [client.ObjectBatch] that is being run. Only the goroutine of its HTTP request uses the fields.
type batch struct {
	chained bool            // a change names its predecessor instead of waiting for it
	last    fsm.Predecessor // the latest change
	ended   <-chan bool     // is closed when the commit of the latest change has ended
	begun   *batchedChange  // the change of the current request, or nil
}

// batchedChange is a change whose commit runs in the background.
type batchedChange struct {
	about  core.Subject
	commit func()
	placed chan bool // says whether the commit continues in the background; capacity 1
	queued bool      // the commit may be unfinished, so the other fields must not be read before the batch has waited for it
	result fsm.Result
	err    error
}

type (
	batchKey  struct{}
	queuedKey struct{} // a func() to call when the command has its place in the order of commits
)

// batchOf returns the batch to which a request belongs, or nil.
func batchOf(ctx context.Context) *batch {
	b, _ := ctx.Value(batchKey{}).(*batch)
	return b
}

func (s *server) addBatches(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodPost, "/batches", "run-batch", "Read, create or change several objects of one kind"))
	op.Description = "Each request needs the same rights, and gives the same audit entry, as if it were sent alone. " +
		"The changes take effect in order, up to the first request that fails. A GET for a missing object does not count as a failure. " +
		"Look at the status of every response, and send the requests with the status 424 again. "
	openapi.Register(api, op, s.runBatch)
}

type batchRequest struct{ Body client.ObjectBatch }

func (s *server) runBatch(ctx context.Context, in *batchRequest) (*object[client.BatchResult], error) {
	if err := checkBatch(&in.Body); err != nil {
		return nil, err
	}
	// The warning about the last administrator must see the batch's earlier changes of users.
	chained := s.since(core.LevelBatches) && in.Body.Collection != access.UserEntity.Path
	b, requests := &batch{chained: chained}, in.Body.Requests
	responses, changes := make([]client.ObjectResponse, len(requests)), make([]*batchedChange, len(requests))
	for i := range responses {
		responses[i].Status = http.StatusFailedDependency
	}
	inner, began, size, waiting := context.WithValue(ctx, batchKey{}, b), time.Now(), 0, false
	var commits contain.Group
	for i := 0; i < len(requests) && size < batchBytes && time.Since(began) < batchTime; i++ {
		b.begun = nil
		response := s.serveInBatch(inner, in.Body.Collection, &requests[i])
		if c := b.begun; c != nil {
			commits.Go(c.commit)
			c.queued = <-c.placed
		}
		missing := response.Status == http.StatusNotFound && requests[i].Method == http.MethodGet
		failed := response.Status != http.StatusOK && !missing || b.begun != nil && !b.begun.queued && b.begun.err != nil
		if !failed || !waiting { // otherwise, the request may have failed for lack of an earlier change
			responses[i], changes[i] = response, b.begun
		}
		if failed {
			break
		}
		size, waiting = size+len(response.Body), waiting || b.begun != nil && b.begun.queued
	}
	commits.Wait()
	out := &object[client.BatchResult]{Body: client.BatchResult{Responses: responses}}
	for i, c := range changes {
		if c != nil {
			responses[i] = s.responseTo(c, i > 0)
		}
		out.Index = max(out.Index, responses[i].Index)
	}
	if b.last != (fsm.Predecessor{}) && requesterFrom(ctx).batch != client.BatchGoesOn {
		s.cfg.Operator.Spread(ctx)
	}
	return out, nil
}

func checkBatch(b *client.ObjectBatch) error {
	if !slices.ContainsFunc(fsm.Entities(), func(e core.Entity) bool { return e.Path != "" && e.Path == b.Collection }) {
		return problem.BadField("body.collection", b.Collection, "is not the path of a list of objects with settings, such as /accounts")
	}
	seen := map[string]bool{}
	for i, r := range b.Requests {
		if seen[r.ID] {
			return problem.BadField(fmt.Sprintf("body.requests[%d].id", i), r.ID, "is listed twice")
		}
		seen[r.ID] = true
	}
	return nil
}

// serveInBatch runs one request of a batch with the credentials of the batch.
func (s *server) serveInBatch(ctx context.Context, collection string, r *client.ObjectRequest) client.ObjectResponse {
	target := &url.URL{Path: client.Prefix + collection + "/" + r.ID, RawPath: client.Prefix + collection + "/" + url.PathEscape(r.ID)}
	header := r.Header()
	header.Set("Content-Type", "application/json")
	w := s.serveInside(ctx, r.Method, target, header, r.Settings)
	out := client.ObjectResponse{Status: w.status, ETag: w.header.Get("ETag")}
	out.Index, _ = strconv.ParseUint(w.header.Get(client.HeaderIndex), 10, 64) // an error has no index
	if (r.Method == http.MethodGet || w.status != http.StatusOK) && json.Valid(w.body.Bytes()) {
		out.Body = w.body.Bytes()
	}
	return out
}

// serveInside runs a request that is a part of the current request, with the same credentials.
func (s *server) serveInside(ctx context.Context, method string, target *url.URL, header http.Header, body []byte) *batchWriter {
	outer := requesterFrom(ctx).request
	request := (&http.Request{Method: method, URL: target, Host: outer.Host, RemoteAddr: outer.RemoteAddr, TLS: outer.TLS, Header: header}).WithContext(ctx)
	request.Body, request.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	for _, name := range [...]string{"Authorization", "Cookie", client.HeaderReason, client.HeaderConfirm} {
		request.Header[name] = outer.Header[name]
	}
	request.Header.Set(client.HeaderBatch, client.BatchGoesOn)
	w := &batchWriter{header: http.Header{}, status: http.StatusOK}
	s.mux.ServeHTTP(w, request)
	return w
}

// add prepares the commit of a change to a record that has the given revision. Unless the batch is chained, the next
// change must wait until this commit has ended.
func (b *batch) add(ctx context.Context, s *server, key string, change fsm.Change, do *fsm.Put, revision uint64) {
	c := &batchedChange{about: do.Record.Subject(), placed: make(chan bool, 1), err: errors.New("the commit has panicked")}
	if b.chained {
		change.After, ctx = b.last, context.WithValue(ctx, queuedKey{}, func() { c.placed <- true })
	}
	b.last, b.ended, b.begun = fsm.Predecessor{About: c.about, Revision: revision}, c.placed, c
	c.commit = func() {
		defer close(c.placed)
		ctx, metered := s.cfg.Budgets.Track(ctx) // the request has already ended
		defer metered.End()
		c.result, c.err = s.change(ctx, key, change, do)
	}
}

// wouldCommit reports whether a valid change with the given idempotency key would take effect as the next change of the batch.
// It waits for the commit of the latest change.
func (b *batch) wouldCommit(ctx context.Context, s *server, key string) (would bool) {
	follows := b.chained && b.ended != nil
	if follows {
		<-b.ended
	}
	s.cfg.State.View(func(st *fsm.State) {
		would = !st.KnowsKey(scopedKey(ctx, key)) && !(follows && st.Access.Revision(b.last.About) == b.last.Revision)
	})
	return would && requesterFrom(ctx).tenant() == "" // a tenant's budget can reject any commit
}

// responseTo returns the response to a change whose commit has ended.
func (s *server) responseTo(c *batchedChange, hasPredecessor bool) (out client.ObjectResponse) {
	switch {
	case c.err == nil:
		s.cfg.State.View(func(st *fsm.State) { out.ETag = etag(st.Access.Revision(c.about)) })
		out.Status, out.Index = http.StatusOK, c.result.Index
	case c.result.Code == core.StaleCommand && hasPredecessor:
		out.Status = http.StatusFailedDependency
	default:
		p, ok := errors.AsType[*problem.Error](c.err)
		if !ok {
			p = s.unavailable(c.err)
		}
		p.Node, out.Status = s.cfg.Node, p.Status
		out.Body, _ = json.Marshal(&p.Problem) // a problem can always be encoded
	}
	return out
}

// batchWriter keeps the response to a request of a batch in memory.
type batchWriter struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *batchWriter) Header() http.Header         { return w.header }
func (w *batchWriter) WriteHeader(status int)      { w.status = status }
func (w *batchWriter) Write(b []byte) (int, error) { return w.body.Write(b) }
