package api

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/cluster"
	"tandem/fsm/alarms"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/client"
)

func (s clusterAPI) addBackups(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/backup", "get-backup", "Stream a backup of the cluster", client.RoleAdmin))
	op.Responses["200"] = &huma.Response{
		Description: "A backup; one without its seal at the end is worth nothing",
		Content:     map[string]*huma.MediaType{client.BackupType: {}},
	}
	huma.Register(api, op, s.backup)
}

// backup streams. What goes wrong after the first byte breaks the connection: the
// client sees an incomplete response then.
func (s clusterAPI) backup(_ context.Context, _ *struct{}) (*huma.StreamResponse, error) {
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		ctx.SetHeader("Content-Type", client.BackupType)
		_, w := humago.Unwrap(ctx)
		body := &startedWriter{Writer: w}
		m, err := s.cfg.Operator.Backup(ctx.Context(), body)
		if err != nil {
			s.log.Error("backup not written", "err", err)
			if body.started {
				_ = http.NewResponseController(w).Flush() // or a client would take the node for unreachable
				panic(http.ErrAbortHandler)
			}
			s.fail(w, problem.New(http.StatusInternalServerError, client.CodeInternal, "%s cannot write a backup: %v", s.cfg.Node, err).
				WithHint("check the alarms, and try another node"))
			return
		}
		s.log.Info("backup written", "index", m.Index, "state", m.State, "cdrs", m.CDRs, "transfers", m.Transfers)
		// The client may hang up as soon as it has the seal.
		noting, cancel := context.WithTimeout(context.WithoutCancel(ctx.Context()), 5*time.Second)
		defer cancel()
		if _, err := s.cfg.Proposer.Propose(noting, cluster.PriorityStart, "", &alarms.BackupTaken{}); err != nil {
			s.log.Warn("time of the backup not recorded", "err", err)
		}
	}}, nil
}

// startedWriter records whether a response has begun. After that, its status cannot be changed.
type startedWriter struct {
	io.Writer
	started bool
}

func (w *startedWriter) Write(b []byte) (int, error) {
	w.started = true
	return w.Writer.Write(b)
}
