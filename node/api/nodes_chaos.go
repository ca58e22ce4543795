package api

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/chaos"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/host/faults"
)

// FaultInjector injects faults into this node for chaos tests. See [faults.Faults].
type FaultInjector interface {
	Play(g faults.Game) error
	Playing() faults.Game
	Strike(faults.Strike) error
}

// addChaos registers the operations for fault injection. Each operation affects only the node that receives it. The
// operations work without a leader, so that faults can also be removed from an isolated node.
func (s *server) addChaos(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		o := openapi.Tagged("chaos", openapi.Operation(api, method, path, id, summary, roles...))
		o.Metadata[openapi.MetaLocal] = true
		return o
	}
	openapi.Register(api, op(http.MethodGet, "/chaos", "get-game", "Show the faults that are being injected"), s.game)
	openapi.Register(api, op(http.MethodPut, "/chaos", "play-game",
		"Inject or clear faults on this node; requires [chaos] enabled", client.RoleChaos), s.playGame)
	openapi.Register(api, op(http.MethodPost, "/chaos/strike", "strike-node",
		"Kill, restart, freeze, drain or disconnect this node; requires [chaos] enabled", client.RoleChaos), s.strikeNode)
}

func (s *server) game(context.Context, *Reading) (*object[client.Game], error) {
	return &object[client.Game]{Body: s.currentGame()}, nil
}

// currentGame returns the injected faults that this node has received, if any.
func (s *server) currentGame() client.Game {
	out := client.Game{Faults: []string{}}
	if s.cfg.Chaos == nil {
		return out
	}
	if g := s.cfg.Chaos.Playing(); len(g.Faults) > 0 {
		out.By, out.Reason, out.Until.Time = g.By, g.Reason, g.Until.UTC()
		for _, f := range g.Faults {
			out.Faults = append(out.Faults, f.String())
		}
		for _, f := range g.Felt {
			out.Felt = append(out.Felt, f.String())
		}
	}
	return out
}

type playGame struct{ Body client.GameRequest }

func (s *server) playGame(ctx context.Context, in *playGame) (*object[client.Game], error) {
	if err := s.checkChaosEnabled(); err != nil {
		return nil, err
	}
	plan, err := chaos.ParseSchedule(strings.Join(in.Body.Faults, "\n"))
	if err != nil {
		return nil, problem.BadField("body.faults", strings.Join(in.Body.Faults, "; "), "%v", err)
	}
	g := faults.Game{
		By: requesterFrom(ctx).token.Name, Reason: in.Body.Reason, Until: time.Now().Add(time.Duration(in.Body.For)), Faults: plan,
	}
	if err := s.cfg.Chaos.Play(g); err != nil {
		return nil, problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%v", err)
	}
	return s.game(ctx, nil)
}

type strikeNode struct{ Body client.StrikeRequest }

func (s *server) strikeNode(ctx context.Context, in *strikeNode) (*object[client.Game], error) {
	if err := s.checkChaosEnabled(); err != nil {
		return nil, err
	}
	err := s.cfg.Chaos.Strike(faults.Strike{
		By: requesterFrom(ctx).token.Name, Reason: in.Body.Reason, Kind: chaos.Kind(in.Body.Fault), For: time.Duration(in.Body.For), DryRun: in.Body.DryRun,
	})
	if err != nil {
		return nil, problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%v", err)
	}
	return s.game(ctx, nil)
}

// checkChaosEnabled returns an error unless this node allows fault injection.
func (s *server) checkChaosEnabled() error {
	if s.cfg.Chaos != nil {
		return nil
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "node %s does not allow injected faults", s.cfg.Node).
		WithHint("on a staging cluster only, set enabled = true in the [chaos] section of the node's configuration and restart the node")
}
