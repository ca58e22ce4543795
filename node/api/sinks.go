package api

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/data/bucket"
	"tandem/node/office/sink/target"
)

// addSinks registers the sink operations. Only administrators may change sinks, because a sink receives data about
// every call and makes the nodes connect to an arbitrary address.
func (s *server) addSinks(api huma.API) {
	resource[*exports.Sink, client.SinkSettings, client.Sink]{
		server: s, tag: "sinks", roles: []string{client.RoleAdmin}, readers: []string{client.RoleOperator, client.RoleBilling, client.RoleAuditor},
		status: s.sinkStatus, prepare: s.prepareSink,
	}.serve(api)
	openapi.Register(api, openapi.Tagged("sinks", openapi.Operation(api, http.MethodPost, "/sinks/{id}/seek", "seek-sink",
		"Resend or skip CDRs by setting the position from which a sink continues", client.RoleAdmin)), s.seekSink)
	s.addEvents(api)
}

func (s *server) sinkStatus(st *fsm.State, k *exports.Sink, out *client.Sink) {
	out.HasPassword = k.Password != ""
	if s.cfg.SinkStatus != nil {
		out.SinkStatus = s.cfg.SinkStatus(st, k)
	}
}

func (s *server) prepareSink(k *exports.Sink, given map[string]any) error {
	if _, err := target.ParseURL(k.URL); k.URL != "" && err != nil {
		return problem.BadField("body.url", "", "%v", err)
	}
	if err := (bucket.Bucket{URL: k.URL}).Validate(); (k.HoldsFiles() || k.Type == exports.SinkBackup) && k.URL != "" && err != nil {
		return problem.BadField("body.url", "", "%v", err)
	}
	if password := passwordOf(given); password != "" {
		owner, sealed := k.Sealed()
		*sealed = s.cfg.Vault.Seal(owner, password)
	}
	return nil
}

type seekSink struct {
	Named
	Keyed
	Body client.Seek
}

func (s *server) seekSink(ctx context.Context, in *seekSink) (*object[client.Done], error) {
	var next uint64
	var ok bool
	s.cfg.State.View(func(st *fsm.State) { next, ok = sequenceAt(st, in.Body.To) })
	if !ok {
		return nil, problem.BadField("body.to", in.Body.To, "must be oldest, now, a date such as 2026-12-01, or a CDR number")
	}
	return s.commitAndConfirm(ctx, in.Key, &exports.SeekSink{Sink: in.ID, Next: next})
}

func sequenceAt(st *fsm.State, place string) (seq uint64, ok bool) {
	if day, err := time.Parse(time.DateOnly, place); err == nil {
		at := core.Time(day.UnixMicro())
		return st.Ledger.FirstCDRSince(core.DayOf(at)), at <= st.At()
	}
	if number, err := strconv.ParseUint(place, 10, 64); err == nil {
		seq = core.Sequence(number)
		return seq, st.Serials().CDR(seq) == number && seq <= st.Counts().CDRs+1
	}
	seq, ok = map[string]uint64{"oldest": 0, "now": math.MaxUint64}[place]
	return seq, ok
}
