package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/ratebook"
	"tandem/node/client"
)

type importRates struct {
	Named
	Keyed
	ratebook.ImportQuery
}

func (s *server) rateBook() ratebook.Book {
	return ratebook.Book{
		State: s.cfg.State, CDRs: s.cfg.CDRs, Background: s.cfg.Background, Propose: s.propose, Commit: s.commit, CommitWithRetry: s.commitWithRetry,
		KnowsKey: s.knowsKey, NoteUnchanged: s.noteUnchanged,
		Now: s.now, Permit: s.permit, ReviewStop: func(ctx context.Context) func() bool { return reviewStop(ctx, authorOf(ctx)) },
	}
}

func (s *server) importRates(ctx context.Context, in *importRates) (*object[client.Import], error) {
	if !in.DryRun {
		if err := needKey(in.Key); err != nil {
			return nil, err
		}
	}
	// Even a dry run requires permission to import, because its result shows the traffic of all customers that use the
	// rate table.
	if err := s.mayImport(ctx, in.ID); err != nil {
		return nil, err
	}
	out, index, err := s.rateBook().Import(ctx, &ratebook.Import{
		ImportQuery: in.ImportQuery, ID: in.ID, Key: in.Key, MaxRows: maxRowsFor(ctx),
		File: func() ([]byte, error) { return uploaded(ctx, client.MaxDeckFile) },
	})
	if err != nil {
		return nil, err
	}
	return &object[client.Import]{Index: index, Body: out}, nil
}

// mayImport returns an error if the user may not import rates into the table. It rejects the request before the file is
// uploaded. The state machine makes the same check, but only when the imported version is activated.
func (s *server) mayImport(ctx context.Context, table string) error {
	return s.permit(ctx, &rates.ActivateRates{Table: table})
}

// permit returns an error if the state machine would not let the user send a command.
func (s *server) permit(ctx context.Context, body core.Body) error {
	var r fsm.Result
	s.cfg.State.View(func(st *fsm.State) { r = st.Permits(authorOf(ctx), body) })
	if r.Code != core.OK {
		return problem.FromResult(r)
	}
	return nil
}

const (
	chunkTries = 10
	chunkPause = time.Second
)

// commitWithRetry retries a chunk until it is committed or rejected, so that a long import survives a leader election.
// Retrying is safe, because a duplicate chunk is applied only once.
func (s *server) commitWithRetry(ctx context.Context, key string, body core.Body) error {
	for try := 1; ; try++ {
		_, err := s.propose(ctx, key, body)
		var p *problem.Error
		if err == nil || try == chunkTries || !errors.As(err, &p) || p.Status != http.StatusServiceUnavailable {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(chunkPause):
		}
	}
}
