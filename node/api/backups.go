package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/client"
)

func (s *server) addBackups(api huma.API) {
	op := tagged("cluster", operation(api, http.MethodGet, "/backup", "get-backup", "Stream a backup of the cluster", client.RoleAdmin))
	op.Responses["200"] = &huma.Response{
		Description: "A backup; one without its seal at the end is worth nothing",
		Content:     map[string]*huma.MediaType{client.BackupType: {}},
	}
	huma.Register(api, op, s.backup)
}

// backup streams. What goes wrong after the first byte breaks the connection: the
// file has no seal then.
func (s *server) backup(_ context.Context, _ *struct{}) (*huma.StreamResponse, error) {
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		ctx.SetHeader("Content-Type", client.BackupType)
		m, err := s.cfg.Operator.Backup(ctx.Context(), ctx.BodyWriter())
		if err != nil {
			s.log.Error("backup not written", "err", err)
			panic(http.ErrAbortHandler)
		}
		s.log.Info("backup written", "index", m.Index, "state", m.State, "cdrs", m.CDRs, "transfers", m.Transfers)
		// The client may hang up as soon as it has the seal.
		noting, cancel := context.WithTimeout(context.WithoutCancel(ctx.Context()), 5*time.Second)
		defer cancel()
		if _, err := s.cfg.Proposer.Propose(noting, cluster.PriorityStart, "", &fsm.BackupTaken{}); err != nil {
			s.log.Warn("time of the backup not recorded", "err", err)
		}
	}}, nil
}
