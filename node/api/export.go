package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/progress"
	"tandem/node/client"
)

// addClusterExport adds the export in a collection of its own. The scope "backup" must not include it, because a backup reveals
// nothing without the cluster's keys.
func (s *server) addClusterExport(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodPost, "/cluster-export", "export-cluster", "Export all data in open formats", client.RoleAdmin))
	op.Description = "The response is a ZIP file with all objects, balances and history at one moment, which an empty cluster can import. " +
		"The request is recorded in the audit trail. A node writes one export at a time."
	op.Responses["200"] = &huma.Response{
		Description: "The export. A download that breaks off is not a valid ZIP file.",
		Content:     map[string]*huma.MediaType{client.ExportType: {}},
	}
	huma.Register(api, op, s.exportCluster)
}

// exportCluster streams an export. The audit entry is committed first, because even a part of an export reveals data.
func (s *server) exportCluster(ctx context.Context, in *struct{ Body client.ExportRequest }) (*huma.StreamResponse, error) {
	var level uint16
	if s.cfg.State.View(func(st *fsm.State) { level = st.Level() }); level < uint16(core.LevelExports) {
		return nil, problem.New(http.StatusConflict, client.CodeUnsupported, "an export needs feature level %d", core.LevelExports).
			WithHint("finish the upgrade of all nodes, and raise the feature level")
	}
	if _, err := s.change(ctx, "", fsm.Change{By: authorOf(ctx)}, &alarms.BackupTaken{Export: true}); err != nil {
		return nil, err
	}
	return &huma.StreamResponse{Body: func(request huma.Context) {
		_, w := humago.Unwrap(request)
		if !s.exporting.CompareAndSwap(false, true) { // each export holds a copy of the state
			s.fail(w, problem.New(http.StatusConflict, client.CodeConflict, "%s is already writing an export", s.cfg.Node).
				WithHint("wait until that export has finished"))
			return
		}
		defer s.exporting.Store(false)
		progress.Begin(request.Context())
		request.SetHeader("Content-Type", client.ExportType)
		m, err := s.cfg.Operator.Export(request.Context(), w, in.Body.Passphrase)
		if err == nil {
			s.cfg.Downloads.exports.add(exportWritten)
			s.log.Info("export written", "index", m.Index, "files", len(m.Files))
			return
		}
		s.cfg.Downloads.exports.add(exportFailed)
		s.log.Warn("writing the export failed", "err", err)
		p := problem.New(http.StatusInternalServerError, client.CodeInternal, "%s cannot write an export: %v", s.cfg.Node, err).
			WithHint("check the open alarms for the cause, and request the export from another node")
		if progress.Answered(w) {
			progress.Abort(w, &p.Problem)
		}
		s.fail(w, p)
	}}, nil
}
