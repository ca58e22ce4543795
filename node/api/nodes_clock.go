package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addClock(api huma.API) {
	op := func(method, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("nodes", openapi.Operation(api, method, "/clock", id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "get-clock", "Compare the cluster's time with the hosts' clocks"), s.clock)
	openapi.Register(api, op(http.MethodPut, "advance-clock", "Advance the cluster's time to the hosts' clocks", client.RoleAdmin), s.advanceClock)
}

func (s *server) clock(context.Context, *Reading) (*object[client.Clock], error) {
	hosts, agreed := s.cfg.Cluster.HostsTime()
	out := &object[client.Clock]{Body: client.Clock{Hosts: view.Time(core.Time(hosts.UnixMicro())), Agreed: agreed}}
	s.cfg.State.View(func(st *fsm.State) { out.Index, out.Body.Cluster = st.Index(), view.Time(st.At()) })
	if s.cfg.Now != nil {
		out.Body.Cluster = view.Time(s.cfg.Now())
	}
	return out, nil
}

type putClock struct {
	Keyed
	Body client.ClockSetting
}

const (
	// To advance the cluster's clock, the operator must state the current time. confirmedWithin is how far that time
	// may differ from the hosts' clocks.
	confirmedWithin = 5 * time.Minute
	// clockTolerance is how far the cluster's time may be ahead of the hosts' clocks and still be considered correct.
	clockTolerance = 2 * time.Second
)

// advanceClock moves the cluster's clock forward to the time of the hosts' clocks. Those clocks must agree with each
// other and with the time in the operator's request.
func (s *server) advanceClock(ctx context.Context, in *putClock) (*object[client.Done], error) {
	found, err := s.clock(ctx, nil)
	if err != nil {
		return nil, err
	}
	hosts := found.Body.Hosts.Time
	switch ahead := found.Body.Cluster.Sub(hosts); {
	case !found.Body.Agreed:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "the hosts' clocks do not agree with each other").
			WithHint("synchronize each host's clock with NTP, then try again")
	case in.Body.Now.Sub(hosts).Abs() > confirmedWithin:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "the hosts' clocks show %s, but your machine's clock shows %s",
			hosts.UTC().Format(time.RFC3339), in.Body.Now.UTC().Format(time.RFC3339)).WithHint("correct the clock that is wrong, then try again")
	case ahead > clockTolerance:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "the cluster's time is %v ahead of the hosts' clocks and cannot be set back",
			ahead.Round(time.Second)).WithHint("read the manual page on clocks: tandem help clock")
	}
	return s.commitAndConfirm(ctx, in.Key, &fsm.AdvanceTime{To: core.Time(hosts.UnixMicro())})
}
