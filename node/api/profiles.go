package api

import (
	"bytes"
	"context"
	"net/http"
	"runtime/pprof"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// addProfiles registers the operation that profiles the node which receives the request. It works without a leader, because a
// slow node may have lost its contact to the others.
func (s *server) addProfiles(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/pprof/{kind}", "get-profile",
		"Take a CPU, heap or goroutine profile of this node", client.RoleAdmin))
	op.Metadata[openapi.MetaLocal] = true
	op.Responses["200"] = &huma.Response{
		Description: "The profile, in the format that go tool pprof reads. It names functions, and contains no data of calls or accounts.",
		Content:     map[string]*huma.MediaType{client.ProfileType: {}},
	}
	huma.Register(api, op, s.profile)
}

type takeProfile struct {
	Reading
	Kind    string `path:"kind" enum:"cpu,heap,goroutine" doc:"cpu shows where the node spends its time, heap where it allocates memory, and goroutine what each task is waiting for"`
	Seconds int    `query:"seconds" minimum:"1" maximum:"50" default:"10" doc:"How long a CPU profile runs, in seconds"`
}

func (s *server) profile(ctx context.Context, in *takeProfile) (*huma.StreamResponse, error) {
	var profile bytes.Buffer
	if in.Kind != client.ProfileCPU {
		if err := pprof.Lookup(in.Kind).WriteTo(&profile, 0); err != nil {
			return nil, err
		}
	} else if pprof.StartCPUProfile(&profile) != nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "another CPU profile of %s is running", s.cfg.Node).
			WithHint("try again when it has finished")
	} else {
		select {
		case <-time.After(time.Duration(in.Seconds) * time.Second):
		case <-ctx.Done():
		}
		if pprof.StopCPUProfile(); ctx.Err() != nil {
			return nil, s.unavailable(ctx.Err())
		}
	}
	s.cfg.Downloads.profiles.add(in.Kind)
	s.log.Info("profile taken", "kind", in.Kind, "name", requesterFrom(ctx).token.Name)
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		ctx.SetHeader("Content-Type", client.ProfileType)
		_, _ = profile.WriteTo(ctx.BodyWriter()) // an error means that the client has gone
	}}, nil
}
