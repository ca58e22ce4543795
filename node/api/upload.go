package api

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm/core"
	"tandem/node/api/internal/intake"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/host/budget"
	"tandem/node/office/deck"
)

const (
	uploadTime        = time.Minute // timeout for receiving a file
	maxResellerUpload = 8 << 20
	maxResellerRows   = 200_000 // maximum rows in a reseller's rate deck
)

// queueOf returns the queue that a request waits in, and the token or account whose queue limit applies. All tokens and
// users of a customer share one limit.
func queueOf(t *intake.Turns, who requester) (chan struct{}, core.Subject) {
	if tenant := who.tenant(); tenant != "" {
		return t.Customers, core.Subject{Kind: core.SubjectAccount, ID: tenant}
	}
	return t.Staff, core.Subject{Kind: core.SubjectToken, ID: who.token.ID}
}

// inTurn is the middleware that queues API operations on large files. All customers and resellers share one queue. A
// request from one of them blocks the queue only while the node processes the file. Uploading the file and sending the
// response do not block the queue, so a slow client cannot delay the others.
func (s *server) inTurn(ctx huma.Context, next func(huma.Context)) {
	turn, owner := queueOf(s.turns, requesterFrom(ctx.Context()))
	if !s.turns.Join(owner) {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "%q already has %d files that are being processed", owner.ID, intake.MaxQueuedFiles).WithHint("wait until one of your earlier uploads has been processed, and then upload this file again")
		p.RetryAfter = retryAfter
		s.refuse(ctx, p)
		return
	}
	defer s.turns.Leave(owner)
	r, w := humago.Unwrap(ctx)
	control := http.NewResponseController(w) // setting a deadline fails only for a test's recorder
	isTenant, arrived := turn == s.turns.Customers, time.Now()
	if isTenant {
		_ = control.SetReadDeadline(time.Now().Add(uploadTime))
		file, err := io.ReadAll(io.LimitReader(r.Body, maxResellerUpload+1))
		if err != nil {
			s.refuse(ctx, problem.BadField("body", "", "the upload failed: %v", err))
			return
		}
		if p := s.spendBytes(ctx.Context(), len(file)); p != nil {
			s.refuse(ctx, p)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(file))
		_ = control.SetReadDeadline(time.Time{})
	}
	select {
	case turn <- struct{}{}:
	case <-ctx.Context().Done():
		s.refuse(ctx, s.unavailable(ctx.Context().Err()))
		return
	}
	budget.From(ctx.Context()).Waited(arrived)
	release := sync.OnceFunc(func() { <-turn })
	defer release()
	extra := time.Duration(min(r.ContentLength, client.MaxCallFile)>>20) * time.Second // a large file may arrive at 1 MB/s
	_ = control.SetWriteDeadline(time.Now().Add(longestTurn + extra))
	if isTenant {
		ctx = intake.BeforeAnswer(ctx, release)
	} else if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(max(uploadTime, extra)))
	}
	next(ctx)
}

const longestTurn = 5 * time.Minute

// takingFile marks an operation as a file upload. Its handler must read the body with [uploaded].
func (s *server) takingFile(op huma.Operation, description string) huma.Operation {
	op.Middlewares, op.Description = huma.Middlewares{s.inTurn}, description
	op.RequestBody = &huma.RequestBody{Content: map[string]*huma.MediaType{
		"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
	}}
	return op
}

// uploaded reads the body of a request, up to the given size limit in bytes. For customers and resellers, the limit is
// maxResellerUpload instead.
func uploaded(ctx context.Context, limit int64) ([]byte, error) {
	if confinedTo(ctx) != "" {
		limit = maxResellerUpload
	}
	return intake.Receive(requesterFrom(ctx).request, limit)
}

// maxRowsFor returns the maximum number of prefixes in a rate deck that the API user may upload.
func maxRowsFor(ctx context.Context) int {
	if confinedTo(ctx) != "" {
		return maxResellerRows
	}
	return deck.MaxRows
}
