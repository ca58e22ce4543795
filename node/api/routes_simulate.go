package api

import (
	"cmp"
	"context"
	"slices"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/api/internal/callsearch"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

type simulate struct{ Body client.SimulateRequest }

// simulate returns how the state machine would handle a call that arrived at this node now.
func (s *server) simulate(ctx context.Context, in *simulate) (out *object[client.Simulation], err error) {
	b := &in.Body
	if _, err := directory.ParseCodecs(b.Codec); err != nil {
		return nil, problem.BadField("body.codec", b.Codec, "%v", err)
	}
	if err := cmp.Or(readParties("body", &b.Caller, &b.Callee), readDialled("body.then_callee", &b.ThenCallee)); err != nil {
		return nil, err
	}
	var scenario *calls.Scenario
	var unused bool
	s.cfg.State.View(func(st *fsm.State) {
		if bought, ok := view.CarrierSimulation(st, b, s.logTime(st)); ok {
			out = &object[client.Simulation]{Index: st.Index(), Body: bought}
			return
		}
		scenario, err = callsearch.Scenario(st, b)
		k := st.Cards.FindCard(b.Card)
		unused = k != nil && k.Opened == 0 && st.Cards.StatusAt(k, s.logTime(st)) == cards.Active
	})
	switch {
	case out != nil || err != nil:
		return out, err
	case !unused:
		return s.explore(ctx, scenario, b), nil
	}
	// A card gets its account with its first use. On a copy of the state, binding a number to the card has that effect.
	index, err := s.inPreview(ctx, func(inner *server) error {
		bind := &fsm.Put{Record: &cards.BoundNumber{Number: unusedCaller, Card: b.Card}}
		if r, err := inner.cfg.Proposer.Propose(ctx, cluster.PriorityStart, "", bind); err != nil || r.Code != core.OK {
			return problem.BadField("body.card", b.Card, "cannot be used: %s", r.Detail)
		}
		out = inner.explore(ctx, scenario, b)
		return nil
	})
	if err == nil {
		out.Index = index
	}
	return out, err
}

// unusedCaller is a number that no caller has.
const unusedCaller = "000000000000000"

// explore simulates the calls of a scenario. It asks the lookup servers for one call after the other, because an answer can
// decide whether the next call takes place.
func (s *server) explore(ctx context.Context, sc *calls.Scenario, in *client.SimulateRequest) (out *object[client.Simulation]) {
	var asked []directory.Question
	for {
		var open []directory.Question
		s.cfg.State.View(func(st *fsm.State) {
			now := s.logTime(st)
			sc.Menu = func(c *calls.Call) (*calls.MenuCall, core.Outcome) {
				return st.IVR.SimulateDial(c, in.Card, sc.Callee, now)
			}
			all := st.Calls.Explore(sc, core.NodeID(s.cfg.Node), now)
			for i := 0; i < len(all) && len(open) == 0; i++ {
				open = slices.DeleteFunc(all[i].Questions, func(q directory.Question) bool {
					return slices.ContainsFunc(asked, func(a directory.Question) bool { return a.ID == q.ID && a.Callee == q.Callee })
				})
			}
			out = &object[client.Simulation]{Index: st.Index(), Body: view.Simulation(st, all, in.Codec)}
		})
		if len(open) == 0 || len(asked) >= maxSimulatedLookups {
			break
		}
		asked, sc.Start.Answers = append(asked, open...), append(sc.Start.Answers, s.lookUp(ctx, open)...)
	}
	for _, a := range sc.Start.Answers {
		out.Body.Lookups = append(out.Body.Lookups, a.String())
	}
	return out
}

// maxSimulatedLookups is the number of queries after which a simulation asks no further ones. Servers charge for each query.
const maxSimulatedLookups = 32
