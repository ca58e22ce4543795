package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/problem"
	"tandem/node/client"
	"tandem/node/office/deck"
)

const (
	uploadTime     = time.Minute // that a file may take to arrive
	maxAgentUpload = 8 << 20
	maxAgentRows   = 200_000 // of one deck
	maxQueuedFiles = 2       // of one token or account, with the one whose turn it is

	// A file is taken at half a gigabit a second, so that it leaves the line and the processors to calls.
	uploadStep, uploadEvery = 128 << 10, 2 * time.Millisecond
)

// turns let a node work on one large file of the staff at a time, and on one of customers, who
// therefore cannot keep the staff waiting. A million rows take some hundred megabytes.
type turns struct {
	staff, customers chan struct{}

	mu     sync.Mutex
	queued map[core.Subject]int // by token or account
}

func newTurns() turns {
	return turns{staff: make(chan struct{}, 1), customers: make(chan struct{}, 1), queued: map[core.Subject]int{}}
}

// queueOf returns the turn that a request waits for and whom it counts against. All tokens and
// users of a customer count together.
func (t *turns) queueOf(who asker) (chan struct{}, core.Subject) {
	if p, ok := portalOf(who); ok {
		return t.customers, core.Subject{Kind: core.SubjectAccount, ID: p.ID}
	}
	if who.token.Role == access.RoleAgent {
		return t.customers, core.Subject{Kind: core.SubjectAccount, ID: who.token.Agent}
	}
	return t.staff, core.Subject{Kind: core.SubjectToken, ID: who.token.ID}
}

// join takes one of the owner's places in the queue, if one is free.
func (t *turns) join(owner core.Subject) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queued[owner] == maxQueuedFiles {
		return false
	}
	t.queued[owner]++
	return true
}

func (t *turns) leave(owner core.Subject) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queued[owner]--; t.queued[owner] == 0 {
		delete(t.queued, owner)
	}
}

// inTurn is the middleware of operations on large files. The body is not read before it.
func (s *server) inTurn(ctx huma.Context, next func(huma.Context)) {
	turn, owner := s.turns.queueOf(asking(ctx.Context()))
	if !s.turns.join(owner) {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "%q has %d files under way already", owner.ID, maxQueuedFiles).WithHint("wait until one is done")
		p.RetryAfter = retryAfter
		s.refuse(ctx, p)
		return
	}
	defer s.turns.leave(owner)
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Context().Done():
		s.refuse(ctx, s.unavailable(ctx.Context().Err()))
		return
	}
	// Neither a slow sender nor a slow reader keeps the turn. Only a test's recorder has no deadlines.
	r, w := humago.Unwrap(ctx)
	control := http.NewResponseController(w)
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(uploadTime))
	}
	_ = control.SetWriteDeadline(time.Now().Add(longestTurn))
	next(ctx)
}

const longestTurn = 5 * time.Minute

// takingFile makes an operation one whose handler reads its body by [uploaded].
func (s *server) takingFile(op huma.Operation, description string) huma.Operation {
	op.Middlewares, op.Description = huma.Middlewares{s.inTurn}, description
	op.RequestBody = &huma.RequestBody{Content: map[string]*huma.MediaType{
		"application/octet-stream": {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}},
	}}
	return op
}

// uploaded reads the body of a request. Unlike huma it does so without growing a buffer, whose
// copying nothing can interrupt.
func uploaded(ctx context.Context, limit int64) ([]byte, error) {
	if confinedTo(ctx) != "" {
		limit = maxAgentUpload
	}
	r := asking(ctx).request
	tooLarge := problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "the file has more than %d MB", limit>>20).WithHint("divide it, or save it as XLSX")
	if r.ContentLength > limit {
		return nil, tooLarge
	}
	file := bytes.NewBuffer(make([]byte, 0, r.ContentLength+bytes.MinRead))
	pace := time.NewTicker(uploadEvery)
	defer pace.Stop()
	for ; ; <-pace.C {
		switch n, err := file.ReadFrom(io.LimitReader(r.Body, uploadStep)); {
		case err != nil:
			return nil, problem.BadField("body", "", "has not arrived: %v", err)
		case int64(file.Len()) > limit:
			return nil, tooLarge
		case n < uploadStep:
			return file.Bytes(), nil
		}
	}
}

// maxRowsFor returns how many codes a deck of the asker may have.
func maxRowsFor(ctx context.Context) int {
	if confinedTo(ctx) != "" {
		return maxAgentRows
	}
	return deck.MaxRows
}

// unreadable is the problem of a file that package deck has refused as a whole.
func unreadable(err error, hint string) error {
	why := strings.TrimPrefix(err.Error(), deck.ErrDeck.Error()+": ")
	switch {
	case errors.Is(err, deck.ErrTooLarge):
		return problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%s (nothing was changed)", why).WithHint("divide the file")
	case errors.Is(err, deck.ErrDeck):
		return problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%s (nothing was changed)", why).WithHint("%s", hint)
	}
	return err
}

const workbookType = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"

// tableFile writes rows as csv or xlsx.
func tableFile(format string, rows iter.Seq[[]any]) (file []byte, contentType string, err error) {
	write, contentType := deck.WriteCSV, csvType
	if format == "xlsx" {
		write, contentType = deck.WriteXLSX, workbookType
	}
	var b bytes.Buffer
	if err = write(&b, rows); errors.Is(err, deck.ErrTooLarge) {
		err = problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("ask for CSV")
	}
	return b.Bytes(), contentType, err
}
