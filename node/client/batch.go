package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// MaxBatch is the maximum number of requests in an [ObjectBatch].
const MaxBatch = 100

// maxBatchBytes limits the settings that [Client.EachObject] puts into one batch, so that its body stays below the limit.
const maxBatchBytes = 512 << 10

// ObjectBatch is a series of requests for different objects of one entity.
type ObjectBatch struct {
	Collection string          `json:"collection" maxLength:"64" example:"/accounts" doc:"The path of the list of the objects"`
	Requests   []ObjectRequest `json:"requests" minItems:"1" maxItems:"100" doc:"The requests, in the order in which they take effect"`
}

// ObjectRequest reads, creates or changes one object.
type ObjectRequest struct {
	Method   string          `json:"method" enum:"GET,PUT,PATCH" doc:"GET reads the object, PUT creates it, and PATCH changes some of its settings"`
	ID       string          `json:"id" minLength:"1" maxLength:"64" doc:"The name or number of the object"`
	Settings json.RawMessage `json:"settings,omitempty" doc:"The body of a PUT or PATCH"`
	IfMatch  string          `json:"if_match,omitempty" maxLength:"64" doc:"The If-Match header of a PATCH"`
	Key      string          `json:"key,omitempty" maxLength:"100" doc:"The Idempotency-Key header of a PUT or PATCH"`
}

// BatchResult holds the outcomes of an [ObjectBatch].
type BatchResult struct {
	Responses []ObjectResponse `json:"responses" doc:"One response for each request, in the same order"`
}

// ObjectResponse is the outcome of an [ObjectRequest].
type ObjectResponse struct {
	Status int             `json:"status" doc:"The HTTP status of the request. 424 means that the request has not been run, and can be sent again"`
	ETag   string          `json:"etag,omitempty" doc:"Revision of the object's settings, for use in If-Match"`
	Index  uint64          `json:"index,omitempty" doc:"Log index at which the object was read or changed"`
	Body   json.RawMessage `json:"body,omitempty" doc:"The object that a GET has read, or the problem of a failed request"`
}

// EachObject sends requests for different objects of one entity in batches. They take effect in order, up to the first that
// fails; later ones can take effect too if another client changes the failed object at the same time.
// It returns their results and the position and error of that request. A result is the zero Object if the request
// was not run, or has read an object that does not exist. The result of a change may lack the JSON of the object.
//
// If the node or the sender's rights allow no batches, the requests are sent one at a time.
func (c *Client) EachObject(ctx context.Context, collection string, requests []ObjectRequest) (results []Object, failed int, err error) {
	requests, results = slices.Clone(requests), make([]Object, len(requests))
	left := make([]int, len(requests))
	for i := range requests {
		if left[i] = i; requests[i].Method == http.MethodPatch {
			requests[i].Key = cmp.Or(requests[i].Key, NewKey())
		}
	}
	for size := MaxBatch; len(left) > 0; {
		batch := batchOf(collection, requests, left[:min(size, len(left))])
		outcomes, refused := c.runBatch(ctx, batch)
		if refused {
			size = 1
			continue
		}
		var again []int
		for i, o := range outcomes {
			p, _ := errors.AsType[*Problem](o.err)
			switch at := left[i]; {
			case o.err == nil:
				results[at] = o.Object
			case p != nil && p.Status == http.StatusFailedDependency && i > 0:
				again = append(again, at)
			case p != nil && p.Code == CodeNotFound && requests[at].Method == http.MethodGet:
			case err == nil || at < failed:
				failed, err = at, o.err
			}
		}
		if size > 1 { // do not send the same requests again and again if the node runs only a few at a time
			size = min(MaxBatch, 2*(len(outcomes)-len(again)))
		}
		left = append(again, left[len(outcomes):]...)
		if err != nil {
			left = slices.DeleteFunc(left, func(at int) bool { return at > failed })
		}
	}
	return results, failed, err
}

// batchOf returns a batch with as many of the requests at the given positions as fit, and at least one.
func batchOf(collection string, requests []ObjectRequest, positions []int) ObjectBatch {
	batch, bytes := ObjectBatch{Collection: collection}, 0
	for i, at := range positions {
		if bytes += len(requests[at].Settings); i > 0 && bytes > maxBatchBytes {
			break
		}
		batch.Requests = append(batch.Requests, requests[at])
	}
	return batch
}

type outcome struct {
	Object
	err error
}

// runBatch returns the outcomes of at least the first request, unless the node refuses batches.
func (c *Client) runBatch(ctx context.Context, b ObjectBatch) (all []outcome, refused bool) {
	if len(b.Requests) == 1 {
		return []outcome{c.runAlone(ctx, b.Collection, b.Requests[0])}, false
	}
	var result BatchResult
	receipt, err := c.post(ctx, "/batches", NewKey(), b, &result)
	if p, ok := errors.AsType[*Problem](err); ok && !p.afterDoubt &&
		slices.Contains([]int{http.StatusForbidden, http.StatusNotFound, http.StatusMisdirectedRequest}, p.Status) {
		return nil, true
	}
	if err == nil && len(result.Responses) != len(b.Requests) {
		err = fmt.Errorf("the node sent %d responses to a batch of %d requests", len(result.Responses), len(b.Requests))
	}
	if err != nil {
		return []outcome{{err: err}}, false
	}
	for _, r := range result.Responses {
		o := outcome{Object: Object{Receipt: Receipt{Index: r.Index, Node: receipt.Node, ETag: r.ETag}, JSON: r.Body}}
		if r.Status != http.StatusOK {
			o.err = problemOf(&http.Response{StatusCode: r.Status, Status: http.StatusText(r.Status)}, r.Body, 0)
		}
		all = append(all, o)
	}
	return all, false
}

func (c *Client) runAlone(ctx context.Context, collection string, r ObjectRequest) (o outcome) {
	alone := request{method: r.Method, path: collection + path(r.ID), header: r.Header()}
	var settings any
	if r.Method != http.MethodGet {
		settings = r.Settings
	}
	o.Receipt, o.err = c.exchange(ctx, alone, settings, &o.JSON)
	return o
}

// Header returns the HTTP headers with the preconditions and the key of the request.
func (r *ObjectRequest) Header() http.Header {
	h := http.Header{}
	if r.Method == http.MethodPut {
		h.Set("If-None-Match", "*")
	} else if r.IfMatch != "" {
		h.Set("If-Match", r.IfMatch)
	}
	if r.Key != "" {
		h.Set(HeaderKey, r.Key)
	}
	return h
}
