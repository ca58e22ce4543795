package api

import (
	"net/http"

	"tandem/chaos/contain"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/progress"
	"tandem/node/api/web"
	"tandem/node/client"
)

// contained answers a request whose handler has panicked with the status 500 and an ID that is also in the log. If the connection
// were closed instead, clients would take the node for dead, and would repeat the request on every other node.
func (s *server) contained(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := contain.Catch(func() { next.ServeHTTP(w, r) })
		if p == nil {
			return
		}
		if p.Value == http.ErrAbortHandler {
			panic(http.ErrAbortHandler)
		}
		id := web.ReportWithID(p, s.log, r.Method, r.Pattern)
		why := problem.New(http.StatusInternalServerError, client.CodeInternal, "the request failed because of a bug in Tandem (error %s on node %s)", id, s.cfg.Node).
			WithHint("report this error ID, which is also in the node's log; if the request was a change, check whether it was made")
		why.ErrorID, why.Node = id, s.cfg.Node
		if progress.Answered(w) {
			progress.Abort(w, &why.Problem)
		}
		for _, name := range [...]string{"Content-Length", "Content-Disposition", "Content-Encoding", "ETag"} {
			w.Header().Del(name)
		}
		s.fail(w, why)
	})
}
