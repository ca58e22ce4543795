package api

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addBackups(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/backup", "get-backup", "Download a backup of the cluster", client.RoleAdmin))
	op.Responses["200"] = &huma.Response{
		Description: "The backup. It is complete only if it ends with its seal.",
		Content:     map[string]*huma.MediaType{client.BackupType: {}},
	}
	huma.Register(api, op, s.backup)
}

// backup streams a backup to the client. An error after the first byte aborts the connection, so that the client sees
// an incomplete response.
func (s *server) backup(_ context.Context, _ *struct{}) (*huma.StreamResponse, error) {
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		ctx.SetHeader("Content-Type", client.BackupType)
		_, w := humago.Unwrap(ctx)
		body := &startedWriter{Writer: w}
		m, err := s.cfg.Operator.Backup(ctx.Context(), body)
		if err != nil {
			s.log.Error("writing the backup failed", "err", err)
			if body.started {
				_ = http.NewResponseController(w).Flush() // otherwise the client would consider the node unreachable
				panic(http.ErrAbortHandler)
			}
			s.fail(w, problem.New(http.StatusInternalServerError, client.CodeInternal, "%s cannot write a backup: %v", s.cfg.Node, err).
				WithHint("check the open alarms for the cause, and request the backup from another node"))
			return
		}
		s.log.Info("backup written", "index", m.Index, "state", m.State, "cdrs", m.CDRs, "transfers", m.Transfers)
		// Record the backup's time even if the request is cancelled, because the client may disconnect as soon as it
		// has received the whole backup.
		noting, cancel := context.WithTimeout(context.WithoutCancel(ctx.Context()), 5*time.Second)
		defer cancel()
		if _, err := s.change(noting, "", fsm.Change{By: authorOf(noting)}, &alarms.BackupTaken{}); err != nil {
			s.log.Warn("recording the time of the backup failed", "err", err)
		}
	}}, nil
}

func backupStatus(st *fsm.State, now core.Time) client.BackupStatus {
	newest, active := st.Exports.Restorable()
	if newest == 0 {
		return client.BackupStatus{Active: active}
	}
	return client.BackupStatus{Active: active, Restorable: view.Time(newest), Age: int64(max(now.Sub(newest), 0) / time.Second)}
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
