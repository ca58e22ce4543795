package api

import (
	"context"

	"tandem/fsm"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// maxConnections limits the mapping gateways in an account's instructions.
const maxConnections = 100

func (s *server) instructions(_ context.Context, in *getNamed) (out *object[client.Instructions], err error) {
	s.cfg.State.View(func(st *fsm.State) {
		if a := st.Ledger.FindAccount(in.ID); a != nil {
			out = &object[client.Instructions]{Index: st.Index(), Body: instructionsFor(st, a)}
		} else {
			err = problem.NotFound("account %q", in.ID)
		}
	})
	return out, err
}

func instructionsFor(st *fsm.State, a *ledger.Account) client.Instructions {
	out := client.Instructions{Connections: []client.Connection{}}
	if a.Type == ledger.Customer {
		seller := st.Exports.LetterheadFor(a)
		out.Seller, out.PaymentDetails = seller.Name, seller.PaymentDetails
	}
	for _, g := range st.Directory.EnabledMappingGateways(a.ID, maxConnections) {
		c := client.Connection{ID: g.ID, Protocol: g.Protocol.String(), Username: g.Access.User, TechPrefix: g.TechPrefix}
		for _, network := range g.Addrs {
			c.Addrs = append(c.Addrs, network.String())
		}
		out.Connections = append(out.Connections, c)
	}
	return out
}
