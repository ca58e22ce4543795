package api

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"runtime/pprof"
	"sync"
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

// ProfileCounts counts the profiles that a node has taken. It is safe for concurrent use, and its zero value is ready.
type ProfileCounts struct {
	mu    sync.Mutex // guards taken
	taken map[string]uint64
}

// Totals returns the number of profiles of each kind.
func (c *ProfileCounts) Totals() map[string]uint64 {
	all := map[string]uint64{client.ProfileCPU: 0, client.ProfileHeap: 0, client.ProfileGoroutine: 0}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(all, c.taken)
	return all
}

func (c *ProfileCounts) add(kind string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.taken == nil {
		c.taken = map[string]uint64{}
	}
	c.taken[kind]++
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
	s.cfg.Profiles.add(in.Kind)
	s.log.Info("profile taken", "kind", in.Kind, "name", requesterFrom(ctx).token.Name)
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		ctx.SetHeader("Content-Type", client.ProfileType)
		_, _ = profile.WriteTo(ctx.BodyWriter()) // an error means that the client has gone
	}}, nil
}
